//! The restarter: replaces the outdated pods of StatefulSets with the update strategy `OnDelete`, in the order of `rollout`.
//!
//! Kubernetes' own rolling update waits only for pods of higher ordinals, so it stops a healthy voter while another is down.
//! The restarter runs in a pod of its own and needs no node to replace broken pods, so it also works when none can start.
//!
//! A pod stays ready when a replica falls out of sync. So a ready pod goes only after its `/health/stoppable` has agreed.
//!
//! It evicts pods, and names their uids. The disruption budget therefore decides between it and a node drain, and neither a
//! late request nor a second restarter stops a further broker.
//!
//! Its `/health/caught-up` answers 200 once the rollout is done, which is what `helm upgrade --wait` waits for.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hyper::{Method, StatusCode};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde_json::json;
use tokio::time::sleep;
use weir_client::http::header::HeaderMap;
use weir_client::http::{HttpClient, Limits, Proxies, Request, Url};
use weir_config::BrokerConfig;

use super::rollout::{Member, Rollout, Step};
use super::view::{Items, Pod, StatefulSet};
use super::{MAX_REPLICAS, api_server, namespace, object_name, pods_path};
use crate::observe::http::{self, Harm, HttpServer, Monitored, Text};
use crate::serverless::provisioner::json_api::JsonApi;

/// Time between two looks at the sets.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The same once a rollout is done.
const IDLE_LOOK_EVERY: Duration = Duration::from_secs(5);
/// The port of a node's health routes in the chart's pods.
const HEALTH_PORT: u16 = 9644;
/// The short wait keeps the order of restarts while a node's metadata lag behind the last pod's readiness.
const STOPPABLE: &str = "/health/stoppable?wait=2";
/// A node answers with one sentence, after that wait and its questions to other controllers.
const HEALTH_LIMITS: Limits = Limits { max_body_bytes: 4096, timeout: Duration::from_secs(15) };

/// Keeps the pods of these sets up to date, the first set first. Returns only if it cannot start.
pub async fn restart_outdated_pods(config: &BrokerConfig, sets: &[String]) -> Result<(), String> {
    let restarter = Restarter {
        api: api_server(&config.settings).map_err(|error| error.to_string())?,
        nodes: HttpClient::new(None, Proxies::default(), HEALTH_LIMITS),
        namespace: namespace(&config.settings).map_err(|error| error.to_string())?,
        sets: sets.iter().cloned().map(object_name).collect::<Result<_, _>>()?,
    };
    let listener = http::bind(config).map_err(|error| error.to_string())?;
    let server = HttpServer::start(listener).map_err(|error| format!("cannot serve the health routes: {error}"))?;
    let progress = Arc::new(Progress(Mutex::new(Some("the sets have not been read yet".to_owned()))));
    server.has_started(progress.clone());
    let mut rollout = Rollout::default();
    loop {
        let outcome = restarter.advance(&mut rollout).await;
        let backlog = outcome.clone().unwrap_or_else(Some);
        if backlog != progress.backlog() {
            match outcome {
                Ok(None) => tracing::info!("all pods are up to date"),
                Ok(Some(reason)) => tracing::info!("waiting: {reason}"),
                Err(error) => tracing::warn!("{error}"),
            }
        }
        let pause = if backlog.is_some() { LOOK_EVERY } else { IDLE_LOOK_EVERY };
        *progress.0.lock() = backlog;
        sleep(pause).await;
    }
}

struct Restarter {
    api: JsonApi,
    /// For the health routes of pods, which no proxy reaches.
    nodes: HttpClient,
    namespace: String,
    sets: Vec<String>,
}

