#!/usr/bin/env bash
# Upstream's conformance tests on two machines with real containers: first the parallel tests, then the serial ones.
#
#   conformance.sh KSTORE REPORT [--focus REGEX] [--skip REGEX] [--list FILE] [--procs N] [--minutes N]
#
# The folder REPORT gets passed.txt, failed.txt (which --list takes) and each failure's output, as the tests end.
# If LAB is set, the cluster that runs there is tested. SERVER and AGENTS are those of twins.sh.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/support.sh"

[ $# -ge 2 ] || usage
if [ -z "${LAB:-}" ]; then
  temporary_lab "the conformance tests"
  "$nodes/build-peers.sh" conformance containerd-2
  export IMAGES="$LAB/images" PATH="$PEERS/containerd-2:$PATH" LAB_SECONDS=14400
  "$nodes/images.py" "$IMAGES" "$PEERS"
  start_cluster "$1" 2
fi
lab exec switch "$nodes/conformance.py" "${@:2}"
