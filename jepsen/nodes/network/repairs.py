"""What the agents do when they are killed, or when somebody undoes their work."""
from hosts import DROPPED
from layout import NODES, a1, a2, a3, b1, n1
from policies import isolate, named
from testbed import DIR, Service, api, eventually, outside, path


def case_nft_takes_the_oddest_objects():
    ranges = ["0.0.0.0/0", "::/0", "0.0.0.0/1", "128.0.0.0/1", "0.0.0.0/32", "255.255.255.255/32", "::/128", "8000::/1", "1::/16"]
    ips = ["255.255.255.255", "1::", "::2", "add::dead", "1:2:3:4:5:6:7:8", "::102:304"]
    for chosen in (ranges, ranges[2:], ranges[4:]):
        service = Service(6, *((a1, {"addresses": [ip]}) for ip in ips[1:]), protocol="SCTP", type="LoadBalancer",
                          externalIPs=ips, loadBalancerSourceRanges=chosen, externalTrafficPolicy="Local",
                          sessionAffinity="ClientIP", sessionAffinityConfig={"clientIP": {"timeoutSeconds": 86400}})
        ingress = [{"ip": ip} for ip in (*ips, f"9.9.9.{len(chosen)}", f"9::{len(chosen)}")]
        api("PATCH", path("services", service.name, "status"), {"status": {"loadBalancer": {"ingress": ingress}}})
    blocks = [*({"cidr": cidr} for cidr in ranges), {"cidr": ranges[0], "except": ranges[2:6]}, {"cidr": "::/0", "except": ranges[6:]}]
    rule = {"from": [{"podSelector": {}}, *({"ipBlock": block} for block in blocks)],
            "ports": [{"port": 1, "endPort": 1}, {"port": 9000, "endPort": 65535}, {"port": "nowhere"}, {"protocol": "SCTP"}]}
    for last in "ab":
        api("POST", path("networkpolicies"), {"metadata": {"name": "1." * 126 + last}, "spec": {**named("b1"), "ingress": [rule] * 20}})
    later = Service(4, a2)
    eventually(lambda: (a1.reaches(later.ip, 80), a1.call(b1.ips[4], 8080)), ({"a2"}, DROPPED))


def case_an_external_ip_cannot_cut_off_the_api_server():
    Service(4, externalIPs=[outside.ips[4]], ports=[{"port": 6443}])
    later = Service(4, a2)
    eventually(lambda: a1.reaches(later.ip, 80), {"a2"})
    with n1.socket(outside.ips[4], "TCP") as client:
        client.connect((outside.ips[4], 6443))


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
    for backend, device in (("vxlan", "kstore-vxlan"), ("routes", "eth0")):
        for node in NODES:
            node.kill("pod-network")
            node.start("pod-network", f"--backend={backend}")
        for ip in a2.ips.values():
            eventually(lambda: (device in n1.run(f"ip route get {ip}"), a1.reaches(ip, 8080)), (True, {"a2"}))


def case_masquerade_all_hides_the_client():
    n1.kill("proxy")
    n1.start("proxy", "--masquerade-all=true")
    service = Service(4, b1)
    eventually(lambda: a1.call(service.ip, 80), "b1 10.244.1.1")
