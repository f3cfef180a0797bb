"""Runs the cases, several at a time, and then those that must be alone. suite.sh runs this on the switch."""
import concurrent.futures
import contextlib
import importlib
import os
import re
import sys
import textwrap
import time
import traceback

from cases import ALONE, CASES, INIT, SAMPLE, Namespace
from cluster import LAB, Failure, await_nodes

AREAS = "reachability names lifecycle containers volumes resources streams faults".split()


def is_chosen(name, marks):
    return (re.search(os.environ.get("ONLY", ""), name)
            and (SAMPLE in marks or not os.environ.get("SAMPLE"))
            and (INIT not in marks or (LAB / "n1/run").exists()))


def attempt(chosen):
    """Whether the case passed, and how many pods it made."""
    name, _, function = chosen
    begun, space, trouble = time.monotonic(), Namespace(), ""
    try:
        function(space)
    except Exception:
        trouble = traceback.format_exc(limit=3)
        with contextlib.suppress(Failure):
            trouble += "".join(f"event {event}\n" for event in space.events()[-6:])
    verdict = f"{'FAIL' if trouble else 'pass'} {name} ({time.monotonic() - begun:.0f} s)\n"
    print(verdict + textwrap.indent(trouble, "    "), end="", flush=True)
    space.delete()
    return not trouble, len(space.pods)


for area in AREAS:
    importlib.import_module(area)
cases = [case for case in CASES if is_chosen(*case[:2])] or sys.exit("suite: no case is chosen")
await_nodes()
with concurrent.futures.ThreadPoolExecutor(12) as pool:
    results = list(pool.map(attempt, [case for case in cases if ALONE not in case[1]]))
results += map(attempt, [case for case in cases if ALONE in case[1]])
passed, pods = map(sum, zip(*results))
print(f"node suite: {passed} of {len(cases)} cases pass, with {pods} pods")
sys.exit(passed < len(cases))
