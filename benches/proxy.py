"""Measures how long a changed endpoint takes to get traffic among 10,000 Services. It fails above 20 ms in the median.

    jepsen/nodes/network.sh KSTORE benches/proxy.py      SERVICES=N for another number; KUBE_PROXY=FILE for upstream's proxy

Each Service has three endpoints. A change is timed from sending the slice to the API server until the new endpoint has
answered a pod, so the write, the watch and the probing count too.
"""
import os
import pathlib
import statistics
import sys
import time

from testbed import NEAR, UPSTREAM_PROXY, Node, Pod, Service, eventually, start_server

SERVICES, CHANGES, MOST_MS = int(os.environ.get("SERVICES", 10_000)), 50, 20
# Upstream's proxy syncs once a second at most.
PAUSE = 1.5 if UPSTREAM_PROXY else 0.2


def time_change(service, endpoints):
    time.sleep(PAUSE)
    begun = time.monotonic()
    service.lead_to(*endpoints)
    while not client.call(service.ip, 80).startswith("new"):
        time.sleep(0.0002)
    return (time.monotonic() - begun) * 1000


def measure(what, services, endpoints):
    times = sorted(time_change(service, endpoints) for service in services)
    print(f"{what}: median {statistics.median(times):.1f} ms, p90 {times[len(times) * 9 // 10]:.1f} ms, most {times[-1]:.1f} ms")
    return statistics.median(times)


start_server()
node = Node(1, NEAR, agents=["pod-network"])
client, new, *old = (Pod(name, node) for name in ("client", "new", "old-1", "old-2", "old-3"))
services = [Service(4, *old) for _ in range(SERVICES)]
started = time.monotonic()
node.start("proxy")
eventually(lambda: client.call(services[-1].ip, 80).startswith("old"), True, 600)
print(f"{SERVICES} Services are served {time.monotonic() - started:.1f} s after the proxy starts")
medians = [measure("an endpoint replaced", services[:CHANGES], [new, *old[1:]]),
           measure("an endpoint added", services[-CHANGES:], [new, *old])]
status = pathlib.Path(f"/proc/{node.agents['proxy'].pid}/status").read_text().split()
print(f"the proxy's resident memory: {int(status[status.index('VmRSS:') + 1]) * 1024 // 10**6} MB")
sys.exit(max(medians) > MOST_MS)
