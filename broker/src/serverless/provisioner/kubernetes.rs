//! The `kubernetes` provisioner: sets the scale of a StatefulSet, and lowers it one pod at a time.
//!
//! A pod's `node.id` is the first id plus its ordinal. Its settings and its zone come from the set's template, not from
//! the order. Kubernetes restarts pods, and deletes the disks of those that the scale leaves out.
//!
//! Each write names the `resourceVersion` of the set as it was read before the pods. So the server refuses a write that
//! arrives after any other change of the scale, and a late removal cannot hit a later pod.

use std::collections::BTreeMap;
use std::time::Duration;

use hyper::{Method, StatusCode};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};
use weir_protocol::ids::BrokerId;

use super::json_api::{Answer, JsonApi, escaped, read_word, wrong};
use super::{Call, Customer, Instance, Order, Provisioner};
use crate::config::{ConfigError, Settings};

const URL: &str = "serverless.kubernetes.url";
const SET: &str = "serverless.kubernetes.statefulset";
const NAMESPACE: &str = "serverless.kubernetes.namespace";
const NAMESPACE_FILE: &str = "serverless.kubernetes.namespace.file";
/// The largest scale that is believed: several times the highest ceiling.
const MAX_REPLICAS: u16 = 4096;
/// Refused writes after which a call fails. A change of the set's status is enough to refuse one.
const MAX_CONFLICTS: u32 = 5;
/// The longest wait of a start for the end of the last pod with its ordinal.
const END_PATIENCE: Duration = Duration::from_secs(20);
/// Time between two looks at that pod.
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// A StatefulSet of added brokers.
pub(super) struct Kubernetes {
    api: JsonApi,
    namespace: String,
    name: String,
    first_id: BrokerId,
}

