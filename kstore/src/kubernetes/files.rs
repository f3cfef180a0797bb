//! Keys and certificates of a server, as files: made once, renewed when they are nearly over.
//!
//! ```text
//!   <data dir>/pki/ca.{crt,key}   sa.key              copies of what the store has (super::shared)
//!                  apiserver.{crt,key}                this server's own
//!                  scheduler.kubeconfig   controller-manager.kubeconfig   hollow.kubeconfig
//!              admin.kubeconfig
//! ```
//!
//! Invariant: a file with a private key is readable by its owner only.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use kstore_host::{Disk, OpenMode};
use kstore_pki::kubeconfig::Kubeconfig;
use kstore_pki::{Authority, Certificate, Pair, PkiError, SubjectNames, authority, pem};

use super::shared::Shared;

fn parsed(pair: &Pair) -> Option<Certificate> {
    Certificate::parse(&pem::certificate(&pair.certificate)?)
}

/// Where and when they are made.
pub(crate) struct Maker<'a> {
    pub(crate) disk: &'a Arc<dyn Disk>,
    pub(crate) dir: PathBuf,
    /// Seconds since 1970.
    pub(crate) now: i64,
}

/// A largest file of this kind is far smaller.
const LARGEST: u64 = 1 << 20;

impl Maker<'_> {
    /// Makes the directory, and the one that it lies in.
    pub(crate) fn make_dir(&self) -> Result<(), String> {
        let parent = self.dir.parent().unwrap_or(Path::new("."));
        for dir in [parent, &self.dir] {
            self.disk.create_dir(dir).map_err(|why| format!("make {}: {why}", dir.display()))?;
        }
        Ok(())
    }

    /// The authority and the key for tokens that lie here, if all of them do.
    pub(crate) fn shared(&self) -> Result<Option<Shared>, String> {
        let (authority, signing) = (self.pair("ca")?, self.read("sa.key")?);
        Ok(authority.zip(signing).map(|(authority, signing)| Shared { authority, signing }))
    }

    /// Puts them here, where people look for them.
    pub(crate) fn keep_shared(&self, shared: &Shared) -> Result<(), String> {
        if self.shared()?.as_ref() == Some(shared) {
            return Ok(());
        }
        if let Some(other) = self.read("ca.crt")?
            && other != shared.authority.certificate
        {
            return Err(format!(
                "{} is another authority than the cluster's, which the store has: \
                 take that directory away, and it is made anew",
                self.dir.join("ca.crt").display()
            ));
        }
        self.keep("ca", &shared.authority)?;
        self.write("sa.key", &shared.signing)
    }

    /// The certificate to serve with, of an authority: the one that lies here, if it will do.
    pub(crate) fn serving(
        &self,
        authority: &Authority,
        subject: &SubjectNames,
    ) -> Result<Pair, String> {
        match self.pair("apiserver")? {
            Some(pair) if !self.must_renew(&pair, authority, subject) => Ok(pair),
            _ => {
                let made = authority.serving(subject, self.now).map_err(|why| why.to_string())?;
                self.keep("apiserver", &made)?;
                Ok(made)
            }
        }
    }

    /// Makes a certificate that only its own file vouches for, unless the one that lies here will do.
    pub(crate) fn self_signed(&self, name: &str, names: &SubjectNames) -> Result<(), String> {
        let kept = self.pair(name)?.and_then(|pair| parsed(&pair));
        if kept.is_some_and(|kept| !kept.is_due(self.now) && names.are_covered_by(&kept)) {
            return Ok(());
        }
        let why = |error: PkiError| error.to_string();
        let authority = Authority::create(self.now).map_err(why)?;
        let mut made = authority.serving(names, self.now).map_err(why)?;
        made.certificate += &authority.pair().certificate;
        self.keep(name, &made)
    }

    fn must_renew(&self, pair: &Pair, authority: &Authority, names: &SubjectNames) -> bool {
        authority::is_due(pair, authority, self.now)
            || parsed(pair).is_none_or(|certificate| !names.are_covered_by(&certificate))
    }

    /// Writes a kubeconfig for a user, with a new certificate.
    pub(crate) fn kubeconfig(
        &self,
        file: &Path,
        authority: &Authority,
        user: (&str, &str, Option<&str>),
        server: &str,
    ) -> Result<(), String> {
        let (shown, name, group) = user;
        let client =
            authority.client(name, group.as_slice(), self.now).map_err(|why| why.to_string())?;
        let text = Kubeconfig {
            cluster: "kstore",
            user: shown,
            server,
            authority: &authority.pair().certificate,
            client: &client,
        }
        .to_yaml();
        replace(&**self.disk, file, &text)
    }

    /// The certificate and key of a name, if both lie here.
    pub(crate) fn pair(&self, name: &str) -> Result<Option<Pair>, String> {
        let certificate = self.read(&format!("{name}.crt"))?;
        let key = self.read(&format!("{name}.key"))?;
        match (certificate, key) {
            (Some(certificate), Some(key)) => Ok(Some(Pair { certificate, key })),
            _ => Ok(None),
        }
    }

    fn keep(&self, name: &str, pair: &Pair) -> Result<(), String> {
        self.write(&format!("{name}.key"), &pair.key)?;
        self.write(&format!("{name}.crt"), &pair.certificate)
    }

    fn read(&self, name: &str) -> Result<Option<String>, String> {
        read_optional(&**self.disk, &self.dir.join(name))
    }

    fn write(&self, name: &str, text: &str) -> Result<(), String> {
        replace(&**self.disk, &self.dir.join(name), text)
    }
}

/// Writes a file beside its place and renames it, so that a crash leaves the old one or the new one.
pub(crate) fn replace(disk: &dyn Disk, path: &Path, text: &str) -> Result<(), String> {
    let beside = path.with_extension("new");
    let write = || {
        match disk.remove_file(&beside) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let file = disk.open(&beside, OpenMode::CreateNew)?;
        file.write_at(text.as_bytes(), 0)?;
        file.sync()?;
        disk.rename(&beside, path)?;
        disk.sync_dir(
            path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new(".")),
        )
    };
    write().map_err(|error: io::Error| format!("write {}: {error}", path.display()))
}

/// Reads a file that may not exist.
pub(crate) fn read_optional(disk: &dyn Disk, path: &Path) -> Result<Option<String>, String> {
    match read(disk, path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(format!("read {}: {error}", path.display())),
    }
}

/// Reads a file that somebody named.
pub(crate) fn read_named(disk: &dyn Disk, path: &Path) -> Result<String, String> {
    read(disk, path).map_err(|error| format!("read {}: {error}", path.display()))
}

fn read(disk: &dyn Disk, path: &Path) -> io::Result<String> {
    let bytes = kstore_host::read_file(disk, path, LARGEST)?;
    String::from_utf8(bytes).map_err(|_| io::Error::other("it is no text"))
}
