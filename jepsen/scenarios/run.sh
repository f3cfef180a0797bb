#!/usr/bin/env bash
# Starts clusters on this machine, plays scenarios on them, and stops them.
#
#   run.sh --runner KSTORE_SCENARIOS [OPTION...] [FILTER...]
#
#   --kstore FILE       the kstore binary
#   --upstream DIR      where kube-apiserver, kube-controller-manager and kube-scheduler are
#   --etcd FILE         the store under upstream's API server (kstore)
#   --apiserver WHOSE   kstore or upstream (kstore)
#   --agents WHOSE      linked: kstore's, inside the runner; kstore: as processes; upstream (linked)
#   --gated             switches on the APIs and controllers behind feature gates; needs --apiserver upstream
#   --shards N          clusters side by side, each with a share of the scenarios (1)
#   --logs DIR          keeps the logs there
#
# All other words go to the runner: --record (which implies --agents upstream), --kill, --jobs N, filters.
set -euo pipefail

here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
runner= kstore= upstream= etcd= apiserver=kstore agents=linked shards=1 logs= gates=() apis=() more=() rest=()
gated_features=ClusterTrustBundle=true,DRAResourcePoolStatus=true,GenericWorkload=true,PodCertificateRequest=true
gated_features+=,StorageVersionAPI=true,StorageVersionMigrator=true
gated_apis=certificates.k8s.io/v1beta1,internal.apiserver.k8s.io/v1alpha1,resource.k8s.io/v1alpha3
gated_apis+=,scheduling.k8s.io/v1alpha2,storagemigration.k8s.io/v1beta1
gated_controllers=kube-apiserver-serving-clustertrustbundle-publisher-controller,podcertificaterequest-cleaner-controller
gated_controllers+=,podgroup-protection-controller,resourcepoolstatusrequest-controller
gated_controllers+=,storage-version-migrator-controller,storageversion-garbage-collector-controller

fail() { echo "scenarios: $*" >&2; exit 2; }
port() { "$here/../clients/etcd/servers.sh" port "$@"; }
start() { "${@:2}" >"$dir/$1.log" 2>&1 </dev/null & } # start NAME COMMAND...

start_store() { # start_store COMMAND...
  start store "$@" --data-dir "$dir/data" --listen-peer-urls "http://127.0.0.1:$peer" \
    --listen-client-urls "http://127.0.0.1:$client" --advertise-client-urls "http://127.0.0.1:$client"
}

start_kstore_apiserver() {
  pki="$dir/data/pki"
  start_store "$kstore" server --in-memory --secure-port "$secure" --kubeconfig "$dir/kubeconfig"
}

certificate() { # certificate NAME SUBJECT [OPTION...]
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 \
    -keyout "$pki/$1.key" -out "$pki/$1.crt" -subj "${@:2}" 2>>"$dir/openssl.log"
}

start_upstream_apiserver() {
  pki="$dir/pki"
  local leaf=(-CA "$pki/ca.crt" -CAkey "$pki/ca.key" -addext basicConstraints=CA:FALSE)
  mkdir "$pki"
  certificate ca /CN=scenarios
  certificate sa /CN=tokens
  certificate server /CN=kube-apiserver "${leaf[@]}" -addext subjectAltName=IP:127.0.0.1
  certificate front-ca /CN=front-proxy
  certificate front /CN=front-proxy-client -CA "$pki/front-ca.crt" -CAkey "$pki/front-ca.key" -addext basicConstraints=CA:FALSE
  certificate admin /O=system:masters/CN=kubernetes-admin "${leaf[@]}"
  cat >"$dir/kubeconfig" <<END
current-context: it
contexts: [{name: it, context: {cluster: it, user: it}}]
clusters: [{name: it, cluster: {server: "https://127.0.0.1:$secure", certificate-authority: pki/ca.crt}}]
users: [{name: it, user: {client-certificate: pki/admin.crt, client-key: pki/admin.key}}]
END
  if [ -n "$etcd" ]; then start_store "$etcd"; else start_store "$kstore" server --in-memory; fi
  start apiserver "$upstream/kube-apiserver" --etcd-servers "http://127.0.0.1:$client" "${gates[@]}" "${apis[@]}" \
    --bind-address 127.0.0.1 --secure-port "$secure" --advertise-address 192.0.2.1 --allow-privileged \
    --service-cluster-ip-range 10.96.0.0/12 --authorization-mode Node,RBAC --enable-bootstrap-token-auth \
    --client-ca-file "$pki/ca.crt" --tls-cert-file "$pki/server.crt" --tls-private-key-file "$pki/server.key" \
    --requestheader-client-ca-file "$pki/front-ca.crt" --requestheader-username-headers X-Remote-User \
    --proxy-client-cert-file "$pki/front.crt" --proxy-client-key-file "$pki/front.key" \
    --service-account-issuer https://kubernetes.default.svc.cluster.local \
    --service-account-key-file "$pki/sa.crt" --service-account-signing-key-file "$pki/sa.key"
}

