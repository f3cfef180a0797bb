#!/usr/bin/env bash
# The network suite: `kstore proxy`, `dns` and `pod-network` on three nodes, judged by packets and by dig. Nodes and pods
# are plain network namespaces: it needs root, but no kubelet and no container runtime.
#
#   network.sh KSTORE [PROGRAM]   PROGRAM is a Python file to run on this testbed instead of the cases
#
#   ONLY=REGEX            the cases whose names match
#   KUBE_APISERVER=FILE   upstream's API server instead of kstore's
#   KUBE_PROXY=FILE       upstream's proxy instead of kstore's, to judge the cases (with ONLY=^services)
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/support.sh"

[ $# -ge 1 ] || usage
export PATH="$PATH:/usr/sbin:/sbin" PYTHONPATH="$nodes/network" CNI_PATH=/usr/lib/cni
[ -d $CNI_PATH ] || CNI_PATH=/opt/cni/bin
lacks() { echo "NOT RUN: the network suite (this host lacks $1)"; exit 0; }
isolated() { unshare --mount --net --pid --fork --kill-child --mount-proc "$@"; }

for program in ip nft dig openssl python3 $CNI_PATH/bridge; do command -v "$program" >/dev/null || lacks "$program"; done
isolated sh -ec 'ip link add v type vxlan id 1 dstport 1; nft add table inet t; cd /proc/sys/net; test -d bridge -a -d ipv6' \
  2>/dev/null || lacks "root, VXLAN, nftables, br_netfilter or IPv6"

dir="$(mktemp -d)"
isolated timeout --foreground 900 python3 "${2:-$nodes/network}" "$(realpath -- "$1")" "$dir" || { echo "the logs are in $dir" >&2; exit 1; }
rm -rf "$dir"
