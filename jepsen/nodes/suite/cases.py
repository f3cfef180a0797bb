"""What a case is written with. Each gets a namespace of its own."""
import sys

from cluster import KUBECTLS, api, condition, eventually, expect, run

BUSYBOX = "lab.example/busybox:1"
IDLE = "trap 'exit 0' TERM; sleep 100000 & wait"
# Serves /tmp on port 8080. / is the pod's host name, /cgi-bin/client the address that the request came from.
SERVE = r"""cd /tmp; hostname >index.html; mkdir -p cgi-bin
printf '#!/bin/sh\necho; echo $REMOTE_ADDR' >cgi-bin/client; chmod +x cgi-bin/client; httpd -p 0.0.0.0:8080; """ + IDLE
SCRATCH = {"name": "v", "emptyDir": {}}
MOUNT = {"name": "v", "mountPath": "/v"}
GROUPS = {"networkpolicies": "apis/networking.k8s.io/v1"}

# Marks: the case is part of the sample; it runs while no other does; it needs a cluster made by `kstore init`.
SAMPLE, ALONE, INIT = "sample", "alone", "init"
CASES = []


def case(*marks, name=None):
    def register(function):
        frame = sys._getframe()
        while frame.f_globals is globals():
            frame = frame.f_back
        CASES.append((f"{frame.f_globals['__name__']}: {name or function.__name__.replace('_', ' ')}", marks, function))
    return register


def prints(name, wanted, main, *marks, **spec):
    """A case of one pod, which must end well and have printed what is wanted."""
    case(*marks, name=name)(lambda space: expect(space.output(main, **spec), wanted))


def reaches(name, status, main, *marks, **spec):
    """A case of one pod, which must reach the status."""
    case(*marks, name=name)(lambda space: space.pod(main, **spec).reaches(status))


def sh(script=IDLE, name="main", **fields):
    return {"name": name, "image": BUSYBOX, "command": ["sh", "-c", script], **fields}


def server(**fields):
    return sh(SERVE, readinessProbe={"tcpSocket": {"port": 8080}, "periodSeconds": 2, "timeoutSeconds": 30}, **fields)


def action(script):
    return {"exec": {"command": ["sh", "-c", script]}}


def container(**status):
    return {"containerStatuses": [status]}


def waiting(reason):
    return container(state={"waiting": {"reason": reason}})


def terminated(**fields):
    return container(state={"terminated": fields})


class Namespace:
    """Comes with a config map and a secret, both named `given`."""

    def __init__(self):
        self.name = api("POST", "/api/v1/namespaces", {"metadata": {"generateName": "case-"}})["metadata"]["name"]
        self.pods = []
        self.create("configmaps", "given", data={"colour": "green", "size": "large"})
        self.create("secrets", "given", stringData={"colour": "green", "size": "large"})
        eventually(lambda: api("GET", self.path("serviceaccounts", "default")), {})

    def path(self, resource, *rest):
        return "/".join(["", GROUPS.get(resource, "api/v1"), "namespaces", self.name, resource, *rest])

    def create(self, resource, name, **fields):
        return api("POST", self.path(resource), {"metadata": {"name": name, "labels": {"name": name}}, **fields})

    def pod(self, *containers, name=None, app="none", **spec):
        pod = Pod(self, name or f"pod-{len(self.pods)}")
        metadata = {"name": pod.name, "labels": {"name": pod.name, "app": app}}
        api("POST", self.path("pods"), {"metadata": metadata, "spec": {"containers": containers, **spec}})
        self.pods.append(pod)
        return pod

    def service(self, name, selector, **spec):
        ports = [{"name": "http", "port": 80, "targetPort": 8080}]
        return self.create("services", name, spec={"selector": selector, "ports": ports, **spec})["spec"]

    def output(self, *containers, **spec):
        pod = self.pod(*containers, restartPolicy="Never", **spec)
        status = pod.reaches({"phase": lambda phase: phase in ("Succeeded", "Failed")})
        return expect({"log": pod.log(), **status}, {"phase": "Succeeded"})["log"]

    def events(self):
        return [f"{event['reason']}: {event.get('message')}" for event in api("GET", self.path("events"))["items"]]

    def delete(self):
        api("DELETE", f"/api/v1/namespaces/{self.name}")


class Pod:
    def __init__(self, space, name):
        self.space, self.name, self.path = space, name, space.path("pods", name)

    def status(self):
        return expect(api("GET", self.path), {})["status"]

    def reaches(self, status):
        return eventually(self.status, status)

    def ready(self):
        self.ip = self.reaches({"podIP": bool, **condition("Ready")})["podIP"]
        return self

    def log(self, query=""):
        return api("GET", f"{self.path}/log?container=main&{query}")

    def exec(self, script):
        return run(KUBECTLS[-1], "exec", "-n", self.space.name, self.name, "-c", "main", "--", "sh", "-c", script)

    def delete(self):
        api("DELETE", self.path)
        self.goes()

    def goes(self):
        eventually(lambda: api("GET", self.path), None)
