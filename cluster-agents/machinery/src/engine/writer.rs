//! Carries out decisions: actions become REST calls, and answers become lessons for the world.
//!
//! What the server has answered is reported even if a later step fails, so that the world knows of every write that
//! is known to have happened.

use futures_util::future::{BoxFuture, join_all};
use kstore_kubernetes_client::Client;
use serde_json::{Value, json};

use super::recorder::Recorder;
use crate::action::{
    Action, Deletion, ERROR, NAME_OF_CREATED, Part, PatchKind, Reply, Step, Target,
};
use crate::rest::{self, Failure, FailureKind, JSON};
use crate::world::kinds::{Key, Kind, Object, Resource};

/// Actions of one step that run at a time.
const AT_ONCE: usize = 64;

/// What an action has found out.
#[derive(Debug)]
pub(super) enum Lesson {
    Nothing,
    /// The server answered with this object.
    Object(Object),
    /// The object with this uid is gone.
    Deleted(Target, String),
    Reply(Reply),
}

type Done = Result<Lesson, Failure>;

/// What became of the steps of a decision.
#[derive(Debug, Default)]
pub(super) struct Report {
    pub(super) lessons: Vec<Lesson>,
    pub(super) failure: Option<Failure>,
}

impl Report {
    fn add(&mut self, done: Done) {
        match done {
            Ok(lesson) => self.lessons.push(lesson),
            Err(failure) if failure.is_ambiguous() => self.failure = Some(failure),
            Err(failure) => self.failure = self.failure.take().or(Some(failure)),
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Writer {
    pub(super) client: Client,
    pub(super) recorder: Recorder,
}

impl Writer {
    pub(super) async fn perform(&self, steps: Vec<Step>) -> Report {
        let mut report = Report::default();
        for step in steps {
            match step {
                Step::Finally(action) => report.add(self.act(action).await),
                _ if report.failure.is_some() => {}
                Step::One(action) => report.add(self.act(action).await),
                Step::Batch(mut actions) => {
                    let mut size = 1;
                    while !actions.is_empty() && report.failure.is_none() {
                        self.act_on_first(size, &mut actions, &mut report).await;
                        size = (size * 2).min(AT_ONCE);
                    }
                }
                Step::Each(mut actions) => {
                    while !actions.is_empty() {
                        self.act_on_first(AT_ONCE, &mut actions, &mut report).await;
                    }
                }
            }
        }
        report
    }

    async fn act_on_first(&self, count: usize, actions: &mut Vec<Action>, report: &mut Report) {
        let calls = actions.drain(..count.min(actions.len())).map(|action| self.act(action));
        for done in join_all(calls).await {
            report.add(done);
        }
    }

    fn act(&self, action: Action) -> BoxFuture<'_, Done> {
        Box::pin(self.dispatch(action))
    }

    async fn dispatch(&self, action: Action) -> Done {
        match action {
            Action::Create { resource, namespace, body } => {
                self.call(&resource, "POST", &resource.path(&namespace), JSON, &body).await
            }
            Action::Replace { target, part, body } => {
                self.call(&target.resource, "PUT", &target.path(part), JSON, &body).await
            }
            Action::Patch { target, part, kind, body } => {
                let mut path = target.path(part);
                if let PatchKind::Apply(manager) = kind {
                    path += &format!("?force=true&fieldManager={manager}");
                }
                self.call(&target.resource, "PATCH", &path, kind.content_type(), &body).await
            }
            Action::Refresh(target) => {
                self.call(&target.resource, "GET", &target.path(Part::Whole), JSON, &Value::Null)
                    .await
            }
            Action::Delete { target, deletion } => self.delete(target, deletion).await,
            Action::Bind { pod, uid, node } => self.bind(&pod, &uid, &node).await,
            Action::Run(task) => task.run(self.client.clone()).await.map(Lesson::Reply),
            Action::Event(note) => {
                self.recorder.record(*note);
                Ok(Lesson::Nothing)
            }
            Action::OnSuccess(action, note) => self.act(*action).await.inspect(|lesson| {
                let name = match lesson {
                    Lesson::Object(object) => object.meta().name.as_deref(),
                    _ => None,
                };
                self.recorder.record(note.filled(NAME_OF_CREATED, name.unwrap_or_default()));
            }),
            Action::OnFailure(action, note) => self.act(*action).await.inspect_err(|failure| {
                if failure.kind != FailureKind::NamespaceTerminating {
                    self.recorder.record(note.filled(ERROR, &failure.message));
                }
            }),
            Action::Ignoring(action, kind) => match self.act(*action).await {
                Err(failure) if failure.kind == kind => Ok(Lesson::Nothing),
                done => done,
            },
        }
    }

    async fn call(
        &self,
        resource: &Resource,
        method: &str,
        path: &str,
        content_type: &str,
        body: &Value,
    ) -> Done {
        let text = rest::send(&self.client, method, path, content_type, body).await?;
        Ok(Object::parse(resource, &text).map_or(Lesson::Nothing, Lesson::Object))
    }

    async fn delete(&self, target: Target, deletion: Deletion) -> Done {
        let options = json!({
            "kind": "DeleteOptions", "apiVersion": "v1",
            "preconditions": {"uid": deletion.uid, "resourceVersion": deletion.version},
            "gracePeriodSeconds": deletion.grace_seconds,
            "propagationPolicy": deletion.propagation.map(|policy| format!("{policy:?}")),
        });
        match self.call(&target.resource, "DELETE", &target.path(Part::Whole), JSON, &options).await
        {
            Ok(Lesson::Object(object)) if object.meta().deletion_timestamp.is_some() => {
                Ok(Lesson::Object(object))
            }
            Err(failure) if failure.kind != FailureKind::NotFound => Err(failure),
            _ => Ok(deletion.uid.map_or(Lesson::Nothing, |uid| Lesson::Deleted(target, uid))),
        }
    }

    async fn bind(&self, pod: &Key, uid: &str, node: &str) -> Done {
        let body = json!({
            "apiVersion": "v1", "kind": "Binding",
            "metadata": {"name": pod.name, "namespace": pod.namespace, "uid": uid},
            "target": {"kind": "Node", "name": node},
        });
        let path = Kind::Pod.resource().path_of(pod) + "/binding";
        rest::send(&self.client, "POST", &path, JSON, &body).await.map(|_| Lesson::Nothing)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_does_not_hide_a_write_with_an_unknown_outcome() {
        let mut report = Report::default();
        for failure in [Failure::conflict("a"), Failure::other("timeout"), Failure::conflict("b")] {
            report.add(Err(failure));
        }
        assert!(report.failure.unwrap().is_ambiguous());
    }
}