await_apiserver() {
  local deadline=$((SECONDS + 180))
  until [ -s "$dir/kubeconfig" ] && curl -fsk --max-time 5 -o /dev/null "https://127.0.0.1:$secure/readyz"; do
    if [ $SECONDS -ge $deadline ] || ! kill -0 $!; then tail "$dir"/*.log >&2; fail "the API server is not ready"; fi
    sleep 0.3
  done
}

start_upstream_agents() { # start_upstream_agents CONTROLLER_FLAG...
  local flags both=(--kubeconfig "$dir/kubeconfig" --secure-port 0 --leader-elect=false --kube-api-qps 1000 --kube-api-burst 1000)
  mapfile -t flags <"$here/controller-flags.txt"
  start controllers "$upstream/kube-controller-manager" "${both[@]}" "${flags[@]}" "${gates[@]}" "$@"
  start scheduler "$upstream/kube-scheduler" "${both[@]}"
}

shard() { # shard NUMBER: in a subshell, whose processes end with it
  local dir="$work/$1" pki secure client peer flags how
  trap 'pids=$(jobs -p); disown -a; kill -9 $pids 2>/dev/null || true' EXIT
  trap 'exit 1' TERM
  mkdir "$dir"
  secure="$(port)"; client="$(port "$secure")"; peer="$(port "$secure" "$client")"
  "start_${apiserver}_apiserver"
  await_apiserver
  flags=("--root-ca-file=$pki/ca.crt" "--service-account-private-key-file=$pki/sa.key" "${more[@]}"
    "--cluster-signing-cert-file=$pki/ca.crt" "--cluster-signing-key-file=$pki/ca.key")
  case "$agents" in
    linked) how=() ;;
    kstore) how=(--kstore "$kstore") ;;
    upstream) how=(--no-agents); start_upstream_agents "${flags[@]}" ;;
    *) fail "--agents $agents: expected linked, kstore or upstream" ;;
  esac
  "$runner" --suite "$here" --kubeconfig "$dir/kubeconfig" --log "$dir/agents.log" --shard "$1" --shards "$shards" \
    "${how[@]}" "${rest[@]}" -- "${flags[@]}" &
  wait $!
}

while [ $# -gt 0 ]; do
  case "$1" in
    --runner | --kstore | --upstream | --etcd | --apiserver | --agents | --shards | --logs) declare "${1#--}=$2"; shift ;;
    --gated) gates=("--feature-gates=$gated_features") apis=("--runtime-config=$gated_apis")
      more=("$(grep ^--controllers= "$here/controller-flags.txt"),$gated_controllers") ;;
    --record) agents=upstream; rest+=("$1") ;;
    *) rest+=("$1") ;;
  esac
  shift
done
[ -n "$runner" ] || { sed -n '2,/^set /{/^set /d;s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}" >&2; exit 2; }

finish() {
  kill $(jobs -p) 2>/dev/null || true
  wait
  [ -z "$logs" ] || { mkdir -p "$logs"; (cd "$work" && tar -c ./*/*.log) | tar -x -C "$logs"; }
  rm -rf "$work"
}
work="$(mktemp -d)"
trap finish EXIT
pids=() status=0
for ((number = 0; number < shards; number++)); do shard "$number" & pids+=($!); done
for pid in "${pids[@]}"; do wait "$pid" || status=1; done
exit $status
