"""How pods start, restart and stop."""
import json

from cases import IDLE, MOUNT, SAMPLE, SCRATCH, SERVE, Pod, action, case, container, prints, reaches, server, sh, terminated, waiting
from cluster import api, condition, eventually, expect, like, on

RESTARTED = container(restartCount=lambda count: count > 0)
FAIL_ONCE = "test -e /v/again || { touch /v/again; exit 42; }"
OFTEN = {"periodSeconds": 1, "failureThreshold": 1, "timeoutSeconds": 30}


def sharing(script, name="main", **fields):
    return sh(script, name, volumeMounts=[MOUNT], **fields)


reaches("success", {"phase": "Succeeded", **terminated(exitCode=0, reason="Completed")}, sh("true"), restartPolicy="OnFailure")
reaches("failure", {"phase": "Failed", **terminated(exitCode=3, reason="Error")}, sh("exit 3"), restartPolicy="Never")
reaches("Always restarts after success", RESTARTED, sh("true"))
reaches("OnFailure restarts until success", {"phase": "Succeeded", **container(restartCount=1)},
        sharing(FAIL_ONCE), SAMPLE, volumes=[SCRATCH], restartPolicy="OnFailure")
reaches("back-off", waiting("CrashLoopBackOff"), sh("exit 1"))
reaches("the last state", container(lastState={"terminated": {"exitCode": 7}}), sh("exit 7"))
reaches("a missing program", terminated(exitCode=128, reason="StartError"), sh(command=["/none"]), restartPolicy="Never")
reaches("a container's own restart policy", {"phase": "Failed"}, sh("exit 1", restartPolicy="Never"))
reaches("a restart rule", {"phase": "Succeeded", **container(restartCount=1)},
        sharing(FAIL_ONCE, restartPolicy="Never",
                restartPolicyRules=[{"action": "Restart", "exitCodes": {"operator": "In", "values": [42]}}]),
        volumes=[SCRATCH], restartPolicy="Never")
reaches("a deadline", {"phase": "Failed", "reason": "DeadlineExceeded"}, sh(), activeDeadlineSeconds=3)
reaches("a node selector that does not fit", {"phase": "Failed", "reason": "NodeAffinity"}, sh(), nodeName="n1", nodeSelector={"a": "b"})

reaches("a termination message", terminated(message="bye"), sh("printf bye >/dev/termination-log"), restartPolicy="Never")
reaches("a termination message of another user", terminated(message="bye"),
        sh("printf bye >/last", terminationMessagePath="/last", securityContext={"runAsUser": 7}), restartPolicy="Never")
reaches("a termination message from the log", terminated(message="bye\n"),
        sh("echo bye; exit 1", terminationMessagePolicy="FallbackToLogsOnError"), restartPolicy="Never")
reaches("a long termination message is cut", terminated(message=lambda text: len(text) == 4096),
        sh("seq 100000 >/dev/termination-log"), restartPolicy="Never")

prints("init containers run in order", "a\nb", sharing("cat /v/order"), SAMPLE, volumes=[SCRATCH],
       initContainers=[sharing("sleep 1; echo a >>/v/order", "a"), sharing("echo b >>/v/order", "b")])
reaches("a failed init container", {"phase": "Failed", **condition("Initialized", "False"), **waiting("PodInitializing")},
        sh(), initContainers=[sh("exit 1", "init")], restartPolicy="Never")
reaches("an init container is tried again", {"phase": "Running", "initContainerStatuses": [{"restartCount": 1}]},
        sh(), initContainers=[sharing(FAIL_ONCE, "init")], volumes=[SCRATCH])
prints("a sidecar starts first and ends with the pod", "pod-0", sh("wget -qO- 127.0.0.1:8080"), SAMPLE,
       initContainers=[sh(SERVE, "side", restartPolicy="Always",
                          startupProbe={"httpGet": {"port": 8080}, **OFTEN, "failureThreshold": 200})])
reaches("a sidecar restarts in a pod that never does", {"initContainerStatuses": [{"restartCount": 1, "ready": True}]}, sh(),
        initContainers=[sharing(f"{FAIL_ONCE}; {IDLE}", "side", restartPolicy="Always")], volumes=[SCRATCH], restartPolicy="Never")

prints("postStart", "hooked", sh("until test -s /tmp/f; do sleep 1; done; cat /tmp/f", lifecycle={"postStart": action("echo hooked >/tmp/f")}))
reaches("a failed postStart", RESTARTED, sh(lifecycle={"postStart": action("exit 1")}), terminationGracePeriodSeconds=2)

