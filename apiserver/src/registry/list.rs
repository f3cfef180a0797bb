//! List: the objects of a kind at one revision, in pages.
//!
//! A page's token names the revision and the key to go on from, so that all pages show one state;
//! only compaction makes it expire, and then the answer offers a token that goes on with the
//! newest state instead. Without a limit the objects are read a few hundred at a time, so that a
//! list of any length needs little memory.

use std::sync::Arc;

use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use base64::{DecodeError, Engine as _};
use bytes::Bytes;
use kstore_kinds::Kind;
use kstore_objects::status::Status;
use serde_json::{Value, json};

use super::filter::Filter;
use super::made::CHUNK_BYTES;
use super::{Call, Registry, failure, revision, stored};
use crate::auth::lookup::Answer;
use crate::storage::{Content, Counting, Freshness, ListQuery, StorageError, Stored};

/// How many objects are looked at a time at most.
const CHUNK: usize = 1000;

/// How many bytes a page has at most, about, whatever its limit: a client is told to go on from there.
const PAGE_BYTES: usize = 32 << 20;

/// What an object in a page takes beside its key and value.
const ITEM: usize = 100;

/// What to list.
#[derive(Debug, Clone, Default)]
pub(crate) struct ListOptions {
    pub(crate) filter: Filter,
    /// How many at most; 0 for all.
    pub(crate) limit: usize,
    /// The token of the page before; empty for the first.
    pub(crate) next: String,
    /// As the client wrote it.
    pub(crate) resource_version: String,
    /// `Exact`, `NotOlderThan` or nothing.
    pub(crate) version_match: String,
    /// What is read of the objects: the keys do for [`Registry::made`].
    pub(crate) content: Content,
}

/// A part of a list.
#[derive(Debug)]
pub(crate) struct Page {
    /// The objects as they are stored.
    pub(crate) items: Vec<Stored>,
    /// The revision that this is the state of.
    pub(crate) revision: u64,
    /// The token for what comes after; empty if nothing does.
    pub(crate) next: String,
    /// How many come after, where that is known.
    pub(crate) remaining: Option<u64>,
    /// What is still to be read of this page.
    pub(crate) rest: Option<Rest>,
}

/// Where to go on reading.
#[derive(Debug, Clone)]
pub(crate) struct Rest {
    kind: Arc<Kind>,
    filter: Filter,
    content: Content,
    start: Bytes,
    end: Bytes,
    revision: u64,
}

/// What a token says.
struct Token {
    /// `None`: the newest.
    revision: Option<u64>,
    /// The first key behind the list's own prefix, without the slash that upstream puts before it.
    start: String,
}

impl Registry {
    /// Lists objects.
    pub(crate) async fn list(&self, call: &Call<'_>, options: &ListOptions) -> Answer<Page> {
        check(options)?;
        let prefix = stored::prefix(call.kind, call.namespace);
        let token = match options.next.as_str() {
            "" => None,
            text => Some(Token::read(text)?),
        };
        let (mut start, end) = bounds(call, &options.filter, &prefix, token.as_ref());
        let mut freshness = freshness(options, token.as_ref())?;
        let mut page = Page {
            items: Vec::new(),
            revision: 0,
            next: String::new(),
            remaining: None,
            rest: None,
        };
        // Only who asks for a part of everything is told how much remains.
        let is_counted = options.limit > 0 && options.filter.takes_all();
        let (mut all, mut bytes) = (None, 0);
        loop {
            let query = ListQuery {
                start: start.clone(),
                end: end.clone(),
                limit: chunk(options, page.items.len()),
                bytes: CHUNK_BYTES,
                freshness,
                counting: if is_counted && all.is_none() { Counting::All } else { Counting::None },
                content: options.content,
            };
            let listed = self.read(query).await;
            let mut listed = listed.map_err(|error| expired(error, token.as_ref(), freshness))?;
            self.convert_all(call.kind, &mut listed.items).await?;
            page.revision = page.revision.max(listed.revision);
            freshness = Freshness::Exactly(page.revision);
            let all = *all.get_or_insert(listed.count);
            let mut more = listed.more;
            let filter = &options.filter;
            let taken = self.taken(call.kind, filter, page.revision, &listed.items).await?;
            for (stored, is_taken) in listed.items.into_iter().zip(taken) {
                if options.limit > 0 && page.items.len() == options.limit {
                    more = true;
                    break;
                }
                start = behind(&stored.key);
                if is_taken {
                    bytes += stored.key.len() + stored.value.len() + ITEM;
                    page.items.push(stored);
                }
            }
            if !more {
                return Ok(page);
            }
            if options.limit == 0 {
                let (kind, filter) = (Arc::clone(call.kind), options.filter.clone());
                let (content, revision) = (options.content, page.revision);
                let rest = Rest { kind, filter, content, start, end, revision };
                return self.begun(page, rest).await;
            }
            if page.items.len() >= options.limit || bytes >= PAGE_BYTES {
                let revision = Some(page.revision);
                let key = String::from_utf8_lossy(&start[prefix.len()..]).into_owned();
                page.next = Token { revision, start: key }.write();
                page.remaining = is_counted.then(|| all.saturating_sub(page.items.len() as u64));
                return Ok(page);
            }
        }
    }

