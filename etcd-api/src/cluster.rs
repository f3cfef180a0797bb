//! The Cluster service: who the members are, and who comes and goes.

use kstore_proto::etcdserverpb as etcd;
use kstore_raft::{MemberChange, MemberId, MemberInfo};
use tonic::Status;

use crate::api::Api;
use crate::error;
use crate::urls::MemberUrl;

impl Api {
    pub(crate) async fn member_list(
        &self,
        request: etcd::MemberListRequest,
    ) -> Result<etcd::MemberListResponse, Status> {
        if request.linearizable {
            self.read_barrier().await?;
        }
        Ok(etcd::MemberListResponse { header: self.member_header(), members: self.all_members() })
    }

    pub(crate) async fn member_add(
        &self,
        request: etcd::MemberAddRequest,
    ) -> Result<etcd::MemberAddResponse, Status> {
        if self.settings().is_in_memory {
            let why = "kstore: members cannot be added to one that runs with --in-memory";
            return Err(Status::failed_precondition(why));
        }
        let peer_urls = peer_urls(&request.peer_ur_ls)?;
        let change = MemberChange::Add { peer_urls, is_learner: request.is_learner };
        let id = self.change_members(change).await?;
        let members = self.all_members();
        let member = members.iter().find(|member| member.id == id.0).cloned();
        Ok(etcd::MemberAddResponse { header: self.member_header(), member, members })
    }

    pub(crate) async fn member_remove(
        &self,
        request: etcd::MemberRemoveRequest,
    ) -> Result<etcd::MemberRemoveResponse, Status> {
        self.change_members(MemberChange::Remove(MemberId(request.id))).await?;
        Ok(etcd::MemberRemoveResponse { header: self.member_header(), members: self.all_members() })
    }

    pub(crate) async fn member_update(
        &self,
        request: etcd::MemberUpdateRequest,
    ) -> Result<etcd::MemberUpdateResponse, Status> {
        let peer_urls = peer_urls(&request.peer_ur_ls)?;
        self.change_members(MemberChange::Update(MemberId(request.id), peer_urls)).await?;
        Ok(etcd::MemberUpdateResponse { header: self.member_header(), members: self.all_members() })
    }

    pub(crate) async fn member_promote(
        &self,
        request: etcd::MemberPromoteRequest,
    ) -> Result<etcd::MemberPromoteResponse, Status> {
        self.change_members(MemberChange::Promote(MemberId(request.id))).await?;
        let (header, members) = (self.member_header(), self.all_members());
        Ok(etcd::MemberPromoteResponse { header, members })
    }

    async fn change_members(&self, change: MemberChange) -> Result<MemberId, Status> {
        let rules = self.settings().member_changes;
        self.member().change_members(change, rules).await.map_err(error::change_error)
    }

    /// Headers of this service carry no revision: membership has none.
    fn member_header(&self) -> Option<etcd::ResponseHeader> {
        Some(etcd::ResponseHeader { revision: 0, ..self.header_now() })
    }

    fn all_members(&self) -> Vec<etcd::Member> {
        self.member().members().into_iter().map(member).collect()
    }
}

fn member(info: MemberInfo) -> etcd::Member {
    etcd::Member {
        id: info.id.0,
        name: info.name,
        peer_ur_ls: info.peer_urls,
        client_ur_ls: info.client_urls,
        is_learner: info.is_learner,
    }
}

/// The peer URLs of a request as members write them.
fn peer_urls(given: &[String]) -> Result<Vec<String>, Status> {
    let urls = given.iter().map(|url| MemberUrl::parse(url).map(|url| url.to_string()));
    match urls.collect::<Result<Vec<String>, String>>() {
        Ok(mut urls) if !urls.is_empty() => {
            urls.sort_unstable();
            Ok(urls)
        }
        _ => Err(error::BAD_MEMBER_URLS.into()),
    }
}
