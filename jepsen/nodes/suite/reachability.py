"""Who reaches whom: pods, nodes, services and the outside."""
import functools

from cases import SAMPLE, case, server, sh
from cluster import MACHINES, address, api, eventually, on

NOTHING = ""


def shell(place):
    return functools.partial(on, place)


def gets(source, answers):
    """Waits until the source, which runs scripts, gets the answer from each URL."""
    script = f'for url in {" ".join(answers)}; do echo "$url=$(timeout 4 wget -qO- $url 2>/dev/null)" & done; wait'
    eventually(lambda: dict(line.split("=", 1) for line in source(script).splitlines()), answers)


def servers(space, **fields):
    pods = [space.pod(server(**fields), name=f"on-{machine}", app="web", nodeName=machine) for machine in MACHINES]
    return [pod.ready() for pod in pods]


def node_port(service, machine):
    return f"{address(machine)}:{service['ports'][0]['nodePort']}"


@case(SAMPLE)
def everybody_reaches_every_pod_service_and_node_port(space):
    pods, inside, outside = servers(space), {}, {}
    for pod in pods:
        service = space.service(pod.name, {"name": pod.name}, type="NodePort")
        inside |= {f"{pod.ip}:8080": pod.name, service["clusterIP"]: pod.name}
        outside |= {node_port(service, machine): pod.name for machine in MACHINES}
    for source in [pod.exec for pod in pods] + [shell(machine) for machine in MACHINES]:
        gets(source, inside | outside)
    gets(shell("switch"), outside)


@case()
def a_pod_keeps_its_address_inside_the_cluster_only(space):
    pods = servers(space)
    for pod, machine in zip(pods, MACHINES):
        gets(pod.exec, {"192.0.2.1:5000/whoami": address(machine), **{f"{other.ip}:8080/cgi-bin/client": pod.ip for other in pods}})


@case()
def host_ports(space):
    pods = servers(space, ports=[{"containerPort": 8080, "hostPort": 8100}])
    for source in pods[0].exec, shell("n1"), shell("switch"):
        gets(source, {f"{address(machine)}:8100": f"on-{machine}" for machine in MACHINES})


@case()
def a_service_of_a_pod_in_the_host_network(space):
    space.pod(server(), app="web", hostNetwork=True, nodeName="n2").ready()
    answers = {space.service("web", {"app": "web"})["clusterIP"]: "n2", f"{address('n2')}:8080": "n2"}
    for machine in MACHINES:
        gets(space.pod(sh(), nodeName=machine).ready().exec, answers)
        gets(shell(machine), answers)


@case()
def a_service_spreads_sticks_and_forgets(space):
    def answering(service):
        return set(pods[0].exec(f"for i in $(seq 30); do timeout 4 wget -qO- {service['clusterIP']} || exit; done").split())

    spread, sticky = space.service("spread", {"app": "web"}), space.service("sticky", {"app": "web"}, sessionAffinity="ClientIP")
    pods = servers(space)
    eventually(lambda: answering(spread), {pod.name for pod in pods})
    eventually(lambda: len(answering(sticky)), 1)
    pods.pop().delete()
    eventually(lambda: answering(spread), {pod.name for pod in pods})


@case()
def local_traffic_policies(space):
    space.pod(server(), app="web", nodeName="n2").ready()
    service = space.service("web", {"app": "web"}, type="NodePort", externalTrafficPolicy="Local", internalTrafficPolicy="Local")
    gets(shell("switch"), {f"{node_port(service, 'n2')}/cgi-bin/client": "192.0.2.1", node_port(service, "n1"): NOTHING})
    gets(shell("n2"), {service["clusterIP"]: "pod-0"})
    gets(shell("n1"), {service["clusterIP"]: NOTHING})


@case()
def external_and_load_balancer_addresses(space):
    pod = space.pod(server(), app="web", nodeName="n2").ready()
    space.service("web", {"app": "web"}, type="LoadBalancer", externalIPs=["198.51.100.1"])
    api("PATCH", space.path("services", "web", "status"), {"status": {"loadBalancer": {"ingress": [{"ip": "198.51.100.2"}]}}})
    on("switch", f"ip route replace 198.51.100.0/24 via {address('n1')}")
    for source in shell("switch"), shell("n1"), pod.exec:
        gets(source, {"198.51.100.1": pod.name, "198.51.100.2": pod.name})


@case()
def a_service_without_endpoints_refuses(space):
    pod, service = space.pod(sh()).ready(), space.service("empty", {"app": "nobody"})
    eventually(lambda: "refused" in pod.exec(f"timeout 4 wget {service['clusterIP']} 2>&1; true"), True)


@case()
def an_ingress_policy(space):
    urls = [f"{pod.ip}:8080" for pod in servers(space)] + [space.service("web", {"app": "web"})["clusterIP"]]
    friend, stranger = (space.pod(sh(), app=app, nodeName="n1").ready() for app in ("friend", "stranger"))
    space.create("networkpolicies", "friends", spec={
        "podSelector": {"matchLabels": {"app": "web"}}, "ingress": [{"from": [{"podSelector": {"matchLabels": {"app": "friend"}}}]}]})
    gets(stranger.exec, dict.fromkeys(urls, NOTHING))
    gets(friend.exec, dict.fromkeys(urls, bool))
    api("DELETE", space.path("networkpolicies", "friends"))
    gets(stranger.exec, dict.fromkeys(urls, bool))


@case()
def an_egress_policy(space):
    pods, client = servers(space), space.pod(sh(), app="client").ready()
    space.create("networkpolicies", "outside", spec={
        "podSelector": {"matchLabels": {"app": "client"}}, "egress": [{"to": [{"ipBlock": {"cidr": "192.0.2.1/32"}}]}]})
    gets(client.exec, {"192.0.2.1:5000/whoami": bool, **{f"{pod.ip}:8080": NOTHING for pod in pods}})