    /// A page that has its first items, if there are any: who sends it writes the first without a comma.
    async fn begun(&self, mut page: Page, mut rest: Rest) -> Answer<Page> {
        if page.items.is_empty() {
            page.items = self.more(&mut rest).await?;
        }
        page.rest = (!page.items.is_empty()).then_some(rest);
        Ok(page)
    }

    /// The next objects of a page; none when it is over.
    pub(crate) async fn more(&self, rest: &mut Rest) -> Answer<Vec<Stored>> {
        let mut items = Vec::new();
        while rest.start < rest.end && items.is_empty() {
            let query = ListQuery {
                start: rest.start.clone(),
                end: rest.end.clone(),
                limit: CHUNK,
                bytes: CHUNK_BYTES,
                freshness: Freshness::Exactly(rest.revision),
                counting: Counting::None,
                content: rest.content,
            };
            let mut listed = self.storage.list(query).await.map_err(failure)?;
            self.convert_all(&rest.kind, &mut listed.items).await?;
            let taken = self.taken(&rest.kind, &rest.filter, rest.revision, &listed.items).await?;
            for (stored, is_taken) in listed.items.into_iter().zip(taken) {
                rest.start = behind(&stored.key);
                if is_taken {
                    items.push(stored);
                }
            }
            if !listed.more {
                rest.start = rest.end.clone();
            }
        }
        Ok(items)
    }

    /// Reads; if the revision is yet to come, it is waited for, but not for long.
    async fn read(&self, query: ListQuery) -> Result<crate::storage::Listed, StorageError> {
        match self.storage.list(query.clone()).await {
            Err(StorageError::Future(_)) if self.reaches(asked(query.freshness)).await => {
                self.storage.list(query).await
            }
            listed => listed,
        }
    }
}

/// How many objects to read next for a page that has so many.
fn chunk(options: &ListOptions, have: usize) -> usize {
    // With a filter some of them will not do, so a whole chunk.
    let is_exact = options.limit > 0 && options.filter.takes_all();
    if is_exact { options.limit.saturating_sub(have).min(CHUNK) } else { CHUNK }
}

/// The first key behind another.
pub(super) fn behind(key: &[u8]) -> Bytes {
    Bytes::from([key, b"\0"].concat())
}

/// From which key on and up to which is read.
fn bounds(call: &Call<'_>, filter: &Filter, prefix: &str, token: Option<&Token>) -> (Bytes, Bytes) {
    let start = Bytes::from(format!("{prefix}{}", token.map_or("", |token| &token.start)));
    let end = stored::behind(prefix);
    let Some(key) = single_key(call, filter) else { return (start, end) };
    let behind = behind(&key);
    (start.max(key), end.min(behind))
}

/// The one key that a selector by name leaves, if it does.
fn single_key(call: &Call<'_>, filter: &Filter) -> Option<Bytes> {
    let name = filter.only_name()?;
    let known = !call.kind.is_namespaced() || !call.namespace.is_empty();
    known.then(|| stored::key(call.kind, call.namespace, name))
}

/// How fresh the list must be.
fn freshness(options: &ListOptions, token: Option<&Token>) -> Answer<Freshness> {
    if let Some(token) = token {
        if !matches!(options.resource_version.as_str(), "" | "0") {
            let why = "specifying resource version is not allowed when using continue";
            return Err(Box::new(Status::bad_request(why)));
        }
        return Ok(token.revision.map_or(Freshness::Latest, Freshness::Exactly));
    }
    if options.resource_version.is_empty() {
        return Ok(Freshness::Latest);
    }
    let revision = revision::of_list(&options.resource_version)?;
    Ok(match (options.version_match.as_str(), revision) {
        ("Exact", revision) => Freshness::Exactly(revision),
        ("NotOlderThan", revision) | ("", revision @ 0) => Freshness::NotOlderThan(revision),
        // Clients that page from a revision have always been given that very state.
        (_, revision) if options.limit > 0 => Freshness::Exactly(revision),
        (_, revision) => Freshness::NotOlderThan(revision),
    })
}

/// What is wrong with the options (apimachinery `internalversion/validation`).
fn check(options: &ListOptions) -> Answer<()> {
    use kstore_objects::field::{FieldErrors, Path};
    let mut errors = FieldErrors::default();
    let path = Path::new("resourceVersionMatch");
    let wanted = options.version_match.as_str();
    if !wanted.is_empty() {
        if !options.next.is_empty() {
            errors.forbidden(&path, "resourceVersionMatch is forbidden for continue");
        } else if options.resource_version.is_empty() {
            let why = "resourceVersionMatch is forbidden unless resourceVersion is provided";
            errors.forbidden(&path, why);
        }
        if !matches!(wanted, "Exact" | "NotOlderThan") {
            errors.not_supported(&path, wanted, &["Exact", "NotOlderThan", ""]);
        }
        if wanted == "Exact" && options.resource_version == "0" {
            let why = "resourceVersionMatch \"exact\" is forbidden for resourceVersion \"0\"";
            errors.forbidden(&path, why);
        }
    }
    if errors.is_empty() {
        return Ok(());
    }
    Err(Box::new(Status::invalid("meta.k8s.io", "ListOptions", "", &errors)))
}

