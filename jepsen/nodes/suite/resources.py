"""Limits, eviction, resizing, and what a node reports."""
from cases import INIT, MOUNT, SAMPLE, case, container, prints, reaches, sh, terminated
from cluster import KUBECTLS, address, api, await_node, condition, eventually, expect, like, run

MEMORY = "cd /sys/fs/cgroup; cat memory.max 2>/dev/null || cat memory/memory.limit_in_bytes"
QUOTA = "cd /sys/fs/cgroup; cut -d' ' -f1 cpu.max 2>/dev/null || cat cpu/cpu.cfs_quota_us"
EVICTED = {"phase": "Failed", "reason": "Evicted"}


def guaranteed(cpu, memory):
    return dict.fromkeys(("requests", "limits"), {"cpu": cpu, "memory": memory})


prints("limits", f"{64 << 20}\n50000", sh(f"{MEMORY}; {QUOTA}", resources=guaranteed("500m", "64Mi")), SAMPLE)
prints("a limit of the whole pod", str(64 << 20), sh(MEMORY), resources={"limits": {"memory": "64Mi"}})
prints("best effort is killed first", "1000", sh("cat /proc/self/oom_score_adj"))
prints("burstable is killed later", like(r"^9\d\d$"), sh("cat /proc/self/oom_score_adj", resources={"requests": {"memory": "128Mi"}}))
reaches("out of memory", terminated(reason="OOMKilled", exitCode=137),
        sh("sleep 5; dd if=/dev/zero of=/dev/null bs=200M; status=$?; sleep 2; exit $status", resources={"limits": {"memory": "32Mi"}}), restartPolicy="Never")
reaches("more than the node has", {"phase": "Failed", "reason": "OutOfcpu"}, sh(resources={"requests": {"cpu": "5000"}}), nodeName="n1")
reaches("an emptyDir beyond its limit", EVICTED, sh("seq 500000 >/v/f; exec sleep 1000", volumeMounts=[MOUNT]),
        volumes=[{"name": "v", "emptyDir": {"sizeLimit": "1Mi"}}], restartPolicy="Never")
reaches("a writable layer beyond its limit", EVICTED, sh("seq 500000 >/f; exec sleep 1000", resources={"limits": {"ephemeral-storage": "1Mi"}}),
        restartPolicy="Never")


def resize(pod, resources):
    api("PATCH", f"{pod.path}/resize", {"spec": {"containers": [{"name": "main", "resources": resources}]}})


@case()
def resizing_in_place(space):
    pod = space.pod(sh(resources=guaranteed("200m", "64Mi"))).ready()
    for cpu, memory in (300, 128), (100, 48):
        resources = guaranteed(f"{cpu}m", f"{memory}Mi")
        resize(pod, resources)
        pod.reaches(container(resources=resources, restartCount=0))
        expect(pod.exec(f"{MEMORY}; {QUOTA}"), f"{memory << 20}\n{cpu * 100}")


@case()
def resizing_by_a_restart(space):
    policy = [{"resourceName": "memory", "restartPolicy": "RestartContainer"}]
    pod = space.pod(sh(resources=guaranteed("200m", "64Mi"), resizePolicy=policy)).ready()
    resize(pod, guaranteed("200m", "96Mi"))
    pod.reaches(container(restartCount=1, ready=True))
    expect(pod.exec(MEMORY), str(96 << 20))


@case()
def status_and_lease_of_a_node(_):
    expect(await_node("n2")["status"], {
        "addresses": [{"type": "InternalIP", "address": address("n2")}], "allocatable": {"pods": "110", "cpu": bool, "memory": bool},
        "nodeInfo": {"containerRuntimeVersion": like("^containerd://")}, **condition("MemoryPressure", "False")})
    lease = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/n2"
    first = api("GET", lease)["spec"]["renewTime"]
    eventually(lambda: api("GET", lease)["spec"]["renewTime"], lambda renewed: renewed > first)


@case()
def the_kubelet_reports_usage(space):
    space.pod(sh(), nodeName="n2").ready()
    usage = {"podRef": {"namespace": space.name}, "containers": [{"memory": {"workingSetBytes": bool}}]}
    eventually(lambda: api("GET", "/api/v1/nodes/n2/proxy/stats/summary"), {"pods": [usage]})
    eventually(lambda: api("GET", "/api/v1/nodes/n2/proxy/metrics/resource"), like(f"container_cpu_usage_seconds_total[^ ]*{space.name}"))


@case(INIT)
def kubectl_top(space):
    space.pod(sh()).ready()
    eventually(lambda: run(KUBECTLS[-1], "top", "pods", "-n", space.name), like(r"pod-0 +\d+m +\d+Mi"))
    eventually(lambda: run(KUBECTLS[-1], "top", "nodes"), like(r"n2 +\d+m"))
