"""What the agents do when they are killed, or when somebody undoes their work."""
from hosts import DROPPED
from layout import NODES, a1, a2, a3, b1, n1
from policies import isolate
from testbed import DIR, Service, eventually, outside


def case_no_table_had_to_be_reloaded_so_far():
    assert not [line for log in DIR.glob("n?-*.log") for line in log.open() if "; loading" in line or "cannot sync" in line]


def case_flushed_rules_and_routes_come_back():
    service = Service(4, a2, a3)
    isolate("b1", "Ingress")
    for damage in ("true", "nft flush ruleset; ip link delete kstore-vxlan",
                   "nft flush map inet kstore-proxy services-ip; nft flush table inet kstore-policy; ip route flush proto 107"):
        n1.run(damage)
        eventually(lambda: (a1.reaches(service.ip, 80), a1.reaches(outside.ips[4], 8080), a1.call(b1.ips[4], 8080)),
                   ({"a2", "a3"}, {"outside"}, DROPPED))


def case_traffic_goes_on_without_the_agents_and_they_catch_up():
    kept, deleted = Service(4, a3, protocol="UDP"), Service(4, a3)
    eventually(lambda: a1.reaches(kept.ip, 80, "UDP") | a1.reaches(deleted.ip, 80), {"a3"})
    for agent in n1.agents:
        n1.kill(agent)
    kept.lead_to(a2)
    deleted.delete()
    eventually(lambda: a1.reaches(kept.ip, 80, "UDP", source=("", 4001)), {"a3"})
    for agent in n1.agents:
        n1.start(agent)
    eventually(lambda: (a1.reaches(kept.ip, 80, "UDP", source=("", 4001)), a1.call(deleted.ip, 80)), ({"a2"}, DROPPED))


def case_the_backend_can_be_changed():
    assert "eth0" in n1.run(f"ip route get {a2.ips[4]}")
    for node in NODES:
        node.kill("pod-network")
        node.start("pod-network", "--backend=vxlan")
    for ip in a2.ips.values():
        eventually(lambda: ("kstore-vxlan" in n1.run(f"ip route get {ip}"), a1.reaches(ip, 8080)), (True, {"a2"}))
