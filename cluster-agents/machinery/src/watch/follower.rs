//! Follows the objects of one kind: a list, then a watch from there, for ever.
//!
//! What it learns goes to its reader over a bounded queue; when the reader falls behind, the watch
//! is read more slowly and nothing is lost. A watch that ends goes on from the last revision; when
//! the server no longer knows that revision, everything is listed again.

use std::time::Duration;

use http::Request;
use http::header::ACCEPT;
use kstore_kubernetes_client::{Client, Error, Lines};
use kstore_kubernetes_types::json;
use kstore_kubernetes_types::meta::{ListMeta, ObjectMeta, PartialObject, Status};
use tracing::{debug, warn};

use super::Gone;
use crate::world::kinds::version_of;

/// Objects in one page of a list.
const PAGE: usize = 500;

/// How long a watch goes on until the server ends it.
const WATCH_SECONDS: u32 = 290;

/// How long a failing server is left alone: this first, then twice as long, up to the most.
const WAIT_FIRST: Duration = Duration::from_millis(100);
const WAIT_MOST: Duration = Duration::from_secs(10);

enum Ended {
    /// The watch may go on from here.
    At(String),
    /// Only a new list can tell what is there.
    Expired,
}

/// What a list or a watch has shown.
pub(super) enum News<I> {
    /// All objects, and the metadata of those that cannot be read.
    Listed {
        revision: u64,
        items: Vec<I>,
        unread: Vec<ObjectMeta>,
    },
    NotServed,
    Applied(I),
    Deleted(I),
    Bookmark(u64),
}

/// Reads objects, and passes the news on.
pub(super) trait Reader: Sync {
    type Item: Send;

    fn wants_metadata_only(&self) -> bool;

    fn read(&self, text: &str) -> Result<Self::Item, json::Mismatch>;

    fn meta(item: &Self::Item) -> &ObjectMeta;

    fn tell(&self, news: News<Self::Item>) -> impl Future<Output = Result<(), Gone>> + Send;
}

/// What one line of a watch says.
enum Event<I> {
    News(Option<News<I>>),
    Failure(Box<Status>),
}

pub(super) struct Follower<R> {
    pub(super) client: Client,
    /// The path of the collection.
    pub(super) path: String,
    pub(super) fields: Option<String>,
    pub(super) reader: R,
}

impl<R: Reader> Follower<R> {
    /// Runs until the reader is gone.
    pub(super) async fn run(&self) {
        let name = &self.path;
        let mut wait = WAIT_FIRST;
        let mut from: Option<String> = None;
        loop {
            let result = match &mut from {
                None => self.list().await.map(|at| at.map(Ended::At)),
                Some(version) => self.watch(version).await,
            };
            match result {
                Err(Gone) => return,
                Ok(Ok(Ended::At(version))) => {
                    let listed = from.replace(version).is_none();
                    wait = WAIT_FIRST;
                    if listed {
                        continue;
                    }
                }
                Ok(Ok(Ended::Expired)) => {
                    debug!(name, "the watch has expired; listing again");
                    from = None;
                }
                // What is not served has no objects. Nobody has to wait for it, and it may come.
                Ok(Err(error)) if error.code() == Some(404) => {
                    debug!(name, "not served");
                    if self.reader.tell(News::NotServed).await.is_err() {
                        return;
                    }
                    from = None;
                    wait = WAIT_MOST;
                }
                // The watch goes on from where it was: an unreachable server forgets nothing.
                Ok(Err(error)) => warn!(name, %error, "cannot follow"),
            }
            tokio::time::sleep(wait).await;
            wait = (wait * 2).min(WAIT_MOST);
        }
    }

    async fn list(&self) -> Result<Result<String, Error>, Gone> {
        let (mut items, mut unread) = (Vec::new(), Vec::new());
        let mut query = format!("limit={PAGE}");
        loop {
            let (meta, page) = match self.page(&query, &mut unread).await {
                Ok(page) => page,
                Err(error) => return Ok(Err(error)),
            };
            items.extend(page);
            match meta.continue_.filter(|token| !token.is_empty()) {
                Some(token) => query = format!("limit={PAGE}&continue={token}"),
                None => {
                    let version = meta.resource_version.unwrap_or_default();
                    let revision = version.parse().unwrap_or(0);
                    self.reader.tell(News::Listed { revision, items, unread }).await?;
                    return Ok(Ok(version));
                }
            }
        }
    }

