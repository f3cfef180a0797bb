# Sourced by the scripts that build other projects' programs and tests from their published Go modules.
# What is built is kept in $BUILT (default: .cache/bin) and not built again.
. "$(dirname "${BASH_SOURCE[0]}")/../go.sh"
export GOWORK=off GOFLAGS="$GOFLAGS -mod=mod"
built="$(realpath -m -- "${BUILT:-$(dirname "${BASH_SOURCE[0]}")/../../../.cache/bin}")"
mkdir -p "$built"

module_dir() { (cd / && go mod download -json "$1" | jq -er .Dir); } # module_dir MODULE@VERSION

# Makes DIR a Go module that requires the given modules. Every dependency that Kubernetes has too is held at
# Kubernetes' version, so that client-go and all below it is compiled once for all programs.
pinned_module() ( # pinned_module DIR MODULE@VERSION...
  mkdir -p "$1" && cd "$1" && shift
  go mod edit -json "$(go list -m -f '{{.GoMod}}' k8s.io/kubernetes@v1.36.3)" |
    jq -r '.Require[] | "\(.Path) \(if .Version == "v0.0.0" then "v0.36.3" else .Version end)"' >pins
  printf '%s\n' "$@" | tr @ ' ' >>pins
  # Their other dependencies are named too, so that the build finds nothing to add.
  for module; do go mod edit -json "$(go list -m -f '{{.GoMod}}' "$module")"; done |
    jq -r '.Require[] | "\(.Path) \(.Version)"' | cat pins - | awk '!seen[$1]++' >required
  # Go ignores the requirement of a version that is excluded.
  # shellcheck disable=SC2046 # modules are words
  go list -m -f '{{.GoMod}}' $(tr ' ' @ <required) | xargs cat |
    awk 'NR == FNR { pin[$1] = $2; next } { sub(/^require /, "") } $1 in pin && $2 ~ /^v/ && $2 != pin[$1] { print $1, $2 }' required - |
    sort -u >excluded
  printf 'module pinned\ngo 1.26.0\nrequire (\n%s\n)\nexclude (\n%s\n)\n' "$(cat required)" "$(cat excluded)" >go.mod
)
