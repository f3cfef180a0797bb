#!/usr/bin/env bash
# Upstream's sample-apiserver behind a kstore, with delegated authentication and authorisation, driven by kubectl.
#
#   aggregation.sh KSTORE KUBECTL [KUBE-APISERVER]
#
# With KUBE-APISERVER the same checks run against that program, with front-proxy certificates given by flags.
# SAMPLE_APISERVER names a built sample-apiserver; else Go builds one into .cache/bin. Needs curl, jq, openssl and an address
# besides loopback. The files are kept if a check fails.
set -euo pipefail

here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
kstore="${1:?the kstore to test}" kubectl="${2:?the kubectl to use}" other="${3:-}"
sample="${SAMPLE_APISERVER:-}"
if [ -z "$sample" ]; then
  . "$here/../go.sh"
  sample="$(realpath -m "$here/../../../.cache/bin/sample-apiserver")"
  release="$(awk '$1 == "k8s.io/api" && $2 == "=>" { print $4 }' "$here/tools/go.mod")"
  [ -x "$sample" ] || GOBIN="${sample%/*}" go install -ldflags "-s -w" "k8s.io/sample-apiserver@$release"
fi

dir="$(mktemp -d "${TMPDIR:-/tmp}/kube-aggregation.XXXXXX")"
keep=yes passed=0
finish() {
  { jobs -p | xargs -r kill -9; wait; } 2>/dev/null || true
  "$here/server.sh" stop "$dir"
  if [ "$keep" = yes ]; then echo "the files are in $dir"; else rm -rf "$dir"; fi
}
trap finish EXIT

port() { "$here/../etcd/servers.sh" port "$@"; }
k() { timeout 90 "$kubectl" --cache-dir "$dir/cache" "$@"; }
j() { k get --raw "$1" | jq -c "$2"; }
within() { # within SECONDS CASE PATTERN COMMAND...: the command prints a line that matches
  local deadline=$((SECONDS + $1)) said
  until said="$("${@:4}" 2>&1 || true)"; grep -Eq -- "$3" <<<"$said"; do
    [ $SECONDS -lt $deadline ] || { printf '%s: fail, wanted %s in\n%s\n' "$2" "$3" "$said"; exit 1; }
    sleep 0.5
  done
  echo "$2: pass"
  passed=$((passed + 1))
}
says() { within 0 "$@"; }
soon() { within 90 "$@"; }
certificate() { # certificate NAME [FLAG...]
  openssl req -x509 -newkey rsa:2048 -nodes -days 1 -subj "/CN=$1" -keyout "$dir/$1.key" -out "$dir/$1.crt" "${@:2}" 2>/dev/null
}

KUBECONFIG="$("$here/server.sh" start "$dir" "$kstore")"
export KUBECONFIG
soon "an address" '^[0-9.]+$' k get endpointslice kubernetes -o 'jsonpath={.endpoints[0].addresses[0]}'
address="$(k get endpointslice kubernetes -o 'jsonpath={.endpoints[0].addresses[0]}')"
store="http://127.0.0.1:$(port)"
"$kstore" server --data-dir "$dir/store" --listen-client-urls "$store" --advertise-client-urls "$store" \
  --listen-peer-urls "http://127.0.0.1:$(port "${store##*:}")" >"$dir/store.log" 2>&1 &

if [ -n "$other" ]; then
  "$here/server.sh" stop "$dir"
  pki="$dir/data/pki"
  certificate proxy
  openssl pkey -in "$pki/sa.key" -pubout -out "$pki/sa.pub"
  "$other" --etcd-servers "$store" --cert-dir "$pki" --client-ca-file "$pki/ca.crt" --authorization-mode Node,RBAC \
    --secure-port "$(sed 's/.*://' "$dir/url")" --bind-address 127.0.0.1 --advertise-address "$address" \
    --service-account-issuer https://kubernetes.default.svc --service-cluster-ip-range 10.96.0.0/16 \
    --service-account-key-file "$pki/sa.pub" --service-account-signing-key-file "$pki/sa.key" --enable-aggregator-routing \
    --proxy-client-cert-file "$dir/proxy.crt" --proxy-client-key-file "$dir/proxy.key" \
    --requestheader-client-ca-file "$dir/proxy.crt" --requestheader-username-headers X-Remote-User \
    --requestheader-group-headers X-Remote-Group --requestheader-extra-headers-prefix X-Remote-Extra- >"$dir/other.log" 2>&1 &
  soon "the other server is ready" '^ok$' k get --raw /readyz
  "$kstore" controller-manager --kubeconfig "$KUBECONFIG" >"$dir/controllers.log" 2>&1 &
fi

group=wardle.example.com
name="v1alpha1.$group" path="/apis/$group/v1alpha1" secure="$(port)"
condition() { j "/apis/apiregistration.k8s.io/v1/apiservices/$name" '.status.conditions[0] | [.reason, .message]' | tr -d '\\"'; }
k create serviceaccount api >/dev/null
token="$(k create token api)"
discovered() {
  curl -sk "$(cat "$dir/url")/apis" -H "Authorization: Bearer $token" \
    -H 'Accept: application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList' | jq -c '.items[-1].versions'
}
flunder() { # flunder NAME [FLAG...]
  k apply -n fish -f - "${@:2}" <<<"{\"apiVersion\": \"$group/v1alpha1\", \"kind\": \"Flunder\", \"metadata\": {\"name\": \"$1\"}}"
}
start_sample() {
  "$sample" --etcd-servers "$store" --secure-port "$secure" --bind-address "$address" \
    --tls-cert-file "$dir/api.crt" --tls-private-key-file "$dir/api.key" --kubeconfig "$KUBECONFIG" \
    --authentication-kubeconfig "$dir/delegate" --authorization-kubeconfig "$dir/delegate" >>"$dir/sample.log" 2>&1 &
  sample_pid=$!
}

says "local APIServices" '^v1\.apps +Local +True ' k get apiservices
says "the order of groups" '^\["apiregistration.k8s.io","apps","events.k8s.io","authentication.k8s.io",' j /apis '[.groups[].name]'
certificate api -addext subjectAltName=DNS:api.default.svc
says "an APIService" created k apply -f - <<END
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: $name}
spec: {group: $group, version: v1alpha1, groupPriorityMinimum: 1000, versionPriority: 15,
  service: {namespace: default, name: api}, caBundle: $(base64 -w0 "$dir/api.crt")}