    async fn page(
        &self,
        query: &str,
        unread: &mut Vec<ObjectMeta>,
    ) -> Result<(ListMeta, Vec<R::Item>), Error> {
        let text = self.client.text(self.request(query, "PartialObjectMetadataList")?).await?;
        let mut meta = ListMeta::default();
        let mut items = Vec::new();
        for (name, value) in json::fields(&text)? {
            match &*name {
                "metadata" => meta = json::parse(value)?,
                "items" if value != "null" => {
                    for item in json::items(value)? {
                        match self.read_or_skip(item) {
                            Some(item) => items.push(item),
                            None => unread.push(json::parse::<PartialObject>(item)?.metadata),
                        }
                    }
                }
                _ => {}
            }
        }
        Ok((meta, items))
    }

    /// A request for the collection. Selectors and tokens are of characters that a query may hold.
    fn request(&self, query: &str, metadata_as: &str) -> Result<Request<Vec<u8>>, Error> {
        let selector = self.fields.as_ref().map(|fields| format!("&fieldSelector={fields}"));
        let path = &self.path;
        let request = Request::get(format!("{path}?{query}{}", selector.unwrap_or_default()));
        let form = if self.reader.wants_metadata_only() {
            format!("application/json;as={metadata_as};g=meta.k8s.io;v=v1")
        } else {
            "application/json".to_owned()
        };
        let request = request.header(ACCEPT, form).body(Vec::new());
        request.map_err(|error| Error::Broken(format!("ask for {path}: {error}")))
    }

    /// `version` follows the events, so that none is told twice however the watch ends.
    async fn watch(&self, version: &mut String) -> Result<Result<Ended, Error>, Gone> {
        let mut lines = match self.open_watch(version).await {
            Ok(lines) => lines,
            Err(error) => return Ok(ended(error)),
        };
        loop {
            let line = match lines.next().await {
                Ok(None) => return Ok(Ok(Ended::At(version.clone()))),
                Err(error) => {
                    debug!(%error, "a watch broke");
                    return Ok(Ok(Ended::At(version.clone())));
                }
                Ok(Some(line)) => line,
            };
            let news = match self.read_event(&line, version) {
                Ok(Event::News(news)) => news,
                Ok(Event::Failure(status)) => return Ok(ended(Error::Refused(status))),
                // The last line of a connection that broke may be half of one.
                Err(error) => {
                    debug!(%error, "an event of a watch cannot be read");
                    return Ok(Ok(Ended::At(version.clone())));
                }
            };
            if let Some(news) = news {
                self.reader.tell(news).await?;
            }
        }
    }

    async fn open_watch(&self, version: &str) -> Result<Lines, Error> {
        let query = format!(
            "watch=true&allowWatchBookmarks=true&timeoutSeconds={WATCH_SECONDS}\
             &resourceVersion={version}"
        );
        self.client.lines(self.request(&query, "PartialObjectMetadata")?).await
    }

    /// Reads one line of a watch; `version` becomes that of the event.
    fn read_event(
        &self,
        line: &str,
        version: &mut String,
    ) -> Result<Event<R::Item>, json::Mismatch> {
        let mut what = String::new();
        let mut object = "null";
        for (name, value) in json::fields(line)? {
            match &*name {
                "type" => what = json::parse(value)?,
                "object" => object = value,
                _ => {}
            }
        }
        let item = match what.as_str() {
            "ERROR" => return Ok(Event::Failure(Box::new(json::parse(object)?))),
            "BOOKMARK" => None,
            _ => self.read_or_skip(object),
        };
        // The watch has to get past an object that cannot be read, too.
        let Some(item) = item else {
            let seen = json::parse::<PartialObject>(object)?.metadata;
            let news = (what == "BOOKMARK").then(|| News::Bookmark(version_of(&seen)));
            if let Some(newer) = seen.resource_version {
                *version = newer;
            }
            return Ok(Event::News(news));
        };
        if let Some(newer) = &R::meta(&item).resource_version {
            version.clone_from(newer);
        }
        let news = if what == "DELETED" { News::Deleted(item) } else { News::Applied(item) };
        Ok(Event::News(Some(news)))
    }

    /// One object that cannot be read must not keep all others of its kind from being seen.
    fn read_or_skip(&self, text: &str) -> Option<R::Item> {
        match self.reader.read(text) {
            Ok(item) => Some(item),
            Err(error) => {
                warn!(name = self.path, %error, "an object cannot be read, and is left alone");
                None
            }
        }
    }
}

fn ended(error: Error) -> Result<Ended, Error> {
    match error.code() {
        Some(410 | 504) => Ok(Ended::Expired),
        _ => Err(error),
    }
}
