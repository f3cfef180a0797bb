_default:
    @just --list --unsorted

# everything that CI runs
ci:
    bash .ci/run
# all tests that need nothing but cargo
test:
    cargo test --workspace
# format and lints
lint:
    cargo fmt --check && cargo clippy --workspace --all-targets -- -D warnings
# a control plane on this machine, from the sources as they are
up *args:
    cargo run -p kstore -- up {{args}}
# a store alone, on 127.0.0.1:2379
server *args:
    cargo run -p kstore -- server {{args}}
# what a build costs, in crates and in lines to translate; --write notes it anew
build-cost *args:
    bash .ci/build-cost {{args}}
# the simulator: just sim --seeds 20, or just sim --seed 7 to replay one
sim *args:
    cargo run -p kstore-jepsen --bin sim -- {{args}}
# the simulator of a Kubernetes cluster: just cluster-sim --seeds 20, --seed 7, --plant all, or scenarios
cluster-sim *args:
    cargo run -p kstore-cluster-sim -- {{args}}
# scenarios on real processes, compared with what upstream's agents left: just scenarios job, or --shards 6 --kill
scenarios *args:
    cargo build -p kstore -p kstore-scenarios
    jepsen/scenarios/run.sh --runner target/debug/kstore-scenarios --kstore target/debug/kstore --agents kstore {{args}}
# decoders on changed messages, for long: just fuzz 1000000 7 for a million inputs each, from seed 7
fuzz inputs="100000" seed="1":
    FUZZ_INPUTS={{inputs}} FUZZ_SEED={{seed}} cargo test --workspace fuzz
# power cuts on the simulated disk: just power --cuts 1000 --members 3
power *args:
    cargo run -p kstore-jepsen --bin power -- {{args}}
# flipped bits in the files of a stopped member: just damage --flips 200
damage *args:
    cargo run -p kstore-jepsen --bin damage -- {{args}}
# real processes, killed at random moments
kill *args:
    cargo run -p kstore-jepsen --bin kill -- {{args}}
# real processes under cut networks, full disks and more, as root: just nemesis --binary target/release/kstore
nemesis *args:
    cargo run -p kstore-jepsen --bin nemesis -- {{args}}
# a member that missed an hour of writes, as root: just away --binary target/release/kstore
away *args:
    cargo run -p kstore-jepsen --bin away -- {{args}}
# real processes under long and large loads: just soak week --binary target/release/kstore
soak *args:
    cargo run -p kstore-jepsen --bin soak -- {{args}}
# the Go suite against a binary: just compat target/debug/kstore 3
compat binary members="1":
    bash jepsen/clients/etcd/run-suite.sh {{binary}} {{members}}
# load against any etcd endpoint
bench *args:
    cargo run --release -p kstore-benches -- {{args}}
# the store beside redb, sled, LMDB and bbolt: just stores --keys 1000000
stores *args:
    bash benches/stores/compare.sh {{args}}
# all facts about Kubernetes anew from another release, and what changed: just upstream 1.37.3
upstream version:
    bash apiserver/facts/upstream.sh {{version}}
# write the golden files anew
golden:
    UPDATE_GOLDENFILES=1 cargo test -p kstore-mvcc
