//! `kstore token`: creates, lists and deletes bootstrap tokens.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use kstore_apiserver::auth::bootstrap_token::is_extra_group;
use kstore_kubernetes_client::{Client, Config};
use kstore_objects::schema::time;
use serde_json::Value;

use crate::cluster::api::{self, SECRETS};
use crate::cluster::directory::{ADMIN_CONF, Directory};
use crate::cluster::text::{parse_duration, remaining, say, table};
use crate::cluster::token::{Grant, SECRET_TYPE, Token, USAGES};
use crate::cluster::{block_on, discovery, now, rbac};
use crate::kubernetes::config_of;

#[derive(Subcommand)]
#[command(
    before_help = "Bootstrap tokens. Whoever has one can make a machine a node of the cluster."
)]
#[command(after_help = "kstore token create --print-join-command")]
pub(super) enum TokenCommand {
    /// create a token: the given one, or a random one
    #[command(after_help = "kstore token create --ttl 10m --print-join-command")]
    Create(Create),
    /// list the tokens
    #[command(after_help = "kstore token list")]
    List(Cluster),
    /// delete tokens; machines that have joined stay
    #[command(after_help = "kstore token delete abcdef")]
    Delete {
        #[arg(value_name = "ID...", required = true, value_parser = token_id)]
        ids: Vec<String>,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// print a random token, without creating it
    #[command(after_help = "kstore token generate")]
    Generate,
}

#[derive(Args)]
pub(super) struct Create {
    #[arg(value_name = "[TOKEN]")]
    token: Option<Token>,
    /// print the whole line for a new worker
    #[arg(long)]
    print_join_command: bool,
    /// how long it is valid; 0 is for ever
    #[arg(long, value_name = "DURATION", default_value = "24h", value_parser = parse_duration)]
    ttl: Duration,
    /// what it may be used for
    #[arg(long, value_name = "USAGE,...", value_delimiter = ',', value_parser = USAGES)]
    #[arg(default_value = "signing,authentication")]
    usages: Vec<String>,
    /// its extra groups
    #[arg(long, value_name = "GROUP,...", value_delimiter = ',', value_parser = extra_group)]
    #[arg(default_value = rbac::BOOTSTRAPPERS)]
    groups: Vec<String>,
    /// a note for people
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    #[command(flatten)]
    cluster: Cluster,
}

#[derive(Args)]
pub(super) struct Cluster {
    /// the cluster and its administrator (admin.conf in the data directory)
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    #[command(flatten)]
    directory: Directory,
}

impl Cluster {
    fn config(&self) -> Result<Config, String> {
        config_of(self.kubeconfig.as_ref().unwrap_or(&self.directory.path(ADMIN_CONF)))
    }

    fn call(&self, method: &str, path: &str, body: &Value) -> Result<Value, String> {
        block_on(api::call(&Client::new(&self.config()?)?, method, path, body))
    }
}

impl TokenCommand {
    pub(super) fn run(self) -> Result<(), String> {
        match self {
            Self::Create(create) => say(&format!("{}\n", create.run()?)),
            Self::List(cluster) => {
                let path = format!("{SECRETS}?fieldSelector=type={SECRET_TYPE}");
                say(&listed(
                    api::items(&cluster.call("GET", &path, &Value::Null)?["items"]),
                    now(),
                ));
            }
            Self::Delete { ids, cluster } => {
                for id in ids {
                    cluster.call(
                        "DELETE",
                        &format!("{SECRETS}/bootstrap-token-{id}"),
                        &Value::Null,
                    )?;
                    say(&format!("bootstrap token {id:?} deleted\n"));
                }
            }
            Self::Generate => say(&format!("{}\n", Token::generate())),
        }
        Ok(())
    }
}

impl Create {
    fn run(self) -> Result<String, String> {
        let Self { token, ttl, usages, groups, description, cluster, print_join_command } = self;
        let token = token.unwrap_or_else(Token::generate);
        let line = if print_join_command {
            discovery::join_command(&cluster.config()?, &token)?
        } else {
            token.to_string()
        };
        let grant = Grant { ttl, usages, groups, description: description.unwrap_or_default() };
        cluster.call("POST", SECRETS, &token.to_secret(&grant, now()))?;
        Ok(line)
    }
}

/// Takes an id, or a whole token.
fn token_id(text: &str) -> Result<String, &'static str> {
    if text.len() == 6 && text.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
        return Ok(text.to_owned());
    }
    text.parse().map(|token: Token| token.id)
}

fn extra_group(text: &str) -> Result<String, &'static str> {
    is_extra_group(text).then(|| text.to_owned()).ok_or("expected system:bootstrappers:NAME")
}

fn listed(secrets: &[Value], now: i64) -> String {
    let mut lines = vec!["TOKEN\tTTL\tEXPIRES\tUSAGES\tDESCRIPTION\tEXTRA GROUPS".to_owned()];
    for secret in secrets {
        let value = |key: &str| api::decoded(&secret["data"][key]).replace(char::is_control, " ");
        let (ttl, expires) = match value("expiration") {
            never if never.is_empty() => ("<forever>".to_owned(), "<never>".to_owned()),
            end => (remaining(time::parse(&end).map_or(0, |(end, _)| end - now)), end),
        };
        let usages: Vec<&str> = USAGES
            .into_iter()
            .filter(|usage| value(&format!("usage-bootstrap-{usage}")) == "true")
            .collect();
        let token = format!("{}.{}", value("token-id"), value("token-secret"));
        let cells = [
            token,
            ttl,
            expires,
            usages.join(","),
            value("description"),
            value("auth-extra-groups"),
        ];
        lines.push(
            cells.map(|cell| if cell.is_empty() { "<none>".to_owned() } else { cell }).join("\t"),
        );
    }
    table(&lines)
}
