#!/usr/bin/env bash
# The contract of the CRI double, against the containerd that PATH finds.
#
#   contract.sh [TESTS]      the test program of kstore-cri-double (default: cargo builds it)
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/support.sh"

temporary_lab "the CRI contract"
tests="${1:-$(cargo test -p kstore-cri-double --lib --no-run --message-format json | jq -r '.executable // empty')}"
new_lab 1
lab exec n1 sh -c 'mkdir -p /etc/cni/net.d; cat >/etc/cni/net.d/00-lab.conflist' <<END
{"cniVersion": "1.0.0", "name": "lab",
 "plugins": [{"type": "bridge", "isGateway": true, "ipam": {"type": "host-local", "subnet": "10.244.0.0/24"}}]}
END
start_containerd n1
KSTORE_CRI_ENDPOINT=/run/containerd/containerd.sock KSTORE_CRI_IMAGE=lab.example/busybox:1 lab exec n1 "$tests" --test-threads 1