#[derive(Deserialize)]
struct StatefulSet {
    metadata: Metadata,
    spec: Spec,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Metadata {
    name: String,
    uid: String,
    resource_version: String,
    #[serde(default)]
    generation: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Spec {
    replicas: u16,
    selector: Selector,
    #[serde(default)]
    ordinals: Value,
    #[serde(default)]
    volume_claim_templates: Vec<Value>,
    #[serde(default)]
    persistent_volume_claim_retention_policy: Value,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Selector {
    #[serde(default)]
    match_labels: BTreeMap<String, String>,
}

#[derive(Deserialize)]
struct Pods {
    items: Vec<Pod>,
}

#[derive(Deserialize)]
struct Pod {
    metadata: Metadata,
}

/// The set, and the uids of its pods by their ordinals.
struct View {
    set: StatefulSet,
    pods: BTreeMap<u16, String>,
}

impl View {
    /// The pod's uid. A pod that cannot be made, as for a quota, is named by the set's generation, which grows with
    /// each change of the scale.
    fn handle(&self, ordinal: u16) -> String {
        let Metadata { uid, generation, .. } = &self.set.metadata;
        self.pods.get(&ordinal).cloned().unwrap_or_else(|| format!("{uid}/{generation}"))
    }
}

/// The next step of a call.
enum Step {
    Done,
    Scale(u16),
    AwaitEnd(u16),
}

impl Kubernetes {
    pub(super) fn new(settings: &Settings, customer: &Customer) -> Result<Self, ConfigError> {
        let url = settings.set(URL).map(str::to_owned).or_else(url_in_cluster);
        let url = url.ok_or_else(|| wrong(settings, URL, "It must be set on a node that does not run in a pod"))?;
        let api = JsonApi::at_url("the Kubernetes API", &url, settings, "serverless.kubernetes")?;
        let (key, namespace) = match settings.set(NAMESPACE) {
            Some(namespace) => (NAMESPACE, Ok(namespace.to_owned())),
            None => (NAMESPACE_FILE, read_word(settings.text(NAMESPACE_FILE).as_ref())),
        };
        let namespace = namespace.and_then(object_name).map_err(|reason| wrong(settings, key, reason))?;
        let name = object_name(settings.text(SET).to_owned()).map_err(|reason| wrong(settings, SET, reason))?;
        Ok(Self { api, namespace, name, first_id: customer.first_id })
    }

    fn set_path(&self) -> String {
        format!("/apis/apps/v1/namespaces/{}/statefulsets/{}", self.namespace, self.name)
    }

    /// Sends a request; the statuses with a known way out are errors.
    async fn send(&self, method: Method, path: &str, body: Option<Value>, action: &str) -> Result<Answer<'_>, String> {
        let answer = self.api.send(method, path, body).await?;
        let way_out = match answer.status {
            StatusCode::FORBIDDEN => "bind this node's account to the Role of docker/kubernetes.yaml".to_owned(),
            StatusCode::NOT_FOUND => format!("create it as in docker/kubernetes.yaml, or check {SET} and {NAMESPACE}"),
            _ => return Ok(answer),
        };
        answer.check(action).map(|()| answer).map_err(|error| format!("{error}; {way_out}"))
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
        let labels: Vec<_> = set.spec.selector.match_labels.iter().map(|(key, it)| format!("{key}={it}")).collect();
        let path = format!("/api/v1/namespaces/{namespace}/pods?labelSelector={}", escaped(&labels.join(",")));
        let action = format!("list the pods of {namespace}/{name}");
        let Pods { items } = self.send(Method::GET, &path, None, &action).await?.read(&action)?;
        let ordinal = |pod: &str| pod.strip_prefix(name)?.strip_prefix('-')?.parse().ok();
        let pods = items.into_iter().filter_map(|Pod { metadata }| Some((ordinal(&metadata.name)?, metadata.uid)));
        Ok(View { set, pods: pods.collect() })
    }

    /// Takes the step that `decide` gives for the present state, and looks again if another write came first.
    async fn change(&self, decide: impl Fn(&View) -> Result<Step, String>) -> Result<(), String> {
        let Self { namespace, name, .. } = self;
        let (deadline, mut conflicts) = (Instant::now() + END_PATIENCE, 0);
        loop {
            let view = self.view().await?;
            let replicas = match decide(&view)? {
                Step::Done => return Ok(()),
                Step::Scale(replicas) => replicas,
                Step::AwaitEnd(ordinal) if Instant::now() >= deadline => {
                    return Err(format!(
                        "the removed pod {name}-{ordinal} has not ended; see its events, and its node"
                    ));
                }
                Step::AwaitEnd(_) => {
                    sleep(LOOK_EVERY).await;
                    continue;
                }
            };
            let Metadata { uid, resource_version, .. } = view.set.metadata;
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
                return answer.check(&action);
            }
        }
    }

    fn ordinal(&self, broker: BrokerId) -> Option<u16> {
        broker.0.checked_sub(self.first_id.0)?.try_into().ok()
    }

    fn step_to_start(&self, view: &View, broker: BrokerId) -> Result<Step, String> {
        let (name, spec) = (&self.name, &view.set.spec);
        let Some(ordinal) = self.ordinal(broker).filter(|ordinal| *ordinal < MAX_REPLICAS) else {
            return Err(format!(
                "StatefulSet {name} has no ordinal for broker {broker}; check serverless.broker.id.base"
            ));
        };
        if ordinal < spec.replicas {
            return Ok(Step::Done);
        }
        let releases_disks = spec.persistent_volume_claim_retention_policy["whenScaled"] == "Delete";
        if !spec.volume_claim_templates.is_empty() && !releases_disks {
            return Err(format!(
                "StatefulSet {name} would keep the disks of removed brokers: set \
                 spec.persistentVolumeClaimRetentionPolicy.whenScaled to Delete"
            ));
        }
        // The controller passes over an id that it is still giving up. That pod starts too, and is surplus.
        // While a removed pod exists, its handle would pass for that of the new instance.
        let ending = view.pods.range(spec.replicas..=ordinal).next();
        Ok(ending.map_or(Step::Scale(ordinal + 1), |(ordinal, _)| Step::AwaitEnd(*ordinal)))
    }

    fn step_to_remove(&self, view: &View, instance: &Instance) -> Result<Step, String> {
        let (name, replicas) = (&self.name, view.set.spec.replicas);
        let ordinal = self.ordinal(instance.broker).filter(|it| *it < replicas && view.handle(*it) == instance.handle);
        match ordinal {
            None => Ok(Step::Done),
            Some(ordinal) if ordinal + 1 == replicas => Ok(Step::Scale(ordinal)),
            Some(ordinal) => Err(format!(
                "pod {name}-{ordinal} stays until those above it are removed, for a StatefulSet loses only its highest \
                 pod; if it is broken, delete it and its volume claim, and Kubernetes makes both anew"
            )),
        }
    }
}

impl Provisioner for Kubernetes {
    fn list(&self) -> Call<'_, Vec<Instance>> {
        Box::pin(async move {
            let view = self.view().await?;
            // Kubernetes keeps every pod within the scale on its way to run.
            let instance = |ordinal| Instance {
                broker: BrokerId(self.first_id.0 + i32::from(ordinal)),
                handle: view.handle(ordinal),
                is_running: true,
            };
            Ok((0..view.set.spec.replicas).map(instance).collect())
        })
    }

    fn start<'a>(&'a self, order: &'a Order) -> Call<'a, ()> {
        Box::pin(self.change(|view| self.step_to_start(view, order.broker)))
    }

    fn remove<'a>(&'a self, instance: &'a Instance) -> Call<'a, ()> {
        Box::pin(self.change(|view| self.step_to_remove(view, instance)))
    }

    fn adds_disks(&self) -> bool {
        true
    }
}

/// The address of the API server, from the variables that Kubernetes gives each pod.
fn url_in_cluster() -> Option<String> {
    let (host, port) = (std::env::var("KUBERNETES_SERVICE_HOST").ok()?, std::env::var("KUBERNETES_SERVICE_PORT").ok()?);
    Some(if host.contains(':') { format!("https://[{host}]:{port}") } else { format!("https://{host}:{port}") })
}

/// `name`, if it can be that of an object (RFC 1123), and so a part of a path.
fn object_name(name: String) -> Result<String, String> {
    let is_allowed = |letter: char| matches!(letter, 'a'..='z' | '0'..='9' | '-' | '.');
    match name.starts_with(|letter: char| letter.is_ascii_alphanumeric()) && name.chars().all(is_allowed) {
        true => Ok(name),
        false => Err("A name in Kubernetes has small letters, digits, hyphens and dots".to_owned()),
    }
}
