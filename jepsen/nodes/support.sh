# Sourced by the scripts that work with a lab.
nodes="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
PEERS="$(realpath -m -- "${PEERS:-$nodes/../../.cache/bin}")"
export PEERS PYTHONDONTWRITEBYTECODE=1
unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY

readonly registry=http://192.0.2.1:5000
# How full the host's disk is must not decide a test.
readonly kubelet_flags=("--eviction-hard=memory.available<10Mi,nodefs.available<10Mi" --image-gc-high-threshold=100
  --pod-manifest-path=/etc/kubernetes/manifests)

usage() { sed -n '2,/^set /{/^set /d;s/^# \{0,1\}//p}' "$0" >&2; exit 2; }
lab() { "$nodes/lab.sh" "$@"; }

new_lab() { # new_lab COUNT: of machines with empty disks; sets `machines`
  mapfile -t machines < <(seq -f 'n%g' "$1")
  LAB="$(realpath -m -- "${LAB:?the folder of the lab}")"
  lab down
  rm -rf "$LAB"/n[0-9] "$LAB/kubeconfig"
  lab up "${machines[@]}"
}

await_line() { # await_line MACHINE NAME PATTERN: in the output of what was started under that name
  local log="$LAB/$1/$2.log" begun=$SECONDS
  until grep -q -- "$3" "$log"; do
    if ((SECONDS > begun + 180)) || { ((SECONDS > begun + 20)) && ! lab signal "$1" "$2" 0; }; then
      echo "$2 on $1 did not say '$3':"
      tail -n 30 "$log"
      return 1
    fi >&2
    sleep 0.5
  done
}

temporary_lab() { # temporary_lab WHAT: sets LAB to one that ends with the script; ends the script if the host cannot have one
  local lacking
  LAB="$(mktemp -d "${TMPDIR:-/tmp}/lab.XXXXXX")"
  export LAB
  trap 'status=$?; lab down; if [ $status = 0 ]; then rm -rf "$LAB"; else echo "the logs are in $LAB" >&2; fi' EXIT
  trap 'exit 1' INT TERM
  lacking="$(lab lacks)"
  [ -z "$lacking" ] || { echo "NOT RUN: $1 (this host lacks $lacking)"; exit 0; }
}

start_containerd() { # start_containerd MACHINE
  mkdir -p "$LAB/$1/registries/_default"
  printf 'server = "%s"\n[host."%s"]\n' "$registry" "$registry" >"$LAB/$1/registries/_default/hosts.toml"
  cat >"$LAB/$1/containerd.toml" <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.nri.v1.nri"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "lab.example/pause:latest"
restrict_oom_score_adj = true
cni.bin_dir = "$([ -d /usr/lib/cni ] && echo /usr/lib/cni || echo /opt/cni/bin)"
registry.config_path = "$LAB/$1/registries"
END
  lab start "$1" containerd containerd --config "$LAB/$1/containerd.toml"
  await_line "$1" containerd 'successfully booted'
}

start_cluster() { # start_cluster KSTORE MACHINES
  if [ -n "${SERVER:-}${AGENTS:-}" ]; then "$nodes/twins.sh" "$@"; else "$nodes/cluster.sh" "$@"; fi
}

passed=0
check() { # check WHAT COMMAND...: ends the suite if the command fails
  local begun=$SECONDS
  "${@:2}" >"$LAB/check.log" 2>&1 || { echo "FAILED: $1"; tail -n 15 "$LAB/check.log" "$LAB"/n?/kstore.log; exit 1; }
  echo "ok: $1 ($((SECONDS - begun)) s)"
  passed=$((passed + 1))
}

eventually() {
  local deadline=$((SECONDS + 270))
  until "$@"; do ((SECONDS < deadline)) || return 1; sleep 1; done
}

says() { local text; text="$("${@:2}")" && echo "$text" && grep -q -- "$1" <<<"$text"; }                  # PATTERN COMMAND...
fails_with() { local text; ! text="$("${@:2}" 2>&1)" && echo "$text" && grep -q -- "$1" <<<"$text"; }     # PATTERN COMMAND...
has_ended() { ! lab signal "$1" kstore 0 2>/dev/null; }
stop() { lab signal "$1" kstore "$2" && eventually has_ended "$1"; }                                      # MACHINE SIGNAL
