#!/usr/bin/env bash
# Lets controller-runtime's envtest start kstore as etcd and as kube-apiserver, and
# runs a manager on it (envtest/).
#
#   run-envtest.sh KSTORE KUBECTL
#
# GOTEST has further flags for `go test`; ENVTEST_OUTPUT=1 shows what the servers say.
set -euo pipefail

here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
kstore="$(realpath -- "$(command -v -- "${1:?the kstore to test}")")"
kubectl="$(realpath -- "$(command -v -- "${2:?a kubectl}")")"
assets="$(mktemp -d "${TMPDIR:-/tmp}/kube-envtest.XXXXXX")"
trap 'rm -rf "$assets"' EXIT

ln -s "$kubectl" "$assets/kubectl"
KUBEBUILDER_ASSETS="$("$kstore" envtest --in-memory "$assets")"
export KUBEBUILDER_ASSETS
. "$here/../go.sh"
# shellcheck disable=SC2086 # GOTEST is a list of words
go test -C "$here/envtest" -vet=off -count=1 -timeout 5m ${GOTEST:-} .
