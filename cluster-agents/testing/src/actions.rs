//! What the small server makes of actions.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::{BoxFuture, ready};
use futures_util::stream;
use kstore_agent_machinery::action::{
    Action, ERROR, NAME_OF_CREATED, Note, Outcome, Part, PatchKind, Propagation, Reply, Step,
    Target, Task,
};
use kstore_agent_machinery::rest::{Failure, FailureKind};
use kstore_agent_machinery::world::kinds::{Key, Kind};
use kstore_kubernetes_client::{Answer, Client, Error, Transport};
use serde_json::{Value, json};

use crate::{Server, flatten, target};

impl Server {
    /// Takes steps as the engine would.
    pub fn perform(&mut self, steps: Vec<Step>) -> Outcome {
        let mut outcome = Outcome { failure: None, replies: Vec::new(), now: self.now };
        for step in steps {
            let goes_on = matches!(step, Step::Finally(_))
                || matches!(step, Step::Each(_)) && outcome.failure.is_none();
            for action in flatten(vec![step]) {
                if (goes_on || outcome.failure.is_none())
                    && let Err(failure) = self.attempt(action, &mut outcome.replies)
                {
                    outcome.failure.get_or_insert(failure);
                }
            }
        }
        outcome
    }

    /// Does what an action asks for.
    pub fn act(&mut self, action: Action) {
        self.perform(vec![action.into()]);
    }

    /// Returns the name of a created object.
    fn attempt(&mut self, action: Action, replies: &mut Vec<Reply>) -> Result<String, Failure> {
        if std::ptr::eq(action.bare(), &action)
            && let Some(failure) = (self.refuse)(&action)
        {
            return Err(failure);
        }
        match action {
            Action::Create { resource, namespace, mut body } => {
                body["kind"] = json!(resource.kind);
                if !namespace.is_empty() {
                    body["metadata"]["namespace"] = json!(namespace);
                }
                let key =
                    Key::new(&namespace, body["metadata"]["name"].as_str().unwrap_or_default());
                if self.object(&Target { resource, key }).is_some() {
                    return Err(Failure {
                        kind: FailureKind::AlreadyExists,
                        ..Failure::conflict("already exists")
                    });
                }
                return Ok(self.put(body));
            }
            Action::Replace { target, part, body } => {
                self.update(&target, |object| replace(object, part, body))
            }
            Action::Patch { target, kind, body, .. } => {
                self.update(&target, |object| merge(object, &body, kind))
            }
            Action::Delete { target, deletion } => {
                self.delete(&target, deletion.grace_seconds, deletion.propagation)
            }
            Action::Refresh(_) => {}
            Action::Bind { pod, node, .. } => {
                self.patch("Pod", &pod.to_string(), &json!({"spec": {"nodeName": node}}))
            }
            Action::Run(task) => replies.push(self.run(&task)?),
            Action::Event(note) => self.record(&note),
            Action::OnSuccess(action, note) => {
                return self
                    .attempt(*action, replies)
                    .inspect(|name| self.record(&note.filled(NAME_OF_CREATED, name)));
            }
            Action::OnFailure(action, note) => {
                return self
                    .attempt(*action, replies)
                    .inspect_err(|why| self.record(&note.filled(ERROR, &why.message)));
            }
            Action::Ignoring(action, kind) => match self.attempt(*action, replies) {
                Err(failure) if failure.kind == kind => {}
                done => return done,
            },
        }
        Ok(String::new())
    }

    fn record(&mut self, note: &Note) {
        self.events.push(format!("{}: {}", note.reason, note.message));
    }

    /// Changes an object as a merge patch would.
    pub fn patch(&mut self, kind: &str, name: &str, patch: &Value) {
        assert!(self.find(kind, name).is_some(), "there is no {kind} {name}");
        self.update(&target(kind, name), |object| merge(object, patch, PatchKind::Merge));
    }

