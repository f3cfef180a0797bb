"""The pod network."""
from itertools import product

from layout import NODES, PODS, a1, a3, n1, n2, n3
from testbed import FAR, Node, api, eventually, outside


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
    eventually(lambda: f"elements = {{ {n2.ips[4]} }}" in n3.run("nft list set ip spy seen"), True)


def case_routes_come_and_go_with_nodes():
    def entries():
        return sorted(n1.run("ip route; ip -6 route; ip neigh show nud permanent; bridge fdb show dev kstore-vxlan").splitlines())
    before = entries()
    Node(4, FAR, agents=())
    eventually(lambda: len(entries()), len(before) + 5)
    api("DELETE", "/api/v1/nodes/n4")
    eventually(entries, before)
