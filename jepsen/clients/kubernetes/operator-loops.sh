#!/usr/bin/env bash
# Builds operators from their Go modules and lets each reconcile on a `kstore up --in-memory` of its own.
#
#   operator-loops.sh KSTORE KUBECTL [OPERATOR...]    the operators are the files in operator-loops/
#   operator-loops.sh build                           only compile them
#
# An operator is installed from its own manifests and runs as its own service account, but as a process on this host:
# its Deployment is left out, and its webhooks are called by URL. Needs Go with its module proxy, jq, curl and openssl.
set -euo pipefail

here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
. "$here/modules.sh"
kstore="${1:?the kstore to test}"
[ "$kstore" = build ] || { kubectl="${2:?a kubectl}"; shift; }
shift
[ $# -gt 0 ] || set -- cluster-api cloudnative-pg

k() { timeout 120 "$kubectl" --kubeconfig "$dir/kubeconfig" --cache-dir "$dir/cache" "$@"; }

expect() { # expect WHAT PATTERN COMMAND...: within two minutes the command's output matches
  local deadline=$((SECONDS + 120)) said
  until said="$("${@:3}" 2>&1)"; [[ "$said" =~ $2 ]]; do
    if [ $SECONDS -ge $deadline ] || ! kill -0 "$pid"; then echo "$operator: $1: FAIL: $said"; exit 1; fi
    sleep 0.5
  done
  echo "$operator: $1: pass"
}

install_manifests() { # they come on standard input
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=ca \
    -keyout "$dir/ca.key" -out "$dir/ca.crt" 2>/dev/null
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=webhook \
    -CA "$dir/ca.crt" -CAkey "$dir/ca.key" -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE \
    -keyout "$dir/apiserver.key" -out "$dir/apiserver.crt" 2>/dev/null
  k annotate --local -f - cert-manager.io/inject-ca-from- -o json |
    jq -c --arg url "https://127.0.0.1:$port" --rawfile ca "$dir/ca.crt" '
      .items[]? // . | select(.kind | IN("Deployment", "Certificate", "Issuer") | not)
      | ((.webhooks[]?, .spec.conversion.webhook) | select(.) | .clientConfig)
        |= {url: ($url + .service.path), caBundle: ($ca | @base64)}' |
    k apply --server-side -f - >/dev/null
  k wait --for=condition=Established crd --all >/dev/null
}

start_operator() { # start_operator NAMESPACE SERVICE_ACCOUNT FLAG...
  k config view --raw -o json | jq --arg token "$(k -n "$1" create token "$2")" '.users[0].user = {$token}' >"$dir/operator.kubeconfig"
  KUBECONFIG="$dir/operator.kubeconfig" env -C "$dir" "$binary" "${@:3}" >"$dir/operator.log" 2>&1 &
  pid=$!
  expect "serves its webhooks" 404 curl -sk "https://127.0.0.1:$port/"
}

finish() {
  local status=$?
  [ -z "${pid:-}" ] || { kill "$pid" && wait "$pid"; } || true
  "$here/server.sh" stop "$dir"
  if [ $status -eq 0 ]; then rm -rf "$dir"; else echo "$operator: the logs are in $dir" >&2; fi
}

for operator; do (
  # It sets `modules` and `package`, and defines `scenario`.
  . "$here/operator-loops/$operator.sh"
  dir="$(mktemp -d)"
  trap finish EXIT
  binary="$built/$operator-${modules[0]#*@}"
  if [ ! -x "$binary" ]; then
    pinned_module "$dir/module" "${modules[@]}"
    # Its own packages are not optimised, to compile sooner.
    go build -C "$dir/module" -gcflags "${modules[0]%@*}/...=-N -l -dwarf=false" -ldflags '-s -w' -o "$binary" "$package"
  fi
  [ "$kstore" != build ] || exit 0
  "$here/server.sh" start "$dir" "$kstore" --in-memory >/dev/null
  port="$("$here/../etcd/servers.sh" port)"
  scenario "$(module_dir "${modules[0]}")"
) done