END
soon "no service" '^\[ServiceNotFound,service/api in default is not present\]$' condition
says "its row" "^$name +default/api +False \(ServiceNotFound\) " k get apiservices
says "503" 'ServiceUnavailable.*currently unable to handle the request' k get --raw "$path"
soon "stale discovery" '^\[\{"version":"v1alpha1","freshness":"Stale"\}\]$' discovered
k apply -f - <<<'{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "api"}, "spec": {"ports": [{"port": 80}]}}' >/dev/null
soon "no port" '^\[ServicePortError,service/api in default is not listening on port 443\]$' condition
k patch service api --type merge -p '{"spec": {"ports": [{"port": 443}]}}' >/dev/null
soon "no slices" '^\[EndpointsNotFound,cannot find endpointslices for service/api in default\]$' condition
k apply -f - >/dev/null <<END
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: api, labels: {kubernetes.io/service-name: api}}
addressType: IPv4
ports: [{port: $secure}]
END
soon "no endpoints" '^\[MissingEndpoints,endpointslices for service/api in default have no addresses with port name \]$' condition
k patch endpointslice api --type merge -p "{\"endpoints\": [{\"addresses\": [\"$address\"]}]}" >/dev/null
soon "nobody listens" "^\[FailedDiscoveryCheck,failing or missing response from https://.*$path: Get .*connection refused\]$" condition

# For delegation it has the two roles that upstream's documents name, and no more.
{
  k create clusterrolebinding api --clusterrole system:auth-delegator --serviceaccount default:api
  k create rolebinding api -n kube-system --role extension-apiserver-authentication-reader --serviceaccount default:api
  k create namespace fish
} >/dev/null
k config view --raw -o json | jq --arg token "$token" '.users[0].user = {$token}' >"$dir/delegate"
start_sample
soon "available" '^\[Passed,all checks passed\]$' condition
soon "aggregated discovery" "^flunders +$group/v1alpha1 +true +Flunder" k api-resources
says "legacy discovery" '^"v1alpha1"$' j "/apis/$group" .preferredVersion.version
soon "OpenAPI v3" '^ +referenceType' k explain flunders.spec
soon "OpenAPI v2" '^ +referenceType' k explain flunders.spec -o plaintext-openapiv2
soon "apply" '/a created' flunder a
"$kubectl" --cache-dir "$dir/cache" get flunders -n fish -w -o name >"$dir/watched" 2>&1 &
soon "list" '/a$' cat "$dir/watched"
says "server-side apply" '/b serverside-applied' flunder b --server-side
soon "watch" '/b$' cat "$dir/watched"
says "patch" '/a labeled' k label flunder a -n fish 'example.com/size=large'
says "selectors" '^a$' k get flunders -A -l 'example.com/size in (large, huge)' -o 'jsonpath={.items[*].metadata.name}'
says "the backend's errors" "flunders.$group \"c\" not found" k get flunder c -n fish
says "refused without a role" 'User "ann" cannot list resource "flunders"' k get flunders -n fish --as ann
k create role reader -n fish --verb list --resource flunders >/dev/null
k create rolebinding reader -n fish --role reader --group anglers --serviceaccount default:api >/dev/null
soon "allowed by group" '^a ' k get flunders -n fish --as ann --as-group anglers
says "allowed by token" '^a ' k get flunders -n fish --kubeconfig "$dir/delegate"

own() { # own KIND NAME: by a config map that is deleted then
  local uid
  uid="$(k create configmap owner -n fish -o 'jsonpath={.metadata.uid}')"
  k patch "$1" "$2" -n fish --type merge \
    -p "{\"metadata\": {\"ownerReferences\": [{\"apiVersion\": \"v1\", \"kind\": \"ConfigMap\", \"name\": \"owner\", \"uid\": \"$uid\"}]}}"
  k delete configmap owner -n fish
} >/dev/null
own flunder b
soon "its garbage is collected" NotFound k get flunder b -n fish

{ kill -9 "$sample_pid"; wait "$sample_pid"; } 2>/dev/null || true
says "503 when it has died" ServiceUnavailable k get --raw "$path"
soon "its death is noticed" FailedDiscoveryCheck condition
k create secret generic orphan -n fish >/dev/null
own secret orphan
soon "other garbage is collected meanwhile" NotFound k get secret orphan -n fish
k delete namespace fish --wait=false >/dev/null
soon "a namespace waits for it" "Discovery failed for some groups, 1 failing: .*$group" j /api/v1/namespaces/fish .status
start_sample
soon "the namespace goes once it is back" NotFound k get namespace fish
says "with its objects" '^\[\]$' j "$path/flunders" .items
k delete apiservice "$name" >/dev/null
soon "the group goes with its APIService" NotFound k get --raw "/apis/$group"
echo "aggregation: $passed checks passed"
keep=no
