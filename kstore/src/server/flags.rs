//! Flags as etcd's users write them: `--flag value`, `--flag=value`, `-flag`, and `ETCD_FLAG`.
//!
//! Every flag of etcd is known. Those that name something that kstore does differently, or not
//! yet, are taken with a note, so that a unit file written for etcd starts a member. A few cannot
//! be passed over without harm, and are refused: those by which a member asks others which cluster
//! it belongs to. Without them it would found one of its own.
//! What no etcd knows is a mistake, and refused too.

use std::collections::BTreeMap;
use std::ffi::OsString;

/// What is done with a flag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Use {
    /// It takes a value, and does something.
    Value,
    /// It is on or off, and does something.
    Switch,
    /// It takes a value, and has no effect here.
    NotedValue,
    /// It is on or off, and has no effect here.
    NotedSwitch,
    /// Passing it over would do harm.
    Refused,
}

const FLAGS: &[(&str, Use)] = &[
    ("advertise-client-urls", Use::Value),
    ("apiserver-names", Use::Value),
    ("auth-token", Use::Value),
    ("auth-token-ttl", Use::Value),
    ("auto-compaction-mode", Use::Value),
    ("auto-compaction-retention", Use::Value),
    ("auto-tls", Use::Switch),
    ("backend-batch-interval", Use::NotedValue),
    ("backend-batch-limit", Use::NotedValue),
    ("backend-bbolt-freelist-type", Use::NotedValue),
    ("bcrypt-cost", Use::Value),
    ("bind-address", Use::Value),
    ("bootstrap-defrag-threshold-megabytes", Use::NotedValue),
    ("cert-file", Use::Value),
    ("cipher-suites", Use::Value),
    ("client-cert-allowed-cn", Use::Value),
    ("client-cert-allowed-hostname", Use::Value),
    ("client-cert-auth", Use::Switch),
    ("client-cert-file", Use::NotedValue),
    ("client-crl-file", Use::Value),
    ("client-key-file", Use::NotedValue),
    ("compact-hash-check-enabled", Use::NotedSwitch),
    ("compact-hash-check-time", Use::NotedValue),
    ("compaction-batch-limit", Use::NotedValue),
    ("compaction-sleep-interval", Use::NotedValue),
    ("config-file", Use::Value),
    ("corrupt-check-time", Use::NotedValue),
    ("cors", Use::Value),
    ("data-dir", Use::Value),
    ("discovery", Use::Refused),
    ("discovery-cacert", Use::NotedValue),
    ("discovery-cert", Use::NotedValue),
    ("discovery-dial-timeout", Use::NotedValue),
    ("discovery-endpoints", Use::Refused),
    ("discovery-fallback", Use::NotedValue),
    ("discovery-insecure-skip-tls-verify", Use::NotedSwitch),
    ("discovery-insecure-transport", Use::NotedSwitch),
    ("discovery-keepalive-time", Use::NotedValue),
    ("discovery-keepalive-timeout", Use::NotedValue),
    ("discovery-key", Use::NotedValue),
    ("discovery-password", Use::NotedValue),
    ("discovery-proxy", Use::NotedValue),
    ("discovery-request-timeout", Use::NotedValue),
    ("discovery-srv", Use::Refused),
    ("discovery-srv-name", Use::Refused),
    ("discovery-token", Use::Refused),
    ("discovery-user", Use::NotedValue),
    ("distributed-tracing-address", Use::Value),
    ("distributed-tracing-instance-id", Use::Value),
    ("distributed-tracing-sampling-rate", Use::Value),
    ("distributed-tracing-service-name", Use::Value),
    ("downgrade-check-time", Use::NotedValue),
    ("election-timeout", Use::Value),
    ("enable-distributed-tracing", Use::Switch),
    ("enable-grpc-gateway", Use::Switch),
    ("enable-log-rotation", Use::NotedSwitch),
    ("enable-pprof", Use::NotedSwitch),
    ("enable-v2", Use::NotedSwitch),
    ("feature-gates", Use::Value),
    ("force-new-cluster", Use::Switch),
    ("grpc-keepalive-interval", Use::Value),
    ("grpc-keepalive-min-time", Use::NotedValue),
    ("grpc-keepalive-timeout", Use::Value),
    ("heartbeat-interval", Use::Value),
    ("history-retention", Use::Value),
    ("host-whitelist", Use::Value),
    ("in-memory", Use::Switch),
    ("initial-advertise-peer-urls", Use::Value),
    ("initial-cluster", Use::Value),
    ("initial-cluster-state", Use::Value),
    ("initial-cluster-token", Use::Value),
    ("initial-election-tick-advance", Use::NotedSwitch),
    ("key-file", Use::Value),
    ("kubeconfig", Use::Value),
    ("listen-client-http-urls", Use::Value),
    ("listen-client-urls", Use::Value),
    ("listen-metrics-urls", Use::Value),
    ("listen-peer-urls", Use::Value),
    ("log-format", Use::Value),
    ("log-level", Use::Value),
    ("log-outputs", Use::Value),
    ("log-rotation-config-json", Use::NotedValue),
    ("logger", Use::NotedValue),
    ("max-concurrent-streams", Use::Value),
    ("max-learners", Use::Value),
    ("max-request-bytes", Use::Value),
    ("max-snapshots", Use::NotedValue),
    ("max-txn-ops", Use::Value),
    ("max-wals", Use::NotedValue),
    ("memory", Use::Value),
    ("memory-mlock", Use::NotedSwitch),
    ("metrics", Use::NotedValue),
    ("name", Use::Value),
    ("node", Use::Value),
    ("peer-auto-tls", Use::Switch),
    ("peer-cert-allowed-cn", Use::Value),
    ("peer-cert-allowed-hostname", Use::Value),
    ("peer-cert-file", Use::Value),
    ("peer-client-cert-auth", Use::Switch),
    ("peer-client-cert-file", Use::Value),
    ("peer-client-key-file", Use::Value),
    ("peer-crl-file", Use::Value),
    ("peer-key-file", Use::Value),
    ("peer-skip-client-san-verification", Use::NotedSwitch),
    ("peer-trusted-ca-file", Use::Value),
    ("pre-vote", Use::NotedSwitch),
    ("quota-backend-bytes", Use::Value),
    ("raft-read-timeout", Use::NotedValue),
    ("raft-write-timeout", Use::NotedValue),
    ("secure-port", Use::Value),
    ("self-signed-cert-validity", Use::NotedValue),
    ("service-cluster-ip-range", Use::Value),
    ("snapshot-catchup-entries", Use::NotedValue),
    ("snapshot-count", Use::NotedValue),
    ("socket-reuse-address", Use::NotedSwitch),
    ("socket-reuse-port", Use::Switch),
    ("strict-reconfig-check", Use::Switch),
    ("tls-max-version", Use::Value),
    ("tls-min-version", Use::Value),
    ("trusted-ca-file", Use::Value),
    ("unsafe-no-fsync", Use::NotedSwitch),
    ("v2-deprecation", Use::NotedValue),
    ("wal-dir", Use::NotedValue),
    ("warning-apply-duration", Use::NotedValue),
    ("warning-unary-request-duration", Use::Value),
    ("watch-progress-notify-interval", Use::Value),
];

