#!/usr/bin/env bash
# Three control planes (n1, n2, n3) and a worker (n4) join, fail, resume and are reset.
#
#   control-planes.sh KSTORE KUBECTL
#
#   NODE=hollow      without containers
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/support.sh"

[ $# = 2 ] || usage
kstore="$(realpath "$1")" kubectl="$(realpath "$2")"
readonly data=/var/lib/kstore token=abcdef.0123456789abcdef
node_flags=(--node "${NODE:-real}" --registry-mirror "$registry" "${kubelet_flags[@]/#--/--kubelet-arg=}")
# Nodes get certificates that are soon due for rotation.
node_flags+=(--controller-manager-arg cluster-signing-duration=4m)
via=n1 # the control plane that the checks ask

address() { echo "192.0.2.1${1#n}"; }
disk() { echo "$LAB/$1/lib/kstore"; }
on() { lab exec "$1" timeout 200 "$kstore" "${@:2}"; }
start() { lab start "$1" kstore "$kstore" "${@:2}" "${node_flags[@]}"; }
kube() { lab exec switch "$kubectl" --kubeconfig "$LAB/kubeconfig" --cache-dir "$LAB/cache" --server "https://$(address $via):6443" --request-timeout 10s "$@"; }

is_refused() { fails_with "$1" on n4 "${@:2}" "${node_flags[@]}"; }                                       # PATTERN ARGUMENT...
is_reset() { on "$1" reset --force && [ -z "$(ls -A "$(disk "$1")")" ]; }
has_rotated() { ! cmp -s "$LAB/first.pem" "$(disk n4)/pki/kubelet-client-current.pem"; }
is_ready() { [ "$(kube get node "$1" -o 'jsonpath={.status.conditions[?(@.type=="Ready")].status}')" = True ]; }

has_members() { # has_members COUNT
  local pki=$data/pki/etcd members
  members="$(on $via member list --endpoints "https://$(address $via):2379" --cacert $pki/ca.crt \
    --cert $pki/healthcheck-client.crt --key $pki/healthcheck-client.key)" && echo "$members" &&
    [ "$(wc -l <<<"$members")" = "$1" ] && ! grep -qv ', started, .*false$' <<<"$members"
}

runs_pods() { # runs_pods COUNT: this needs the store, the controllers, the scheduler and the worker
  eventually kube scale deployment sleepers --replicas "$1" &&
    eventually says "^$1\$" kube get deployment sleepers -o 'jsonpath={.status.readyReplicas}'
}

store_answers() { # store_answers PORT [CERTIFICATE [KEY]]: whether n1's store speaks HTTP/2 with the worker
  lab exec n4 python3 - "$(address n1)" "$@" <<'END'
import socket, ssl, sys
host, port, *identity = sys.argv[1:]
tls = ssl._create_unverified_context()
tls.set_alpn_protocols(["h2"])
if identity:
    tls.load_cert_chain(*identity)
connection = tls.wrap_socket(socket.create_connection((host, port), 30))
connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
assert connection.recv(9)
END
}

joining() {
  start n1 init --token $token --upload-certs
  check "init prints the lines to join with" await_line n1 kstore 'export KUBECONFIG'
  cp "$(disk n1)/admin.conf" "$LAB/kubeconfig"
  read -ra worker < <(sed -n '/--control-plane/!s/^kstore join /join /p' "$LAB/n1/kstore.log")
  read -ra plane < <(sed -n '/--control-plane/s/^kstore join /join /p' "$LAB/n1/kstore.log")
  local noughts
  noughts="$(printf %064d 0)"
  check "a wrong secret is refused" is_refused JWS "${worker[@]/.0123/.3210}"
  check "an unknown token is refused" is_refused 'invalid for this cluster' "${worker[@]/abcdef./fedcba.}" --discovery-timeout 5s
  check "a wrong pin is refused" is_refused 'does not match' "${worker[@]/sha256:*/sha256:$noughts}"
  check "a missing pin is refused" is_refused 'ca-cert-hash is needed' "${worker[@]:0:4}"
  check "a wrong certificate key is refused" is_refused 'does not decrypt' "${worker[@]}" --control-plane --certificate-key "$noughts"
  check "the first node is ready" eventually is_ready n1
  check "its name is refused to another machine" is_refused 'already exists in the cluster' "${worker[@]}" --node-name n1

  start n4 "${worker[@]}"
  check "the worker joins" await_line n4 kstore 'has joined'
  cp "$(disk n4)/pki/kubelet-client-current.pem" "$LAB/first.pem"
  for seconds in 0.05 0.1 0.15 0.2 0.3 0.5; do
    lab exec n2 timeout --foreground -s KILL $seconds "$kstore" "${plane[@]}" "${node_flags[@]}" >>"$LAB/n2/killed.log" 2>&1 || true
  done
  start n2 "${plane[@]}"
  start n3 "${plane[@]}"
  check "a control plane joins after it was killed six times" await_line n2 kstore 'export KUBECONFIG'
  check "another joins at the same time" await_line n3 kstore 'export KUBECONFIG'
  check "the store has three voters" eventually has_members 3
  kube create deployment sleepers --image busybox:1 -- sleep 3600 >/dev/null
  check "a pod runs" runs_pods 1
  check "control planes are tainted" says node-role kube get node n3 -o 'jsonpath={.spec.taints}'
}

