"""What all cases share: n1 and n2 in one subnet, n3 behind the router, and pods that are named after their nodes."""
from testbed import FAR, NEAR, Node, Pod, api, path, start_server

start_server()
DNS = "10.96.0.10"
api("POST", "/api/v1/namespaces", {"metadata": {"name": "other"}})
api("POST", path("services", namespace="kube-system"), {
    "metadata": {"name": "kube-dns", "annotations": {"kstore.io/node-dns": "true"}},
    "spec": {"clusterIP": DNS, "ports": [{"name": "dns", "port": 53, "protocol": "UDP"}, {"name": "dns-tcp", "port": 53}]}})
NODES = n1, n2, n3 = Node(1, NEAR), Node(2, NEAR), Node(3, FAR)
PODS = a1, b1, a2, a3 = [pod.report() for pod in (Pod("a1", n1), Pod("b1", n1), Pod("a2", n2), Pod("a3", n3, "other"))]


def dig(client, question, server=DNS):
    """The lines of the answer, sorted; None if no server answers."""
    text = client.run(f"dig @{server} +short +tries=1 +time=1 {question} || echo silence")
    return None if "silence" in text else sorted(text.splitlines())