GOOD_PROBES = {"exec": action("true"), "HTTP": {"httpGet": {"port": "web"}}, "TCP": {"tcpSocket": {"port": 8080}}}
BAD_PROBES = {"exec": action("false"), "HTTP": {"httpGet": {"port": 8080, "path": "/none"}}, "TCP": {"tcpSocket": {"port": 1}},
              "gRPC": {"grpc": {"port": 1}}, "slow": {**action("sleep 5"), "timeoutSeconds": 1}}
for kind, probe in GOOD_PROBES.items():
    reaches(f"readiness by {kind}", condition("Ready"),
            sh(SERVE, ports=[{"name": "web", "containerPort": 8080}], readinessProbe={**OFTEN, **probe}))
for kind, probe in BAD_PROBES.items():
    reaches(f"a failed {kind} liveness probe", RESTARTED, sh(SERVE, livenessProbe={**OFTEN, **probe}), terminationGracePeriodSeconds=2)
reaches("a failed startup probe", RESTARTED, sh(startupProbe={**OFTEN, **action("false")}), terminationGracePeriodSeconds=2)


@case()
def readiness_comes_and_goes(space):
    pod = space.pod(sh(SERVE, readinessProbe={**OFTEN, "httpGet": {"port": 8080}})).ready()
    pod.exec("rm /tmp/index.html")
    pod.reaches(condition("Ready", "False"))
    eventually(space.events, ["Unhealthy: Readiness probe failed: HTTP probe failed with statuscode: 404"])
    pod.exec("touch /tmp/index.html")
    pod.reaches(container(ready=True, restartCount=0))


@case()
def a_readiness_gate(space):
    pod = space.pod(sh(), readinessGates=[{"conditionType": "lab.example/open"}])
    expect(pod.reaches(condition("ContainersReady")), condition("Ready", "False"))
    api("PATCH", f"{pod.path}/status", {"status": condition("lab.example/open")})
    pod.ready()


@case()
def stopping_goes_from_hook_to_container_to_sidecar(space):
    def noting(name, **fields):
        return sharing(f"trap 'sleep 1; echo {name} >>/v/order; exit' TERM; sleep 1000 & wait", name, **fields)

    folder = {"name": "v", "hostPath": {"path": f"/run/{space.name}", "type": "DirectoryOrCreate"}}
    space.pod(noting("main", lifecycle={"preStop": action("sleep 2; echo hook >>/v/order")}),
              initContainers=[noting("side", restartPolicy="Always")], volumes=[folder], nodeName="n1").ready().delete()
    expect(on("n1", f"cat /run/{space.name}/order"), "hook\nmain\nside")


@case()
def a_container_that_ignores_the_signal_is_killed(space):
    pod = space.pod(sh("exec sleep 1000"), terminationGracePeriodSeconds=2).ready()
    api("PATCH", pod.path, {"metadata": {"finalizers": ["lab.example/look"]}})
    api("DELETE", pod.path)
    try:
        pod.reaches({"phase": "Failed", **terminated(exitCode=137)})
    finally:
        api("PATCH", pod.path, {"metadata": {"finalizers": None}})


@case()
def a_new_image_restarts_only_its_container(space):
    pod = space.pod(sh(), sh(name="other")).ready()
    api("PATCH", pod.path, {"spec": {"containers": [{"name": "main", "image": "lab.example/busybox:2"}]}})
    status = pod.reaches(container(image="lab.example/busybox:2", restartCount=1, ready=True))
    expect(status, {"podIP": pod.ip, "observedGeneration": 2, **container(name="other", restartCount=0)})


@case()
def a_static_pod_has_a_mirror(space):
    file = f"/etc/kubernetes/manifests/{space.name}.json"
    manifest = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "static", "namespace": space.name}, "spec": {"containers": [server()]}}
    on("n2", f"mkdir -p $(dirname {file}); cat >{file}", stdin=json.dumps(manifest))
    mirror = Pod(space, "static-n2")
    try:
        expect(mirror.ready().exec("hostname"), "static-n2")
    finally:
        on("n2", f"rm {file}")
    mirror.goes()


@case()
def events_tell_a_life(space):
    space.pod(sh()).ready().delete()
    eventually(space.events, [like("^Pulled: "), like("^Created: "), like("^Started: "), "Killing: Stopping container main"])
