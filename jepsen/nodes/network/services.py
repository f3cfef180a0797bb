"""The service proxy. Upstream's has to pass these cases too."""
import http.client
import json
import time
from itertools import product

from hosts import DROPPED, REFUSED
from layout import NODES, PODS, a1, a2, a3, b1, n1, n2, n3
from testbed import Service, api, eventually, numbers, outside, path

DRAINING = {"conditions": {"ready": False, "serving": True, "terminating": True}}


def routed_to(node, v):
    """A new address that the router sends to the node."""
    ip = {4: "203.0.113.", 6: "2001:db8:3::"}[v] + str(next(numbers) + 1)
    outside.run(f"ip route add {ip} via {node.ips[v]}")
    return ip


def health(ip, port, field):
    server = http.client.HTTPConnection(ip, port, timeout=5)
    try:
        server.request("GET", "/healthz")
        response = server.getresponse()
        return response.status, json.load(response)[field]
    except OSError:
        return REFUSED


def case_a_cluster_ip_spreads_over_all_endpoints_including_the_client(v):
    for protocol in ("TCP", "UDP"):
        service = Service(v, *PODS, protocol=protocol)
        for client in (*PODS, *NODES):
            eventually(lambda: client.reaches(service.ip, 80, protocol), {pod.name for pod in PODS})


def case_a_cluster_ip_follows_its_endpoints_and_keeps_the_source(v):
    service = Service(v)
    for server in (b1, a2, a3):
        service.lead_to(server)
        eventually(lambda: a1.call(service.ip, 80), f"{server.name} {a1.ips[v]}")
    service.delete()
    eventually(lambda: a1.call(service.ip, 80), DROPPED)


def case_an_endpoint_may_be_a_node(v):
    for node in NODES:
        service = Service(v, (a1, {"addresses": [node.ips[v]], "nodeName": None}))
        for client in (a1, n1):
            eventually(lambda: client.reaches(service.ip, 80), {node.name})


def case_no_endpoints_and_wrong_ports_are_refused(v):
    service = Service(v, (a2, {"conditions": {"ready": False}}))
    for port in (80, 81):
        eventually(lambda: a1.call(service.ip, port), REFUSED)


def case_node_ports_and_external_ips_answer_everybody(v):
    ip = routed_to(n2, v)
    service = Service(v, a1, a3, type="NodePort", externalIPs=[ip])
    targets = [(ip, 80), *((node.ips[v], service.node_port) for node in NODES)]
    for client, target in product((outside, *NODES, *PODS), targets):
        eventually(lambda: client.reaches(*target), {"a1", "a3"})


def case_the_external_policy_local_keeps_the_source_and_has_a_health_port(v):
    service = Service(v, a1, a3, type="LoadBalancer", externalTrafficPolicy="Local")
    port = service.spec["healthCheckNodePort"]
    eventually(lambda: {outside.call(n1.ips[v], service.node_port) for _ in range(9)}, {f"a1 {outside.ips[v]}"})
    eventually(lambda: outside.call(n2.ips[v], service.node_port), DROPPED)
    for client in (a2, n2):
        eventually(lambda: client.reaches(n2.ips[v], service.node_port), {"a1", "a3"})
    eventually(lambda: [health(node.ips[v], port, "localEndpoints") for node in (n1, n2)], [(200, 1), (503, 0)])
    service.delete()
    eventually(lambda: health(n1.ips[v], port, "localEndpoints"), REFUSED)


def case_the_internal_policy_local_stays_on_the_node(v):
    service = Service(v, b1, a3, internalTrafficPolicy="Local")
    eventually(lambda: (a1.reaches(service.ip, 80), a2.call(service.ip, 80)), ({"b1"}, DROPPED))