impl Restarter {
    /// Looks at the sets, and takes one step. Returns what the rollout waits for; `None` if it is done.
    async fn advance(&self, rollout: &mut Rollout) -> Result<Option<String>, String> {
        let namespace = &self.namespace;
        let mut members = Vec::new();
        let mut is_available = true;
        for name in &self.sets {
            let path = format!("/apis/apps/v1/namespaces/{namespace}/statefulsets/{name}");
            let set: StatefulSet = self.get(&path, &format!("show StatefulSet {namespace}/{name}")).await?;
            if !set.is_observed() {
                return Ok(Some(format!("Kubernetes has yet to process the change of StatefulSet {name}")));
            }
            is_available &= set.is_available();
            // The pods of a set that is done change nothing about the step.
            if !set.is_rolled_out() {
                let action = format!("list the pods of {namespace}/{name}");
                let pods: Items<Pod> = self.get(&pods_path(namespace, &set), &action).await?;
                let ordinals = (0..set.spec.replicas.min(MAX_REPLICAS)).rev();
                members.extend(ordinals.map(|ordinal| member(&set, ordinal, &pods.items)));
            }
        }
        match rollout.next_step(Instant::now(), &members, is_available) {
            Step::Done => Ok(None),
            Step::Wait(reason) => Ok(Some(reason)),
            Step::Replace(pods) => {
                let mut waits = Vec::new();
                for pod in pods {
                    waits.push(self.evict(pod).await?);
                }
                Ok(Some(waits.join("; ")))
            }
            Step::ReplaceOneOf(pods) => {
                let mut first_refusal = None;
                for pod in pods {
                    let Some(harm) = self.harm_of_stop(pod).await? else { return self.evict(pod).await.map(Some) };
                    first_refusal.get_or_insert(format!("the cluster cannot spare pod {}: {harm}", pod.name));
                }
                Ok(first_refusal)
            }
        }
    }

    /// Asks the node in a ready pod for the harm that its stop would do now.
    async fn harm_of_stop(&self, pod: &Member) -> Result<Option<String>, String> {
        let name = &pod.name;
        let address = SocketAddr::new(pod.ip.ok_or_else(|| format!("pod {name} has no IP address yet"))?, HEALTH_PORT);
        let url = Url::parse(&format!("http://{address}{STOPPABLE}")).map_err(|error| error.to_string())?;
        let request = Request { method: Method::GET, url, headers: HeaderMap::new(), body: None };
        let failure = match self.nodes.send(&request).await {
            Ok(answer) => match answer.status {
                StatusCode::OK => return Ok(None),
                StatusCode::SERVICE_UNAVAILABLE => {
                    return Ok(Some(String::from_utf8_lossy(&answer.body).trim().to_owned()));
                }
                status => format!("it answers {status}"),
            },
            Err(error) => error.to_string(),
        };
        Err(format!(
            "cannot ask pod {name} whether it may stop: {failure}; let your network policies admit the restarter to port \
             {HEALTH_PORT}, or set restarter.enabled=false"
        ))
    }

    async fn get<T: DeserializeOwned>(&self, path: &str, action: &str) -> Result<T, String> {
        self.api.send(Method::GET, path, None).await?.read(action)
    }

    /// Asks for the eviction of this very pod. Returns what the rollout then waits for.
    async fn evict(&self, pod: &Member) -> Result<String, String> {
        let Member { name, uid, is_ready, .. } = pod;
        let eviction = json!({
            "apiVersion": "policy/v1",
            "kind": "Eviction",
            "metadata": { "name": name },
            "deleteOptions": { "preconditions": { "uid": uid } },
        });
        let path = format!("/api/v1/namespaces/{}/pods/{name}/eviction", self.namespace);
        let answer = self.api.send(Method::POST, &path, Some(eviction)).await?;
        match answer.status {
            StatusCode::TOO_MANY_REQUESTS => return Ok(format!("the disruption budget keeps pod {name}")),
            // It is gone, or a later pod has its name.
            StatusCode::NOT_FOUND | StatusCode::CONFLICT => {}
            _ => {
                answer.check(&format!("evict pod {name}"))?;
                tracing::info!(pod = name.as_str(), was_ready = *is_ready, "an outdated pod is evicted");
            }
        }
        Ok(format!("pod {name} is being replaced"))
    }
}

fn member(set: &StatefulSet, ordinal: u16, pods: &[Pod]) -> Member {
    let name = set.pod_name(ordinal);
    match pods.iter().find(|pod| pod.metadata.name == name && !pod.metadata.is_ending()) {
        Some(pod) => Member {
            name,
            uid: Some(pod.metadata.uid.clone()),
            ip: pod.ip(),
            is_running: pod.is_running(),
            is_ready: pod.is_ready(),
            is_outdated: set.leaves_outdated(&pod.metadata),
            is_added: set.restarts_after().is_some(),
            crashes: pod.crashes(),
        },
        None => Member { name, ..Member::default() },
    }
}

/// The reason why the rollout is waiting.
struct Progress(Mutex<Option<String>>);

impl Monitored for Progress {
    fn unreadiness(&self) -> Option<String> {
        None
    }

    fn backlog(&self) -> Option<String> {
        self.0.lock().clone()
    }

    fn harm_of_stop(&self) -> Harm {
        Box::pin(async { None })
    }

    fn exposition(self: Arc<Self>) -> Text {
        Box::pin(async { "# EOF\n".to_owned() })
    }
}
