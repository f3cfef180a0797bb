#!/usr/bin/env bash
# Runs controller-runtime's own test suites on the etcd, kube-apiserver and kubectl in a directory: upstream's, or
# those of `kstore envtest`.
#
#   controller-runtime.sh ASSETS [SUITE...]    a line for each suite: result, specs, wall time, the servers' peak memory
#   controller-runtime.sh build                only compile the suites
#
# Peak memory is the largest sum of the resident peaks of the servers that run at one time, sampled five times a second.
# GOTEST has further flags for the suites; their output goes to LOGS (default: .cache/clients/controller-runtime).
set -euo pipefail

here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
. "$here/modules.sh"
module=sigs.k8s.io/controller-runtime@v0.24.1
assets="${1:?a directory with etcd, kube-apiserver and kubectl}"
shift
[ $# -gt 0 ] || set -- client envtest cache builder manager webhook internal/controller
logs="$(realpath -m -- "${LOGS:-$here/../../../.cache/clients/controller-runtime}")"
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT

binary() { echo "$built/controller-runtime-${module#*@}-${1//\//-}.test"; }

servers_kib() { # servers_kib PID: the resident peaks of the servers that this process has started
  local child files=()
  for child in $(cat /proc/"$1"/task/*/children 2>/dev/null); do files+=("/proc/$child/status"); done
  { cat /dev/null "${files[@]}" 2>/dev/null || true; } |
    awk '$1 == "Name:" { server = $2 ~ /^(etcd|kube-apiserver|kstore)/ } server && $1 == "VmHWM:" { sum += $2 } END { print sum + 0 }'
}

run() { # run SUITE
  local log="$logs/${1//\//-}.log" begun pid now peak=0 result=pass specs
  begun="$(date +%s%3N)"
  # shellcheck disable=SC2086 # GOTEST is a list of words
  env -C "$sources/pkg/$1" "$(binary "$1")" -test.timeout 15m -ginkgo.no-color ${GOTEST:-} >"$log" 2>&1 &
  pid=$!
  while kill -0 "$pid" 2>/dev/null; do
    now="$(servers_kib "$pid")"
    peak=$((now > peak ? now : peak))
    sleep 0.2
  done
  wait "$pid" || result=FAIL
  now=$(($(date +%s%3N) - begun))
  specs="$(sed -nE 's/.* ([0-9]+) Passed \| ([0-9]+) Failed.*/\1 passed, \2 failed/p' "$log" | tail -n 1)"
  printf '%-20s %s %22s %4d.%d s %5d MiB\n' "$1" "$result" "$specs" $((now / 1000)) $((now % 1000 / 100)) $((peak / 1024))
  [ "$result" = pass ]
}

for suite; do
  [ ! -x "$(binary "$suite")" ] || continue
  [ -f "$work/go.mod" ] || pinned_module "$work" "$module"
  go test -C "$work" -c -vet=off -ldflags '-s -w' -o "$(binary "$suite")" "${module%@*}/pkg/$suite"
done
[ "$assets" != build ] || exit 0

KUBEBUILDER_ASSETS="$(realpath -e -- "$assets")"
export KUBEBUILDER_ASSETS
sources="$(module_dir "$module")"
mkdir -p "$logs"
passed=0
for suite; do
  if run "$suite"; then passed=$((passed + 1)); fi
done
echo "$passed of $# suites pass; their output is in $logs"
[ "$passed" -eq $# ]
