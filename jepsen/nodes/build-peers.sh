#!/usr/bin/env bash
# Builds upstream's programs for the lab from their Go modules into PEERS (default: .cache/bin). What is there stays.
#
#   build-peers.sh NAME...
#
#   conformance   the tests, kubectl, and the programs inside the tests' images
#   twins         kubelet, kube-proxy, kube-apiserver, kubeadm, etcd
#   containerd-2  containerd 2 and runc, in a folder of that name to put first in PATH (needs gcc and libseccomp-dev)
#   or the name of one program
set -euo pipefail

here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
BUILT="${PEERS:-}"
. "$here/../clients/kubernetes/modules.sh"
readonly minor=36 patch=3 containerd=v2.4.2 runc=v1.5.2
version=k8s.io/component-base/version
flags="-s -w -X $version.gitVersion=v1.$minor.$patch -X $version.gitMajor=1 -X $version.gitMinor=$minor"

module="$(mktemp -d)"
trap 'rm -rf "$module"' EXIT
cd "$module"
# Kubernetes names its parts by folders of its repository; this module names the same parts by version.
{
  printf 'module peers\ngo 1.26.0\nrequire k8s.io/kubernetes v1.%s\n' "$minor.$patch"
  awk -v version="v0.$minor.$patch" '$3 ~ /^\.\/staging/ { print "replace", $1, "=>", $1, version }' \
    "$(module_dir "k8s.io/kubernetes@v1.$minor.$patch")/go.mod"
} >go.mod

compile() { nice go build -ldflags "$flags" -o "$built/$1" "$2"; }
install_runtime() { GOBIN="$module/runtime" nice go install -ldflags "-s -w" "$@"; }

build() {
  local name
  for name; do
    [ ! -e "$built/$name" ] || continue
    echo "build-peers: $name" >&2
    case "$name" in
      conformance) build agnhost nonewprivs sample-apiserver etcd kubectl ginkgo e2e.test ;;
      twins) build kubelet kube-proxy kube-apiserver kubeadm etcd ;;
      agnhost | nonewprivs) compile "$name" "k8s.io/kubernetes/test/images/$name" ;;
      sample-apiserver) compile "$name" k8s.io/sample-apiserver ;;
      etcd) compile "$name" go.etcd.io/etcd/server/v3 ;;
      ginkgo) compile "$name" github.com/onsi/ginkgo/v2/ginkgo ;;
      e2e.test) nice go test -c -ldflags "$flags" -o "$built/$name" k8s.io/kubernetes/test/e2e ;;
      containerd-2)
        install_runtime github.com/containerd/containerd/v2/cmd/{containerd,containerd-shim-runc-v2,ctr}"@$containerd"
        CGO_ENABLED=1 install_runtime -tags "seccomp netgo osusergo" "github.com/opencontainers/runc@$runc"
        mv "$module/runtime" "$built/$name"
        ;;
      *) compile "$name" "k8s.io/kubernetes/cmd/$name" ;;
    esac
  done
}
build "$@"
