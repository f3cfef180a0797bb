#!/usr/bin/env bash
# Like cluster.sh, but each component is a process of its own, so that upstream's can take its place.
#
#   [SERVER=upstream] [AGENTS=upstream] twins.sh KSTORE [MACHINES]
#
# SERVER is the API server with its store, AGENTS are kubelet and proxy; upstream's come from `build-peers.sh twins`.
# Scheduler, controllers, pod network and DNS are always kstore's.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/support.sh"

[ $# -ge 1 ] || usage
kstore="$(realpath "$1")"
new_lab "${2:-2}"
pki="$LAB/n1/pki" admin=(--kubeconfig "$LAB/kubeconfig")

certificate() { # certificate NAME SUBJECT FLAG...
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "$2" \
    -keyout "$pki/$1.key" -out "$pki/$1.crt" "${@:3}" 2>/dev/null
}
leaf() { certificate "$@" -CA "$pki/ca.crt" -CAkey "$pki/ca.key" -addext basicConstraints=CA:FALSE; }

kubeconfig() { # kubeconfig NAME SUBJECT
  leaf "$@"
  cat <<END
{"apiVersion": "v1", "kind": "Config", "current-context": "lab",
 "contexts": [{"name": "lab", "context": {"cluster": "lab", "user": "lab"}}],
 "clusters": [{"name": "lab", "cluster": {"server": "https://192.0.2.11:6443", "certificate-authority": "$pki/ca.crt"}}],
 "users": [{"name": "lab", "user": {"client-certificate": "$pki/$1.crt", "client-key": "$pki/$1.key"}}]}
END
}

make_keys() {
  mkdir "$pki"
  certificate ca /CN=lab
  certificate proxy /CN=front-proxy
  leaf server /CN=server -addext subjectAltName=IP:192.0.2.11,IP:10.96.0.1,DNS:kubernetes.default.svc,DNS:kubernetes.default.svc.cluster.local
  openssl genrsa -out "$pki/sa.key" 2048
  openssl pkey -in "$pki/sa.key" -pubout -out "$pki/sa.pub"
  kubeconfig admin /O=system:masters/CN=admin >"$LAB/kubeconfig"
}

start_control_plane() {
  local flags=(--secure-port 6443 --bind-address 0.0.0.0 --advertise-address 192.0.2.11 --service-cluster-ip-range 10.96.0.0/12
    --tls-cert-file "$pki/server.crt" --tls-private-key-file "$pki/server.key" --client-ca-file "$pki/ca.crt"
    --authorization-mode Node,RBAC --allow-privileged=true
    --service-account-key-file "$pki/sa.pub" --service-account-signing-key-file "$pki/sa.key"
    --service-account-issuer https://kubernetes.default.svc.cluster.local --kubelet-preferred-address-types InternalIP
    --kubelet-client-certificate "$pki/admin.crt" --kubelet-client-key "$pki/admin.key"
    --proxy-client-cert-file "$pki/proxy.crt" --proxy-client-key-file "$pki/proxy.key" --requestheader-client-ca-file "$pki/proxy.crt"
    --requestheader-username-headers X-Remote-User --requestheader-group-headers X-Remote-Group
    --requestheader-extra-headers-prefix X-Remote-Extra-)
  if [ "${SERVER:-}" = upstream ]; then
    lab start n1 etcd "$PEERS/etcd" --data-dir /var/lib/etcd --log-level error
    lab start n1 server "$PEERS/kube-apiserver" --etcd-servers http://127.0.0.1:2379 --enable-admission-plugins NodeRestriction "${flags[@]}"
  else
    lab start n1 store "$kstore" server --data-dir /var/lib/store
    lab start n1 server "$kstore" apiserver --etcd-servers http://127.0.0.1:2379 --data-dir /var/lib/kstore "${flags[@]}"
  fi
  lab exec switch curl -fsk -o /dev/null --retry 90 --retry-delay 1 --retry-all-errors https://192.0.2.11:6443/readyz
  lab start n1 scheduler "$kstore" scheduler "${admin[@]}" --leader-elect=false
  lab start n1 controllers "$kstore" controller-manager "${admin[@]}" --leader-elect=false --root-ca-file "$pki/ca.crt" \
    --service-account-private-key-file "$pki/sa.key" --allocate-node-cidrs --cluster-cidr 10.244.0.0/16
}

create_dns_service() {
  lab exec switch "$PEERS/kubectl" "${admin[@]}" create --validate=false -n kube-system -f - >/dev/null <<END
apiVersion: v1
kind: Service
metadata: {name: kube-dns}
spec: {clusterIP: 10.96.0.10, ports: [{name: dns, port: 53, protocol: UDP}, {name: dns-tcp, port: 53}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: kube-dns, labels: {kubernetes.io/service-name: kube-dns}}
addressType: IPv4
ports: [{name: dns, port: 10053, protocol: UDP}, {name: dns-tcp, port: 10053}]
endpoints: [{addresses: [192.0.2.11]}]
END
}

# Upstream's kubelet sets these for the whole host. It is shown plain files instead.
hide_host_settings() { # hide_host_settings MACHINE
  lab exec "$1" sh -ec 'for name; do copy="$(mktemp -p /run)"; cat "/proc/sys/$name" >"$copy"; mount --bind "$copy" "/proc/sys/$name"; done' \
    - vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops,keys/root_maxkeys,keys/root_maxbytes}
}

start_agents() { # start_agents MACHINE
  local flags=(--kubeconfig "$pki/$1.conf" --container-runtime-endpoint unix:///run/containerd/containerd.sock "${kubelet_flags[@]}"
    --client-ca-file "$pki/ca.crt" --anonymous-auth=false --authentication-token-webhook=true --authorization-mode Webhook
    --cluster-dns 10.96.0.10 --cluster-domain cluster.local)
  kubeconfig "$1" "/O=system:nodes/CN=system:node:$1" >"$pki/$1.conf"
  if [ "${AGENTS:-}" = upstream ]; then
    hide_host_settings "$1"
    lab start "$1" kubelet "$PEERS/kubelet" "${flags[@]}" --fail-cgroupv1=false --fail-swap-on=false --oom-score-adj 0 \
      --volume-plugin-dir /var/lib/volume-plugins
    lab start "$1" proxy "$PEERS/kube-proxy" "${admin[@]}" --cluster-cidr 10.244.0.0/16 --conntrack-max-per-core 0
  else
    lab start "$1" kubelet "$kstore" kubelet "${flags[@]}"
    lab start "$1" proxy "$kstore" proxy "${admin[@]}"
  fi
  lab start "$1" pod-network "$kstore" pod-network "${admin[@]}"
  lab start "$1" dns "$kstore" dns "${admin[@]}" --allow-from 192.0.2.0/24,10.244.0.0/16
}

make_keys
start_control_plane
create_dns_service
for machine in "${machines[@]}"; do
  start_containerd "$machine"
  start_agents "$machine"
done
