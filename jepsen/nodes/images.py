#!/usr/bin/env python3
"""Makes OCI images of this host's programs, for the registry in outside.py.

  images.py FOLDER          busybox and pause
  images.py FOLDER PEERS    also those of the conformance tests, from the programs that build-peers.sh put in PEERS

FOLDER gets blobs named by their digests, and for each image a link NAME:TAG to its manifest.
"""
import hashlib
import io
import json
import pathlib
import platform
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile

OUT = pathlib.Path(sys.argv[1])
ARCHITECTURE = {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
USERS = "root:x:0:0::/:/bin/sh\nnobody:x:65534:65534::/:/bin/false\n"
GROUPS = "root:x:0:\nnobody:x:65534:\n"


def output(*command):
    return subprocess.run(command, capture_output=True, text=True).stdout


def blob(kind, data):
    digest = "sha256:" + hashlib.sha256(data).hexdigest()
    (OUT / digest).write_bytes(data)
    return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": digest, "size": len(data)}


class Layer:
    def __init__(self):
        self.entries = {}

    def add(self, path, data=b"", **fields):
        parent = path.rpartition("/")[0]
        if parent and parent not in self.entries:
            self.folder(parent)
        entry = tarfile.TarInfo(path.lstrip("/"))
        for name, value in {"size": len(data), **fields}.items():
            setattr(entry, name, value)
        self.entries[path] = entry, io.BytesIO(data)
        return self

    def folder(self, path, mode=0o755):
        return self.add(path, type=tarfile.DIRTYPE, mode=mode)

    def link(self, path, target):
        return self.add(path, type=tarfile.SYMTYPE, linkname=target)

    def text(self, path, text):
        return self.add(path, text.encode())

    def service(self, path, command):
        """A script that runs the command and, even as process 1, ends at once on SIGTERM."""
        return self.add(path, f"#!/bin/sh\ntrap 'exit 0' TERM INT\n{command} &\nwait\n".encode(), mode=0o755)

    def program(self, path, name, mode=0o755):
        """A program of this host, with its libraries."""
        source = shutil.which(name) or sys.exit(f"images: no program {name}")
        for library in re.findall(r"(/\S+) \(0x", output("ldd", source)):
            self.add(library, pathlib.Path(library).read_bytes(), mode=0o755)
        return self.add(path, pathlib.Path(source).read_bytes(), mode=mode)

    def store(self):
        data = io.BytesIO()
        with tarfile.open(fileobj=data, mode="w") as archive:
            for entry, content in self.entries.values():
                archive.addfile(entry, content)
        return blob("layer.v1.tar", data.getvalue())


def image(names, layers, **settings):
    for name in names.split():
        # The label gives each tag an image id of its own.
        config = {"architecture": ARCHITECTURE, "os": "linux",
                  "config": {"Env": ["PATH=/usr/local/bin:/usr/bin:/bin"], "Labels": {"name": name}, **settings},
                  "rootfs": {"type": "layers", "diff_ids": [layer["digest"] for layer in layers]}}
        manifest = {"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json",
                    "config": blob("config.v1+json", json.dumps(config).encode()), "layers": layers}
        (OUT / name).unlink(missing_ok=True)
        (OUT / name).symlink_to(blob("manifest.v1+json", json.dumps(manifest).encode())["digest"])


def busybox_layer():
    layer = Layer().folder("/tmp", 0o1777).folder("/var/run").folder("/home").folder("/usr/sbin")
    for applet in output("busybox", "--list").split():
        layer.link(f"/bin/{applet}", "busybox")
    layer.program("/bin/busybox", "busybox").link("/usr/bin/env", "/bin/busybox").service("/pause", "sleep 100000000")
    layer.text("/etc/passwd", USERS).text("/etc/group", GROUPS).text("/etc/nsswitch.conf", "hosts: files dns\n")
    return layer.store()


def tools_layer():
    # Debian's busybox prefers its applets to programs of the same name, so sh and timeout must not be its own.
    layer = Layer().link("/bin/sh", "bash").program("/usr/bin/nc", "nc.openbsd")
    for name in "curl", "dig", "getent", "nslookup", "ss", "timeout":
        layer.program(f"/usr/bin/{name}", name)
    return layer.store()


def agnhost_layer(peers):
    layer = Layer().program("/agnhost", peers / "agnhost").link("/agnhost-2", "agnhost").folder("/uploads")
    layer.text("/etc/passwd", USERS + "user-defined-in-image:x:1000:1000::/:/bin/sh\n")
    layer.text("/etc/group", GROUPS + "user-defined-in-image:x:1000:\ngroup-defined-in-image:x:50000:user-defined-in-image\n")
    # The test of image volumes recognises this file by the name of the distribution.
    layer.text("/etc/os-release", 'NAME="a stand-in for Alpine Linux"\n')
    with tempfile.TemporaryDirectory() as folder:
        output("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=localhost",
               "-keyout", f"{folder}/localhost.key", "-out", f"{folder}/localhost.crt")
        for file in pathlib.Path(folder).iterdir():
            layer.text(f"/{file.name}", file.read_text())
    return layer.store()


def conformance_images(base, peers):
    # The shell of Debian's busybox drops variables with names like `data-1`, which some tests look for.
    # Those say `sh` and get bash. Another says `/bin/sh` and wants an error in busybox's words.
    shell = [base, Layer().program("/bin/bash", "bash").link("/usr/bin/sh", "/bin/bash").store()]
    image("busybox:1.37.0-1", shell, Cmd=["sh"])
    tools = [*shell, tools_layer()]
    agnhost = [*tools, agnhost_layer(peers)]
    image("glibc-dns-testing:2.0.0", tools, Cmd=["bash"])
    image("agnhost:2.55 agnhost:2.63.0", agnhost, Entrypoint=["/agnhost"], Cmd=["pause"])
    for animal in "kitten", "nautilus":
        page = Layer().text("/data.json", json.dumps({"image": f"{animal}.jpg"})).store()
        image(f"{animal}:1.8", [*agnhost, page], Entrypoint=["/agnhost"], Cmd=["test-webserver"])
    web = Layer().service("/serve", "httpd -f -h /www").text("/www/index.html", "ok\n").store()
    image("nginx:1.15-4 nginx:1.27-0", [base, web], Cmd=["/serve"])
    image("nonewprivs:1.4", [base, Layer().program("/bin/nnp", peers / "nonewprivs", 0o6755).store()], Cmd=["nnp"])
    image("etcd:3.6.8-0", [base, Layer().program("/usr/local/bin/etcd", peers / "etcd").store()])
    # This server is newer than its tag. The test's role does not let it list what the newer plugins read.
    image("sample-apiserver:1.29.2", [base, Layer().program("/sample-apiserver", peers / "sample-apiserver").store()],
          Entrypoint=["/sample-apiserver", "--disable-admission-plugins=MutatingAdmissionPolicy,ValidatingAdmissionPolicy"])


def main():
    OUT.mkdir(parents=True, exist_ok=True)
    base = busybox_layer()
    image("busybox:latest busybox:1 busybox:2 confidential:1", [base], Cmd=["sh"])
    image("nonroot:1.5", [base], Cmd=["sh"], User="1234")
    image("pause:latest pause:3.10.2", [base], Entrypoint=["/pause"], User="65535:65535")
    if len(sys.argv) > 2:
        conformance_images(base, pathlib.Path(sys.argv[2]).resolve())


main()