/// Experimental flags of etcd that are switches; the others take a value.
const EXPERIMENTAL_SWITCHES: &[&str] = &[
    "experimental-compact-hash-check-enabled",
    "experimental-enable-lease-checkpoint",
    "experimental-enable-lease-checkpoint-persist",
    "experimental-initial-corrupt-check",
    "experimental-memory-mlock",
    "experimental-stop-grpc-service-on-defrag",
    "experimental-txn-mode-write-with-shared-buffer",
];

/// Flags that had this name behind `experimental-` before they were no experiments any more.
const FORMER_EXPERIMENTS: &[&str] = &[
    "distributed-tracing-address",
    "distributed-tracing-instance-id",
    "distributed-tracing-sampling-rate",
    "distributed-tracing-service-name",
    "enable-distributed-tracing",
    "max-learners",
    "warning-unary-request-duration",
    "watch-progress-notify-interval",
];

/// What was given, by flag.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Given {
    values: BTreeMap<String, String>,
    /// What is to be said about flags without effect.
    pub(crate) notes: Vec<String>,
    /// Whether `--help` or `--version` was given.
    pub(crate) help: bool,
    pub(crate) version: bool,
}

impl Given {
    /// Sets a flag that was not given, or given empty.
    pub(crate) fn set_default(&mut self, flag: &str, value: &str) {
        if self.value(flag).is_none() {
            self.values.insert(flag.to_owned(), value.to_owned());
        }
    }

