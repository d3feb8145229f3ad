//! A registry with a host and a user of its own. Its tasks run only while a test waits for an answer.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use http_body_util::BodyExt;
use parking_lot::Mutex;
use serde_json::Value;
use tokio::runtime::{Builder, Runtime};
use weir_client::naming::Naming;
use weir_client::validator::Field;
use weir_client::{Address, ClientConfig};
use weir_private::troubles::Trouble;
use weir_protocol::acl::Operation;
use weir_protocol::ids::BrokerId;
use weir_wait::PATIENCE;

use super::memory_log::MemoryLog;
use crate::host::{Caller, Host, RegistrySettings, Resource};
use crate::registry::Registry;
use crate::registry::store::Patience;
use crate::web::{Body, Head, Request, Response};

#[derive(Clone)]
pub(super) struct Node {
    pub(super) registry: Arc<Registry>,
    pub(super) log: Arc<MemoryLog>,
    pub(super) host: Arc<TestHost>,
    pub(super) user: Arc<User>,
    pub(super) runtime: Arc<Runtime>,
}

impl Node {
    pub(super) fn new() -> Self {
        Self::with_patience(Patience { short: PATIENCE, long: PATIENCE })
    }

    pub(super) fn with_patience(patience: Patience) -> Self {
        Self::on(Arc::default(), Builder::new_current_thread().enable_time().build().unwrap().into(), patience)
    }

    /// Another node of the same cluster, or this one after a restart.
    pub(super) fn peer(&self) -> Self {
        Self::on(self.log.clone(), self.runtime.clone(), Patience { short: PATIENCE, long: PATIENCE })
    }

    fn on(log: Arc<MemoryLog>, runtime: Arc<Runtime>, patience: Patience) -> Self {
        let settings = RegistrySettings { adopts_topic: false, max_bytes: usize::MAX };
        let host = Arc::new(TestHost { settings: settings.into(), troubles: Mutex::default() });
        Self { registry: Registry::over(log.clone(), host.clone(), patience), log, host, user: Arc::default(), runtime }
    }

    pub(super) fn adopting(self) -> Self {
        self.host.settings.lock().adopts_topic = true;
        self
    }

    /// The same node, for a user who has only these rights.
    pub(super) fn allowing(&self, acls: &[(Operation, Resource<'static>)]) -> Self {
        Self { user: User { acls: Some(acls.to_vec()), ..User::default() }.into(), ..self.clone() }
    }

    /// `line` has the method and the path.
    pub(super) async fn respond(&self, line: &str, headers: &[(&str, &str)], body: &str) -> Response {
        let (method, uri) = line.split_once(' ').unwrap();
        let head = headers.iter().fold(hyper::Request::builder(), |head, (name, value)| head.header(*name, *value));
        let request =
            Request::new(Head(head.method(method).uri(uri).body(()).unwrap().into_parts().0), self.user.clone());
        let segments = request.segments().unwrap();
        let path: Vec<_> = segments.iter().map(AsRef::as_ref).collect();
        self.registry.answer(&request, &path, Body::of(body.to_owned())).await
    }

    /// The body of the answer. Every refusal must have two fields, and the status that its code begins with.
    pub(super) async fn exchange(&self, line: &str, body: &str) -> Value {
        let (head, body) = self.respond(line, &[], body).await.into_parts();
        let bytes = body.collect().await.unwrap().to_bytes();
        let answer: Value = serde_json::from_slice(&bytes).unwrap_or_else(|_| String::from_utf8_lossy(&bytes).into());
        if !head.status.is_success() {
            assert!(answer.as_object().unwrap().keys().eq(["error_code", "message"]), "{answer}");
            assert!(answer["error_code"].to_string().starts_with(head.status.as_str()), "{answer}");
            assert_eq!(head.headers["content-type"], "application/vnd.schemaregistry.v1+json");
        }
        answer
    }

    pub(super) fn send(&self, line: &str, body: &str) -> Value {
        self.runtime.block_on(self.exchange(line, body))
    }

    pub(super) fn get(&self, path: &str) -> Value {
        self.send(&format!("GET {path}"), "")
    }

    pub(super) fn delete(&self, path: &str) -> Value {
        self.send(&format!("DELETE {path}"), "")
    }

    pub(super) fn post(&self, path: &str, body: Value) -> Value {
        self.send(&format!("POST {path}"), &body.to_string())
    }

    pub(super) fn put(&self, path: &str, body: Value) -> Value {
        self.send(&format!("PUT {path}"), &body.to_string())
    }

    pub(super) fn offer(&self, subject: &str, body: Value) -> Value {
        self.post(&format!("/subjects/{subject}/versions"), body)
    }

    /// Registers a schema, and returns its id and its version.
    #[track_caller]
    pub(super) fn add(&self, subject: &str, body: Value) -> (i64, i64) {
        let answer = self.offer(subject, body);
        assert!(answer["id"].is_i64(), "{answer}");
        (answer["id"].as_i64().unwrap(), answer["version"].as_i64().unwrap())
    }

    /// Deletes softly, and then permanently.
    #[track_caller]
    pub(super) fn purge(&self, path: &str) {
        for answer in [self.delete(path), self.delete(&format!("{path}?permanent=true"))] {
            assert!(!answer.is_object(), "{answer}");
        }
    }

    pub(super) fn troubles(&self) -> String {
        let troubles = self.host.troubles.lock();
        troubles.values().flatten().map(|it| format!("{:?}: {}", it.severity, it.what)).collect::<Vec<_>>().join("\n")
    }
}

pub(super) struct TestHost {
    pub(super) settings: Mutex<RegistrySettings>,
    troubles: Mutex<BTreeMap<&'static str, Option<Trouble>>>,
}

impl Host for TestHost {
    fn cluster_id(&self) -> Arc<str> {
        "cluster".into()
    }

    fn own_client(&self) -> ClientConfig {
        ClientConfig::new(Vec::new())
    }

    fn client_address(&self, _: BrokerId) -> Option<Address> {
        None
    }

    fn registry_settings(&self) -> RegistrySettings {
        *self.settings.lock()
    }

    fn naming(&self, _: &str, field: Field) -> Naming {
        Naming::read(field, |_| None)
    }

    fn report(&self, key: &'static str, trouble: Option<Trouble>) {
        self.troubles.lock().insert(key, trouble);
    }
}

#[derive(Default)]
pub(super) struct User {
    /// `None` allows everything.
    acls: Option<Vec<(Operation, Resource<'static>)>>,
    /// Its changes and its denials.
    pub(super) audit: Mutex<Vec<String>>,
}

impl Caller for User {
    fn name(&self) -> &str {
        "alice"
    }

    fn address(&self) -> SocketAddr {
        ([127, 0, 0, 1], 0).into()
    }

    fn is_logged_in(&self) -> bool {
        true
    }

    fn may(&self, operation: Operation, resource: Resource<'_>) -> bool {
        use Operation::{Describe, Read, Write};
        let implies = |given| given == operation || matches!((given, operation), (Read | Write, Describe));
        self.acls.as_ref().is_none_or(|acls| acls.iter().any(|(given, on)| *on == resource && implies(*given)))
    }

    fn authorise(&self, operation: Operation, resource: Resource<'_>) -> bool {
        let is_allowed = self.may(operation, resource);
        self.audit.lock().extend((!is_allowed).then(|| format!("denied {operation}")));
        is_allowed
    }

    fn note_change(&self, detail: &str) {
        self.audit.lock().push(detail.to_owned());
    }

    fn client(&self) -> ClientConfig {
        ClientConfig::new(Vec::new())
    }
}
