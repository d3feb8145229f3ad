//! A model of the Kubernetes API: one StatefulSet, its scale, pods and claims, and objects that can only be read, with
//! the rights of `docker/kubernetes.yaml`.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::http::{Reply, Request, Service};

/// The namespace of the set.
pub const NAMESPACE: &str = "streams";
const NAME: &str = "weir-added";
const SET_PATH: &str = "/apis/apps/v1/namespaces/streams/statefulsets/weir-added";
const PODS_PATH: &str = "/api/v1/namespaces/streams/pods";
const CLAIMS_PATH: &str = "/api/v1/namespaces/streams/persistentvolumeclaims";
/// The time at which the set was made, and everything that it makes.
const NOW: &str = "2030-01-02T00:00:00Z";

/// An API server with the controller of StatefulSets.
#[derive(Debug)]
pub struct Cluster {
    /// The token that it accepts.
    pub token: String,
    /// The set's `spec`.
    pub spec: Value,
    /// The uids of the pods by their ordinals.
    pub pods: BTreeMap<u64, String>,
    /// The uids of the pods that a client has deleted. They do not end.
    pub deleted_pods: Vec<String>,
    /// The set's annotations.
    pub annotations: Value,
    /// The set's `status.updateRevision`. Pods are of the revision `first`.
    pub revision: &'static str,
    /// Objects that can be read, by their paths.
    pub others: BTreeMap<&'static str, Value>,
    /// The `metadata` of the namespace's claims, by their names.
    pub claims: BTreeMap<String, Value>,
    /// Whether the Role has rights to claims; that of earlier releases has none.
    pub shows_claims: bool,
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
            "persistentVolumeClaimRetentionPolicy": { "whenDeleted": "Retain", "whenScaled": "Retain" },
        });
        Self {
            token: token.to_owned(),
            spec,
            pods: BTreeMap::new(),
            deleted_pods: Vec::new(),
            annotations: json!({}),
            revision: "first",
            others: BTreeMap::new(),
            claims: BTreeMap::new(),
            shows_claims: true,
            is_stuck: false,
            version: 1,
            generation: 1,
        }
    }

    /// Sets the scale, and lets the pods follow.
    pub fn scale(&mut self, replicas: u64) {
        self.spec["replicas"] = json!(replicas);
        (self.version, self.generation) = (self.version + 1, self.generation + 1);
        if !self.is_stuck {
            self.pods.retain(|ordinal, _| *ordinal < replicas);
            self.release_claims();
            for ordinal in 0..replicas {
                self.pods.entry(ordinal).or_insert_with(|| uuid::Uuid::new_v4().to_string());
                self.claim(&format!("data-{NAME}-{ordinal}"));
            }
        }
    }

    /// The `metadata` of a claim; if there is none, one is made as the set makes its own.
    pub fn claim(&mut self, name: &str) -> &mut Value {
        let (uid, labels) = (uuid::Uuid::new_v4().to_string(), &self.spec["selector"]["matchLabels"]);
        let new =
            json!({ "name": name, "uid": uid, "resourceVersion": "1", "creationTimestamp": NOW, "labels": labels });
        self.claims.entry(name.to_owned()).or_insert(new)
    }

    /// Deletes the claims that no pod uses and that a client or the set's policy has given up.
    fn release_claims(&mut self) {
        let deletes = self.spec["persistentVolumeClaimRetentionPolicy"]["whenScaled"] == "Delete";
        let is_used = |name: &str| self.pods.keys().any(|ordinal| name == format!("data-{NAME}-{ordinal}"));
        self.claims.retain(|name, claim| {
            let is_given_up = deletes || !claim["deletionTimestamp"].is_null();
            is_used(name) || !is_given_up || !claim["finalizers"].is_null()
        });
    }

    fn answer_about_claims(&mut self, request: &Request, name: &str) -> Reply {
        let Request { method, body, .. } = request;
        if name.is_empty() {
            let items: Vec<_> = self.claims.values().map(|claim| json!({ "metadata": claim })).collect();
            return Reply::Json(200, json!({ "items": items }));
        }
        let Some(claim) = self.claims.get_mut(name) else { return Reply::failure(404, "not found") };
        let uid = &body["preconditions"]["uid"];
        match method.as_str() {
            "PUT" if body["metadata"]["uid"] == claim["uid"] => *claim = body["metadata"].clone(),
            "DELETE" if uid.is_null() || *uid == claim["uid"] => claim["deletionTimestamp"] = json!(NOW),
            _ => return Reply::failure(409, "the object has been modified"),
        }
        self.release_claims();
        Reply::Json(200, json!({}))
    }

    fn metadata(&self, name: &str, uid: &str) -> Value {
        json!({
            "name": name,
            "uid": uid,
            "resourceVersion": self.version.to_string(),
            "generation": self.generation,
            "creationTimestamp": NOW,
        })
    }

    fn set(&self) -> Value {
        let mut metadata = self.metadata(NAME, "set");
        metadata["annotations"] = self.annotations.clone();
        let status = json!({ "observedGeneration": self.generation, "updateRevision": self.revision });
        json!({ "metadata": metadata, "spec": self.spec, "status": status })
    }

    fn pod(&self, ordinal: u64, uid: &str) -> Value {
        let mut metadata = self.metadata(&format!("{NAME}-{ordinal}"), uid);
        metadata["labels"] = json!({ "controller-revision-hash": "first" });
        metadata["deletionTimestamp"] = json!(self.deleted_pods.iter().any(|it| it == uid).then_some(NOW));
        json!({ "metadata": metadata })
    }

    fn delete_pod(&mut self, request: &Request) -> Reply {
        let named = self.pods.iter().find(|(ordinal, _)| request.path == format!("{PODS_PATH}/{NAME}-{ordinal}"));
        let Some((_, uid)) = named else { return Reply::failure(404, "not found") };
        let expected = &request.body["preconditions"]["uid"];
        if !expected.is_null() && expected.as_str() != Some(uid.as_str()) {
            return Reply::failure(409, "the object has been modified");
        }
        self.deleted_pods.push(uid.clone());
        Reply::Json(200, json!({}))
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
        if let Some(name) = request.path.strip_prefix(CLAIMS_PATH).filter(|_| self.shows_claims) {
            return self.answer_about_claims(request, name.trim_start_matches('/'));
        }
        match (request.method.as_str(), request.path.strip_prefix(SET_PATH)) {
            ("GET", Some("")) => Reply::Json(200, self.set()),
            ("PUT", Some("/scale")) => self.put_scale(&request.body),
            ("GET", _) if request.path == PODS_PATH => {
                let is_selected = request.query["labelSelector"] == format!("app.kubernetes.io/name={NAME}");
                let pod = |(ordinal, uid): (&u64, &String)| self.pod(*ordinal, uid);
                let items: Vec<_> = self.pods.iter().filter(|_| is_selected).map(pod).collect();
                Reply::Json(200, json!({ "kind": "PodList", "items": items }))
            }
            ("GET", _) if self.others.contains_key(request.path.as_str()) => {
                Reply::Json(200, self.others[request.path.as_str()].clone())
            }
            ("DELETE", _) if request.path.starts_with(PODS_PATH) => self.delete_pod(request),
            _ => Reply::failure(403, "forbidden"),
        }
    }
}
