"""Measures one row of benches/pods.sh. It runs on the kubelet's machine."""
import json
import math
import os
import pathlib
import re
import time

from cases import Namespace, sh
from cluster import LAB, api, await_nodes, condition, connect, eventually, fits

PODS = int(os.environ["PODS"])
KUBELET = pathlib.Path("/proc", (LAB / "n1/kubelet.pid").read_text().strip())
IDLE_SECONDS = 20


def watch_pods():
    connection = connect()
    connection.request("GET", space.path("pods") + "?watch=true")
    return (json.loads(line)["object"] for line in connection.getresponse())


def seconds_to_start(count, changes):
    begun = time.monotonic()
    waiting = {space.pod(sh(), nodeName="n1").name for _ in range(count)}
    while waiting:
        pod = next(changes)
        if fits(pod["status"], condition("Ready")):
            waiting.discard(pod["metadata"]["name"])
    return time.monotonic() - begun


def mebibytes(field):
    return int(re.search(rf"{field}:\s+(\d+)", (KUBELET / "status").read_text())[1]) / 1024


def cpu_seconds():
    return sum(map(int, (KUBELET / "stat").read_text().split()[13:15])) / os.sysconf("SC_CLK_TCK")


await_nodes()
space = Namespace()
space.pod(sh()).ready().delete()

changes = watch_pods()
starts = sorted(seconds_to_start(1, changes) for _ in range(PODS))
p50, p99 = (1000 * starts[math.ceil(share * PODS) - 1] for share in (0.5, 0.99))
api("DELETE", space.path("pods"))
eventually(lambda: api("GET", space.path("pods") + "?limit=1")["items"], [])

burst = seconds_to_start(PODS, watch_pods())
time.sleep(5)
before = cpu_seconds()
time.sleep(IDLE_SECONDS)
idle = 100 * (cpu_seconds() - before) / IDLE_SECONDS
print(f"{p50:.0f} | {p99:.0f} | {burst:.1f} | {mebibytes('VmRSS'):.0f} | {mebibytes('RssAnon'):.0f} | {idle:.1f}")
