//! The documents, and the index of them.
//!
//! ```text
//!   kinds, reviews ─► paths ─┐
//!                            ├─► document ─► JSON ─► its hash, and the bytes, packed
//!   types, facts ─► schemas ─┘                              │
//!                                 index: path ─► URL with the hash
//! ```
//!
//! Invariant: the hash in the index is that of the document's bytes, so whoever has the document
//! of a hash need never ask for it again.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{Read as _, Write as _};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use kstore_kinds::{Catalogue, Kind};
use kstore_objects::object::Object;
use ring::digest;
use serde_json::{Value, json};

use super::paths::{PAGE, Paths, Version, group_page, page};
use super::schemas::{Schemas, Special};
use super::{RemoteSchemas, Sources, second, wire};
use crate::http::{pages, reviews};

/// A document. Only its packed form is kept: the whole is ten times as large, and nearly every
/// client can unpack it.
#[derive(Debug)]
pub(super) struct Document {
    /// It changes with the document.
    pub(super) hash: String,
    packed: Bytes,
    /// The same in protobuf, once somebody has asked for it.
    protobuf: OnceLock<Box<Self>>,
}

impl Document {
    fn of(value: &Value) -> Self {
        // Writing a tree to memory does not fail.
        Self::from_bytes(&serde_json::to_vec(value).unwrap_or_default())
    }

    fn from_bytes(whole: &[u8]) -> Self {
        let mut hash = String::new();
        for byte in digest::digest(&digest::SHA512, whole).as_ref() {
            let _ = write!(hash, "{byte:02X}");
        }
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        let packed = encoder.write_all(whole).and_then(|()| encoder.finish()).unwrap_or_default();
        Self { hash, packed: packed.into(), protobuf: OnceLock::new() }
    }

    /// Its bytes, packed with gzip.
    pub(super) fn packed(&self) -> Bytes {
        self.packed.clone()
    }

    /// The same in protobuf.
    pub(super) fn in_protobuf(&self) -> &Self {
        self.protobuf.get_or_init(|| {
            // What was written here can be read here.
            let document = serde_json::from_slice(&self.whole()).unwrap_or_default();
            Box::new(Self::from_bytes(&wire::third::encode(&document)))
        })
    }

    /// Its bytes as they are.
    pub(super) fn whole(&self) -> Vec<u8> {
        let mut text = Vec::new();
        // What was packed here can be unpacked here.
        let _ = GzDecoder::new(self.packed.as_ref()).read_to_end(&mut text);
        text
    }
}

/// The document of the second version, in both forms.
#[derive(Debug)]
pub(super) struct Second {
    pub(super) json: Document,
    pub(super) protobuf: Document,
}

/// All documents, those of the third version by their paths below `/openapi/v3/`.
#[derive(Debug)]
pub(super) struct Documents {
    all: BTreeMap<String, Made>,
    index: Bytes,
    /// What extension API servers add.
    pub(super) remote: Vec<Arc<RemoteSchemas>>,
    /// Made when somebody asks for it.
    second: OnceLock<Second>,
}

impl Documents {
    /// Makes them all: the index needs the hash of each. Those of an earlier catalogue that would be the same are
    /// taken from there, for definitions come and go one by one.
    pub(super) fn make(
        catalogue: &Catalogue,
        remote: Vec<Arc<RemoteSchemas>>,
        before: Option<&Self>,
    ) -> Self {
        let sources = LazyCell::new(Sources::read);
        let mut all = BTreeMap::new();
        for (path, from) in plan(catalogue) {
            let known = before.and_then(|before| before.all.get(&path));
            let made = match known.filter(|known| known.is_of(&from)) {
                Some(known) => known.clone(),
                None => {
                    let value = from.document(catalogue, &sources);
                    Made { kinds: from.kinds(), document: Arc::new(Document::of(&value)) }
                }
            };
            all.insert(path, made);
        }
        let mut paths: Object = all
            .iter()
            .map(|(path, made)| {
                (path.clone(), json!({"serverRelativeURL": url(path, &made.document.hash)}))
            })
            .collect();
        for schemas in &remote {
            if let Some(url) = &schemas.third {
                paths.insert(schemas.path.clone(), json!({"serverRelativeURL": url}));
            }
        }
        let index = json!({"paths": paths}).to_string().into();
        Self { all, index, remote, second: OnceLock::new() }
    }

