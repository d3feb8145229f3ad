//! The `kubernetes` provisioner: sets the scale of a StatefulSet, and lowers it one pod at a time.
//!
//! A pod's `node.id` is the first id plus its ordinal. Its settings and its zone come from the set's template, not from
//! the order. Kubernetes restarts pods and retains their claims, so a scale that others lower costs no record: the starts
//! of the brokers put it back. Only a removal deletes a claim, and only one of this cluster (`view`).
//!
//! Each write names the `resourceVersion` of the set as it was read before the pods. So the server refuses a write that
//! arrives after any other change of the scale, and a late removal cannot hit a later pod. The deletion of a claim names its
//! uid, to the same end.
//!
//! A set with the update strategy `OnDelete` leaves its restarts to the cluster, which deletes one outdated pod at a time.
//! The set that its annotation [`RESTART_AFTER`] names, that of the first nodes, is rolled out before, by `restarter`.

pub(super) mod restarter;
mod rollout;
mod view;
pub(super) mod zone;

use std::collections::BTreeSet;
use std::time::Duration;

use hyper::{Method, StatusCode};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};
use weir_config::{ConfigError, Key, Settings, Text, key};
use weir_private::troubles::Trouble;
use weir_protocol::ids::BrokerId;

use super::json_api::{Answer, JsonApi, escaped, read_word, wrong};
use super::{Call, Customer, Instance, Order, Provisioner, Roster};
use view::{Claim, Items, KEEP, Metadata, OWNER, RESTART_AFTER, StatefulSet, View};

const URL: &str = "serverless.kubernetes.url";
const SET: Key<Text> = key!("serverless.kubernetes.statefulset");
const NAMESPACE: &str = "serverless.kubernetes.namespace";
const NAMESPACE_FILE: Key<Text> = key!("serverless.kubernetes.namespace.file");
/// The largest scale that is believed: several times the highest ceiling.
const MAX_REPLICAS: u16 = 4096;
const ROLE: &str = "bind this node's account to the Role of docker/kubernetes.yaml";
/// Refused writes after which a call fails. A change of the set's status is enough to refuse one.
const MAX_CONFLICTS: u32 = 5;
/// The longest wait of a start for the end of the last pod and claim with its ordinal.
const END_PATIENCE: Duration = Duration::from_secs(20);
/// Time between two looks at them.
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// A StatefulSet of added brokers.
pub(super) struct Kubernetes {
    api: JsonApi,
    namespace: String,
    name: String,
    customer: Customer,
    roster: Mutex<Roster>,
    /// The warning about the set, as it was last read.
    warning: Mutex<Option<Trouble>>,
}

/// The next step of a call.
enum Step {
    Done,
    Scale(u16),
    /// Waits for the end of an object, which is named in words.
    AwaitEnd(String),
}

impl Kubernetes {
    pub(super) fn new(settings: &Settings, customer: &Customer) -> Result<Self, ConfigError> {
        let api = api_server(settings)?;
        let namespace = namespace(settings)?;
        let name = object_name(settings.text(SET).to_owned()).map_err(|reason| wrong(settings, &SET, reason))?;
        Ok(Self {
            api,
            namespace,
            name,
            customer: customer.clone(),
            roster: Mutex::default(),
            warning: Mutex::default(),
        })
    }

    fn set_path(&self) -> String {
        format!("/apis/apps/v1/namespaces/{}/statefulsets/{}", self.namespace, self.name)
    }

    fn claims_path(&self) -> String {
        format!("/api/v1/namespaces/{}/persistentvolumeclaims", self.namespace)
    }

