#!/usr/bin/env python3
"""The world outside a lab's cluster, which runs on the switch: a registry and a name server.

  outside.py IMAGES

The registry (port 5000) finds an image by the last part of its repository and its tag, whichever host is asked for.
Repositories below `private/` want the user `lab` with the password `secret`. /whoami answers the client's address.
The name server knows one name, outside.example.
"""
import base64
import http.server
import pathlib
import re
import socket
import socketserver
import struct
import sys
import threading

ADDRESS = "192.0.2.1"
IMAGES = pathlib.Path(sys.argv[1])
CREDENTIALS = "Basic " + base64.b64encode(b"lab:secret").decode()
CONTENT_TYPES = {"manifests": "application/vnd.oci.image.manifest.v1+json", "blobs": "application/octet-stream"}


class Registry(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == "/whoami":
            return self.answer(200, self.client_address[0].encode())
        if "/private/" in self.path and self.headers["Authorization"] != CREDENTIALS:
            return self.answer(401, headers={"WWW-Authenticate": 'Basic realm="lab"'})
        route = re.match(r"/v2/(?:.*/)?([\w.-]+)/(manifests|blobs)/([\w.:-]+)", self.path)
        if not route:
            return self.answer(200 if self.path == "/v2/" else 404)
        name, kind, reference = route.groups()
        file = (IMAGES / (reference if reference.startswith("sha256:") else f"{name}:{reference}")).resolve()
        if not file.is_file():
            return self.answer(404)
        self.answer(200, file.read_bytes(), {"Content-Type": CONTENT_TYPES[kind], "Docker-Content-Digest": file.name})

    do_HEAD = do_GET

    def answer(self, status, body=b"", headers=None):
        self.send_response(status)
        for name, value in {"Content-Length": len(body), **(headers or {})}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(body)


def resolve(query):
    end = query.index(0, 12)
    known = query[12:end].lower() == b"\x07outside\x07example"
    wants_address = query[end + 1:end + 3] == b"\0\1"
    record = struct.pack("!HHHIH4s", 0xC00C, 1, 1, 30, 4, socket.inet_aton(ADDRESS))
    answers = [record] if known and wants_address else []
    no_error, no_such_name = 0x8180, 0x8183
    header = struct.pack("!2s5H", query[:2], no_error if known else no_such_name, 1, len(answers), 0, 0)
    return b"".join([header, query[12:end + 5], *answers])


class NamesByUdp(socketserver.DatagramRequestHandler):
    def handle(self):
        self.wfile.write(resolve(self.rfile.read()))


class NamesByTcp(socketserver.StreamRequestHandler):
    def handle(self):
        while length := self.rfile.read(2):
            answer = resolve(self.rfile.read(int.from_bytes(length, "big")))
            self.wfile.write(len(answer).to_bytes(2, "big") + answer)


socketserver.TCPServer.request_queue_size = 128
for server in (socketserver.ThreadingTCPServer((ADDRESS, 5000), Registry),
               socketserver.ThreadingTCPServer((ADDRESS, 53), NamesByTcp),
               socketserver.UDPServer((ADDRESS, 53), NamesByUdp)):
    threading.Thread(target=server.serve_forever).start()
print("listening", flush=True)
threading.Event().wait()
