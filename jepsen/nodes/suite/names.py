"""The cluster's DNS, as dig and the pods' resolver see it."""
from cases import SAMPLE, case, prints, server, sh
from cluster import MACHINES, eventually, lab, like
from reachability import gets

RESOLVER = sh("sort /etc/resolv.conf")
CLUSTER_FIRST = like(r"^nameserver 10.96.0.10\noptions ndots:5\nsearch case-\w+.svc.cluster.local svc.cluster.local cluster.local$")

prints("ClusterFirst", CLUSTER_FIRST, RESOLVER)
prints("ClusterFirstWithHostNet", CLUSTER_FIRST, RESOLVER, hostNetwork=True, dnsPolicy="ClusterFirstWithHostNet")
prints("Default", "nameserver 192.0.2.1", RESOLVER, dnsPolicy="Default")
prints("None", "nameserver 192.0.2.9\nsearch a", RESOLVER, dnsPolicy="None", dnsConfig={"nameservers": ["192.0.2.9"], "searches": ["a"]})


@case(SAMPLE)
def pods_resolve_short_and_outside_names(space):
    space.service("web", {"app": "web"})
    space.pod(server(), app="web")
    for pod in [space.pod(sh(), nodeName=machine) for machine in MACHINES]:
        gets(pod.ready().exec, {"web": "pod-0", f"web.{space.name}.svc": "pod-0", "outside.example:5000/whoami": bool})


@case()
def records_by_dig(space):
    zone = f"{space.name}.svc.cluster.local."
    web = space.service("web", {"app": "web"})["clusterIP"]
    space.service("set", {"app": "web"}, clusterIP="None")
    space.service("empty", {"app": "nobody"}, clusterIP="None")
    space.service("alias", None, type="ExternalName", externalName="outside.example")
    a, b = (space.pod(sh(), app="web", hostname=name, subdomain="set").ready().ip for name in "ab")
    answers = {
        f"+short web.{zone}": web,
        f"+short WeB.{zone}": web,
        f"+short -x {web}": f"web.{zone}",
        f"+short _http._tcp.web.{zone} SRV": like(f" 80 web.{zone}$"),
        f"+short set.{zone}": lambda text: set(text.split()) == {a, b},
        f"+short a.set.{zone}": a,
        f"+short -x {b}": f"b.set.{zone}",
        f"+short _http._tcp.set.{zone} SRV": like(f" 8080 a.set.{zone}"),
        f"+short alias.{zone}": "outside.example.\n192.0.2.1",
        f"+short {a.replace('.', '-')}.{space.name}.pod.cluster.local": a,
        "+short dns-version.cluster.local TXT": '"1.1.0"',
        "+short kubernetes.default.svc.cluster.local": "10.96.0.1",
        "+short outside.example": "192.0.2.1",
        f"web.{zone} AAAA": like("NOERROR.*ANSWER: 0.*SOA"),
        f"none.{zone}": like("NXDOMAIN.*SOA"),
        f"empty.{zone}": like("NXDOMAIN"),
        "none.example": like("NXDOMAIN"),
    }
    for question, answer in answers.items():
        for machine, transport in ("n1", "+tcp"), ("n2", "+notcp"):
            eventually(lambda: lab("exec", machine, "dig", "@10.96.0.10", transport, *question.split()), answer)