    /// Reads flags and the environment; a flag wins over a variable.
    pub(crate) fn read(
        words: &[OsString],
        variables: impl Iterator<Item = (OsString, OsString)>,
    ) -> Result<Self, String> {
        let mut given = Self::default();
        given.read_words(words)?;
        for (name, value) in variables {
            let Some(name) = name.to_str().and_then(|name| name.strip_prefix("ETCD_")) else {
                continue;
            };
            let flag = name.to_lowercase().replace('_', "-");
            let known = find(&flag).is_some();
            if given.values.contains_key(name_now(&flag)) || !known {
                // Containers set variables of that prefix for reasons of their own.
                continue;
            }
            let value = value.into_string().map_err(|_| format!("ETCD_{name} is no text"))?;
            given.take(&flag, value)?;
        }
        Ok(given)
    }

    fn read_words(&mut self, words: &[OsString]) -> Result<(), String> {
        let mut words = words.iter().map(|word| word.to_str().ok_or("a flag is no text"));
        while let Some(word) = words.next() {
            let word = word?;
            let flag = word.strip_prefix("--").or_else(|| word.strip_prefix('-'));
            let Some(flag) = flag.filter(|flag| !flag.is_empty()) else {
                return Err(format!("'{word}' is not a valid flag"));
            };
            let (flag, inline) = match flag.split_once('=') {
                Some((flag, value)) => (flag, Some(value.to_owned())),
                None => (flag, None),
            };
            match flag {
                "help" | "h" => self.help = true,
                "version" => self.version = true,
                _ => {
                    let known = find(flag)
                        .ok_or_else(|| format!("flag provided but not defined: -{flag}"))?;
                    let value = match (inline, known) {
                        (Some(value), _) => value,
                        (None, Use::Switch | Use::NotedSwitch) => "true".to_owned(),
                        (None, _) => {
                            let value = words.next().transpose()?;
                            value.ok_or_else(|| format!("flag needs an argument: -{flag}"))?.into()
                        }
                    };
                    self.take(flag, value)?;
                }
            }
        }
        Ok(())
    }

    /// Takes a flag from a file, which may have names that nobody knows.
    pub(super) fn take_known(&mut self, flag: &str, value: String) -> Result<(), String> {
        if find(flag).is_none() {
            self.notes.push(format!("{flag} in the configuration file is not known"));
            return Ok(());
        }
        self.take(flag, value)
    }

    fn take(&mut self, flag: &str, value: String) -> Result<(), String> {
        match find(flag) {
            Some(Use::Value | Use::Switch) => {
                self.values.insert(name_now(flag).to_owned(), value);
                Ok(())
            }
            Some(Use::Refused) if is_off(&value) => Ok(()),
            Some(Use::Refused) => {
                Err(format!("--{flag} is not supported, and passing it over would do harm"))
            }
            Some(Use::NotedValue | Use::NotedSwitch) => {
                // So that a variable for it is passed over, too.
                self.values.insert(flag.to_owned(), value);
                self.notes.push(format!("--{flag} is taken for etcd's sake and has no effect"));
                Ok(())
            }
            None => Err(format!("flag provided but not defined: -{flag}")),
        }
    }

