//! Follows the objects of one kind: a list, then a watch from there, for ever.
//!
//! What it learns goes to the engine over a bounded queue; when the engine falls behind, the watch
//! is read more slowly and nothing is lost. A watch that ends goes on from the last revision; when
//! the server no longer knows that revision, everything is listed again.

use std::time::Duration;

use http::Request;
use http::header::ACCEPT;
use kstore_kubernetes_client::{Client, Error, Lines};
use kstore_kubernetes_types::json;
use kstore_kubernetes_types::meta::{ListMeta, ObjectMeta, PartialObject, Status};
use tracing::{debug, warn};

use super::{Gone, Subscribers};
use crate::world::Delta;
use crate::world::kinds::{Key, Kind, Object, Resource, version_of};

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

/// What is followed of a resource.
#[derive(Clone, Copy)]
enum Part {
    Objects(Kind),
    Metadata,
}

/// One object as the server showed it.
enum Item {
    Object(Object),
    /// All that is followed of it, or all of it that can be read.
    Metadata(Box<ObjectMeta>),
}

impl Item {
    fn meta(&self) -> &ObjectMeta {
        match self {
            Self::Object(object) => object.meta(),
            Self::Metadata(meta) => meta,
        }
    }
}

/// What one line of a watch says.
enum Event {
    /// The engine is to know this, if anything.
    News(Option<Box<Delta>>),
    Failure(Box<Status>),
}

/// Follows whole objects until the engine is gone.
pub(crate) async fn follow(client: Client, kind: Kind, selector: Option<String>, out: Subscribers) {
    let selectors: Vec<&str> = kind.selector().into_iter().chain(selector.as_deref()).collect();
    let fields = (!selectors.is_empty()).then(|| selectors.join(","));
    Follower { client, resource: kind.resource(), part: Part::Objects(kind), fields, out }
        .run()
        .await;
}

/// Follows the metadata of a resource until the engine is gone.
pub(crate) async fn follow_metadata(client: Client, resource: Resource, out: Subscribers) {
    Follower { client, resource, part: Part::Metadata, fields: None, out }.run().await;
}

struct Follower {
    client: Client,
    resource: Resource,
    part: Part,
    fields: Option<String>,
    out: Subscribers,
}

impl Follower {
    async fn run(&self) {
        let name = format!("{}.{}", self.resource.plural, self.resource.group);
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
                    if self.out.send(self.replaced(0, Vec::new())).await.is_err() {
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
        let mut items = Vec::new();
        let mut query = format!("limit={PAGE}");
        loop {
            let (meta, page) = match self.page(&query).await {
                Ok(page) => page,
                Err(error) => return Ok(Err(error)),
            };
            items.extend(page);
            match meta.continue_.filter(|token| !token.is_empty()) {
                Some(token) => query = format!("limit={PAGE}&continue={token}"),
                None => {
                    let version = meta.resource_version.unwrap_or_default();
                    let revision = version.parse().unwrap_or(0);
                    let all = self.replaced(revision, items);
                    self.out.send(all).await?;
                    return Ok(Ok(version));
                }
            }
        }
    }

    async fn page(&self, query: &str) -> Result<(ListMeta, Vec<Item>), Error> {
        let text = self.client.text(self.request(query, "PartialObjectMetadataList")?).await?;
        let mut meta = ListMeta::default();
        let mut items = Vec::new();
        for (name, value) in json::fields(&text)? {
            match &*name {
                "metadata" => meta = json::parse(value)?,
                "items" if value != "null" => {
                    for item in json::items(value)? {
                        items.push(match self.read_or_skip(item) {
                            Some(item) => item,
                            None => Item::Metadata(Box::new(
                                json::parse::<PartialObject>(item)?.metadata,
                            )),
                        });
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
        let path = self.resource.path("");
        let request = Request::get(format!("{path}?{query}{}", selector.unwrap_or_default()));
        let form = match self.part {
            Part::Objects(_) => "application/json".to_owned(),
            Part::Metadata => {
                format!("application/json;as={metadata_as};g=meta.k8s.io;v=v1")
            }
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
            if let Some(delta) = news {
                self.out.send(*delta).await?;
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
    fn read_event(&self, line: &str, version: &mut String) -> Result<Event, json::Mismatch> {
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
            "BOOKMARK" => Item::Metadata(Box::new(json::parse::<PartialObject>(object)?.metadata)),
            _ => match self.read_or_skip(object) {
                Some(item) => item,
                // The watch has to get past it all the same.
                None => {
                    let seen: PartialObject = json::parse(object)?;
                    *version = seen.metadata.resource_version.unwrap_or_default();
                    return Ok(Event::News(None));
                }
            },
        };
        if let Some(newer) = &item.meta().resource_version {
            version.clone_from(newer);
        }
        let news = match what.as_str() {
            "BOOKMARK" => self.seen(version_of(item.meta())),
            "DELETED" => Some(deleted(item)),
            _ => Some(self.applied(item)),
        };
        Ok(Event::News(news.map(Box::new)))
    }

    /// One object that cannot be read must not keep all others of its kind from being seen.
    fn read_or_skip(&self, text: &str) -> Option<Item> {
        match self.read(text) {
            Ok(item) => Some(item),
            Err(error) => {
                warn!(kind = %self.resource.kind, %error, "an object cannot be read, and is left alone");
                None
            }
        }
    }

    fn read(&self, text: &str) -> Result<Item, json::Mismatch> {
        match self.part {
            Part::Objects(kind) => kind.read(text).map(Item::Object),
            Part::Metadata => {
                let object: PartialObject = json::parse(text)?;
                Ok(Item::Metadata(Box::new(object.metadata)))
            }
        }
    }

    fn replaced(&self, revision: u64, items: Vec<Item>) -> Delta {
        let (mut objects, mut metas) = (Vec::new(), Vec::new());
        for item in items {
            match item {
                Item::Object(object) => objects.push(object),
                Item::Metadata(meta) => metas.push(*meta),
            }
        }
        match self.part {
            Part::Objects(kind) => {
                let unread = metas.iter().map(Key::of).collect();
                Delta::Replaced { kind, revision, objects, unread }
            }
            Part::Metadata => {
                Delta::MetaReplaced { resource: self.resource.clone(), revision, metas }
            }
        }
    }

    fn applied(&self, item: Item) -> Delta {
        match item {
            Item::Object(object) => Delta::Applied(object),
            Item::Metadata(meta) => Delta::MetaApplied { resource: self.resource.clone(), meta },
        }
    }

    fn seen(&self, revision: u64) -> Option<Delta> {
        match self.part {
            Part::Objects(kind) => Some(Delta::Seen { kind, revision }),
            Part::Metadata => None,
        }
    }
}

fn deleted(item: Item) -> Delta {
    match item {
        Item::Object(object) => Delta::Deleted(object),
        Item::Metadata(meta) => Delta::MetaDeleted { meta },
    }
}

fn ended(error: Error) -> Result<Ended, Error> {
    match error.code() {
        Some(410 | 504) => Ok(Ended::Expired),
        _ => Err(error),
    }
}
