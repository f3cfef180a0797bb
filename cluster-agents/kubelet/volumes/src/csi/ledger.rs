//! Which pod uses which CSI volume: in `vol_data.json` beside each mount, and in memory.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};

use kstore_kubernetes_types::{json, record};
use tokio::sync::watch;
use tracing::warn;

use super::wire;
use crate::disk::{Layout, Plugin, check_name, create_private, hashed_name, names_in};
use crate::locked;

const FILE: &str = "vol_data.json";
const EXCLUSIVE: &str =
    "volume uses the ReadWriteOncePod access mode and is already in use by another pod";

record! {
    /// All that it takes to give a volume back. The names are upstream's, but for `volumeMode`.
    pub(crate) VolumeData {
        name: String = "specVolID",
        driver: String = "driverName",
        handle: String = "volumeHandle",
        lifecycle: String = "volumeLifecycleMode",
        attachment: Option<String> = "attachmentID",
        mode: String = "volumeMode",
    }
}

impl VolumeData {
    pub(super) fn is_inline(&self) -> bool {
        self.lifecycle == "Ephemeral"
    }

    pub(super) fn is_block(&self) -> bool {
        self.mode == "Block"
    }

    /// Its name in the status of a Node.
    pub(super) fn unique_name(&self) -> String {
        format!("kubernetes.io/csi/{}^{}", self.driver, self.handle)
    }

    fn is_same_volume(&self, other: &Self) -> bool {
        self.handle == other.handle && self.driver == other.driver
    }
}

/// One pod's use of a volume.
#[derive(Debug)]
pub(crate) struct Record {
    pub(super) data: VolumeData,
    pod_uid: String,
    pub(super) directory: PathBuf,
    pub(super) staging: PathBuf,
    pub(super) target: PathBuf,
    /// Shared by the records of a volume, and locked while its driver works on it. False if it is not known.
    pub(super) is_staged: Arc<tokio::sync::Mutex<bool>>,
    pub(super) is_published: AtomicBool,
    /// `ReadWriteOncePod`.
    pub(super) is_exclusive: bool,
}

impl Record {
    pub(super) fn new(layout: &Layout, pod_uid: &str, data: VolumeData) -> Result<Self, String> {
        let directory = layout.pod(pod_uid)?.volume(Plugin::Csi, &data.name)?;
        let (staging, target) = if data.is_block() {
            let below = |step| layout.csi().join("volumeDevices").join(step).join(&data.name);
            (below("staging"), below("publish").join(pod_uid))
        } else {
            let of_driver = layout.csi().join(check_name(&data.driver)?);
            (of_driver.join(hashed_name(&data.handle)).join("globalmount"), directory.join("mount"))
        };
        Ok(Self {
            data,
            pod_uid: pod_uid.to_owned(),
            directory,
            staging,
            target,
            is_staged: Arc::default(),
            is_published: false.into(),
            is_exclusive: false,
        })
    }

    pub(super) fn at(&self, path: &Path) -> wire::VolumeAt {
        wire::VolumeAt { handle: self.data.handle.clone(), path: path.display().to_string() }
    }

    /// The directories of the volume outside of the pod's, inner ones first.
    pub(super) fn shared_directories(&self) -> [PathBuf; 2] {
        let child = if self.data.is_block() { &self.target } else { &self.staging };
        [self.staging.clone(), child.with_file_name("")]
    }

    /// Puts the record on disk. Blocks.
    pub(super) fn save(&self) -> io::Result<()> {
        let file = self.directory.join(FILE);
        if file.try_exists()? {
            return Ok(());
        }
        create_private(&self.directory)?;
        let unfinished = file.with_extension("new");
        fs::write(&unfinished, json::text(&self.data))?;
        File::open(&unfinished)?.sync_all()?;
        fs::rename(unfinished, file)?;
        File::open(&self.directory)?.sync_all()
    }
}

/// By their directories.
type Records = BTreeMap<PathBuf, Arc<Record>>;

#[derive(Default)]
pub(crate) struct Ledger {
    records: Mutex<Records>,
    in_use: watch::Sender<Vec<String>>,
}

impl Ledger {
    pub(super) fn read(layout: &Layout) -> Self {
        let ledger = Self::default();
        for (pod, uid) in layout.pods_on_disk() {
            let volumes = pod.volumes_of(Plugin::Csi);
            for name in names_in(&volumes) {
                let text = fs::read_to_string(volumes.join(&name).join(FILE)).unwrap_or_default();
                let data = json::parse(&text).map_err(|mismatch| mismatch.to_string());
                if let Err(error) =
                    data.and_then(|data| ledger.add(Record::new(layout, &uid, data)?))
                {
                    warn!(pod = uid, volume = name, error, "a CSI volume has no record");
                }
            }
        }
        ledger
    }

    /// Adds a record, or returns the one that is there.
    pub(super) fn add(&self, mut record: Record) -> Result<Arc<Record>, String> {
        let mut records = locked(&self.records);
        match records.get(&record.directory) {
            Some(known) if known.data.is_same_volume(&record.data) => return Ok(Arc::clone(known)),
            Some(_) => return Err("another CSI volume of the pod has this name".to_owned()),
            None => {}
        }
        if let Some(other) = other_user(&records, &record) {
            if record.is_exclusive {
                return Err(EXCLUSIVE.to_owned());
            }
            record.is_staged = Arc::clone(&other.is_staged);
        }
        let record = Arc::new(record);
        records.insert(record.directory.clone(), Arc::clone(&record));
        self.report(&records);
        Ok(record)
    }

    pub(super) fn remove(&self, record: &Record) {
        let mut records = locked(&self.records);
        records.remove(&record.directory);
        self.report(&records);
    }

    /// Whether another record is of the same volume.
    pub(super) fn is_shared(&self, record: &Record) -> bool {
        other_user(&locked(&self.records), record).is_some()
    }

    pub(super) fn of_pod(&self, uid: &str) -> Vec<Arc<Record>> {
        locked(&self.records).values().filter(|record| record.pod_uid == uid).cloned().collect()
    }

    pub(crate) fn in_use(&self) -> watch::Receiver<Vec<String>> {
        self.in_use.subscribe()
    }

    fn report(&self, records: &Records) {
        let attachable = records.values().filter(|record| record.data.attachment.is_some());
        let names: BTreeSet<String> = attachable.map(|record| record.data.unique_name()).collect();
        if !names.iter().eq(self.in_use.borrow().iter()) {
            self.in_use.send_replace(Vec::from_iter(names));
        }
    }
}

fn other_user<'a>(records: &'a Records, record: &Record) -> Option<&'a Arc<Record>> {
    let mut others = records.values().filter(|other| other.directory != record.directory);
    others.find(|other| other.data.is_same_volume(&record.data))
}
