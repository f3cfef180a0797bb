"""An API server without controllers, nodes that run the network agents, and pods that the CNI plugins connect."""
import http.client
import itertools
import json
import os
import pathlib
import ssl
import subprocess
import sys
import time

from hosts import Host

KSTORE, DIR = sys.argv[1], pathlib.Path(sys.argv[2])
UPSTREAM_SERVER, UPSTREAM_PROXY = os.environ.get("KUBE_APISERVER"), os.environ.get("KUBE_PROXY")
GROUPS = {"endpointslices": "apis/discovery.k8s.io/v1", "networkpolicies": "apis/networking.k8s.io/v1"}
NEAR, FAR = {4: "192.0.2.", 6: "2001:db8:1::"}, {4: "198.51.100.", 6: "2001:db8:2::"}

# The router between both subnets, and the client from outside. It has no route to any pod.
outside = Host("outside", {version: prefix + "1" for version, prefix in NEAR.items()}, Host.home)
connection = http.client.HTTPSConnection(outside.ips[4], 6443, timeout=60, context=ssl._create_unverified_context())
numbers = itertools.count()


def eventually(look, wanted, seconds=30):
    deadline = time.monotonic() + seconds
    while (seen := look()) != wanted:
        assert time.monotonic() < deadline, f"saw {seen!r}, wanted {wanted!r}"
        time.sleep(0.1)


def path(resource, *rest, namespace="default"):
    return "/".join(["", GROUPS.get(resource, "api/v1"), "namespaces", namespace, resource, *rest])


def api(method, url, body=None):
    form = "merge-patch+json" if method == "PATCH" else "json"
    headers = {"Authorization": "Bearer admin", "Content-Type": f"application/{form}"}
    connection.request(method, url, body and json.dumps(body), headers)
    response = connection.getresponse()
    text = response.read()
    assert response.status < 300, f"{method} {url}: {text}"
    return json.loads(text)


def spawn(host, name, *command):
    with host, open(DIR / f"{host.name}-{name}.log", "a") as log:
        return subprocess.Popen(command, stdout=log, stderr=log)


def is_server_ready():
    try:
        return bool(api("GET", path("services", "kubernetes")))
    except (OSError, AssertionError):
        return connection.close()


def start_server():
    os.chdir(DIR)
    outside.run("echo 1 | tee /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv6/conf/all/forwarding")
    for number, subnet in enumerate((NEAR, FAR)):
        outside.run(f"""ip link add lan{number} address 02:00:00:00:00:01 up type bridge
            ip address add {subnet[4]}1/24 dev lan{number}; ip address add {subnet[6]}1/64 dev lan{number}""")
    outside.run("mkdir kstore-apiserver.data; openssl genrsa -out key 2048; echo admin,admin,1,system:masters >tokens")
    outside.serve(8080)
    (DIR / "kubeconfig").write_text(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "it",
        "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}],
        "clusters": [{"name": "it", "cluster": {"server": "https://192.0.2.1:6443", "insecure-skip-tls-verify": True}}],
        "users": [{"name": "it", "user": {"token": "admin"}}]}))
    spawn(outside, "store", KSTORE, "server", "--in-memory")
    spawn(outside, "apiserver", *([UPSTREAM_SERVER] if UPSTREAM_SERVER else [KSTORE, "apiserver"]),
          "--etcd-servers=http://127.0.0.1:2379", "--cert-dir=pki", "--token-auth-file=tokens",
          "--bind-address=192.0.2.1", "--advertise-address=192.0.2.1", "--disable-admission-plugins=ServiceAccount",
          "--service-account-issuer=https://lab", "--service-account-key-file=key", "--service-account-signing-key-file=key",
          "--service-cluster-ip-range=10.96.0.0/12,fd00:96::/112")
    eventually(is_server_ready, True, 120)


