#!/usr/bin/env python3
"""Chooses conformance tests, runs them by ginkgo and sorts its output by test. conformance.sh runs this on the switch."""
import argparse
import os
import pathlib
import re
import subprocess
import sys

PEERS, LAB = os.environ["PEERS"], os.environ["LAB"]
LOCATION = r"test/e2e/(\S+\.go:\d+)"


def chosen_tests(options):
    """The name of each test, by its location in upstream's sources."""
    listing = subprocess.check_output([f"{PEERS}/e2e.test", "--list-tests"], text=True)
    listed = options.list.read_text() if options.list else listing
    return {location: name for location, name in re.findall(LOCATION + r": (.*\[Conformance\].*)", listing)
            if re.search(options.focus, name) and not re.search(options.skip, name) and name in listed}


def start_ginkgo(tests, options):
    # With several processes, ginkgo prints each test's output in one piece, below its verdict.
    return subprocess.Popen(
        [f"{PEERS}/ginkgo", f"--procs={max(2, options.procs)}", f"--timeout={options.minutes}m", "-v", "--no-color",
         "--silence-skips", "--label-filter=Conformance", *focus_flags(tests), f"{PEERS}/e2e.test", "--",
         "--provider=skeleton", "--disable-log-dump", f"--kubeconfig={LAB}/kubeconfig", f"--kubectl-path={PEERS}/kubectl"],
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace",
        env={**os.environ, "KUBECACHEDIR": f"{LAB}/switch/cache"})


def focus_flags(tests):
    lines = {}
    for location in tests:
        file, line = location.split(":")
        lines.setdefault(file, []).append(line)
    return [f"--focus-file=test/e2e/{file}:{','.join(numbers)}" for file, numbers in lines.items()]


def pieces(lines):
    piece = []
    for line in lines:
        piece.append(line)
        if line == "-" * 30 + "\n":
            yield "".join(piece)
            piece = []
    yield "".join(piece)


def run(tests, options):
    """Returns the locations of the tests that passed."""
    passed = set()
    options.report.mkdir(parents=True, exist_ok=True)
    log, passes, failures = (open(options.report / f"{name}.txt", "w", buffering=1) for name in ("log", "passed", "failed"))
    waiting = dict(tests)
    for piece in pieces(start_ginkgo(tests, options).stdout):
        log.write(piece)
        head = piece.partition("\n\n")[0]
        location = next((found for found in re.findall(LOCATION, head) if found in waiting), None)
        if not location or not head.startswith("•"):
            continue
        name = waiting.pop(location)
        if re.match(r"• \[[\d.]+ seconds\]\n", head):
            passed.add(location)
            print(name, file=passes)
        else:
            output = options.report / (re.sub(r"/|\.go:", "-", location) + ".log")
            output.write_text(piece)
            print(name, file=failures)
            print(f"FAIL {name}\n     {output}", flush=True)
    for name in waiting.values():
        print(name, file=failures)
        print(f"NOT REACHED OR SKIPPED {name}")
    return passed


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("report", type=pathlib.Path)
    parser.add_argument("--focus", default="")
    parser.add_argument("--skip", default="^$")
    parser.add_argument("--list", type=pathlib.Path)
    parser.add_argument("--procs", type=int, default=12)
    parser.add_argument("--minutes", type=int, default=120)
    options = parser.parse_args()
    tests = chosen_tests(options) or sys.exit("conformance: no test is chosen")
    passed = run(tests, options)
    print(f"{len(passed)} of {len(tests)}")
    sys.exit(len(passed) < len(tests))


main()