    /// Sends a request; the statuses with a known remedy are errors.
    async fn send(&self, method: Method, path: &str, body: Option<Value>, action: &str) -> Result<Answer<'_>, String> {
        let answer = self.api.send(method, path, body).await?;
        let remedy = match answer.status {
            StatusCode::FORBIDDEN => ROLE.to_owned(),
            StatusCode::NOT_FOUND => format!("create it as in docker/kubernetes.yaml, or check {SET} and {NAMESPACE}"),
            _ => return Ok(answer),
        };
        answer.check(action).map(|()| answer).map_err(|error| format!("{error}; {remedy}"))
    }

    async fn view(&self) -> Result<View, String> {
        let Self { namespace, name, .. } = self;
        let action = format!("show StatefulSet {namespace}/{name}");
        let set: StatefulSet = self.send(Method::GET, &self.set_path(), None, &action).await?.read(&action)?;
        // A write with an empty version would never be refused.
        if set.metadata.resource_version.is_empty() {
            return Err(format!("StatefulSet {name} has no resourceVersion; check {URL}"));
        }
        if set.spec.replicas > MAX_REPLICAS {
            return Err(format!("StatefulSet {name} has over {MAX_REPLICAS} replicas; check {SET}"));
        }
        if set.spec.ordinals["start"].as_i64().is_some_and(|start| start != 0) {
            return Err(format!("the ordinals of StatefulSet {name} must begin at 0: remove spec.ordinals"));
        }
        let path = pods_path(namespace, &set);
        let action = format!("list the pods of {namespace}/{name}");
        let Items { items: pods } = self.send(Method::GET, &path, None, &action).await?.read(&action)?;
        // Without a selector: the set takes a claim by its name, also one that was restored without labels.
        let answer = self.api.send(Method::GET, &self.claims_path(), None).await?;
        let claims = match answer.status {
            // An installed Role may have no right to claims.
            StatusCode::FORBIDDEN => None,
            _ => Some(answer.read::<Items<Claim>>(&format!("list the claims of {namespace}"))?.items),
        };
        let view = View::new(set, pods, claims, &self.customer.cluster_id);
        *self.warning.lock() = view.warning();
        Ok(view)
    }

    /// Takes the step that `decide` gives for the present state, and looks again if another write came first. Returns the
    /// state on which the step was taken.
    async fn change(&self, decide: impl Fn(&View) -> Result<Step, String>) -> Result<View, String> {
        let Self { namespace, name, .. } = self;
        let (deadline, mut conflicts) = (Instant::now() + END_PATIENCE, 0);
        loop {
            let view = self.view().await?;
            let replicas = match decide(&view)? {
                Step::Done => return Ok(view),
                Step::Scale(replicas) => replicas,
                Step::AwaitEnd(object) if Instant::now() >= deadline => {
                    return Err(format!("the removed {object} has not ended; see its events, and its node"));
                }
                Step::AwaitEnd(_) => {
                    sleep(LOOK_EVERY).await;
                    continue;
                }
            };
            let Metadata { uid, resource_version, .. } = &view.set.metadata;
            let scale = json!({
                "apiVersion": "autoscaling/v1",
                "kind": "Scale",
                "metadata": { "name": name, "namespace": namespace, "uid": uid, "resourceVersion": resource_version },
                "spec": { "replicas": replicas },
            });
            let action = format!("scale StatefulSet {namespace}/{name} to {replicas}");
            let answer = self.send(Method::PUT, &format!("{}/scale", self.set_path()), Some(scale), &action).await?;
            conflicts += 1;
            if answer.status != StatusCode::CONFLICT || conflicts == MAX_CONFLICTS {
                return answer.check(&action).map(|()| view);
            }
        }
    }

    fn ordinal(&self, broker: BrokerId) -> Option<u16> {
        broker.0.checked_sub(self.customer.first_id.0)?.try_into().ok()
    }

    fn ordinals(&self, brokers: &BTreeSet<BrokerId>) -> Vec<u16> {
        brokers.iter().filter_map(|broker| self.ordinal(*broker)).collect()
    }

    fn step_to_start(&self, view: &View, order: &Order) -> Result<Step, String> {
        let (name, broker, replicas) = (&self.name, order.broker, view.set.spec.replicas);
        let Some(ordinal) = self.ordinal(broker).filter(|ordinal| *ordinal < MAX_REPLICAS) else {
            return Err(format!(
                "StatefulSet {name} has no ordinal for broker {broker}; check serverless.broker.id.base"
            ));
        };
        // A higher scale also makes the pods of the ordinals between.
        let between = replicas..ordinal;
        if let Some((claim, cluster)) = between.clone().chain([ordinal]).find_map(|it| view.claim_of_other_cluster(it))
        {
            return Err(format!(
                "claim {claim} has the data of cluster {cluster}; give that cluster's first nodes their volumes back, or \
                 delete the claim if that cluster is gone for good"
            ));
        }
        if ordinal < replicas {
            return Ok(Step::Done);
        }
        let with_replicas = self.ordinals(&self.roster.lock().with_replicas);
        if let Some(claim) = between.filter(|it| with_replicas.contains(it)).find_map(|it| view.missing_claim(it)) {
            return Err(format!(
                "its pod comes only with that of a broker which has replicas, and whose claim {claim} is gone; \
                 recreate that claim for its old volume, or for an empty one if the volume is lost for good"
            ));
        }
        if order.has_replicas {
            // Others have lowered the scale. The broker gets its pod back at once, even while the old one still ends.
            return view.missing_claim(ordinal).map_or(Ok(Step::Scale(ordinal + 1)), |claim| {
                Err(format!("it has replicas, and its claim {claim} is gone; recreate that claim for its old volume"))
            });
        }
        view.check_release()?;
        // While a removed pod exists, its handle would pass for that of the new instance.
        let ending = (replicas..=ordinal).find_map(|ordinal| view.ending(ordinal));
        Ok(ending.map_or(Step::Scale(ordinal + 1), Step::AwaitEnd))
    }

    fn step_to_remove(&self, view: &View, ordinal: u16, handle: &str) -> Result<Step, String> {
        let (name, replicas) = (&self.name, view.set.spec.replicas);
        view.check_release()?;
        if ordinal >= replicas || view.handle(ordinal) != handle {
            Ok(Step::Done)
        } else if ordinal + 1 == replicas {
            Ok(Step::Scale(ordinal))
        } else {
            Err(format!(
                "pod {name}-{ordinal} stays until those above it are removed, for a StatefulSet loses only its highest \
                 pod; if it is broken, delete it and its volume claim, and Kubernetes recreates both"
            ))
        }
    }

    /// Writes [`KEEP`] on a claim. A failure fails the list, which would else lead to the claim's deletion.
    async fn keep(&self, claim: &Claim) -> Result<(), String> {
        let (name, body) = (&claim.metadata.name, claim.annotated(&[(KEEP, "true".to_owned())]));
        let answer = self.api.send(Method::PUT, &format!("{}/{name}", self.claims_path()), Some(body)).await?;
        answer.check(&format!("annotate claim {name} with {KEEP}"))
    }

    /// Writes this cluster's marks on a claim. A failure is only logged: the next list tries again.
    async fn mark(&self, claim: &Claim, marks: &[(&str, String)]) {
        let (name, body) = (&claim.metadata.name, claim.annotated(marks));
        let answer = self.api.send(Method::PUT, &format!("{}/{name}", self.claims_path()), Some(body)).await;
        let action = format!("annotate claim {name} with {OWNER}");
        let outcome = answer.and_then(|it| if it.status == StatusCode::CONFLICT { Ok(()) } else { it.check(&action) });
        if let Err(error) = outcome {
            tracing::warn!("{error}; {ROLE}");
        }
    }

    /// Deletes this very claim. Kubernetes keeps it until its pod has ended.
    async fn delete(&self, claim: &Claim) -> Result<(), String> {
        let Metadata { name, uid, .. } = &claim.metadata;
        self.delete_object(&format!("{}/{name}", self.claims_path()), uid, &format!("delete claim {name}")).await
    }

    /// Deletes the object at `path`, if it has this uid.
    async fn delete_object(&self, path: &str, uid: &str, action: &str) -> Result<(), String> {
        let options = json!({ "apiVersion": "v1", "kind": "DeleteOptions", "preconditions": { "uid": uid } });
        let answer = self.api.send(Method::DELETE, path, Some(options)).await?;
        match answer.status {
            // It is gone, or a later one has its name.
            StatusCode::NOT_FOUND | StatusCode::CONFLICT => Ok(()),
            StatusCode::FORBIDDEN => answer.check(action).map_err(|error| format!("{error}; {ROLE}")),
            _ => answer.check(action),
        }
    }

    /// Whether every pod of another set is of its present template, and available.
    async fn is_rolled_out(&self, name: &str) -> Result<bool, String> {
        let namespace = &self.namespace;
        let name = object_name(name.to_owned()).map_err(|reason| format!("{RESTART_AFTER} names no set. {reason}"))?;
        let path = format!("/apis/apps/v1/namespaces/{namespace}/statefulsets/{name}");
        let action = format!("show StatefulSet {namespace}/{name}");
        let set: StatefulSet = self.send(Method::GET, &path, None, &action).await?.read(&action)?;
        Ok(set.is_rolled_out())
    }
}