/// The answer when a page's state is gone: a token that goes on with the newest one.
fn expired(error: StorageError, token: Option<&Token>, freshness: Freshness) -> Box<Status> {
    match (error, token) {
        (StorageError::Compacted(_), Some(token)) => {
            let why = "The provided continue parameter is too old to display a consistent list \
                       result. You can start a new list without the continue parameter, or use \
                       the continue token in this response to retrieve the remainder of the \
                       results. Continuing with the provided token results in an inconsistent \
                       list - objects that were created, modified, or deleted between the time \
                       the first chunk was returned and now may show up in the list.";
            let mut status = Status::expired(why);
            status.next = Some(Token { revision: None, start: token.start.clone() }.write());
            Box::new(status)
        }
        (StorageError::Compacted(_), None) => {
            Box::new(Status::expired("The resourceVersion for the provided list is too old."))
        }
        (StorageError::Future(current), _) => too_large(asked(freshness), current),
        (error, _) => failure(error),
    }
}

/// The revision that is asked for.
fn asked(freshness: Freshness) -> u64 {
    match freshness {
        Freshness::NotOlderThan(revision) | Freshness::Exactly(revision) => revision,
        Freshness::Latest => 0,
    }
}

/// The answer when a revision is yet to come.
pub(crate) fn too_large(asked: u64, current: u64) -> Box<Status> {
    let why = format!("Too large resource version: {asked}, current: {current}");
    let status = Status::timeout(format!("Timeout: {why}"), 1);
    Box::new(status.with_cause("ResourceVersionTooLarge", "Too large resource version", ""))
}

impl Token {
    fn write(&self) -> String {
        let revision = self.revision.and_then(|revision| i64::try_from(revision).ok());
        let token = json!({
            "v": "meta.k8s.io/v1", "rv": revision.unwrap_or(-1),
            "start": format!("/{}", self.start),
        });
        URL_SAFE_NO_PAD.encode(token.to_string())
    }

    fn read(text: &str) -> Answer<Self> {
        let bad = |why: &str| {
            Box::new(Status::bad_request(format!(
                "invalid continue token: continue key is not valid: {why}"
            )))
        };
        let bytes = URL_SAFE_NO_PAD.decode(text).map_err(|why| {
            let place = match why {
                DecodeError::InvalidByte(place, _) | DecodeError::InvalidLastSymbol(place, _) => {
                    place
                }
                DecodeError::InvalidLength(_) | DecodeError::InvalidPadding => text.len(),
            };
            bad(&format!("illegal base64 data at input byte {place}"))
        })?;
        let token: Value = serde_json::from_slice(&bytes).map_err(|why| bad(&why.to_string()))?;
        if token.get("v").and_then(Value::as_str) != Some("meta.k8s.io/v1") {
            return Err(bad("server does not recognize this encoded version"));
        }
        let revision = match token.get("rv").and_then(Value::as_i64).unwrap_or(0) {
            0 => {
                return Err(bad(
                    "incorrect encoded start resourceVersion (version meta.k8s.io/v1)",
                ));
            }
            number => u64::try_from(number).ok(),
        };
        let start = token.get("start").and_then(Value::as_str).unwrap_or_default();
        if start.is_empty() {
            return Err(bad("encoded start key empty (version meta.k8s.io/v1)"));
        }
        // Upstream takes both, and has written both.
        let within = start.strip_prefix('/').unwrap_or(start);
        let clean = !within.split('/').any(|part| matches!(part, "" | "." | ".."));
        if !clean {
            return Err(bad(start));
        }
        Ok(Self { revision, start: within.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_reads_back() {
        let token = Token { revision: Some(7), start: "a/b\0".to_owned() };
        let read = Token::read(&token.write()).unwrap();
        assert_eq!((read.revision, read.start.as_str()), (Some(7), "a/b\0"));
        let newest = Token { revision: None, start: "x\0".to_owned() };
        assert_eq!(Token::read(&newest.write()).unwrap().revision, None);
        let text = URL_SAFE_NO_PAD.decode(token.write()).unwrap();
        assert_eq!(text, br#"{"v":"meta.k8s.io/v1","rv":7,"start":"/a/b\u0000"}"#);
    }

    #[test]
    fn a_token_that_somebody_made_up_is_refused() {
        let forged = |text: &str| Token::read(&URL_SAFE_NO_PAD.encode(text)).map(|_| ());
        for text in [
            "{}",
            r#"{"v":"meta.k8s.io/v1","rv":0,"start":"a"}"#,
            r#"{"v":"meta.k8s.io/v1","rv":5,"start":""}"#,
            r#"{"v":"meta.k8s.io/v1","rv":5,"start":"../secrets/a"}"#,
            "no json",
        ] {
            assert_eq!(forged(text).unwrap_err().code, 400, "{text}");
        }
        assert!(Token::read("***").is_err());
    }
}