    fn update(&mut self, target: &Target, change: impl FnOnce(&mut Value)) {
        let Some(before) = self.get(target) else { return };
        let mut object = before.clone();
        change(&mut object);
        let generation = before["metadata"]["generation"].as_i64().unwrap_or(0);
        object["metadata"]["generation"] =
            json!(generation + i64::from(object["spec"] != before["spec"]));
        let meta = &object["metadata"];
        let ends = meta["deletionTimestamp"].is_string()
            && meta["finalizers"].as_array().is_none_or(Vec::is_empty)
            && (object["kind"] != "Pod" || meta["deletionGracePeriodSeconds"] == 0)
            && object["kind"] != "Namespace";
        if ends {
            self.drop_object(target);
        } else {
            self.put(object);
        }
    }

    /// Deletes an object as the API server would.
    pub fn delete(
        &mut self,
        target: &Target,
        grace_seconds: Option<i64>,
        how: Option<Propagation>,
    ) {
        let Some(mut object) = self.get(target) else { return };
        let mut finalizers =
            object["metadata"]["finalizers"].as_array().cloned().unwrap_or_default();
        match how {
            Some(Propagation::Foreground) => finalizers.push(json!("foregroundDeletion")),
            Some(Propagation::Orphan) => finalizers.push(json!("orphan")),
            _ => {}
        }
        let graceful = target.resource.kind == "Pod"
            && grace_seconds != Some(0)
            && object["spec"]["nodeName"].is_string();
        if finalizers.is_empty() && !graceful {
            self.drop_object(target);
            return;
        }
        object["metadata"]["finalizers"] = json!(finalizers);
        object["metadata"]["deletionTimestamp"] = json!(self.now.to_string());
        object["metadata"]["deletionGracePeriodSeconds"] = json!(if graceful { 30 } else { 0 });
        self.put(object);
    }

    /// Runs a task against the objects as they are. Its writes are answered like reads, and change nothing.
    fn run(&self, task: &Task) -> Result<Reply, Failure> {
        let mut answers = BTreeMap::new();
        for kind in Kind::ALL {
            let resource = kind.resource();
            answers.entry(resource.path("default")).or_insert(json!({"items": []}));
            for object in self.world.tables.rows(*kind).all() {
                let key = Key::of(object.meta());
                let object: Value = serde_json::from_str(&object.text()).unwrap();
                let list =
                    answers.entry(resource.path(&key.namespace)).or_insert(json!({"items": []}));
                list["items"].as_array_mut().unwrap().push(object.clone());
                answers.insert(resource.path_of(&key), object);
            }
        }
        answers.extend(self.answers.clone());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(task.run(Client::over(Arc::new(Answers(answers)))))
    }
}

struct Answers(BTreeMap<String, Value>);

impl Transport for Answers {
    fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, Result<Answer, Error>> {
        let found = self.0.get(request.uri().path());
        let (code, text) =
            found.map_or((404, "not found".to_owned()), |body| (200, body.to_string()));
        Box::pin(ready(Ok(Answer { code, body: Box::pin(stream::iter([Ok(Bytes::from(text))])) })))
    }
}

fn replace(object: &mut Value, part: Part, mut body: Value) {
    if matches!(part, Part::Status | Part::Approval) {
        object["status"] = body["status"].take();
        object["metadata"]["annotations"] = body["metadata"]["annotations"].take();
    } else {
        body["status"] = object["status"].take();
        *object = body;
    }
}

/// A merge patch; a strategic one keeps conditions that it does not name.
fn merge(into: &mut Value, patch: &Value, kind: PatchKind) {
    let Some(fields) = patch.as_object() else {
        *into = patch.clone();
        return;
    };
    if !into.is_object() {
        *into = json!({});
    }
    for (name, value) in fields {
        if value.is_null() {
            into.as_object_mut().unwrap().remove(name);
        } else if let Some(list) = name.strip_prefix("$deleteFromPrimitiveList/") {
            if let Some(items) = into.get_mut(list).and_then(Value::as_array_mut) {
                items.retain(|item| !value.as_array().unwrap().contains(item));
            }
        } else if name == "conditions" && kind == PatchKind::Strategic {
            let mut all = into[name].as_array().cloned().unwrap_or_default();
            for condition in value.as_array().unwrap() {
                all.retain(|known| known["type"] != condition["type"]);
                all.push(condition.clone());
            }
            into[name] = json!(all);
        } else {
            merge(&mut into[name], value, kind);
        }
    }
}
