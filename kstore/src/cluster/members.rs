//! A control plane enters and leaves the Raft group, through etcd's API. Both steps may be repeated.

use std::time::Duration;

use futures_util::future::select_ok;
use kstore_proto::etcdserverpb::{
    Member, MemberAddRequest, MemberListRequest, MemberRemoveRequest, cluster,
};
use kstore_proto::wire::Wire;
use tonic::transport::{Certificate, ClientTlsConfig, Endpoint, Identity};

use super::api::{STEP_TIMEOUT, retry};
use super::certificates::{STORE_CA, STORE_CLIENT};
use super::directory::Directory;
use super::state::ControlPlane;

const CALL_TIMEOUT: Duration = Duration::from_secs(10);
const REMOVE_TIMEOUT: Duration = Duration::from_secs(60);

/// What became of a member that was to leave.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Removal {
    Removed,
    /// There is no other member, so the cluster ends with it.
    LastMember,
}

/// Announces a member to the store at `urls`, and returns its peers as `NAME=URL`. It will follow as a learner, and
/// the leader promotes it once it has caught up: a join that fails half way costs the cluster no quorum.
pub(super) async fn add(
    directory: &Directory,
    plane: &ControlPlane,
    urls: &[String],
) -> Result<Vec<String>, String> {
    let peer_url = plane.peer_url();
    let is_own = |member: &&Member| member.peer_ur_ls.contains(&peer_url);
    let members = retry("add this member to the store", STEP_TIMEOUT, async || {
        let (wire, members) = list(directory, urls).await?;
        if !members.iter().any(|member| is_own(&member)) {
            let request =
                MemberAddRequest { peer_ur_ls: vec![peer_url.clone()], is_learner: false };
            wire.call(cluster::MEMBER_ADD, &request).await.map_err(message)?;
        }
        Ok(members)
    })
    .await?;
    if let Some(Member { id, .. }) = members.iter().filter(has_started).find(is_own) {
        return Err(format!(
            "the store still has a member at {peer_url}, whose data are not here: \
             remove it first with kstore member remove {id:x}"
        ));
    }
    let peer = |member: &Member| Some(format!("{:x}={}", member.id, member.peer_ur_ls.first()?));
    Ok(members.iter().filter(|member| !is_own(member)).filter_map(peer).collect())
}

/// Removes this machine's member, which must be running.
pub(super) async fn remove(directory: &Directory, plane: &ControlPlane) -> Result<Removal, String> {
    let step = "remove this member from the store";
    let is_own = |member: &&Member| member.peer_ur_ls.contains(&plane.peer_url());
    let (_, members) =
        retry(step, REMOVE_TIMEOUT, async || list(directory, &[plane.client_url()]).await).await?;
    // The others are asked, because a member stops answering as soon as it is removed.
    let others = members.iter().filter(|member| !is_own(member));
    let urls: Vec<String> = others.flat_map(|member| member.client_ur_ls.clone()).collect();
    if urls.is_empty() {
        return Ok(Removal::LastMember);
    }
    retry(step, REMOVE_TIMEOUT, async || {
        let (wire, members) = list(directory, &urls).await?;
        if let Some(own) = members.iter().find(is_own) {
            wire.call(cluster::MEMBER_REMOVE, &MemberRemoveRequest { id: own.id })
                .await
                .map_err(message)?;
        }
        Ok(Removal::Removed)
    })
    .await
}

/// The members as a quorum knows them, and the connection that answered first.
async fn list(directory: &Directory, urls: &[String]) -> Result<(Wire, Vec<Member>), String> {
    if urls.is_empty() {
        return Err("no control plane has published the address of its store".to_owned());
    }
    let attempts = urls.iter().map(|url| {
        Box::pin(async move {
            let wire = connect(directory, url)?;
            let listed =
                wire.call(cluster::MEMBER_LIST, &MemberListRequest { linearizable: true }).await;
            Ok::<_, String>((wire, listed.map_err(message)?.members))
        })
    });
    Ok(select_ok(attempts).await?.0)
}

fn connect(directory: &Directory, url: &str) -> Result<Wire, String> {
    // Nodes can write these URLs, so only TLS says that a member answers.
    if !url.starts_with("https://") {
        return Err(format!("{url} is not an https URL"));
    }
    let client = directory.read_pair(STORE_CLIENT)?;
    let tls = ClientTlsConfig::new()
        .ca_certificate(Certificate::from_pem(directory.read_pair(STORE_CA)?.certificate))
        .identity(Identity::from_pem(client.certificate, client.key));
    let endpoint =
        Endpoint::from_shared(url.to_owned()).and_then(|endpoint| endpoint.tls_config(tls));
    let endpoint = endpoint.map_err(|error| format!("{url}: {error}"))?;
    Ok(Wire::new(endpoint.connect_timeout(CALL_TIMEOUT).timeout(CALL_TIMEOUT).connect_lazy()))
}

fn has_started(member: &&Member) -> bool {
    !member.name.is_empty()
}

fn message(status: tonic::Status) -> String {
    status.message().to_owned()
}
