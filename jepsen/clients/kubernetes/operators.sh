#!/usr/bin/env bash
# Applies what operators install, as people do, and writes down what the server made of it. They stay installed.
#
#   operators.sh KUBECTL KUBECONFIG FOLDER [OPERATOR...]
#
# FOLDER gets a file for each operator and each way (by the client, by the server): what kubectl said, and all objects
# without what differs from run to run. Two folders, one of upstream's server and one of kstore, are compared by
# `diff -r`. The manifests come from the operators' Go modules. Needs jq, and Go with its module proxy.
set -uo pipefail

kubectl="$(realpath -- "$(command -v -- "${1:?the kubectl to use}")")" || exit 2
config="${2:?the kubeconfig of an administrator}"
folder="${3:?where the answers go}"
shift 3
mkdir -p "$folder"
cache="$(mktemp -d)"
trap 'rm -rf "$cache"' EXIT
k() { timeout 120 "$kubectl" --cache-dir "$cache" "$@"; }
# A kubeconfig of its own names the namespace: the flag would refuse objects that name another one.
cp -- "$config" "$cache/config"
export KUBECONFIG="$cache/config"
k config set-context --current --namespace operators >/dev/null || exit 2

# Name, module, and the files or folders in it.
table() {
  cat <<'T'
cert-manager github.com/cert-manager/cert-manager@v1.21.3 deploy/crds
gateway-api sigs.k8s.io/gateway-api@v1.4.1 config/crd/experimental
prometheus github.com/prometheus-operator/prometheus-operator@v0.87.1 bundle.yaml
kyverno github.com/kyverno/kyverno@v1.19.1 config/crds/kyverno config/crds/policies.kyverno.io
cluster-api sigs.k8s.io/cluster-api@v1.14.2 core/config/crd/bases
external-secrets github.com/external-secrets/external-secrets@v1.3.2 config/crds/bases
keda github.com/kedacore/keda/v2@v2.18.2 config/crd/bases
argo-cd github.com/argoproj/argo-cd/v3@v3.2.1 manifests/install.yaml
tekton github.com/tektoncd/pipeline@v1.6.0 config/300-crds
velero github.com/vmware-tanzu/velero@v1.18.3 config/crd/v1/bases config/crd/v2alpha1/bases
cloudnative-pg github.com/cloudnative-pg/cloudnative-pg@v1.30.2 releases/cnpg-1.30.2.yaml
T
}

# What differs from run to run, and what controllers write.
# shellcheck disable=SC2016 # the dollars are jq's
plain='[.items[]? // . | del(.metadata.uid, .metadata.resourceVersion, .metadata.creationTimestamp, .spec.clusterIP, .spec.clusterIPs)
  | del(.metadata.managedFields[]?.time, .status.conditions[]?.lastTransitionTime)
  | .metadata.managedFields |= map(select(.subresource == null and .manager != "kube-controller-manager"))
  | if .kind == "CustomResourceDefinition" then .status.conditions |= (. // [] | sort_by(.type)) else del(.status) end]
  | sort_by(.kind, .metadata.name)[]'

apply() { # apply NAME WAY FILES... with the flags of the way in $flags
  local name="$1" way="$2" out="$folder/$1.$2"
  shift 2
  # shellcheck disable=SC2086 # flags are words
  k apply $flags "$@" 2>&1 | sed -E 's/in [0-9.]+m?s//' | sort >"$out"
  k wait --for=condition=Established --timeout=30s crd --all >/dev/null 2>&1
  k get "$@" -o json --show-managed-fields 2>>"$out" | jq -S "$plain" >>"$out"
}

k create namespace operators >/dev/null 2>&1
table | while read -r name module paths; do
  [ $# -eq 0 ] || case " $* " in *" $name "*) ;; *) continue ;; esac
  dir="$(go mod download -json "$module" 2>/dev/null | jq -r .Dir)"
  [ -d "$dir" ] || { echo "operators: $module could not be had" >&2; continue; }
  files=()
  for path in $paths; do files+=(-f "$dir/$path"); done
  begun=$SECONDS
  flags='' apply "$name" client "${files[@]}" </dev/null
  flags='--server-side --force-conflicts' apply "$name" server "${files[@]}" </dev/null
  echo "$name: $((SECONDS - begun)) s, $(grep -c '^  "kind": "CustomResourceDefinition"' "$folder/$name.server") definitions"
done
