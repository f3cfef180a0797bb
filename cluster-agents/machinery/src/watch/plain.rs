//! A watch of one kind for an agent that has a loop of its own instead of an engine.

use std::any::Any;
use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::sync::Arc;

use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::meta::ObjectMeta;
use kstore_kubernetes_types::{Object, json};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::task::AbortHandle;

use super::Gone;
use super::follower::{Follower, News, Reader};
use crate::world::kinds::{Key, Resource, Scope};

/// Events that wait for the agent; then the watch is read more slowly.
const WAITING_MOST: usize = 256;

const NOT_IN_A_SELECTOR: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'=').remove(b'!').remove(b',');

/// What a [`Watch`] has seen.
#[derive(Debug)]
pub enum Event<K: ?Sized> {
    /// All objects that exist: the first event, and the next after a gap.
    Listed(Vec<Arc<K>>),
    /// An object was created or changed.
    Applied(Arc<K>),
    /// An object is gone; this was its last state.
    Deleted(Arc<K>),
}

impl<K: Object> Event<K> {
    /// Brings a cache up to date.
    pub fn apply_to(self, cache: &mut BTreeMap<Key, Arc<K>>) {
        let key = |object: &K| Key::of(object.metadata());
        match self {
            Self::Listed(all) => *cache = all.into_iter().map(|one| (key(&one), one)).collect(),
            Self::Applied(object) => drop(cache.insert(key(&object), object)),
            Self::Deleted(object) => drop(cache.remove(&key(&object))),
        }
    }
}

/// Lists and watches objects until it is dropped. Failures are logged and retried.
#[derive(Debug)]
pub struct Watch<K> {
    events: Events,
    task: AbortHandle,
    kind: PhantomData<K>,
}

impl<K: Object + Send + Sync + 'static> Watch<K> {
    /// Follows the objects of a namespace, or all if that is empty.
    #[must_use]
    pub fn start(client: &Client, namespace: &str, field_selector: Option<&str>) -> Self {
        let resource = Resource::of::<K>(Scope::Namespaced);
        let parse: Parse = |text| Ok(Arc::new(json::parse::<K>(text)?));
        let (events, task) = spawn(client, &resource, namespace, field_selector, parse);
        Self { events, task, kind: PhantomData }
    }

    /// Waits for the next event. Cancel safe.
    pub async fn next(&mut self) -> Event<K> {
        match self.events.recv().await {
            Some(event) => Self::typed(event),
            // The runtime is shutting down.
            None => std::future::pending().await,
        }
    }

    /// The next event, if one is waiting.
    pub fn try_next(&mut self) -> Option<Event<K>> {
        self.events.try_recv().ok().map(Self::typed)
    }

    fn typed(event: Event<dyn AnyObject>) -> Event<K> {
        let cast = |object: Arc<dyn AnyObject>| {
            let object: Arc<dyn Any + Send + Sync> = object;
            object.downcast::<K>().expect("the watch parses this type only")
        };
        match event {
            Event::Listed(all) => Event::Listed(all.into_iter().map(cast).collect()),
            Event::Applied(object) => Event::Applied(cast(object)),
            Event::Deleted(object) => Event::Deleted(cast(object)),
        }
    }
}

impl<K> Drop for Watch<K> {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// An object without its type, so that the follower is compiled once for all kinds.
trait AnyObject: Any + Send + Sync {
    fn meta(&self) -> &ObjectMeta;
}

impl<K: Object + Send + Sync + 'static> AnyObject for K {
    fn meta(&self) -> &ObjectMeta {
        self.metadata()
    }
}

type Events = Receiver<Event<dyn AnyObject>>;
type Parse = fn(&str) -> Result<Arc<dyn AnyObject>, json::Mismatch>;

fn spawn(
    client: &Client,
    resource: &Resource,
    namespace: &str,
    fields: Option<&str>,
    parse: Parse,
) -> (Events, AbortHandle) {
    let (out, events) = mpsc::channel(WAITING_MOST);
    let follower = Follower {
        client: client.clone(),
        path: resource.path(namespace),
        fields: fields.map(|fields| utf8_percent_encode(fields, NOT_IN_A_SELECTOR).to_string()),
        reader: Plain { parse, is_core: resource.group.is_empty(), out },
    };
    (events, tokio::spawn(async move { follower.run().await }).abort_handle())
}

struct Plain {
    parse: Parse,
    is_core: bool,
    out: Sender<Event<dyn AnyObject>>,
}

impl Reader for Plain {
    type Item = Arc<dyn AnyObject>;

    fn wants_metadata_only(&self) -> bool {
        false
    }

    fn read(&self, text: &str) -> Result<Self::Item, json::Mismatch> {
        (self.parse)(text)
    }

    fn meta(item: &Self::Item) -> &ObjectMeta {
        (**item).meta()
    }

    async fn tell(&self, news: News<Self::Item>) -> Result<(), Gone> {
        let event = match news {
            News::Listed { items, .. } => Event::Listed(items),
            // The core group is always served: a 404 of some proxy must not empty a node.
            News::NotServed if self.is_core => return Ok(()),
            News::NotServed => Event::Listed(Vec::new()),
            News::Applied(object) => Event::Applied(object),
            News::Deleted(object) => Event::Deleted(object),
            News::Bookmark(_) => return Ok(()),
        };
        self.out.send(event).await.map_err(|_| Gone)
    }
}
