//! A model of the Kubernetes API: one StatefulSet, its scale and its pods, with the rights of `docker/kubernetes.yaml`.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::http::{Reply, Request, Service};

/// The namespace of the set.
pub const NAMESPACE: &str = "streams";
const NAME: &str = "weir-added";
const SET_PATH: &str = "/apis/apps/v1/namespaces/streams/statefulsets/weir-added";
const PODS_PATH: &str = "/api/v1/namespaces/streams/pods";

/// An API server with the controller of StatefulSets.
#[derive(Debug)]
pub struct Cluster {
    /// The token that it accepts.
    pub token: String,
    /// The set's `spec`.
    pub spec: Value,
    /// The uids of the pods by their ordinals.
    pub pods: BTreeMap<u64, String>,
    /// Whether pods are neither made nor ended.
    pub is_stuck: bool,
    /// The set's `resourceVersion`.
    pub version: u64,
    generation: u64,
}

impl Cluster {
    /// A cluster whose set has no replicas.
    pub fn new(token: &str) -> Self {
        let spec = json!({
            "replicas": 0,
            "selector": { "matchLabels": { "app.kubernetes.io/name": NAME } },
            "volumeClaimTemplates": [{ "metadata": { "name": "data" } }],
            "persistentVolumeClaimRetentionPolicy": { "whenDeleted": "Retain", "whenScaled": "Delete" },
        });
        Self { token: token.to_owned(), spec, pods: BTreeMap::new(), is_stuck: false, version: 1, generation: 1 }
    }

    /// Sets the scale, and lets the pods follow.
    pub fn scale(&mut self, replicas: u64) {
        self.spec["replicas"] = json!(replicas);
        (self.version, self.generation) = (self.version + 1, self.generation + 1);
        if !self.is_stuck {
            self.pods.retain(|ordinal, _| *ordinal < replicas);
            for ordinal in 0..replicas {
                self.pods.entry(ordinal).or_insert_with(|| uuid::Uuid::new_v4().to_string());
            }
        }
    }

    fn metadata(&self, name: &str, uid: &str) -> Value {
        json!({ "name": name, "uid": uid, "resourceVersion": self.version.to_string(), "generation": self.generation })
    }

    fn put_scale(&mut self, scale: &Value) -> Reply {
        let is_scale = scale["kind"] == "Scale" && scale["apiVersion"] == "autoscaling/v1";
        if !is_scale || scale["metadata"]["name"] != NAME {
            return Reply::failure(400, "not the scale of this set");
        }
        // A write without a version is unconditional.
        if scale["metadata"]["resourceVersion"].as_str().is_some_and(|it| it.parse() != Ok(self.version)) {
            return Reply::failure(409, "the object has been modified");
        }
        self.scale(scale["spec"]["replicas"].as_u64().unwrap_or(0));
        Reply::Json(200, scale.clone())
    }
}

impl Service for Cluster {
    fn answer(&mut self, request: &Request) -> Reply {
        if request.token.as_ref() != Some(&self.token) {
            return Reply::failure(401, "Unauthorized");
        }
        match (request.method.as_str(), request.path.strip_prefix(SET_PATH)) {
            ("GET", Some("")) => Reply::Json(200, json!({ "metadata": self.metadata(NAME, "set"), "spec": self.spec })),
            ("PUT", Some("/scale")) => self.put_scale(&request.body),
            ("GET", _) if request.path == PODS_PATH => {
                let is_selected = request.query["labelSelector"] == format!("app.kubernetes.io/name={NAME}");
                let pod = |(ordinal, uid): (_, &String)| json!({ "metadata": self.metadata(&format!("{NAME}-{ordinal}"), uid) });
                let items: Vec<_> = self.pods.iter().filter(|_| is_selected).map(pod).collect();
                Reply::Json(200, json!({ "kind": "PodList", "items": items }))
            }
            _ => Reply::failure(403, "forbidden"),
        }
    }
}
