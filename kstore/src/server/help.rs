//! What `kstore server --help` and `kstore up --help` say.

pub(super) const SERVER: &str = "\
usage: kstore server [flags]

A member of a cluster: it keeps keys and values as etcd does and answers etcd's clients. Alone it
needs no flags. The flags are etcd's, as --flag=value or --flag value; each may be given as a
variable instead: --data-dir is ETCD_DATA_DIR. Defaults are in brackets.

the member
  --name NAME                        the member's name (default)
  --data-dir DIR                     where everything that it keeps lies (NAME.etcd)
  --in-memory                        for tests: keeps the data in memory, and loses them when it ends;
                                     not with other members, nor with a DIR that holds data
  --listen-client-urls URLS          where clients are served (http://localhost:2379)
  --advertise-client-urls URLS       what clients are told about it (the same)
  --listen-client-http-urls URLS     listeners for plain HTTP; the others speak gRPC only then (none)
  --listen-metrics-urls URLS         more listeners for /metrics and /health (none)
  --socket-reuse-port                other processes may listen on the same ports
  --config-file FILE                 takes all flags from a configuration file of etcd's form (none)
  --log-level LEVEL                  debug, info, warn or error (info)
  --log-format FORMAT                json or console (console at a terminal)
  --log-outputs PLACE,...            stderr, stdout or files (stderr)
  --warning-unary-request-duration D requests that take longer are in the log (none)

the cluster
  --initial-cluster NAME=URL,...     the first members (this one alone)
  --initial-cluster-token TOKEN      tells clusters of the same members apart (etcd-cluster)
  --initial-cluster-state STATE      new or existing (new)
  --force-new-cluster                the others are lost for good: go on alone with what is here
  --max-learners N                   the most members without a vote (1)
  --strict-reconfig-check=false      members change also when that endangers the quorum (true)
  --listen-peer-urls URLS            where other members are served (http://localhost:2380)
  --initial-advertise-peer-urls URLS what other members are told about it (the same)
  --heartbeat-interval MS            how often the leader is heard (100)
  --election-timeout MS              how long its silence is borne, at least five heartbeats (1000)
  --feature-gates LeaseCheckpoint=true
                                     leases longer than five minutes keep their age under a new leader

certificates: with https in the URLS
  --cert-file FILE, --key-file FILE  what clients see of the member
  --trusted-ca-file FILE             clients must show a certificate of one of these authorities, too
  --client-cert-auth                 and the common name in it is a user's
  --client-crl-file FILE             a list of certificates that were taken back
  --client-cert-allowed-hostname HOST,...
                                     only certificates for one of these hosts count (all)
  --peer-cert-file FILE, --peer-key-file FILE, --peer-trusted-ca-file FILE, --peer-client-cert-auth,
  --peer-crl-file FILE, --peer-cert-allowed-hostname HOST,...
                                     the same among members
  --peer-cert-allowed-cn NAME,...    only certificates with one of these common names count (all)
  --peer-client-cert-file FILE, --peer-client-key-file FILE
                                     what a member shows when it calls others (the same)
  --tls-min-version VERSION, --tls-max-version VERSION
                                     TLS1.2 or TLS1.3 (both)
  --cipher-suites NAME,...           ciphers of TLS 1.2 (all good ones)
  --auto-tls, --peer-auto-tls        certificates that the member makes for itself: they hide what is
                                     said, but vouch for nobody

plain HTTP and JSON on the client port
  --enable-grpc-gateway=false        etcd's methods are not there in JSON (true)
  --cors ORIGIN,...                  pages of which sites may ask by a browser (*)
  --host-whitelist NAME,...          the names that the member is asked for without TLS (*)

users and roles, once `etcdctl auth enable` has made them count
  --auth-token simple                members remember who has signed in (simple)
  --auth-token jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=5m
                                     tokens say it themselves; also RS384, RS512, PS256, PS384, PS512,
                                     ES256, ES384, EdDSA, HS256, HS384 and HS512
  --auth-token-ttl SECONDS           how long a simple token lives that is not used (300)
  --bcrypt-cost N                    how slow it is to try a password, 4 to 31 (10)

traces of calls, for a collector that speaks OTLP over gRPC
  --enable-distributed-tracing       sends them
  --distributed-tracing-address ADDR where to (localhost:4317)
  --distributed-tracing-sampling-rate N
                                     of calls whose callers do not say it, N in a million are traced (0)
  --distributed-tracing-service-name NAME, --distributed-tracing-instance-id ID
                                     what members are called there (etcd), and this one (nothing)

bounds
  --max-request-bytes N              the largest request (1572864)
  --max-txn-ops N                    the most operations of a transaction (128)
  --max-concurrent-streams N         the most calls of one connection at a time (4294967295)
  --grpc-keepalive-interval D        when a silent client is asked whether it is there; 0 for never (2h)
  --grpc-keepalive-timeout D         how long it may take to answer (20s)
  --memory SIZE                      caches and unwritten pages of the store, such as 256MiB (512MiB)
  --quota-backend-bytes N            live data at most; negative for no bound (2 GiB)
  --auto-compaction-retention KEEP   forgets older revisions, such as 1h or 1000; 0 for never (0)
  --auto-compaction-mode MODE        whether KEEP is a time, periodic, or a number, revision (periodic)
  --history-retention D              how long kstore history goes back beyond that, within a fifth of
                                     the quota; 0 for not at all (24h)
  --watch-progress-notify-interval D how often quiet watches are told how far they are (10m)

the Kubernetes API on this member
  --secure-port PORT                 serves it, on this port (not served)
  --bind-address IP                  on this address (127.0.0.1)
  --apiserver-names NAME,...         more names that its certificate is good for
  --kubeconfig FILE                  where the administrator's kubeconfig is written
                                     (DIR/admin.kubeconfig)
  --service-cluster-ip-range RANGE   the addresses of services (10.96.0.0/12)

examples:
  kstore server --data-dir data
  kstore server --name a --initial-cluster a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,c=http://10.0.0.3:2380 \\
    --listen-peer-urls http://10.0.0.1:2380 --initial-advertise-peer-urls http://10.0.0.1:2380 \\
    --listen-client-urls http://10.0.0.1:2379 --advertise-client-urls http://10.0.0.1:2379
";

pub(super) const UP: &str = "\
usage: kstore up [flags]

Kubernetes on this machine, in one process: the store, the API server, scheduler, controllers, and a
node. As root with containerd installed the node runs containers, and takes the flags of kstore node.
Otherwise it is hollow: pods get as far as Running, but no container is started.
When it is ready it says what to type next. Ctrl-C ends it; the next start finds everything again.

  --data-dir DIR                     where everything lies (kstore.data)
  --node KIND                        real, hollow, none, or auto: real if the machine can (auto)
  --in-memory                        for tests: keeps the data in memory, and loses them when it ends;
                                     DIR gets only certificates and kubeconfigs
  --secure-port PORT                 where kubectl is served; 0 takes a free port (6443)
  --bind-address IP                  on this address (127.0.0.1; all with a real node, for its pods)
  --apiserver-names NAME,...         more names that the server's certificate is good for
  --kubeconfig FILE                  where the administrator's kubeconfig is written
                                     (DIR/admin.kubeconfig)
  --service-cluster-ip-range RANGE   the addresses of services (10.96.0.0/12)
  --memory SIZE                      caches of the store; more for thousands of pods (64MiB)
  --history-retention D              how long old states are kept; 0 for not at all (24h)
  --log-level LEVEL                  debug, info, warn or error (warn)
  --listen-client-urls URL           opens the store to etcd's clients (closed)

Whoever reaches the store by that URL can read and change everything, all Secrets included: the API
server's rules do not hold there. On a machine with other users, ask for certificates: https in the
URL, --cert-file, --key-file, --trusted-ca-file and --client-cert-auth. These and the other flags
are those of kstore server.

examples:
  kstore up
  kstore up --data-dir demo --secure-port 16443
  kstore up --listen-client-urls http://127.0.0.1:2379     then: kstore get /registry/ --prefix --keys-only
";

#[cfg(test)]
mod tests {
    use super::super::flags::is_known;
    use super::*;

    #[test]
    fn every_flag_that_the_help_names_is_taken() {
        for word in [SERVER, UP].iter().flat_map(|text| text.split_whitespace()) {
            let Some(flag) = word.strip_prefix("--") else { continue };
            let flag = flag.split('=').next().unwrap_or_default().trim_end_matches([',', ':', '.']);
            // `--flag` stands for any.
            assert!(flag == "flag" || is_known(flag) || CLIENT.contains(&flag), "{flag}");
        }
    }

    /// Of the commands in examples.
    const CLIENT: [&str; 2] = ["prefix", "keys-only"];
}
