//! `kstore --help`: everything that this program is, a line each; and what a mistyped command may
//! have meant.

/// The commands of `kstore`. Those of one line have commas in between.
const GROUPS: &[(&str, &[(&str, &str)])] = &[
    (
        "run",
        &[
            ("up", "Kubernetes on this machine, all in one process"),
            ("server", "a member of a cluster, with etcd's flags"),
            ("apiserver", "the Kubernetes API server alone, on any etcd"),
            ("scheduler", "the scheduler alone"),
            ("controller-manager", "the controllers alone"),
            ("cloud-controller-manager", "load balancers, zones and routes on one machine"),
            ("node", "a node that runs containers; kstore check node lists what it needs"),
            ("kubelet, proxy, dns", "a part of a node alone"),
            ("pod-network", "routes between pods, and network policies, alone"),
            ("hollow", "a node that starts no containers, for tests"),
            ("envtest", "lay out etcd and kube-apiserver for the tests of an operator"),
        ],
    ),
    (
        "make a cluster of several machines",
        &[
            ("init", "the first control plane; it prints the line with which others join"),
            ("join", "a worker, or a further control plane"),
            ("reset", "take a machine out, and delete its pods and data"),
            ("token", "the tokens with which machines join"),
            ("certs", "when certificates expire; renew them"),
        ],
    ),
    (
        "look and change",
        &[
            ("get, put, del", "read, write and delete keys"),
            ("txn", "several changes at once, if conditions hold"),
            ("watch", "changes as they happen"),
            ("lease", "keys that go when nobody renews them"),
        ],
    ),
    (
        "look back",
        &[
            ("history", "what happened to a key, and when"),
            ("diff", "what changed in its value"),
            ("undo", "take its last change back"),
            ("forget", "drop what it was"),
        ],
    ),
    (
        "look after members",
        &[
            ("endpoint", "whether they are healthy, and how far they are"),
            ("member", "who belongs to the cluster"),
            ("move-leader", "hand leadership over"),
            ("check", "whether they keep up with a load, and what keys cost"),
            ("alarm", "what they complain about: no space left, damaged data"),
        ],
    ),
    (
        "keep safe",
        &[
            ("snapshot", "save a backup, look at it, restore it; etcd's, too"),
            ("import", "follow a running etcd, and take its place"),
            ("export", "leave for etcd: everything in a file that it begins with"),
            ("make-mirror", "copy keys to another cluster, and go on with their changes"),
            ("verify", "check every byte of a stopped member's data directory"),
            ("hashkv", "the hash of the history in a file or a data directory"),
            ("compaction", "forget old revisions"),
            ("defrag", "give unused disk space back"),
        ],
    ),
    (
        "more",
        &[
            ("auth, user, role", "who may read and write which keys"),
            ("lock, elect", "locks and elections among clients"),
            ("downgrade, migrate", "prepare a cluster for an older release"),
        ],
    ),
    (
        "about kstore",
        &[
            ("help", "how a command is used: kstore help up, kstore help snapshot save"),
            ("man", "the same as pages of the manual, written to a directory"),
            ("completion", "have a shell complete commands and flags"),
            ("version", "kstore's version, and which etcd and Kubernetes it answers as"),
        ],
    ),
];

const HEAD: &str = "\
kstore: an etcd replacement and a Kubernetes API server in one program.

usage: kstore COMMAND [flags]
";

const TAIL: &str = "
Started under the name etcd, etcdctl, etcdutl or kube-apiserver (a link is enough), it takes that
program's place and flags.

examples:
  kstore up                          Kubernetes on this machine; it says what to type next
  kstore server --data-dir data      a store on 127.0.0.1:2379, for the commands below
  kstore put greeting hello
  kstore get greeting
";

/// What `kstore --help` says.
pub(crate) fn text() -> String {
    let mut text = HEAD.to_owned();
    for (group, rows) in GROUPS {
        text.push_str(&format!("\n{group}\n"));
        for (names, line) in *rows {
            text.push_str(&format!("  {names:<24} {line}\n"));
        }
    }
    text + TAIL
}

/// All commands.
pub(crate) fn commands() -> impl Iterator<Item = &'static str> {
    GROUPS.iter().flat_map(|(_, rows)| *rows).flat_map(|(names, _)| names.split(", "))
}

/// What the line of a command says.
pub(crate) fn about(command: &str) -> Option<&'static str> {
    let mut rows = GROUPS.iter().flat_map(|(_, rows)| *rows);
    let row = rows.find(|(names, _)| names.split(", ").any(|name| name == command));
    row.map(|(_, line)| *line)
}

/// The name that a mistyped word most likely stands for.
pub(crate) fn nearest<'a>(word: &str, names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let begin_alike = |name: &str| {
        let shorter = name.len().min(word.len());
        shorter >= 3 && (name.starts_with(word) || word.starts_with(name))
    };
    let letters = |word: &str| {
        let mut letters = word.as_bytes().to_vec();
        letters.sort_unstable();
        letters
    };
    let near = names.map(|name| match name {
        _ if begin_alike(name) => (0, name),
        // Two letters changed places.
        _ if letters(name) == letters(word) => (1, name),
        _ => (distance(word, name), name),
    });
    // A third of the letters may be wrong; of a short word, one.
    near.filter(|(wrong, _)| *wrong <= (word.len() / 3).max(1)).min().map(|(_, name)| name)
}

/// How many letters must be changed, added or left out to make one word of the other.
fn distance(one: &str, other: &str) -> usize {
    let mut row: Vec<usize> = (0..=other.len()).collect();
    for (line, a) in one.bytes().enumerate() {
        let mut corner = row[0];
        row[0] = line + 1;
        for (column, b) in other.bytes().enumerate() {
            let changed = corner + usize::from(a != b);
            corner = row[column + 1];
            row[column + 1] = changed.min(corner + 1).min(row[column] + 1);
        }
    }
    row[other.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistyped_word_is_told_what_it_may_have_meant() {
        for (word, meant) in [
            ("serve", Some("server")),
            ("pt", Some("put")),
            ("teg", Some("get")),
            ("delete", Some("del")),
            ("snapshto", Some("snapshot")),
            ("controller", Some("controller-manager")),
            ("nonsense", None),
            ("ls", None),
        ] {
            assert_eq!(nearest(word, commands()), meant, "{word}");
        }
    }
}
