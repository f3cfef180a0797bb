"""The DNS server. Its first upstream server is dead; the second is here."""
import socket
import struct

from hosts import in_background
from layout import DNS, NODES, PODS, a1, a2, dig, n1
from testbed import Service, api, eventually, outside, path

SUFFIX = "default.svc.cluster.local."
asked = []
udp, tcp = outside.socket(DNS, "UDP"), socket.create_server((outside.ips[4], 53))
udp.bind((outside.ips[4], 53))


def response(query, count, flags=0x8180):
    records = (struct.pack("!HHHIH4B", 0xC00C, 1, 1, 300, 4, 203, 0, 113, host) for host in range(count))
    return query[:2] + struct.pack("!5H", flags, 1, count, 0, 0) + query[12:query.index(0, 12) + 5] + b"".join(records)


@in_background
def answer_datagram():
    """Sends a forgery with another id first. Names with `large` are truncated."""
    query, client = udp.recvfrom(512)
    asked.append(query)
    udp.sendto(response(bytes([query[0] ^ 1]) + query[1:], 2), client)
    udp.sendto(response(query, 0, 0x8380) if b"large" in query else response(query, 1), client)


@in_background
def answer_connection():
    with tcp.accept()[0] as client:
        message = response(client.recv(512)[2:], 200)
        client.sendall(struct.pack("!H", len(message)) + message)


def case_pods_and_nodes_are_answered_by_udp_and_tcp():
    for client in (*PODS, *NODES):
        eventually(lambda: dig(client, f"kubernetes.{SUFFIX} KUBERNETES.{SUFFIX} +tcp"), ["10.96.0.1"] * 2)


def case_a_service_has_its_names_while_it_exists(v):
    service = Service(v, a2)
    name, kind = f"{service.name}.{SUFFIX}", "A" if v == 4 else "AAAA"
    eventually(lambda: dig(a1, f"{name} {kind} _web._tcp.{name} SRV -x {service.ip}"), [f"0 100 80 {name}", service.ip, name])
    service.delete()
    eventually(lambda: "status: NXDOMAIN" in a1.run(f"dig @{DNS} {name} || true"), True)


def case_a_headless_service_has_the_names_of_its_endpoints(v):
    service = Service(v, (a2, {"hostname": "first"}), clusterIP="None")
    name, kind = f"{service.name}.{SUFFIX}", "A" if v == 4 else "AAAA"
    eventually(lambda: dig(a1, f"first.{name} {kind} {name} SRV -x {a2.ips[v]}"),
               [f"0 100 8080 first.{name}", a2.ips[v], f"first.{name}"])
    service.lead_to(*PODS)
    eventually(lambda: dig(a1, f"{name} {kind}"), sorted(pod.ips[v] for pod in PODS))


def case_an_external_name_is_followed():
    api("POST", path("services"), {"metadata": {"name": "alias"}, "spec": {"type": "ExternalName", "externalName": "far.example"}})
    eventually(lambda: dig(a1, f"alias.{SUFFIX}"), ["203.0.113.0", "far.example."])


def case_other_names_are_forwarded_and_cached():
    for _ in range(10):
        eventually(lambda: dig(a1, "cached.example"), ["203.0.113.0"])
    assert sum(b"cached" in query for query in asked) < 5
    eventually(lambda: len(dig(a1, "large.example") or ()), 200)


def case_it_is_no_open_resolver_and_leaves_port_53_alone():
    for transport in ("+notcp", "+tcp"):
        eventually(lambda: dig(a1, f"-p 10053 {transport} open.example", n1.ips[4]), ["203.0.113.0"])
        assert dig(outside, f"-p 10053 {transport} open.example", n1.ips[4]) is None
    n1.serve(53)
    eventually(lambda: dig(a1, f"kubernetes.{SUFFIX}"), ["10.96.0.1"])


def case_idle_connections_are_bounded_and_lock_nobody_out():
    idle = [a1.socket(DNS, "TCP") for _ in range(400)]
    for client in idle:
        client.connect((DNS, 53))
    eventually(lambda: dig(a1, f"+tcp kubernetes.{SUFFIX}"), ["10.96.0.1"])
    assert int(n1.run(f"ls /proc/{n1.agents['dns'].pid}/fd | wc -l")) < 300
