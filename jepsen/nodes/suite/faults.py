"""Killed agents and runtimes, power cuts, lost links, and what is left afterwards."""
import time

from cases import ALONE, INIT, MOUNT, SAMPLE, SCRATCH, case, container, server, sh
from cluster import LAB, MACHINES, api, await_node, await_nodes, eventually, expect, lab, on
from reachability import gets, shell

LEFTOVERS = {
    "mounts": "grep -E '/pods/|/sandboxes/|/rootfs |netns/cni' /proc/mounts",
    "cgroups": "find /sys/fs/cgroup -type d -name 'pod*'",
    "folders": "find /var/lib /var/log -maxdepth 5 -path '*/pods/*' -prune -o -path '/var/log/containers/*'",
    "shims": "ps -o args | grep '[c]ontainerd-shim'",
    "links": "ls /sys/class/net | grep veth",
    "addresses": "find /run /var/lib -maxdepth 6 -name '10.244.*'",
}


def start_kstore(machine):
    lab("start", machine, "kstore", "bash", str(LAB / machine / "run"))


def restart_kstore(machine):
    process = f"/proc/{(LAB / machine / 'kstore.pid').read_text().strip()}"
    lab("signal", machine, "kstore", "KILL")
    eventually(lambda: on(machine, f"test ! -e {process}"), "")
    start_kstore(machine)


def cut_power(machine):
    lab("power", machine, "off")
    lab("power", machine, "on")
    start_kstore(machine)


def witness(space, machine):
    """A server whose volume counts the runs of its init container."""
    mounts = [MOUNT, {"name": "given", "mountPath": "/colour", "subPath": "colour"}]
    return space.pod(server(volumeMounts=mounts), app="web", nodeName=machine,
                     initContainers=[sh("echo init >>/v/runs", "init", volumeMounts=[MOUNT])],
                     volumes=[SCRATCH, {"name": "given", "secret": {"secretName": "given"}}])


def restarts_nothing(space, machine, fault):
    pod = witness(space, machine).ready()
    identity = pod.status()["containerStatuses"][0]["containerID"]
    fault()
    await_nodes()
    # Once a new pod has run, the kubelet has also looked at the old one.
    space.pod(sh(), nodeName=machine).ready()
    eventually(lambda: pod.exec("cat /v/runs /colour"), "init\ngreen")
    expect(pod.ready().status(), container(containerID=identity, restartCount=0))
    gets(shell("n1"), {space.service("web", {"app": "web"})["clusterIP"]: pod.name})


def recovers_from_a_power_cut(space, machine):
    pod, service = witness(space, machine).ready(), space.service("web", {"app": "web"})
    single = space.pod(sh(), nodeName=machine, restartPolicy="Never").ready()
    cut_power(machine)
    pod.reaches(container(restartCount=1, ready=True))
    single.reaches({"phase": "Failed"})
    eventually(lambda: pod.exec("tail -n 2 /v/runs; cat /colour"), "init\ninit\ngreen")
    for other in MACHINES:
        gets(shell(other), {service["clusterIP"]: pod.name})


@case(ALONE, INIT, SAMPLE)
def a_killed_kubelet_restarts_nothing(space):
    restarts_nothing(space, "n2", lambda: restart_kstore("n2"))


@case(ALONE, INIT)
def a_killed_control_plane_restarts_nothing(space):
    restarts_nothing(space, "n1", lambda: restart_kstore("n1"))


@case(ALONE, INIT)
def a_killed_runtime_restarts_nothing(space):
    restarts_nothing(space, "n2", lambda: on("n2", "kill -9 $(pidof containerd)"))


@case(ALONE)
def a_lost_link_restarts_nothing(space):
    def lose_link():
        lab("link", "n2", "down")
        try:
            await_node("n2", ready="Unknown")
        finally:
            lab("link", "n2", "up")

    restarts_nothing(space, "n2", lose_link)


@case(ALONE)
def a_killed_shim_costs_one_restart(space):
    pod = witness(space, "n2").ready()
    on("n2", "kill -9 $(pidof containerd-shim-runc-v2); true")
    pod.reaches(container(restartCount=1, ready=True))


@case(ALONE, INIT)
def a_kubelet_killed_while_pods_start_runs_each_once(space):
    for pause in 0.1, 0.3, 0.5, 0.7, 1, 1.3, 1.6, 2:
        witness(space, "n2")
        time.sleep(pause)
        restart_kstore("n2")
    for pod in space.pods:
        eventually(lambda: pod.ready().exec("cat /v/runs"), "init")
    eventually(lambda: len(on("n2", "pidof httpd").split()), len(space.pods))


@case(ALONE, INIT)
def a_power_cut_of_a_worker(space):
    recovers_from_a_power_cut(space, "n2")


@case(ALONE, INIT)
def a_power_cut_of_the_control_plane(space):
    recovers_from_a_power_cut(space, "n1")


@case(ALONE, INIT)
def power_cuts_while_pods_come_and_go(space):
    for pause in 0.1, 0.4, 0.8:
        going = witness(space, "n2").ready()
        coming = witness(space, "n2")
        api("DELETE", f"{going.path}?gracePeriodSeconds=0")
        time.sleep(pause)
        cut_power("n2")
        eventually(lambda: coming.ready().exec("cat /colour"), "green")
        coming.delete()


@case(ALONE)
def nothing_is_left_of_all_pods(_):
    eventually(lambda: [pod["metadata"]["namespace"] for pod in api("GET", "/api/v1/pods")["items"]], [])
    for machine in MACHINES:
        eventually(lambda: {kind: on(machine, f"{script}; true") for kind, script in LEFTOVERS.items()}, dict.fromkeys(LEFTOVERS, ""))
