#!/usr/bin/env bash
# Runs upstream's scheduler and kstore's in turn, each on a fresh kstore API server with the same nodes and pending
# pods, and prints a table in Markdown.
#
#   scheduler.sh KSTORE KUBE_SCHEDULER [NODES [PODS [LOAD...]]]
#
#   KSTORE, ...    the binaries: of release builds, for figures that are meant
#   NODES, PODS    how many (5000, 10000)
#   LOAD           plain, affinity, anti-affinity, spread, preemption (all of them)
#
# pods/s counts from the first binding to the last; the seconds and the CPU count from the scheduler's start. Decision
# times are from scheduler_scheduling_algorithm_duration_seconds: p50 and p99 are upper bounds of buckets, and upstream's
# first bucket ends at 1 ms. SCHEDULERS chooses among "upstream kstore". KSTORE_BENCHES names the load generator; without
# it a release build is made.
set -euo pipefail

[ $# -ge 2 ] || { sed -n '2,/^set /{/^set /d;s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}" >&2; exit 2; }
kstore="$1" upstream="$2" nodes="${3:-5000}" pods="${4:-10000}" loads=("${@:5}")
[ ${#loads[@]} -gt 0 ] || loads=(plain affinity anti-affinity spread preemption)

source "$(dirname -- "${BASH_SOURCE[0]}")/processes.sh"
metrics="$(port "$secure" "$client" "$peer")"

if [ -z "${KSTORE_BENCHES:-}" ]; then
  (cd "$here/.." && cargo build --quiet --release -p kstore-benches)
  KSTORE_BENCHES="${CARGO_TARGET_DIR:-$here/../target}/release/kstore-benches"
fi

start_upstream() {
  scheme=https
  launch "$upstream" --kubeconfig "$dir/kubeconfig" --leader-elect=false --kube-api-qps 100000 --kube-api-burst 100000 \
    --bind-address 127.0.0.1 --secure-port "$metrics" --authorization-always-allow-paths /metrics
}

start_kstore() {
  scheme=http
  launch "$kstore" scheduler --kubeconfig "$dir/kubeconfig" --leader-elect=false --metrics-address "127.0.0.1:$metrics"
}

decisions() { # the cells for their number, mean, p50 and p99
  curl -fsSk "$scheme://127.0.0.1:$metrics/metrics" | awk '
    function bound(share, i) { for (i = 1; below[i] < share * count; i++); return bounds[i] * 1e6 }
    !/^scheduler_scheduling_algorithm_duration_seconds/ { next }
    /_bucket/ { split($1, parts, "\""); bounds[++n] = parts[2]; below[n] = $2 }
    /_sum/ { sum = $2 }
    /_count/ { count = $2 }
    END { printf "%d | %.0f | ≤ %.0f | ≤ %.0f", count, sum / count * 1e6, bound(0.5), bound(0.99) }'
}

measure() { # measure LOAD SCHEDULER: one row
  local before rate seconds
  start_server server
  {
    read -r _
    before="$(cpu 0 "${pids[0]}")"
    "start_$2"
    read -r _ rate
    read -r _ seconds
  } < <("$KSTORE_BENCHES" schedule --kubeconfig "$dir/kubeconfig" --load "$1" --nodes "$nodes" --pods "$pods")
  echo "| $1 | $2 | $rate | $seconds | $(cpu 0 "${pids[1]}") | $(cpu "$before" "${pids[0]}") | $(decisions) |"
  down
}

echo "| $pods pods, $nodes nodes | scheduler | pods/s | seconds | its CPU, s | server's CPU, s | decisions | mean, µs | p50, µs | p99, µs |"
echo "|---|---|--:|--:|--:|--:|--:|--:|--:|--:|"
for load in "${loads[@]}"; do
  for scheduler in ${SCHEDULERS:-upstream kstore}; do measure "$load" "$scheduler"; done
done
