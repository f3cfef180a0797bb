#!/usr/bin/env bash
# The node suite: real pods on a cluster in a lab. It needs no image but busybox.
#
#   suite.sh KSTORE KUBECTL...        the streams are tried with each kubectl
#
#   SAMPLE=1         a few cases of each area on two machines, for CI
#   ONLY=REGEX       the cases whose names match
#   MACHINES=N       2 or more (3)
#   SERVER, AGENTS   as twins.sh has them
#   LAB              the cluster that runs there is tested
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/support.sh"

[ $# -ge 2 ] || usage
[ -z "${SAMPLE:-}" ] || MACHINES=2
if [ -z "${LAB:-}" ]; then
  temporary_lab "the node suite"
  start_cluster "$1" "${MACHINES:-3}"
fi
lab exec switch python3 "$nodes/suite" "${@:2}"
