#!/usr/bin/env bash
# Starts real pods on one machine of a lab, by kstore's kubelet and by upstream's, and prints a table in Markdown.
#
#   pods.sh KSTORE [PODS]      default: 100
#
# Both have the same API server (kstore's) and the same containerd (found by PATH), and the image is there.
# A start lasts from the request until a watch shows the pod ready. KUBELETS chooses among: kstore, upstream.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/../jepsen/nodes/support.sh"

[ $# -ge 1 ] || usage
temporary_lab "the bench of pods"
"$nodes/build-peers.sh" kubelet kube-proxy kubectl

echo "| kubelet, ${2:-100} pods | one by one: p50, ms | p99, ms | all at once, s | memory, MiB | of it anonymous | idle CPU, % |"
echo "|---|--:|--:|--:|--:|--:|--:|"
for kubelet in ${KUBELETS:-kstore upstream}; do
  AGENTS="$kubelet" "$nodes/twins.sh" "$1" 1
  row="$(PODS="${2:-100}" lab exec n1 python3 "$nodes/suite/bench.py" "$PEERS/kubectl")"
  echo "| $kubelet | $row |"
done