impl Provisioner for Kubernetes {
    fn list(&self) -> Call<'_, Vec<Instance>> {
        Box::pin(async move {
            let Roster { added, registered, .. } = self.roster.lock().clone();
            let mut view = self.view().await?;
            let (added, proven) = (self.ordinals(&added), self.ordinals(&registered));
            let forgotten = view.forgotten_claims(&added);
            if !forgotten.is_empty() {
                for claim in forgotten {
                    self.keep(claim).await?;
                }
                view = self.view().await?;
            }
            if proven.iter().any(|ordinal| view.unmarked_claims(*ordinal).next().is_some()) {
                for ordinal in proven {
                    for claim in view.unmarked_claims(ordinal) {
                        self.mark(claim, &view.marks(ordinal)).await;
                    }
                }
                view = self.view().await?;
            }
            let replicas = view.set.spec.replicas;
            // Beyond the scale only added brokers count. Any other claim there would be taken for surplus, and deleted.
            let beyond = added.into_iter().filter(|ordinal| *ordinal >= replicas && view.has_remains(*ordinal));
            let instance = |ordinal| Instance {
                broker: BrokerId(self.customer.first_id.0 + i32::from(ordinal)),
                handle: view.handle(ordinal),
                // Kubernetes keeps every pod within the scale on its way to run.
                is_running: ordinal < replicas && !view.pod(ordinal).is_some_and(Metadata::is_ending),
                is_outdated: view.outdated_pod(ordinal).is_some(),
            };
            Ok((0..replicas).chain(beyond).map(instance).collect())
        })
    }

    fn start<'a>(&'a self, order: &'a Order) -> Call<'a, ()> {
        Box::pin(async move { self.change(|view| self.step_to_start(view, order)).await.map(drop) })
    }

    fn remove<'a>(&'a self, instance: &'a Instance) -> Call<'a, ()> {
        Box::pin(async move {
            let Some(ordinal) = self.ordinal(instance.broker) else { return Ok(()) };
            let view = self.change(|view| self.step_to_remove(view, ordinal, &instance.handle)).await?;
            if view.handle(ordinal) == instance.handle {
                for claim in view.own_claims(ordinal) {
                    self.delete(claim).await?;
                }
            }
            Ok(())
        })
    }

    fn restart<'a>(&'a self, instance: &'a Instance) -> Call<'a, ()> {
        Box::pin(async move {
            let Some(ordinal) = self.ordinal(instance.broker) else { return Ok(()) };
            let view = self.view().await?;
            let is_meant = view.set.is_observed() && view.handle(ordinal) == instance.handle;
            let Some(pod) = view.outdated_pod(ordinal).filter(|pod| is_meant && !pod.is_ending()) else {
                return Ok(());
            };
            if let Some(first) = view.set.restarts_after()
                && !self.is_rolled_out(first).await?
            {
                return Ok(());
            }
            let Metadata { name, uid, .. } = pod;
            let path = format!("/api/v1/namespaces/{}/pods/{name}", self.namespace);
            self.delete_object(&path, uid, &format!("delete pod {name}")).await
        })
    }

    fn follow(&self, roster: Roster) {
        *self.roster.lock() = roster;
    }

    fn warning(&self) -> Option<Trouble> {
        self.warning.lock().clone()
    }

    fn adds_disks(&self) -> bool {
        true
    }
}

