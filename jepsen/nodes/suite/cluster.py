"""A lab's cluster as seen from the switch: its API, its machines, and waiting for them."""
import base64
import http.client
import json
import os
import pathlib
import re
import ssl
import subprocess
import sys
import threading
import time

LAB = pathlib.Path(os.environ["LAB"])
MACHINES = sorted(folder.name for folder in LAB.glob("n[0-9]"))
KUBECTLS = sys.argv[1:]
# Seconds until a wait fails. No case asserts that something is fast.
PATIENCE = int(os.environ.get("PATIENCE", 180))
os.environ.update(KUBECONFIG=str(LAB / "kubeconfig"), KUBECACHEDIR=str(LAB / "switch/cache"))


class Failure(Exception):
    pass


def run(*command, stdin="", status=0):
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=PATIENCE)
    if done.returncode != status:
        raise Failure(f"{' '.join(command)}: exit status {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout.strip()


def lab(*arguments, **options):
    return run(str(pathlib.Path(__file__).parents[1] / "lab.sh"), *arguments, **options)


def on(place, script, **options):
    return lab("exec", place, "busybox", "sh", "-c", script, **options)


def address(machine):
    return f"192.0.2.{10 + int(machine[1:])}"


def credentials():
    config = json.loads(run(KUBECTLS[-1], "config", "view", "--raw", "--flatten", "-o", "json"))
    cluster, user = config["clusters"][0]["cluster"], config["users"][0]["user"]
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cadata=base64.b64decode(cluster["certificate-authority-data"]).decode())
    file = LAB / "switch/admin.pem"
    file.touch(0o600)
    file.write_bytes(b"\n".join(base64.b64decode(user[f"client-{part}-data"]) for part in ("certificate", "key")))
    context.load_cert_chain(file)
    return context


TLS = credentials()
kept = threading.local()


def connect():
    return http.client.HTTPSConnection(address("n1"), 6443, context=TLS, timeout=PATIENCE)


def api(method, path, body=None):
    """The answer, parsed if it is JSON. A GET of what is not there gives None."""
    if time.monotonic() > getattr(kept, "until", 0):
        kept.connection = connect()
    kept.until = 0
    kind = "application/strategic-merge-patch+json" if method == "PATCH" else "application/json"
    try:
        kept.connection.request(method, path, body and json.dumps(body).encode(), {"Content-Type": kind})
        response = kept.connection.getresponse()
        text = response.read().decode(errors="replace")
    except (OSError, http.client.HTTPException) as error:
        raise Failure(f"{method} {path}: {error!r}") from None
    kept.until = time.monotonic() + 2
    if response.status == 404 and method == "GET":
        return None
    if response.status >= 300:
        raise Failure(f"{method} {path}: {response.status} {text}")
    return json.loads(text) if "json" in response.getheader("Content-Type", "") else text.strip()


def fits(seen, wanted):
    """A dictionary asks for its fields, a list for some element that fits each of its own, a function for truth."""
    if isinstance(wanted, dict):
        return isinstance(seen, dict) and all(fits(seen.get(name), value) for name, value in wanted.items())
    if isinstance(wanted, list) and wanted:
        return all(any(fits(element, value) for element in seen or []) for value in wanted)
    if isinstance(wanted, re.Pattern):
        return isinstance(seen, str) and wanted.search(seen)
    return seen is not None and wanted(seen) if callable(wanted) else seen == wanted


def like(pattern):
    return re.compile(pattern, re.DOTALL)


def expect(seen, wanted):
    if not fits(seen, wanted):
        raise Failure(f"wanted {wanted!r}\nbut saw {seen!r:.3000}")
    return seen


def eventually(look, wanted):
    begun = time.monotonic()
    while True:
        try:
            return expect(look(), wanted)
        except Failure:
            waited = time.monotonic() - begun
            if waited > PATIENCE:
                raise
            time.sleep(0.3 + waited / 20)


def condition(kind, status="True"):
    return {"conditions": [{"type": kind, "status": status}]}


def await_node(machine, ready="True"):
    return eventually(lambda: api("GET", f"/api/v1/nodes/{machine}"), {"status": condition("Ready", ready)})


def await_nodes():
    for machine in MACHINES:
        await_node(machine)
        eventually(lambda: api("GET", f"/api/v1/nodes/{machine}"), {"spec": {"taints": None}})
