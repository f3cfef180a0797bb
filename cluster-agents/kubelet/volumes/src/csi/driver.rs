//! A client of one driver's node service.

use std::time::Duration;

use kstore_cri::Error;
use kstore_cri::grpc::Connection;
use prost::Message;

use super::wire;

/// For calls that mount or unmount.
const LONG: Duration = Duration::from_mins(2);
/// For calls that only ask.
pub(super) const SHORT: Duration = Duration::from_secs(15);

/// What a driver may support, with its number in CSI.
#[derive(Clone, Copy, Debug)]
pub(super) enum Capability {
    Stage = 1,
    Stats = 2,
    Expand = 3,
    SingleNodeMultiWriter = 5,
    MountGroup = 6,
}

pub(super) struct Driver {
    pub(super) name: String,
    pub(super) info: wire::NodeInfo,
    capabilities: wire::Capabilities,
    connection: Connection,
}

impl Driver {
    pub(super) async fn introduce(name: String, connection: Connection) -> Result<Self, Error> {
        let info = connection.call("/csi.v1.Node/NodeGetInfo", &(), SHORT).await?;
        let capabilities = connection.call("/csi.v1.Node/NodeGetCapabilities", &(), SHORT).await?;
        Ok(Self { name, info, capabilities, connection })
    }

    pub(super) fn can(&self, capability: Capability) -> bool {
        let mut numbers = self.capabilities.all.iter().filter_map(|capability| capability.rpc);
        numbers.any(|number| number.value == capability as i64)
    }

    /// The labels that the driver wants on the Node.
    pub(super) fn topology(&self) -> impl Iterator<Item = (&String, &String)> {
        self.info.topology.iter().flat_map(|topology| &topology.labels)
    }

    pub(super) async fn stage(&self, request: &wire::Stage) -> Result<(), String> {
        self.order("/csi.v1.Node/NodeStageVolume", request).await
    }

    pub(super) async fn publish(&self, request: &wire::Publish) -> Result<(), String> {
        self.order("/csi.v1.Node/NodePublishVolume", request).await
    }

    pub(super) async fn unpublish(&self, request: &wire::VolumeAt) -> Result<(), String> {
        self.undo("/csi.v1.Node/NodeUnpublishVolume", request).await
    }

    pub(super) async fn unstage(&self, request: &wire::VolumeAt) -> Result<(), String> {
        self.undo("/csi.v1.Node/NodeUnstageVolume", request).await
    }

    pub(super) async fn expand(&self, request: &wire::Expand) -> Result<(), Error> {
        self.connection.call("/csi.v1.Node/NodeExpandVolume", request, LONG).await
    }

    pub(super) async fn stats(&self, request: &wire::VolumeAt) -> Result<wire::Stats, String> {
        let stats = self.connection.call("/csi.v1.Node/NodeGetVolumeStats", request, SHORT).await;
        stats.map_err(|error| error.to_string())
    }

    async fn order(&self, method: &'static str, request: &impl Message) -> Result<(), String> {
        self.connection.call(method, request, LONG).await.map_err(|error| error.to_string())
    }

    /// A volume that the driver does not know has never been mounted.
    async fn undo(&self, method: &'static str, request: &wire::VolumeAt) -> Result<(), String> {
        match self.connection.call::<()>(method, request, LONG).await {
            Err(error) if !error.is_not_found() => Err(error.to_string()),
            _ => Ok(()),
        }
    }
}