/// The API server that the settings name, or else that of this pod.
fn api_server(settings: &Settings) -> Result<JsonApi, ConfigError> {
    let url = settings.set(URL).map(str::to_owned).or_else(url_in_cluster);
    let url = url.ok_or_else(|| wrong(settings, URL, "It must be set on a node that does not run in a pod"))?;
    JsonApi::at_url("the Kubernetes API", &url, settings, "serverless.kubernetes")
}

/// The namespace that the settings name, or else that of this pod.
fn namespace(settings: &Settings) -> Result<String, ConfigError> {
    let (key, namespace) = match settings.set(NAMESPACE) {
        Some(namespace) => (NAMESPACE, Ok(namespace.to_owned())),
        None => (NAMESPACE_FILE.name(), read_word(settings.text(NAMESPACE_FILE).as_ref())),
    };
    namespace.and_then(object_name).map_err(|reason| wrong(settings, key, reason))
}

/// The path that lists the pods of a set.
fn pods_path(namespace: &str, set: &StatefulSet) -> String {
    let labels: Vec<_> = set.spec.selector.match_labels.iter().map(|(key, it)| format!("{key}={it}")).collect();
    format!("/api/v1/namespaces/{namespace}/pods?labelSelector={}", escaped(&labels.join(",")))
}

/// The address of the API server, from the variables that Kubernetes gives each pod.
fn url_in_cluster() -> Option<String> {
    let (host, port) = (std::env::var("KUBERNETES_SERVICE_HOST").ok()?, std::env::var("KUBERNETES_SERVICE_PORT").ok()?);
    Some(if host.contains(':') { format!("https://[{host}]:{port}") } else { format!("https://{host}:{port}") })
}

/// `name`, if it can be that of an object (RFC 1123), and so a part of a path.
fn object_name(name: String) -> Result<String, String> {
    let is_allowed = |letter: char| matches!(letter, 'a'..='z' | '0'..='9' | '-' | '.');
    if name.starts_with(|letter: char| letter.is_ascii_alphanumeric()) && name.chars().all(is_allowed) {
        Ok(name)
    } else {
        Err("A name in Kubernetes has lower-case letters, digits, hyphens and dots".to_owned())
    }
}
