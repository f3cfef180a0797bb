"""The pod network."""
from itertools import product

from hosts import DROPPED
from layout import NODES, PODS, a1, a2, a3, n1, n2, n3
from testbed import FAR, Node, Pod, api, eventually, outside


def case_pods_see_each_other_under_their_own_addresses(v):
    for client, server, protocol in product(PODS, PODS, ("TCP", "UDP")):
        eventually(lambda: client.call(server.ips[v], 8080, protocol), f"{server.name} {client.ips[v]}")


def case_nodes_and_pods_reach_each_other(v):
    for node, pod in product(NODES, PODS):
        eventually(lambda: node.reaches(pod.ips[v], 8080) | pod.reaches(node.ips[v], 8080), {pod.name, node.name})


def case_what_leaves_the_cluster_is_masqueraded(v):
    eventually(lambda: a1.call(outside.ips[v], 8080), f"outside {n1.ips[v]}")


def case_large_datagrams_pass_the_tunnel(v):
    eventually(lambda: a1.reaches(a3.ips[v], 8080, "UDP", size=5000), {"a3"})


def case_only_nodes_can_send_into_the_tunnel():
    n3.run("nft 'add table ip spy; add set ip spy seen { type ipv4_addr; flags dynamic; };"
           "add chain ip spy c { type filter hook input priority 100; udp length 9 add @seen { ip saddr }; }'")
    for sender in (outside, a1, a3, n2):
        sender.call(n3.ips[4], 8472, "UDP")
    n3.run("ip address add 198.51.100.99/24 dev eth0")
    a1.call("198.51.100.99", 8472, "UDP")
    eventually(lambda: f"elements = {{ {n2.ips[4]} }}" in n3.run("nft list set ip spy seen"), True)


def case_pods_cannot_reach_the_loopback_ports_of_their_node():
    forger = Pod("forger", n2)
    for host in (n2, forger):
        host.run("echo 1 >/proc/sys/net/ipv4/conf/all/route_localnet")
    forger.run("ip address flush lo; ip route add 127.0.0.0/8 via 10.244.2.1")
    assert forger.call("127.0.0.1", 8080) == DROPPED
    # What portmap does for a host port still works.
    n2.run("nft -f -", f"""add table ip ports
        add chain ip ports out {{ type nat hook output priority -100; tcp dport 81 dnat to {a2.ips[4]}:8080; }}
        add chain ip ports post {{ type nat hook postrouting priority 100; ip saddr 127.0.0.1 ct status dnat masquerade; }}""")
    eventually(lambda: n2.reaches("127.0.0.1", 81) | n2.reaches("127.0.0.1", 8080), {"a2", "n2"})
    n2.run("nft delete table ip ports")


def case_routes_come_and_go_with_nodes():
    def entries():
        return sorted(n1.run("ip route; ip -6 route; ip neigh show nud permanent; bridge fdb show dev kstore-vxlan").splitlines())
    before = entries()
    api("POST", "/api/v1/nodes", {  # It claims a part of n2's range, and gets no route.
        "metadata": {"name": "thief"}, "spec": {"podCIDR": "10.244.2.0/25", "podCIDRs": ["10.244.2.0/25"]},
        "status": {"addresses": [{"type": "InternalIP", "address": "192.0.2.99"}]}})
    Node(4, FAR, agents=())
    eventually(lambda: len(entries()), len(before) + 5)
    api("DELETE", "/api/v1/nodes/n4")
    eventually(entries, before)