    /// The value of a flag; an empty one is none.
    pub(crate) fn value(&self, flag: &str) -> Option<&str> {
        self.values.get(flag).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Whether a switch is on.
    pub(crate) fn switch(&self, flag: &str) -> Result<bool, String> {
        match self.value(flag) {
            None => Ok(false),
            Some("1" | "t" | "T" | "true" | "TRUE" | "True") => Ok(true),
            Some("0" | "f" | "F" | "false" | "FALSE" | "False") => Ok(false),
            Some(other) => Err(format!("invalid boolean value \"{other}\" for -{flag}")),
        }
    }

    /// The number that a flag gives.
    pub(crate) fn number(&self, flag: &str) -> Result<Option<i64>, String> {
        let number = |text: &str| {
            text.parse().map_err(|_| format!("invalid value \"{text}\" for flag -{flag}"))
        };
        self.value(flag).map(number).transpose()
    }
}

/// Whether a flag is one of etcd's or kstore's.
#[cfg(test)]
pub(super) fn is_known(flag: &str) -> bool {
    find(flag).is_some()
}

fn find(flag: &str) -> Option<Use> {
    let flag = name_now(flag);
    if flag.starts_with("experimental-") {
        let switch = EXPERIMENTAL_SWITCHES.contains(&flag);
        return Some(if switch { Use::NotedSwitch } else { Use::NotedValue });
    }
    FLAGS.binary_search_by(|(name, _)| (*name).cmp(flag)).ok().map(|place| FLAGS[place].1)
}

/// The name of a flag that was an experiment once.
fn name_now(flag: &str) -> &str {
    let now = flag.strip_prefix("experimental-");
    now.filter(|now| FORMER_EXPERIMENTS.contains(now)).unwrap_or(flag)
}

fn is_off(value: &str) -> bool {
    value.is_empty() || value.eq_ignore_ascii_case("false") || value == "0"
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(words: &[&str], variables: &[(&str, &str)]) -> Result<Given, String> {
        let words: Vec<OsString> = words.iter().map(OsString::from).collect();
        let variables = variables.iter().map(|(name, value)| ((*name).into(), (*value).into()));
        Given::read(&words, variables)
    }

    #[test]
    fn the_table_is_sorted() {
        assert!(FLAGS.is_sorted_by_key(|(name, _)| *name));
    }

    #[test]
    fn flags_come_in_all_of_gos_forms() {
        let given = read(&["--name=a", "-data-dir", "d", "--client-cert-auth"], &[]).unwrap();
        assert_eq!(given.value("name"), Some("a"));
        assert_eq!(given.value("data-dir"), Some("d"));
        assert_eq!(given.switch("client-cert-auth"), Ok(true));
        assert_eq!(
            read(&["--client-cert-auth=false"], &[]).unwrap().switch("client-cert-auth"),
            Ok(false)
        );
    }

    #[test]
    fn a_flag_wins_over_its_variable() {
        let given = read(&["--name=a"], &[("ETCD_NAME", "b"), ("ETCD_DATA_DIR", "d")]).unwrap();
        assert_eq!(given.value("name"), Some("a"));
        assert_eq!(given.value("data-dir"), Some("d"));
    }

    #[test]
    fn flags_of_etcd_without_effect_are_noted() {
        let given = read(&["--snapshot-count", "1000", "--pre-vote", "--logger=zap"], &[]).unwrap();
        assert_eq!(given.notes.len(), 3);
        assert!(given.notes[0].contains("--snapshot-count"));
    }

    #[test]
    fn what_no_etcd_knows_is_refused() {
        let why = read(&["--nonsense"], &[]).unwrap_err();
        assert_eq!(why, "flag provided but not defined: -nonsense");
        assert!(read(&["word"], &[]).unwrap_err().contains("not a valid flag"));
        assert!(read(&["--name"], &[]).unwrap_err().contains("needs an argument"));
    }

    #[test]
    fn what_would_found_another_cluster_if_passed_over_is_refused() {
        assert!(read(&["--discovery-srv=x"], &[]).unwrap_err().contains("do harm"));
        assert!(read(&["--discovery-srv="], &[]).is_ok());
    }

    #[test]
    fn experiments_that_are_none_any_more_go_by_both_names() {
        let given =
            read(&["--experimental-max-learners=2"], &[("ETCD_MAX_LEARNERS", "3")]).unwrap();
        assert_eq!((given.value("max-learners"), given.notes.len()), (Some("2"), 0));
        let given = read(&["--experimental-enable-distributed-tracing"], &[]).unwrap();
        assert_eq!(given.switch("enable-distributed-tracing"), Ok(true));
    }

    #[test]
    fn variables_that_are_no_flags_are_passed_over() {
        assert!(read(&[], &[("ETCD_VERSION", "3.6"), ("HOME", "/root")]).unwrap().notes.is_empty());
    }
}
