//! What `kstore up` says when it is ready: what there is, and what to type next.

use std::net::SocketAddr;
use std::path::Path;

use tokio::io::AsyncWriteExt as _;

use super::config::Config;
use super::up::UpNode;

/// Says it on standard output.
pub(super) async fn greet(config: &Config, address: SocketAddr) {
    // Nobody reads it if that fails.
    drop(tokio::io::stdout().write_all(text(config, address).as_bytes()).await);
}

fn text(config: &Config, address: SocketAddr) -> String {
    let kubeconfig = config.api.as_ref().and_then(|api| api.kubeconfig.as_deref());
    let kubeconfig = kubeconfig.map(in_shell).unwrap_or_default();
    let store = match &config.listen_client[..] {
        [] => "The store is closed to etcd's clients; --listen-client-urls opens it \
               (see kstore up --help)."
            .to_owned(),
        urls => {
            let urls: Vec<String> = urls.iter().map(ToString::to_string).collect();
            format!("The store is open to etcd's clients on {}.", urls.join(","))
        }
    };
    let node = node(config);
    format!(
        "kstore is up: Kubernetes' API on https://{address}, with scheduler and controllers.\n\
         {node}\n\
         To use it, type\n\
         \n\
         \x20 export KUBECONFIG={kubeconfig}\n\
         \x20 kubectl get nodes\n\
         \x20 kubectl create deployment hello --image=nginx --replicas=3 && kubectl get pods -w\n\
         \n\
         {store}\n"
    )
}

fn node(config: &Config) -> String {
    const HOLLOW: &str =
        "Its node is hollow: pods get as far as Running, but no container is started.";
    match &config.up {
        Some(UpNode::Real(flags)) => format!(
            "Its node {} runs containers. They outlive kstore; to remove them and their volumes:\n\
             kstore reset --data-dir {}",
            flags.name(),
            in_shell(&config.data_dir)
        ),
        Some(UpNode::Hollow { lacks }) if lacks.is_empty() => HOLLOW.to_owned(),
        Some(UpNode::Hollow { lacks }) => {
            format!("{HOLLOW}\nReal pods need {} (see kstore check node).", lacks.join(", "))
        }
        Some(UpNode::Absent) | None => "It has no node.".to_owned(),
    }
}

/// A path that a shell takes as it is, in whatever directory it runs.
pub(crate) fn in_shell(path: &Path) -> String {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let path = path.to_string_lossy();
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/._-+,:@%".contains(c);
    if path.chars().all(is_plain) {
        return path.into_owned();
    }
    format!("'{}'", path.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_is_absolute_and_quoted_where_a_shell_needs_it() {
        assert_eq!(in_shell(Path::new("/a/b-1.data/x")), "/a/b-1.data/x");
        assert_eq!(in_shell(Path::new("/my data/it's")), r"'/my data/it'\''s'");
        assert!(in_shell(Path::new("x")).starts_with('/'));
    }
}
