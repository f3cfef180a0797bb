#!/usr/bin/env bash
# Starts a new lab in the folder LAB, and in it a cluster by `kstore init` on n1 and `kstore join` on the others.
#
#   cluster.sh KSTORE [MACHINES]      default: 2
#
# Then: lab.sh exec switch kubectl --kubeconfig $LAB/kubeconfig ..., and at last lab.sh down.
# $LAB/MACHINE/run is the machine's command, started under the name `kstore`. containerd and runc are found by PATH.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/support.sh"

[ $# -ge 1 ] || usage
kstore="$(realpath "$1")"

run() { # run MACHINE ARGUMENT...
  local command=("$kstore" "${@:2}" --data-dir /var/lib/kstore --registry-mirror "$registry" "${kubelet_flags[@]/#--/--kubelet-arg=}")
  echo "exec ${command[*]@Q}" >"$LAB/$1/run"
  lab start "$1" kstore bash "$LAB/$1/run"
}

new_lab "${2:-2}"
run n1 init --no-taint
await_line n1 kstore '^ *kstore join '
read -ra join < <(grep '^ *kstore join ' "$LAB/n1/kstore.log")
for machine in "${machines[@]:1}"; do run "$machine" "${join[@]:1}"; done
for machine in "${machines[@]:1}"; do await_line "$machine" kstore 'has joined the cluster'; done
cp "$LAB/n1/lib/kstore/admin.conf" "$LAB/kubeconfig"
