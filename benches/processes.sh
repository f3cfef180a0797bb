# Sourced by the benches of agents: a temporary directory, ports, and processes that end with the script.

here="$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd)"
port() { "$here/../jepsen/clients/etcd/servers.sh" port "$@"; }

dir="$(mktemp -d)" pids=()
trap '[ $? -eq 0 ] || tail -n 20 "$dir/log" >&2; down; rm -rf "$dir"' EXIT
secure="$(port)"; client="$(port "$secure")"; peer="$(port "$secure" "$client")"
member=(--listen-client-urls "http://127.0.0.1:$client" --advertise-client-urls "http://127.0.0.1:$client"
  --listen-peer-urls "http://127.0.0.1:$peer" --initial-advertise-peer-urls "http://127.0.0.1:$peer"
  --initial-cluster "default=http://127.0.0.1:$peer")

launch() { "$@" >>"$dir/log" 2>&1 </dev/null & pids+=($!); }
down() { { kill -9 $(jobs -pr); wait "${pids[@]}"; } 2>/dev/null || true; pids=(); }
await_server() { curl -fsk -o /dev/null --retry 90 --retry-delay 1 --retry-all-errors "https://127.0.0.1:$secure/readyz"; }

start_server() { # start_server up|server: kstore on an empty directory
  rm -rf "$dir/data" "$dir/kubeconfig"
  launch "$kstore" "$1" --node hollow --data-dir "$dir/data" --secure-port "$secure" --kubeconfig "$dir/kubeconfig" --memory 512MiB "${member[@]}"
  await_server
}

of_processes() { local pid; for pid in "${@:2}"; do cat "/proc/$pid/$1"; done; } # of_processes FILE PID...
resident() { of_processes status "$@" | awk '$1 == "VmRSS:" { sum += $2 } END { printf "%.0f", sum / 1024 }'; }

cpu() { # cpu BEFORE PID...: their seconds, less BEFORE
  of_processes stat "${@:2}" |
    awk -v tick="$(getconf CLK_TCK)" -v before="$1" '{ sum += $14 + $15 } END { printf "%.2f", sum / tick - before }'
}
