//! What admission and authentication see of the objects: reads of the nearest state.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use kstore_kinds::Kind;
use kstore_objects::object::{self, Object};
use kstore_objects::status::{Resource, Status};
use tokio::time::sleep;

use super::cache::Form;
use super::{Registry, failure, object_of, revision, stored};
use crate::auth::lookup::{Answer, AnswerFuture, Lookup};
use crate::auth::secret_token::LAST_USED;
use crate::storage::{Counting, Freshness, Guarded, ListQuery, Stored};

/// How many objects there are mostly, where all are asked for: limits and quotas of a namespace, classes.
const FEW: usize = 20;

/// Whatever this member has.
const NEAREST: Freshness = Freshness::NotOlderThan(0);

/// How long to wait for what a controller is about to make.
const PAUSE: Duration = Duration::from_millis(50);

impl Lookup for Registry {
    fn get<'a>(
        &'a self,
        resource: Resource<'a>,
        namespace: &'a str,
        name: &'a str,
    ) -> AnswerFuture<'a, Option<Arc<Object>>> {
        Box::pin(async move {
            let catalogue = self.catalogue();
            let kind = catalogue.preferred(resource.group, resource.name);
            let Some(kind) = kind else { return Ok(None) };
            let key = stored::key(kind, namespace, name);
            let mut got = self.storage.get(key.clone(), NEAREST).await.map_err(failure)?;
            if got.stored.is_none() {
                // Another member may have written it a moment ago.
                got = self.storage.get(key, Freshness::Latest).await.map_err(failure)?;
            }
            self.convert_all(kind, got.stored.as_mut_slice()).await?;
            Ok(self.trees_of(kind, got.stored.as_slice())?.pop())
        })
    }

    fn list<'a>(
        &'a self,
        resource: Resource<'a>,
        namespace: &'a str,
    ) -> AnswerFuture<'a, Vec<Arc<Object>>> {
        Box::pin(async move {
            let catalogue = self.catalogue();
            let kind = catalogue.preferred(resource.group, resource.name);
            let Some(kind) = kind else { return Ok(Vec::new()) };
            Ok(self.some(kind, namespace, 0, NEAREST).await?.0)
        })
    }

    fn first<'a>(
        &'a self,
        resource: Resource<'a>,
        namespace: &'a str,
        most: usize,
    ) -> AnswerFuture<'a, (Vec<Arc<Object>>, usize)> {
        Box::pin(async move {
            let catalogue = self.catalogue();
            let kind = catalogue.preferred(resource.group, resource.name);
            let Some(kind) = kind else { return Ok((Vec::new(), 0)) };
            self.some(kind, namespace, most, NEAREST).await
        })
    }

    fn note_use<'a>(
        &'a self,
        secret: &'a Object,
        day: &'a str,
    ) -> Pin<Box<dyn Future<Output = ()> + Send + 'a>> {
        Box::pin(async move {
            // Whoever else changes the secret now leaves it to the next use.
            if let Err(status) = self.label_use(secret, day).await {
                tracing::warn!(why = %status, "the use of a secret's token was not noted");
            }
        })
    }

    fn pause(&self) -> Pin<Box<dyn Future<Output = ()> + Send + '_>> {
        Box::pin(sleep(PAUSE))
    }
}

impl Registry {
    async fn label_use(&self, secret: &Object, day: &str) -> Answer<()> {
        let catalogue = self.catalogue();
        let Some(kind) = catalogue.preferred("", "secrets") else { return Ok(()) };
        let key = stored::key(kind, object::namespace(secret), object::name(secret));
        let expected = revision::number(object::text(secret, &["metadata", "resourceVersion"]))
            .map_err(|why| Box::new(Status::internal(why)))?;
        let mut labelled = secret.clone();
        object::set(&mut labelled, &["metadata", "labels", LAST_USED], day);
        let value = Some(stored::encode(&labelled)?);
        self.storage
            .write(vec![Guarded { key, expected, value, lease: 0 }])
            .await
            .map(drop)
            .map_err(failure)
    }

    /// Objects as trees, which are kept: each write asks for the same few.
    fn trees_of(&self, kind: &Arc<Kind>, items: &[Stored]) -> Answer<Vec<Arc<Object>>> {
        self.trees.each(kind, Form::Tree, items, |stored| {
            object_of(kind, &stored.value, stored.mod_revision).map(Arc::new)
        })
    }

    /// The first objects of a kind (all for a limit of zero), and how many there are.
    pub(super) async fn some(
        &self,
        kind: &Arc<Kind>,
        namespace: &str,
        most: usize,
        freshness: Freshness,
    ) -> Answer<(Vec<Arc<Object>>, usize)> {
        let prefix = stored::prefix(kind, namespace);
        let end = stored::behind(&prefix);
        let counting = if most == 0 { Counting::None } else { Counting::All };
        let limit = if most == 0 { FEW } else { most };
        let start = prefix.into();
        let mut query =
            ListQuery { start, end, limit, freshness, counting, ..ListQuery::default() };
        let mut listed = self.storage.list(query.clone()).await.map_err(failure)?;
        if most == 0 && listed.more {
            query.limit = 0;
            listed = self.storage.list(query).await.map_err(failure)?;
        }
        self.convert_all(kind, &mut listed.items).await?;
        let read =
            |stored: &Stored| object_of(kind, &stored.value, stored.mod_revision).map(Arc::new);
        let items = match most {
            0 => self.trees_of(kind, &listed.items)?,
            // So many are looked at once, and not again for each write.
            _ => listed.items.iter().map(read).collect::<Answer<_>>()?,
        };
        let count = usize::try_from(listed.count).unwrap_or(usize::MAX).max(items.len());
        Ok((items, count))
    }
}
