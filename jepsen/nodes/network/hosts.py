"""Network namespaces that this one process serves and connects from."""
import contextlib
import ctypes
import os
import socket
import subprocess
import threading

CLONE_NEWNET = 0x40000000
LIBC = ctypes.CDLL(None)
REFUSED, DROPPED = "refused", "dropped"

if os.getppid() != 1:
    raise SystemExit("this changes links and sysctls: run it through network.sh, which gives it namespaces of its own")


def current_namespace():
    return os.open("/proc/thread-self/ns/net", os.O_RDONLY)


def in_background(step):
    def repeat():
        while True:
            with contextlib.suppress(OSError):
                step()
    threading.Thread(target=repeat, daemon=True).start()


class Host:
    """Within `with host:` sockets and processes are made in its namespace. `ips` has its address by IP version."""
    home = current_namespace()

    def __init__(self, name, ips, namespace=None):
        self.name, self.ips = name, ips
        if namespace is None and LIBC.unshare(CLONE_NEWNET):
            raise OSError("unshare")
        self.namespace = namespace or current_namespace()
        self.path = f"/proc/{os.getpid()}/fd/{self.namespace}"
        self.run("ip link set lo up; echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad")

    def __enter__(self):
        LIBC.setns(self.namespace, CLONE_NEWNET)

    def __exit__(self, *_):
        LIBC.setns(self.home, CLONE_NEWNET)

    def run(self, script, given=None):
        with self:
            done = subprocess.run(["sh", "-ec", script], input=given, text=True, capture_output=True)
        assert done.returncode == 0, f"{script}: {done.stdout}{done.stderr}"
        return done.stdout.strip()

    def socket(self, ip, protocol):
        with self:
            return socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET,
                                 socket.SOCK_DGRAM if protocol == "UDP" else socket.SOCK_STREAM)

    def serve(self, port):
        """Answers by TCP and UDP with its name and the address that it sees of the client."""
        def greeting(client):
            return f"{self.name} {client[0].removeprefix('::ffff:')}".encode()

        def answer_connection():
            connection, client = tcp.accept()
            with connection:
                connection.sendall(greeting(client))

        def answer_datagram():
            _, client = udp.recvfrom(1)
            udp.sendto(greeting(client), client)

        tcp, udp = self.socket("::", "TCP"), self.socket("::", "UDP")
        tcp.bind(("::", port))
        udp.bind(("::", port))
        tcp.listen()
        in_background(answer_connection)
        in_background(answer_datagram)

    def call(self, ip, port, protocol="TCP", source=("", 0), size=1):
        """The greeting of whoever answers, REFUSED or DROPPED."""
        with self.socket(ip, protocol) as client:
            client.settimeout(0.5)
            client.bind(source)
            try:
                client.connect((ip, port))
                if protocol == "UDP":
                    client.send(bytes(size))
                return client.recv(100).decode()
            except ConnectionRefusedError:
                return REFUSED
            except OSError:
                return DROPPED

    def reaches(self, *target, **options):
        """The names of those who answer 24 calls; it stops at a failure."""
        names = set()
        for _ in range(24):
            if not names & {REFUSED, DROPPED}:
                names.add(self.call(*target, **options).partition(" ")[0])
        return names