    pub(super) fn get(&self, path: &str) -> Option<&Document> {
        self.all.get(path).map(|made| &*made.document)
    }

    /// The document of the second version, of the same catalogue.
    pub(super) fn second(&self, catalogue: &Catalogue) -> &Second {
        self.second.get_or_init(|| {
            let mut document = second::document(values(catalogue, &Sources::read()));
            self.remote.iter().for_each(|schemas| schemas.merge_into(&mut document));
            let protobuf = Document::from_bytes(&wire::second::encode(&document));
            Second { json: Document::of(&document), protobuf }
        })
    }

    pub(super) fn index(&self) -> Bytes {
        self.index.clone()
    }
}

/// Where a document is, and will be for as long as it is the same.
pub(super) fn url(path: &str, hash: &str) -> String {
    format!("/openapi/v3/{path}?hash={hash}")
}

/// A document, and the kinds that it was made of.
#[derive(Debug, Clone)]
struct Made {
    kinds: Vec<Arc<Kind>>,
    document: Arc<Document>,
}

impl Made {
    fn is_of(&self, from: &From<'_>) -> bool {
        let kinds = from.kinds();
        self.kinds.len() == kinds.len()
            && self.kinds.iter().zip(&kinds).all(|(old, new)| Arc::ptr_eq(old, new))
    }
}

/// What a document is made from.
#[derive(Debug, Clone)]
enum From<'a> {
    /// The resources of a version.
    Version(Version<'a>, Vec<Arc<Kind>>),
    /// The page of a group.
    Group(&'a str),
    /// One of [`PAGES`].
    Page(usize),
}

impl From<'_> {
    fn kinds(&self) -> Vec<Arc<Kind>> {
        match self {
            Self::Version(_, kinds) => kinds.clone(),
            Self::Group(_) | Self::Page(_) => Vec::new(),
        }
    }

    fn document(&self, catalogue: &Catalogue, sources: &Sources) -> Value {
        match self {
            Self::Version(of, _) => version(catalogue, sources, *of),
            Self::Group(group) => {
                let mut schemas = Schemas::new(sources, "", "v1");
                let value = group_page(group, &mut schemas);
                single(&format!("/apis/{group}/"), value, schemas)
            }
            Self::Page(at) => of_page(*at, sources),
        }
    }
}

/// Every document by its path, and what it is made from.
fn plan(catalogue: &Catalogue) -> Vec<(String, From<'_>)> {
    let served = versions(catalogue);
    let mut groups: Vec<&str> = served.iter().map(|of| of.group).collect();
    groups.retain(|group| !group.is_empty());
    groups.dedup();
    let groups = groups.into_iter().map(|group| (format!("apis/{group}"), From::Group(group)));
    let versions = served.iter().map(|of| {
        let is_own = |kind: &&Arc<Kind>| kind.group == of.group && kind.version == of.version;
        (path(*of), From::Version(*of, catalogue.iter().filter(is_own).cloned().collect()))
    });
    let pages =
        PAGES.iter().enumerate().map(|(at, (path, ..))| ((*path).to_owned(), From::Page(at)));
    versions.chain(groups).chain(pages).collect()
}

/// Every document, one after the other.
pub(crate) fn values<'a>(
    catalogue: &'a Catalogue,
    sources: &'a Sources,
) -> impl Iterator<Item = (String, Value)> {
    plan(catalogue).into_iter().map(|(path, from)| (path, from.document(catalogue, sources)))
}

