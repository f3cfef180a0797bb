//! Feeds engines: turns what is followed of one kind into deltas.

use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::json;
use kstore_kubernetes_types::meta::{ObjectMeta, PartialObject};

use super::follower::{Follower, News, Reader};
use super::{Gone, Subscribers};
use crate::world::Delta;
use crate::world::kinds::{Key, Kind, Object, Resource};

/// What is followed of a resource.
#[derive(Clone, Copy)]
enum Part {
    Objects(Kind),
    Metadata,
}

/// One object as the server showed it.
enum Item {
    Object(Object),
    Metadata(Box<ObjectMeta>),
}

/// Follows whole objects until the engine is gone.
pub(crate) async fn follow(client: Client, kind: Kind, selector: Option<String>, out: Subscribers) {
    let selectors: Vec<&str> = kind.selector().into_iter().chain(selector.as_deref()).collect();
    let fields = (!selectors.is_empty()).then(|| selectors.join(","));
    let reader = Informer { resource: kind.resource(), part: Part::Objects(kind), out };
    Follower { client, path: reader.resource.path(""), fields, reader }.run().await;
}

/// Follows the metadata of a resource until the engine is gone.
pub(crate) async fn follow_metadata(client: Client, resource: Resource, out: Subscribers) {
    let reader = Informer { resource, part: Part::Metadata, out };
    Follower { client, path: reader.resource.path(""), fields: None, reader }.run().await;
}

struct Informer {
    resource: Resource,
    part: Part,
    out: Subscribers,
}

impl Reader for Informer {
    type Item = Item;

    fn wants_metadata_only(&self) -> bool {
        matches!(self.part, Part::Metadata)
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

    fn meta(item: &Item) -> &ObjectMeta {
        match item {
            Item::Object(object) => object.meta(),
            Item::Metadata(meta) => meta,
        }
    }

    async fn tell(&self, news: News<Item>) -> Result<(), Gone> {
        let delta = match news {
            News::Listed { revision, items, unread } => self.replaced(revision, items, unread),
            News::NotServed => self.replaced(0, Vec::new(), Vec::new()),
            News::Applied(Item::Object(object)) => Delta::Applied(object),
            News::Applied(Item::Metadata(meta)) => {
                Delta::MetaApplied { resource: self.resource.clone(), meta }
            }
            News::Deleted(Item::Object(object)) => Delta::Deleted(object),
            News::Deleted(Item::Metadata(meta)) => Delta::MetaDeleted { meta },
            News::Bookmark(revision) => match self.part {
                Part::Objects(kind) => Delta::Seen { kind, revision },
                Part::Metadata => return Ok(()),
            },
        };
        self.out.send(delta).await
    }
}

impl Informer {
    fn replaced(&self, revision: u64, items: Vec<Item>, mut metas: Vec<ObjectMeta>) -> Delta {
        let mut objects = Vec::new();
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
}