class Node(Host):
    def __init__(self, number, subnet, agents=("pod-network", "proxy", "dns")):
        super().__init__(f"n{number}", {version: f"{prefix}1{number}" for version, prefix in subnet.items()})
        outside.run(f"ip link add {self.name} master lan{int(subnet is FAR)} up type veth peer name eth0 netns {self.path}")
        self.run(f"""ip link set eth0 up; ip address add {self.ips[4]}/24 dev eth0; ip address add {self.ips[6]}/64 dev eth0
            ip route add default via {subnet[4]}1; ip route add default via {subnet[6]}1
            echo 1 >/proc/sys/net/ipv4/conf/all/rp_filter; echo 0 | tee /proc/sys/net/bridge/bridge-nf-call-*""")
        self.serve(8080)
        ranges = [f"10.244.{number}.0/24", f"fd00:244:{number}::/64"]
        api("POST", "/api/v1/nodes", {
            "metadata": {"name": self.name, "labels": {"topology.kubernetes.io/zone": "far" if subnet is FAR else "near"}},
            "spec": {"podCIDR": ranges[0], "podCIDRs": ranges},
            "status": {"addresses": [{"type": "InternalIP", "address": ip} for ip in self.ips.values()]}})
        self.agents = {}
        for agent in agents:
            self.start(agent)

    def start(self, agent, *flags):
        command = [KSTORE, agent, *{
            "pod-network": [f"--cni-conf-dir={DIR / self.name}", f"--ipam-dir={DIR / self.name}"],
            "dns": ["--upstream=192.0.2.1:54,192.0.2.1:53"], "proxy": []}[agent]]
        if agent == "proxy" and UPSTREAM_PROXY:
            command = [UPSTREAM_PROXY, "--proxy-mode=nftables", "--detect-local-mode=NodeCIDR", "--conntrack-max-per-core=0"]
        self.agents[agent] = spawn(self, agent, *command, "--kubeconfig=kubeconfig", f"--hostname-override={self.name}", *flags)

    def kill(self, agent):
        self.agents[agent].kill()
        self.agents[agent].wait()


class Pod(Host):
    """Serves on 8080, which is named `web`, and on 9090. The API has its addresses after `report`."""

    def __init__(self, name, node, namespace="default"):
        super().__init__(name, {})
        self.node, self.url = node, path("pods", name, namespace=namespace)
        container = {"name": "main", "image": "none", "ports": [{"name": "web", "containerPort": 8080}]}
        api("POST", path("pods", namespace=namespace), {
            "metadata": {"name": name, "labels": {"name": name}}, "spec": {"nodeName": node.name, "containers": [container]}})
        file = DIR / node.name / "10-kstore.conflist"
        eventually(file.exists, True)
        config = json.loads(file.read_text())
        config.update(config.pop("plugins")[0])
        result = node.run(f"CNI_COMMAND=ADD CNI_CONTAINERID={name} CNI_NETNS={self.path} CNI_IFNAME=eth0 $CNI_PATH/bridge",
                          json.dumps(config))
        self.ips = dict(zip((4, 6), (ip["address"].split("/")[0] for ip in json.loads(result)["ips"])))
        self.serve(8080)
        self.serve(9090)

    def report(self):
        ips = [{"ip": ip} for ip in self.ips.values()]
        api("PATCH", self.url + "/status", {"status": {"phase": "Running", "podIP": self.ips[4], "podIPs": ips}})
        return self


class Service:
    """Port 80 leads to 8080 of its endpoints. An endpoint is a pod, or a pod and more fields."""

    def __init__(self, version, *endpoints, protocol="TCP", **spec):
        self.name, self.version = f"service-{next(numbers)}", version
        port = {"name": "web", "protocol": protocol}
        self.spec = api("POST", path("services"), {"metadata": {"name": self.name}, "spec": {
            "ipFamilyPolicy": "PreferDualStack", "ports": [{**port, "port": 80}], **spec}})["spec"]
        self.ip, self.node_port = self.spec["clusterIPs"][0 if version == 4 else -1], self.spec["ports"][0].get("nodePort")
        api("POST", path("endpointslices"), {
            "metadata": {"name": self.name, "labels": {"kubernetes.io/service-name": self.name}},
            "addressType": f"IPv{version}", "ports": [{**port, "port": 8080}], **self.listing(endpoints)})

    def listing(self, endpoints):
        pairs = (endpoint if isinstance(endpoint, tuple) else (endpoint, {}) for endpoint in endpoints)
        return {"endpoints": [{"addresses": [pod.ips[self.version]], "nodeName": pod.node.name, **more} for pod, more in pairs]}

    def lead_to(self, *endpoints):
        api("PATCH", path("endpointslices", self.name), self.listing(endpoints))

    def change(self, **spec):
        api("PATCH", path("services", self.name), {"spec": spec})

    def delete(self):
        api("DELETE", path("services", self.name))
