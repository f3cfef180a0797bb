#!/usr/bin/env bash
# Measures what idle custom resource definitions of 20 KB cost in resident memory: after they are created, and after a
# restart. It fails above 50 MB for 1,000 of them.
#
#   definitions.sh KSTORE [FLAG...]
#
# The server is a `kstore up`. Each definition has its own schema of about 60 fields, whose descriptions are those of
# Kubernetes' fields, so that it compresses no better than a real one. IDLE is the seconds to rest before measuring (45:
# by then the garbage collector watches every new resource).
set -euo pipefail

root="$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")/.." && pwd)"
server="$root/jepsen/clients/kubernetes/server.sh"
count=1000 most_mb=50
dir="$(mktemp -d)"
trap '"$server" stop "$dir"; rm -rf "$dir"' EXIT

# shellcheck disable=SC2016 # the dollars are jq's
cut -s -f 2 "$root/apiserver/src/openapi/texts.txt" | grep '^"' | jq -cs --argjson count $count '
  map(select(length < 800)) as $texts | range($count) as $n | "g\($n % 50).example.com" as $group
  | {bytes: 0, at: ($n * 37)} | until(.bytes > 19500; $texts[.at % ($texts | length)] as $text
      | .fields["field\(.at)"] = {type: "string", description: $text} | .bytes += ($text | length) + 48 | .at += 1)
  | {apiVersion: "apiextensions.k8s.io/v1", kind: "CustomResourceDefinition", metadata: {name: "thing\($n)s.\($group)"},
     spec: {group: $group, scope: "Namespaced", names: {plural: "thing\($n)s", kind: "Thing\($n)"},
       versions: [{name: "v1", served: true, storage: true,
         schema: {openAPIV3Schema: {type: "object", properties: {spec: {type: "object", properties: .fields}}}}}]}}' |
  split -l 1 -a 4 -d - "$dir/definition."

"$server" start "$dir" "${1:?the kstore to measure}" "${@:2}" >/dev/null
for part in certificate key; do awk "/client-$part-data/ { print \$2 }" "$dir/kubeconfig" | base64 -d; done >"$dir/admin.pem"
url="$(cat "$dir/url")"
ask() { curl -fsSk -o /dev/null --cert "$dir/admin.pem" -H 'Content-Type: application/json' "$url$1" "${@:2}"; }
idle_kib() { sleep "${IDLE:-45}"; awk '$1 == "VmRSS:" { print $2 }' "/proc/$(cat "$dir/pid")/status"; }
report() { # report WHEN
  local last=$((count - 1)) mb
  ask "/apis/g$((last % 50)).example.com/v1/thing${last}s" --retry 120 --retry-delay 1 --retry-all-errors
  mb=$((($(idle_kib) - empty) * 1024 / 1000000))
  echo "$count definitions of $(($(cat "$dir"/definition.* | wc -c) / count)) bytes, $1: $mb MB more"
  [ "$mb" -le $most_mb ] || status=1
}

status=0 empty="$(idle_kib)"
echo "without definitions: $((empty * 1024 / 1000000)) MB"
for file in "$dir"/definition.*; do ask /apis/apiextensions.k8s.io/v1/customresourcedefinitions --data-binary "@$file"; done
report "just created"
"$server" stop "$dir"
"$server" resume "$dir"
report "after a restart"
exit $status