def case_a_load_balancer_admits_its_source_ranges_only(v):
    ip, service = routed_to(n1, v), Service(v, a2, type="LoadBalancer")
    api("PATCH", path("services", service.name, "status"), {"status": {"loadBalancer": {"ingress": [{"ip": ip}]}}})
    for allowed, other in ((outside, a1), (a1, outside)):
        service.change(loadBalancerSourceRanges=[f" {allowed.ips[v]}/{32 if v == 4 else 128}"])
        eventually(lambda: (allowed.reaches(ip, 80), other.call(ip, 80)), ({"a2"}, DROPPED))


def case_affinity_holds_while_other_endpoints_change(v):
    service = Service(v, a2, type="NodePort", sessionAffinity="ClientIP")
    eventually(lambda: a1.reaches(service.ip, 80), {"a2"})
    service.lead_to(*PODS)
    later = Service(v, a3)
    eventually(lambda: a1.reaches(later.ip, 80), {"a3"})
    eventually(lambda: a1.reaches(service.ip, 80) | a1.reaches(n1.ips[v], service.node_port), {"a2"})
    service.lead_to(b1, a3)
    eventually(lambda: a1.reaches(service.ip, 80) in ({"b1"}, {"a3"}), True)
    service.change(sessionAffinity="None")
    eventually(lambda: a1.reaches(service.ip, 80), {"b1", "a3"})


def case_affinity_times_out():
    service = Service(4, *PODS, sessionAffinity="ClientIP", sessionAffinityConfig={"clientIP": {"timeoutSeconds": 1}})
    seen = set()

    def has_moved():
        time.sleep(1.1)
        seen.update(a1.reaches(service.ip, 80) - {DROPPED, REFUSED})
        return len(seen) > 1
    eventually(has_moved, True)


def case_terminating_endpoints_are_the_last_resort():
    service = Service(4, (a2, DRAINING), a3)
    eventually(lambda: a1.reaches(service.ip, 80), {"a3"})
    service.lead_to((a2, DRAINING))
    eventually(lambda: a1.reaches(service.ip, 80), {"a2"})


def case_hints_keep_traffic_on_the_node_or_in_the_zone():
    def hinted(pod, zone):
        return pod, {"hints": {"forZones": [{"name": zone}], "forNodes": [{"name": pod.node.name}]}}
    service = Service(4, hinted(a2, "near"), hinted(a3, "far"), trafficDistribution="PreferSameNode")
    eventually(lambda: a1.reaches(service.ip, 80), {"a2"})
    service.lead_to(hinted(b1, "near"), hinted(a2, "near"))
    eventually(lambda: (a1.reaches(service.ip, 80), a3.reaches(service.ip, 80)), ({"b1"}, {"b1", "a2"}))


def case_a_udp_flow_leaves_an_endpoint_that_has_gone(v):
    service = Service(v, protocol="UDP", type="NodePort")
    for server in (a2, a3, b1):
        service.lead_to(server)
        for client, *target in ((a1, service.ip, 80), (outside, n1.ips[v], service.node_port)):
            eventually(lambda: client.reaches(*target, "UDP", source=("", 4000)), {server.name})


def case_the_packet_marks_of_others_survive():
    service = Service(4, a1, a2)
    n3.run("nft -f -", """add table ip marks
        add chain ip marks before { type filter hook prerouting priority -300; tcp dport 80 meta mark set 0x1234; }
        add chain ip marks after { type filter hook postrouting priority 300; tcp dport 8080 meta mark != 0x1234 drop; }""")
    eventually(lambda: a3.reaches(service.ip, 80), {"a1", "a2"})
    n3.run("nft delete table ip marks")


def case_a_node_that_is_being_removed_is_unhealthy():
    for taints, wanted in (([{"key": "ToBeDeletedByClusterAutoscaler", "effect": "NoSchedule"}], (503, False)), ([], (200, True))):
        api("PATCH", "/api/v1/nodes/n2", {"spec": {"taints": taints}})
        eventually(lambda: health(n2.ips[4], 10256, "nodeEligible"), wanted)
