//! The OpenAPI documents of what is served, and nothing else.
//!
//! ```text
//!   GET /openapi/v3                         the index: path ─► URL with a hash
//!   GET /openapi/v3/apis/apps/v1?hash=…     a document, to be kept for good
//!   GET /openapi/v3/apis/apps/v1            the same, to be asked for again (ETag)
//!   GET /openapi/v2                         all of it in one document of the second version
//!
//!   kinds, reviews ─────────► paths ──┐
//!   types, facts, texts ──► schemas ──┴──► documents ──► answers
//! ```
//!
//! kubectl's `apply` computes its patches from these documents, `explain` shows them, and clients
//! learn from them what the server checks. They are made when somebody asks first, kept in their
//! packed form, and forgotten when nobody has asked for a while.
//!
//! Both versions are offered in JSON and in protobuf ([`wire`]); the second ([`second`]) is made from the
//! third. Each is made when somebody asks for it first.

mod answers;
mod custom;
pub(crate) mod documents;
pub(crate) mod facts;
mod parameters;
mod paths;
mod remote;
mod schemas;
mod second;
#[cfg(test)]
mod tests;
mod texts;
mod wire;

use std::sync::{Arc, Mutex, PoisonError};

use axum::response::Response;
use http::HeaderMap;
use kstore_kinds::Catalogue;
use kstore_objects::status::Status;

use crate::auth::lookup::Answer;
use crate::http::info::Query;
use documents::Documents;
use facts::Facts;
pub(crate) use remote::RemoteSchemas;
use texts::Texts;

/// What the documents are made from beside the catalogue.
#[derive(Debug)]
pub(crate) struct Sources {
    facts: Facts,
    texts: Texts,
}

impl Sources {
    pub(crate) fn read() -> Self {
        Self { facts: Facts::read(), texts: Texts::read() }
    }
}

/// The documents of the catalogue that was asked about last.
#[derive(Debug, Clone, Default)]
pub(crate) struct Published(Arc<Mutex<Option<Kept>>>);

#[derive(Debug)]
struct Kept {
    catalogue: Arc<Catalogue>,
    documents: Arc<Documents>,
    /// Whether somebody has asked since the last [`Published::forget_unused`].
    is_used: bool,
}

/// Which document a path leads to.
#[derive(Debug, Clone, Copy)]
enum Wanted<'a> {
    Second,
    /// What stands behind `/openapi/v3`.
    Third(&'a str),
}

impl<'a> Wanted<'a> {
    fn at(path: &'a str) -> Option<Self> {
        match path.strip_prefix("/openapi/")? {
            "v2" => Some(Self::Second),
            other => {
                let below = other.strip_prefix("v3")?;
                (below.is_empty() || below.starts_with('/')).then_some(Self::Third(below))
            }
        }
    }
}

impl Published {
    /// The document of a path, if it is one of these.
    pub(crate) async fn document(
        &self,
        catalogue: &Arc<Catalogue>,
        remote: Vec<Arc<RemoteSchemas>>,
        path: &str,
        query: &Query,
        headers: &HeaderMap,
    ) -> Option<Answer<Response>> {
        Wanted::at(path)?;
        let (published, catalogue) = (self.clone(), Arc::clone(catalogue));
        let (path, query, headers) = (path.to_owned(), query.clone(), headers.clone());
        // Making them takes a good part of a second.
        let answer = tokio::task::spawn_blocking(move || {
            let documents = published.of(&catalogue, remote);
            match Wanted::at(&path)? {
                Wanted::Second => Some(answers::second(documents.second(&catalogue), &headers)),
                Wanted::Third(below) => answers::third(&documents, below, &query, &headers),
            }
        });
        let failed = |_| Some(Err(Box::new(Status::internal("the documents could not be made"))));
        answer.await.unwrap_or_else(failed)
    }

    /// Forgets the documents if nobody has asked for them since the last call.
    pub(crate) fn forget_unused(&self) {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *kept = kept.take().filter(|kept| kept.is_used).map(|kept| Kept { is_used: false, ..kept });
    }

    /// All documents of a catalogue. Who asks while they are made waits for them.
    fn of(&self, catalogue: &Arc<Catalogue>, remote: Vec<Arc<RemoteSchemas>>) -> Arc<Documents> {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let documents = match kept.take() {
            Some(kept)
                if Arc::ptr_eq(&kept.catalogue, catalogue) && kept.documents.remote == remote =>
            {
                kept.documents
            }
            before => {
                let before = before.map(|kept| kept.documents);
                Arc::new(Documents::make(catalogue, remote, before.as_deref()))
            }
        };
        let own = Arc::clone(&documents);
        *kept = Some(Kept { catalogue: Arc::clone(catalogue), documents: own, is_used: true });
        documents
    }
}