/// The versions of groups that are served, the core group among them.
fn versions(catalogue: &Catalogue) -> Vec<Version<'_>> {
    let own = catalogue.iter().map(|kind| (&*kind.group, &*kind.version));
    let reviewed = reviews::ALL.iter().map(|review| (review.group, "v1"));
    let mut all: Vec<_> = own.chain(reviewed).collect();
    all.sort_unstable();
    all.dedup();
    all.into_iter().map(|(group, version)| Version { group, version }).collect()
}

fn path(of: Version<'_>) -> String {
    of.root().trim_start_matches('/').to_owned()
}

fn version<'a>(catalogue: &'a Catalogue, sources: &'a Sources, of: Version<'a>) -> Value {
    let mut schemas = Schemas::new(sources, of.group, of.version);
    let mut paths = Paths::new(of, &mut schemas);
    for kind in catalogue.iter() {
        if kind.group == of.group && kind.version == of.version {
            paths.kind(kind);
        }
    }
    for review in reviews::ALL.iter().filter(|one| one.group == of.group && of.version == "v1") {
        paths.review(review);
    }
    let paths = paths.finish();
    document(paths, schemas)
}

/// Pages that belong to no group: their paths and tags, what they do and what that is called, and what they give.
const PAGES: [(&str, &str, (&str, &str), Of); 5] = [
    ("api", "core", (VERSIONS, "getCoreAPIVersions"), Of::Kind("APIVersions")),
    ("apis", "apis", (VERSIONS, "getAPIVersions"), Of::Kind("APIGroupList")),
    (
        "version",
        "version",
        ("get the version information for this server", "getCodeVersion"),
        Of::Version,
    ),
    (
        ".well-known/openid-configuration",
        "WellKnown",
        (
            "get service account issuer OpenID configuration, also known as the 'OIDC discovery doc'",
            "getServiceAccountIssuerOpenIDConfiguration",
        ),
        Of::Text("application/json"),
    ),
    (
        "openid/v1/jwks",
        "openid",
        (
            "get service account issuer OpenID JSON Web Key Set (contains public token verification keys)",
            "getServiceAccountIssuerOpenIDKeyset",
        ),
        Of::Text("application/jwk-set+json"),
    ),
];

const VERSIONS: &str = "get available API versions";

/// The document of one of these pages.
fn of_page(at: usize, sources: &Sources) -> Value {
    let (path, tag, about, of) = PAGES[at];
    let mut schemas = Schemas::new(sources, "", "v1");
    let (media_types, schema) = match &of {
        Of::Kind(kind) => (&PAGE[..], schemas.kind("", "v1", kind)),
        Of::Version => (&PAGE[..1], schemas.special(Special::Version)),
        Of::Text(media_type) => (std::slice::from_ref(media_type), json!({"type": "string"})),
    };
    let value = page(tag, about, media_types, &schema);
    single(&format!("/{path}/"), value, schemas)
}

/// What a page is.
#[derive(Debug, Clone, Copy)]
enum Of {
    Kind(&'static str),
    Version,
    Text(&'static str),
}

fn single(path: &str, value: Value, schemas: Schemas<'_>) -> Value {
    let mut paths = Object::new();
    paths.insert(path.to_owned(), value);
    document(paths, schemas)
}

fn document(paths: Object, schemas: Schemas<'_>) -> Value {
    let schemas = schemas.components();
    let mut components = Object::new();
    if !schemas.is_empty() {
        components.insert("schemas".to_owned(), schemas.into());
    }
    let bearer = json!({
        "type": "apiKey", "description": "Bearer Token authentication",
        "name": "authorization", "in": "header",
    });
    components.insert("securitySchemes".to_owned(), json!({"BearerToken": bearer}));
    let minor = pages::MINOR;
    json!({
        "openapi": "3.0.0",
        "info": {"title": "Kubernetes", "version": format!("1.{minor}")},
        "paths": paths,
        "components": components,
    })
}