access() {
  for port in 2379 2380; do
    check "port $port takes a member's certificate" store_answers $port "$(disk n2)"/pki/etcd/peer.{crt,key}
    check "port $port refuses a node's certificate" fails_with Error store_answers $port $data/pki/kubelet-client-current.pem
    check "port $port refuses a client without one" fails_with Error store_answers $port
  done
  local bearer=(kube --kubeconfig /dev/null --insecure-skip-tls-verify --token "$token")
  check "a token cannot list secrets" fails_with system:bootstrap:abcdef "${bearer[@]}" get secrets -A
  check "token list shows it" says "^$token *23h " on n2 token list
  on n3 token delete abcdef >/dev/null
  check "a deleted token is refused" eventually fails_with 'logged in' "${bearer[@]}" get node n1
}

failing() {
  for machine in n2 n3; do
    check "the worker learns of $machine" eventually grep "$(address $machine)" "$(disk n4)/pki/api-servers"
  done
  via=n2
  lab power n1 off
  check "pods start after the first control plane lost power" runs_pods 2
  stop n4 KILL
  start n4 join
  check "the worker resumes without a token, and without the server that it joined" runs_pods 3
  lab power n1 on
  mv "$(disk n1)"/{store,aside}
  check "without its store it founds no second cluster" fails_with 'are gone' on n1 init "${node_flags[@]}"
  mv "$(disk n1)"/{aside,store}
  check "certificates are renewed" says 'etcd-peer renewed' on n1 certs renew all
  check "they last a year" says '^apiserver .* \(364d\|1y\) ' on n1 certs check-expiration
  start n1 init
  via=n1
  check "the first control plane resumes" eventually has_members 3

  local used
  used="n$(grep -a 'switching to' "$LAB/n4/kstore.log" | tail -n 1 | sed 's/.*192\.0\.2\.1\(.\):6443.*/\1/')"
  lab signal "$used" kstore STOP
  check "pods start while the worker's server is silent" runs_pods 4
  lab signal "$used" kstore CONT
  check "the worker rotates its certificate" eventually has_rotated
  check "and works with the new one" runs_pods 5
}

resetting() {
  check "a running control plane is reset" is_reset n1
  via=n2
  check "two members are left" has_members 2
  stop n3 TERM
  check "a stopped one of two is reset" is_reset n3
  check "the last one has a quorum" eventually has_members 1
  check "and runs pods" runs_pods 6

  kube delete node n1 >/dev/null
  read -ra worker < <(on n2 token create --print-join-command)
  start n1 "${worker[@]:1}" --control-plane --certificate-key "$(on n2 certs upload)"
  check "a machine joins again, with a new token and key" eventually has_members 2
  stop n1 KILL
  stop n2 TERM
  check "without a quorum reset deletes nothing" fails_with 'nothing was deleted' on n1 reset --force
  check "unless it is told to" on n1 reset --force --skip-phases remove-etcd-member

  check "a running worker is not reset" fails_with 'stop it first' on n4 reset --force
  stop n4 TERM
  check "a stopped one is" is_reset n4
  check "no container, mount or rule is left" lab exec n4 sh -c \
    "! grep -a 'containerd-shi[m]' /proc/*/comm && ! grep $data /proc/mounts && ! nft list tables | grep kstore"
}

temporary_lab "the suite of control planes"
new_lab 4
joining
access
failing
resetting
echo "control planes: $passed checks passed"
