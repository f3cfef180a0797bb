"""Runs the functions named `case_...` of each area. One that takes an IP version runs for both."""
import importlib
import os
import re
import sys
import time
import traceback

from testbed import api, connection, path

AREAS = "pods", "services", "names", "policies", "repairs"


def cases():
    for area in AREAS:
        for name, case in list(vars(importlib.import_module(area)).items()):
            if name.startswith("case_"):
                title = f"{area}: {name.removeprefix('case_').replace('_', ' ')}"
                if case.__code__.co_argcount:
                    yield from ((f"{title} (IPv{version})", case, version) for version in (4, 6))
                else:
                    yield title, case


def passes(title, case, *arguments):
    begun, trouble = time.monotonic(), ""
    try:
        case(*arguments)
    except Exception:
        trouble = traceback.format_exc()
    print(f"{'FAIL' if trouble else 'pass'} {title} ({time.monotonic() - begun:.0f} s)\n{trouble}", end="", flush=True)
    connection.close()
    api("DELETE", path("networkpolicies"))
    return not trouble


results = [passes(*case) for case in cases() if re.search(os.environ.get("ONLY", ""), case[0])]
print(f"network suite: {sum(results)} of {len(results)} cases pass")
sys.exit(not results or not all(results))
