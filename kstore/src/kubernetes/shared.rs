//! What all API servers of a cluster share: the authority that signs certificates, and the key that
//! signs tokens. Both lie in the store, so that a kubeconfig, a certificate or a token of one server
//! is good at all of them, and a server that joins needs no files.
//!
//! ```text
//!   /kstore/pki/ca.crt   /kstore/pki/ca.key   /kstore/pki/sa.key
//!   /kstore/pki/front-proxy-ca.crt   /kstore/pki/front-proxy-ca.key
//! ```
//!
//! The first server writes them in one guarded transaction: those of its directory if it has some
//! (an operator's own, or a cluster's that was made before they were shared), else new ones. All
//! others take what is there. The front-proxy authority, by which extension API servers know these
//! servers, is added to a store that has none yet.
//!
//! They lie outside `/registry`, so no request to the API can name them. Who reads the store itself
//! reads every secret and could make himself an administrator anyway.

use std::time::Duration;

use bytes::Bytes;
use kstore_apiserver::storage::{Guarded, ListQuery, Storage, StorageError, Written};
use kstore_pki::{Authority, Pair, SigningKey};
use tokio::time::sleep;

/// The authority, and the key for tokens.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Shared {
    pub(crate) authority: Pair,
    /// A private key in PEM.
    pub(crate) signing: String,
}

impl Shared {
    /// New ones.
    pub(crate) fn make(now: i64) -> Result<Self, String> {
        let authority = Authority::create(now).map_err(|why| why.to_string())?;
        let signing = SigningKey::generate().map_err(|why| why.to_string())?;
        Ok(Self { authority: authority.pair().clone(), signing })
    }
}

/// What all servers share, and the front-proxy authority, of which no copy lies in a file.
pub(crate) type Agreed = (Shared, Pair);

/// Keys of the store from here on ...
const START: &[u8] = b"/kstore/pki/";
/// ... and before here.
const END: &[u8] = b"/kstore/pki0";

/// How long to wait until the store is asked again, if it cannot answer yet.
const PAUSE: Duration = Duration::from_millis(20);

/// After how many such pauses the wait is worth a line: a second.
const PAUSES_UNTIL_TOLD: u32 = 50;

/// What the store has; if it has nothing, `first` is put there. It waits for as long as the store
/// cannot answer, as a member alone of three cannot.
pub(crate) async fn agree(
    storage: &dyn Storage,
    first: impl Fn() -> Result<Shared, String>,
    now: i64,
) -> Result<Agreed, String> {
    let mut pauses: u32 = 0;
    loop {
        match attempt(storage, &first, now).await? {
            Ok(shared) => return Ok(shared),
            Err(why) => {
                pauses = pauses.saturating_add(1);
                if pauses == PAUSES_UNTIL_TOLD {
                    tracing::warn!(%why, "waiting for the store");
                }
                sleep(PAUSE).await;
            }
        }
    }
}

/// The outer error ends the server, the inner one is tried again.
async fn attempt(
    storage: &dyn Storage,
    first: impl Fn() -> Result<Shared, String>,
    now: i64,
) -> Result<Result<Agreed, String>, String> {
    let query = ListQuery {
        start: Bytes::from_static(START),
        end: Bytes::from_static(END),
        ..ListQuery::default()
    };
    let listed = match storage.list(query).await {
        Ok(listed) => listed,
        Err(error) => return again(error),
    };
    let text = |name: &str| {
        let found =
            listed.items.iter().find(|stored| stored.key[START.len()..] == *name.as_bytes());
        found.map(|stored| String::from_utf8_lossy(&stored.value).into_owned())
    };
    let mut writes = Vec::new();
    let shared = match (text("ca.crt"), text("ca.key"), text("sa.key")) {
        (Some(certificate), Some(key), Some(signing)) => {
            Shared { authority: Pair { certificate, key }, signing }
        }
        (None, None, None) => {
            let shared = first()?;
            writes.extend(pair_writes("ca", &shared.authority));
            writes.push(write("sa.key", &shared.signing));
            shared
        }
        _ => return Err(PARTIAL.to_owned()),
    };
    let front_proxy = match (text("front-proxy-ca.crt"), text("front-proxy-ca.key")) {
        (Some(certificate), Some(key)) => Pair { certificate, key },
        (None, None) => {
            let made =
                Authority::create_named("front-proxy-ca", now).map_err(|why| why.to_string())?;
            writes.extend(pair_writes("front-proxy-ca", made.pair()));
            made.pair().clone()
        }
        _ => return Err(PARTIAL.to_owned()),
    };
    if writes.is_empty() {
        return Ok(Ok((shared, front_proxy)));
    }
    match storage.write(writes).await {
        Ok(Written::Done { .. }) => Ok(Ok((shared, front_proxy))),
        Ok(Written::Refused { .. }) => Ok(Err("another server was faster".to_owned())),
        Err(error) => again(error),
    }
}

const PARTIAL: &str =
    "the store has a part of /kstore/pki/ only: delete it, and keys are made anew";

fn again(error: StorageError) -> Result<Result<Agreed, String>, String> {
    match error {
        StorageError::Unavailable(why) => Ok(Err(why)),
        error => Err(error.to_string()),
    }
}

fn pair_writes(name: &str, pair: &Pair) -> [Guarded; 2] {
    [write(&format!("{name}.crt"), &pair.certificate), write(&format!("{name}.key"), &pair.key)]
}

fn write(name: &str, text: &str) -> Guarded {
    let key = [START, name.as_bytes()].concat().into();
    Guarded { key, expected: 0, value: Some(Bytes::from(text.to_owned())), lease: 0 }
}
