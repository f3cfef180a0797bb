#!/usr/bin/env bash
# Applies many deployments of three replicas with kubectl, waits until all are ready, and prints a table in Markdown.
#
#   deployments.sh KSTORE KUBECTL UPSTREAM ETCD [DEPLOYMENTS [NODES]]
#
#   UPSTREAM             the directory of kube-apiserver, kube-controller-manager and kube-scheduler
#   DEPLOYMENTS, NODES   how many (1000, 100)
#
# PLANES chooses among: up (`kstore up`), kstore (its agents as processes), mixed (upstream's agents on kstore's API
# server), upstream. Upstream's agents are not throttled. The nodes are `kstore hollow` for all, and are not counted.
set -euo pipefail

[ $# -ge 4 ] || { sed -n '2,/^set /{/^set /d;s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}" >&2; exit 2; }
kstore="$1" kubectl="$2" upstream="$3" etcd="$4" count="${5:-1000}" nodes="${6:-100}"
source "$(dirname -- "${BASH_SOURCE[0]}")/processes.sh"
export KUBECONFIG="$dir/kubeconfig" KUBECACHEDIR="$dir/cache"
readonly appliers=4

for ((number = 0; number < count; number++)); do
  cat >>"$dir/part-$((number % appliers)).json" <<END
{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web-$number"},
 "spec": {"replicas": 3, "selector": {"matchLabels": {"app": "web-$number"}}, "template": {
  "metadata": {"labels": {"app": "web-$number"}},
  "spec": {"containers": [{"name": "main", "image": "pause", "resources": {"requests": {"cpu": "100m"}}}]}}}}
END
done

start_upstream_server() { # with the keys and the kubeconfig that kstore makes
  local pki="$dir/data/pki"
  start_server server
  down
  openssl pkey -in "$pki/sa.key" -pubout -out "$pki/sa.pub"
  launch "$etcd" --data-dir "$dir/data/etcd" --log-level error "${member[@]}"
  launch "$upstream/kube-apiserver" --etcd-servers "http://127.0.0.1:$client" --secure-port "$secure" --bind-address 127.0.0.1 \
    --tls-cert-file "$pki/apiserver.crt" --tls-private-key-file "$pki/apiserver.key" --client-ca-file "$pki/ca.crt" \
    --authorization-mode Node,RBAC --service-account-key-file "$pki/sa.pub" --service-account-signing-key-file "$pki/sa.key" \
    --service-account-issuer https://kubernetes.default.svc.cluster.local --service-cluster-ip-range 10.96.0.0/12
  await_server
}

start_plane() { # start_plane PLANE: sets how many of its processes are servers
  local agent flags=(--kubeconfig "$KUBECONFIG" --leader-elect=false --kube-api-qps 100000 --kube-api-burst 100000)
  case "$1" in up) start_server up ;; upstream) start_upstream_server ;; *) start_server server ;; esac
  servers=${#pids[@]}
  for agent in controller-manager scheduler; do
    case "$1" in
      kstore) launch "$kstore" "$agent" "${flags[@]}" ;;
      mixed | upstream) launch "$upstream/kube-$agent" "${flags[@]}" --secure-port 0 ;;
    esac
  done
}

ready_names() { # of the deployments that a watch shows as ready
  grep --line-buffered '"availableReplicas":3' | grep --line-buffered -o '"name":"web-[0-9]*"'
}

measure() { # measure PLANE: one row
  local plane servers begun name all agents part
  local -A ready=()
  start_plane "$1"
  plane=("${pids[@]}")
  launch "$kstore" hollow --nodes "$nodes" --max-pods 110
  { "$kubectl" create deployment warm-up --image pause && "$kubectl" rollout status deployment warm-up --timeout 2m; } >>"$dir/log"
  sleep 5
  begun="$EPOCHREALTIME" all="$(cpu 0 "${plane[@]}")" agents="$(cpu 0 "${plane[@]:servers}")"
  for part in "$dir"/part-*.json; do launch "$kubectl" apply --server-side --validate=false -f "$part"; done
  while [ ${#ready[@]} -lt "$count" ]; do
    read -r -t 600 name
    ready[$name]=1
  done < <("$kubectl" get --raw '/apis/apps/v1/deployments?watch=true' 2>>"$dir/log" | ready_names)
  echo "| $1 | $(awk "BEGIN { printf \"%.1f\", $EPOCHREALTIME - $begun }") | $(cpu "$all" "${plane[@]}")" \
    "| $(cpu "$agents" "${plane[@]:servers}") | $(resident "${plane[@]}") |"
  down
}

echo "| $count deployments, $nodes nodes | seconds | CPU, s | of separate agents | memory, MiB |"
echo "|---|--:|--:|--:|--:|"
for plane in ${PLANES:-up kstore mixed upstream}; do measure "$plane"; done
