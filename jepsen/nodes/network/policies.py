"""NetworkPolicies. They are deleted after each case."""
from concurrent.futures import ThreadPoolExecutor

from hosts import DROPPED
from layout import PODS, a1, a2, a3, b1, dig, n1, n2
from testbed import Pod, Service, api, eventually, numbers, outside, path


def named(name):
    return {"podSelector": {"matchLabels": {"name": name}}}


def within(namespace):
    return {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}}}


def isolate(name, direction, *rules):
    spec = {**named(name), "policyTypes": [direction], direction.lower(): rules}
    api("POST", path("networkpolicies"), {"metadata": {"name": f"policy-{next(numbers)}"}, "spec": spec})


def admitted(*target):
    """The names of the pods that get through."""
    with ThreadPoolExecutor() as pool:
        answers = pool.map(lambda pod: pod.call(*target), PODS)
    return " ".join(pod.name for pod, answer in zip(PODS, answers) if answer != DROPPED)


def case_an_isolated_pod_hears_only_replies_and_its_node(v):
    isolate("a1", "Ingress")
    eventually(lambda: (admitted(a1.ips[v], 8080), admitted(b1.ips[v], 8080)), ("a1", "a1 b1 a2 a3"))
    eventually(lambda: [node.reaches(a1.ips[v], 8080) for node in (n1, n2)], [{"a1"}, {DROPPED}])
    api("DELETE", path("networkpolicies"))
    eventually(lambda: admitted(a1.ips[v], 8080), "a1 b1 a2 a3")


def case_policies_add_up_and_follow_labels(v):
    isolate("a1", "Ingress", {"from": [named("a2"), named("a3"), {"podSelector": {"matchLabels": {"friend": str(v)}}}]})
    eventually(lambda: admitted(a1.ips[v], 8080), "a1 a2")
    isolate("a1", "Ingress", {"from": [within("other")]})
    eventually(lambda: admitted(a1.ips[v], 8080), "a1 a2 a3")
    api("PATCH", b1.url, {"metadata": {"labels": {"friend": str(v)}}})
    eventually(lambda: admitted(a1.ips[v], 8080), "a1 b1 a2 a3")


def case_ports_by_name_range_and_protocol(v):
    isolate("a1", "Ingress", {"from": [named("b1")], "ports": [{"port": "web"}]},
            {"from": [named("a2")], "ports": [{"port": 9000, "endPort": 9999}, {"port": 8080, "protocol": "SCTP"}]},
            {"from": [within("other")], "ports": [{"protocol": "UDP"}]})
    eventually(lambda: [admitted(a1.ips[v], *port) for port in ([8080], [9090], [8080, "UDP"])], ["a1 b1", "a1 a2", "a1 a3"])


def case_egress_to_blocks_with_holes_and_to_named_ports(v):
    block = {"cidr": "0.0.0.0/0", "except": ["10.244.0.0/16"]} if v == 4 else {"cidr": "::/0", "except": ["fd00::/8"]}
    isolate("a1", "Egress", {"to": [{"ipBlock": block}]}, {"to": [named("a2")], "ports": [{"port": "web"}]})
    targets = (outside, 8080), (a2, 8080), (a2, 9090), (b1, 8080)
    eventually(lambda: [a1.call(host.ips[v], port) != DROPPED for host, port in targets], [True, True, False, False])


def case_a_huge_policy_holds_nothing_up():
    def block(number):
        net = f"11.{number // 256}.{number % 256}"
        return {"ipBlock": {"cidr": f"{net}.0/24", "except": [f"{net}.1/32", f"{net}.9/32"]}}
    isolate("a1", "Ingress", {"from": [named("a2"), *map(block, range(190))]}, {"from": [named("b1"), *map(block, range(2000))]})
    eventually(lambda: admitted(a1.ips[4], 8080), "a1 a2")


def case_both_ends_must_allow_and_a_service_is_no_way_around():
    service = Service(4, a1)
    isolate("a1", "Ingress", {"from": [named("b1"), named("a2")]})
    isolate("b1", "Egress")
    eventually(lambda: admitted(service.ip, 80), "a1 a2")


def case_dns_needs_the_rule_that_coredns_would():
    isolate("a1", "Egress")
    eventually(lambda: [dig(client, "dns-version.cluster.local TXT") is None for client in (a1, b1, n1)], [True, False, False])
    peer = {**within("kube-system"), "podSelector": {"matchLabels": {"k8s-app": "kube-dns"}}}
    isolate("a1", "Egress", {"to": [peer], "ports": [{"port": 53, "protocol": "UDP"}]})
    eventually(lambda: dig(a1, "dns-version.cluster.local TXT"), ['"1.1.0"'])


def case_a_pod_is_isolated_before_its_address_is_reported():
    isolate("new", "Egress", {"to": [named("a2")]})
    new = Pod("new", n1)
    eventually(lambda: new.call(a3.ips[4], 8080), DROPPED)
    new.report()
    eventually(lambda: (new.reaches(a2.ips[4], 8080), new.call(a3.ips[4], 8080)), ({"a2"}, DROPPED))


def case_another_address_is_no_way_around():
    a1.run("ip address add 10.244.1.200/24 dev eth0")
    eventually(lambda: a1.reaches(b1.ips[4], 8080, source=("10.244.1.200", 0)), {"b1"})
    isolate("a1", "Egress")
    eventually(lambda: a1.call(b1.ips[4], 8080, source=("10.244.1.200", 0)), DROPPED)
    a1.run("ip address delete 10.244.1.200/24 dev eth0")
