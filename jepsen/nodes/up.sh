#!/usr/bin/env bash
# `kstore up` on one machine: without what a node needs, with a containerd of its own, and on another's runtime.
#
#   up.sh KSTORE KUBECTL
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/support.sh"

[ $# = 2 ] || usage
kstore="$(realpath "$1")" kubectl="$(realpath "$2")"
readonly data=/var/lib/demo named=--container-runtime-endpoint=unix:///run/containerd/containerd.sock
up=("$kstore" up --data-dir "$data" "${kubelet_flags[@]/#/--kubelet-arg=}")

on() { lab exec n1 timeout 200 "$@"; }
kube() { on "$kubectl" --kubeconfig $data/admin.kubeconfig --cache-dir "$LAB/cache" "$@"; }
starts() { : >"$LAB/n1/kstore.log" && lab start n1 kstore "${@:2}" && await_line n1 kstore "$1"; } # PATTERN COMMAND...
starts_real() { starts 'runs containers' "${up[@]}" --registry-mirror "$registry"; }
in_pod() { kube exec deployment/keeper -- sh -c "$1"; }
finds() { eventually in_pod "test -e $1"; }
has_disk() { eventually says kept in_pod 'cat /data/file'; }

leftovers() {
  on sh -c "grep $data /proc/mounts; nft list tables | grep kstore; ip -o link | grep -E 'kstore|veth'
    find /sys/fs/cgroup -name kubepods; grep -E 'containerd|pause' /proc/[0-9]*/comm; grep -ax 'sleep.7777.' /proc/[0-9]*/cmdline" 2>/dev/null || true
}
is_clean() { ! leftovers | grep .; }

attach_disk() {
  kube create -f - <<<'{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "disk"},
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}' &&
    kube patch deployment keeper -p '{"spec": {"template": {"spec": {"securityContext": {"runAsUser": 999},
      "volumes": [{"name": "disk", "persistentVolumeClaim": {"claimName": "disk"}}],
      "containers": [{"name": "busybox", "volumeMounts": [{"name": "disk", "mountPath": "/data"}]}]}}}}' &&
    eventually in_pod 'echo kept >/data/file && touch /tmp/same-container'
}

temporary_lab "kstore up with real pods"
new_lab 1

check "check node names a remedy" fails_with 'MISSING  runc: install' on env PATH=/none "$kstore" check node
check "without a runtime the node is hollow" starts 'Real pods need containerd, runc, nft' env PATH=/none "${up[@]}"
check "a deployment is made" kube create deployment keeper --image busybox -- sleep 7777
stop n1 TERM

on sh -c "mkdir $data/node /var/lib/disk && mount --bind /var/lib/disk $data/node" # a disk of its own
check "check node is content" on "$kstore" check node
check "with a runtime the node is real" starts_real
check "the hollow node's pod runs for real" finds /bin/sh
check "a claim gets a folder that a user can write" attach_disk
check "a pod finds the API server by name" eventually says 10.96.0.1 in_pod 'nslookup kubernetes.default.svc.cluster.local'
check "kubectl top answers" eventually says keeper kube top pods
check "a running node is not reset" fails_with 'stop it first' on "$kstore" reset --force --data-dir $data
for signal in KILL TERM; do
  stop n1 $signal
  check "it starts again after SIG$signal" starts_real
  check "the container has gone on" finds /tmp/same-container
done
lab power n1 off
lab power n1 on
check "real pods do not turn hollow" fails_with 'real pods need containerd' on env PATH=/none "${up[@]}"
on mount --bind /var/lib/disk $data/node
check "it starts again after a power cut" starts_real
check "the volume has its file" has_disk
stop n1 KILL
check "reset" on "$kstore" reset --force --data-dir $data
on umount $data/node
check "no process, mount, cgroup, link or rule is left" eventually is_clean

start_containerd n1
on rm -r $data
check "it uses a runtime that is named" starts 'runs containers' "${up[@]}" $named
check "a deployment is made" kube create deployment keeper --image busybox -- sleep 7777
check "its pod runs" finds /bin/sh
stop n1 TERM
check "a second data directory is refused" fails_with "has the pods of --data-dir $data" on "${up[@]}" --data-dir /var/lib/other
on rm /run/kstore-node.lock
check "another node is refused there" fails_with 'holds pods of somebody else' on "${up[@]}" --data-dir /var/lib/other $named
echo "$passed of $passed pass"
