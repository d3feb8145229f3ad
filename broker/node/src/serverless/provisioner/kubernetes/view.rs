//! A StatefulSet with its pods and claims, as one look at the API server found them. Pure.
//!
//! Claims outlive sets and clusters, so their names do not tell whose data they hold:
//!
//! | a claim with a name of the set | is this cluster's to delete |
//! |---|---|
//! | has the annotation [`KEEP`] | no |
//! | has the annotation [`OWNER`], which it gets once its broker has registered | if that is this cluster's id |
//! | has none, and this set has made it | yes: no broker has served from it |
//! | has none, and is older than the set or lacks its labels | no |

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::Deserialize;
use serde_json::{Value, json};
use weir_json::tree::Tree;
use weir_private::troubles::{Facts, Severity, Trouble};
use weir_protocol::ordered::Ordered;

use super::ROLE;
use crate::serverless::provisioner::strangers::kept_disks;

/// The annotation with the id of the cluster whose data a claim holds.
pub(super) const OWNER: &str = "weir.cluster.id";
/// The annotation of a claim of this cluster whose broker the metadata had forgotten. It lasts when the id is used again.
pub(super) const KEEP: &str = "weir.keep";
/// The annotation with the number of claims that the broker has had, if more than one. It tells a lost claim from one that a
/// later set adds.
const DISKS: &str = "weir.disks";
/// The annotation of the set that names another set, whose pods are restarted first.
pub(super) const RESTART_AFTER: &str = "weir.restart.after";
/// The label of a pod that names the template from which it was made.
const REVISION: &str = "controller-revision-hash";

#[derive(Deserialize)]
pub(super) struct StatefulSet {
    pub(super) metadata: Metadata,
    pub(super) spec: Spec,
    #[serde(default)]
    status: Status,
}

impl StatefulSet {
    /// Whether its status is about its present `spec`.
    pub(super) fn is_observed(&self) -> bool {
        self.status.observed_generation >= self.metadata.generation
    }

    /// Whether all its pods are of its present template, and available.
    pub(super) fn is_rolled_out(&self) -> bool {
        self.is_observed() && self.is_available() && self.status.updated_replicas >= u32::from(self.spec.replicas)
    }

    /// Whether all its pods have been ready for its `minReadySeconds`.
    pub(super) fn is_available(&self) -> bool {
        self.status.available_replicas >= u32::from(self.spec.replicas)
    }

    /// Whether one of its pods was made from another template, and Kubernetes will not replace it.
    pub(super) fn leaves_outdated(&self, pod: &Metadata) -> bool {
        let revisions = pod.labels.get(REVISION).zip(self.status.update_revision.as_ref());
        self.spec.update_strategy["type"] == "OnDelete" && revisions.is_some_and(|(own, wanted)| own != wanted)
    }

    pub(super) fn pod_name(&self, ordinal: u16) -> String {
        format!("{}-{ordinal}", self.metadata.name)
    }

    pub(super) fn restarts_after(&self) -> Option<&str> {
        self.metadata.annotations.get(RESTART_AFTER).map(String::as_str)
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    observed_generation: u64,
    update_revision: Option<String>,
    updated_replicas: u32,
    available_replicas: u32,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Metadata {
    pub(super) name: String,
    pub(super) uid: String,
    pub(super) resource_version: String,
    #[serde(default)]
    generation: u64,
    /// RFC 3339 in UTC and whole seconds, so the order of the texts is that of the times.
    #[serde(default)]
    creation_timestamp: Option<String>,
    #[serde(default)]
    deletion_timestamp: Option<String>,
    #[serde(default)]
    labels: BTreeMap<String, String>,
    #[serde(default)]
    annotations: BTreeMap<String, String>,
}

impl Metadata {
    /// Whether the object was deleted, and has yet to end.
    pub(super) fn is_ending(&self) -> bool {
        self.deletion_timestamp.is_some()
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Spec {
    pub(super) replicas: u16,
    pub(super) selector: Selector,
    #[serde(default)]
    pub(super) ordinals: Tree,
    #[serde(default)]
    volume_claim_templates: Vec<Tree>,
    #[serde(default)]
    persistent_volume_claim_retention_policy: Tree,
    #[serde(default)]
    update_strategy: Tree,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Selector {
    #[serde(default)]
    pub(super) match_labels: BTreeMap<String, String>,
}

/// The answer to a request for a list.
#[derive(Deserialize)]
pub(super) struct Items<T> {
    pub(super) items: Vec<T>,
}

#[derive(Deserialize)]
pub(super) struct Pod {
    pub(super) metadata: Metadata,
    #[serde(default)]
    status: Tree,
}

impl Pod {
    pub(super) fn is_ready(&self) -> bool {
        self.in_status("conditions").any(|it| it["type"] == "Ready" && it["status"] == "True")
    }

    /// Whether it has containers, and all of them run.
    pub(super) fn is_running(&self) -> bool {
        let mut containers = self.in_status("containerStatuses").peekable();
        containers.peek().is_some() && containers.all(|it| it["state"]["running"].is_object())
    }

    pub(super) fn ip(&self) -> Option<IpAddr> {
        self.status["podIP"].as_str()?.parse().ok()
    }

    /// The restarts of its containers.
    pub(super) fn crashes(&self) -> u64 {
        self.in_status("containerStatuses").filter_map(|it| it["restartCount"].as_u64()).fold(0, u64::saturating_add)
    }

    fn in_status(&self, list: &'static str) -> impl Iterator<Item = &Value> {
        self.status[list].as_array().into_iter().flatten()
    }
}

#[derive(Deserialize)]
#[serde(try_from = "Tree")]
pub(super) struct Claim {
    pub(super) metadata: Metadata,
    /// The object as it was read: an update must send all of it back.
    whole: Value,
}

impl TryFrom<Tree> for Claim {
    type Error = serde_json::Error;

    fn try_from(Tree(whole): Tree) -> Result<Self, Self::Error> {
        Ok(Self { metadata: Metadata::deserialize(&whole["metadata"])?, whole })
    }
}

impl Claim {
    fn owner(&self) -> Option<&str> {
        self.metadata.annotations.get(OWNER).map(String::as_str)
    }

    fn is_ending(&self) -> bool {
        self.metadata.is_ending()
    }

    fn is_kept(&self) -> bool {
        self.metadata.annotations.contains_key(KEEP)
    }

    /// The number of claims that its broker is known to have had.
    fn disks(&self) -> usize {
        self.metadata.annotations.get(DISKS).and_then(|it| it.parse().ok()).unwrap_or(1)
    }

    /// The body of the update that gives the claim these annotations.
    pub(super) fn annotated(&self, added: &[(&str, String)]) -> Value {
        let mut annotations = self.metadata.annotations.clone();
        annotations.extend(added.iter().map(|(key, value)| ((*key).to_owned(), value.clone())));
        let mut whole = self.whole.clone();
        (whole["apiVersion"], whole["kind"]) = (json!("v1"), json!("PersistentVolumeClaim"));
        whole["metadata"]["annotations"] = json!(annotations);
        whole
    }
}

/// The set, its pods, and the claims of its namespace.
pub(super) struct View {
    pub(super) set: StatefulSet,
    /// By their names.
    pods: BTreeMap<String, Metadata>,
    /// By their names; `None` without the right to list them.
    claims: Option<BTreeMap<String, Claim>>,
    cluster_id: String,
}

impl View {
    pub(super) fn new(set: StatefulSet, pods: Vec<Pod>, claims: Option<Vec<Claim>>, cluster_id: &str) -> Self {
        let pods = pods.into_iter().map(|Pod { metadata, .. }| (metadata.name.clone(), metadata)).into_map();
        let claims = claims.map(|claims| claims.into_iter().map(|it| (it.metadata.name.clone(), it)).into_map());
        Self { set, pods, claims, cluster_id: cluster_id.to_owned() }
    }

    /// The uids of the instance's claims, or without any that of its pod. A pod that cannot be made, as for a quota, is
    /// named by the set's generation, which grows with each change of the scale.
    pub(super) fn handle(&self, ordinal: u16) -> String {
        let claims: Vec<_> = self.own_claims(ordinal).map(|claim| claim.metadata.uid.as_str()).collect();
        if !claims.is_empty() {
            return claims.join(",");
        }
        let Metadata { uid, generation, .. } = &self.set.metadata;
        self.pod(ordinal).map_or_else(|| format!("{uid}/{generation}"), |pod| pod.uid.clone())
    }

    pub(super) fn pod(&self, ordinal: u16) -> Option<&Metadata> {
        self.pods.get(&self.set.pod_name(ordinal))
    }

    /// The pod of an ordinal, if it was made from another template and Kubernetes will not replace it.
    pub(super) fn outdated_pod(&self, ordinal: u16) -> Option<&Metadata> {
        self.pod(ordinal).filter(|pod| ordinal < self.set.spec.replicas && self.set.leaves_outdated(pod))
    }

    /// The claims of an ordinal that this cluster may delete.
    pub(super) fn own_claims(&self, ordinal: u16) -> impl Iterator<Item = &Claim> {
        let StatefulSet { metadata: set, spec, .. } = &self.set;
        let is_made_by_set = move |claim: &Metadata| {
            let has_labels = spec.selector.match_labels.iter().all(|(key, value)| claim.labels.get(key) == Some(value));
            has_labels && claim.creation_timestamp >= set.creation_timestamp
        };
        self.claims(ordinal).filter(|claim| !claim.is_kept()).filter(move |claim| match claim.owner() {
            Some(owner) => owner == self.cluster_id,
            None => is_made_by_set(&claim.metadata),
        })
    }

    /// The claims of the set from which a broker of this cluster has served, within the scale or not, with their ordinals.
    fn used_claims(&self) -> impl Iterator<Item = (u16, &Claim)> {
        let claims = self.claims.iter().flatten();
        let own = claims.filter(|(_, claim)| claim.owner() == Some(self.cluster_id.as_str()) && !claim.is_ending());
        own.filter_map(|(name, claim)| {
            let ordinal: u16 = name.rsplit_once('-')?.1.parse().ok()?;
            self.claim_names(ordinal).any(|it| it == *name).then_some((ordinal, claim))
        })
    }

    /// The claims that need [`KEEP`]. A cluster forgets a broker only once its claim is gone, or by a restore.
    pub(super) fn forgotten_claims(&self, known: &[u16]) -> Vec<&Claim> {
        let forgotten = self.used_claims().filter(|(ordinal, claim)| !known.contains(ordinal) && !claim.is_kept());
        forgotten.map(|(_, claim)| claim).collect()
    }

    /// The claims of an ordinal that lack some of its [marks](Self::marks).
    pub(super) fn unmarked_claims(&self, ordinal: u16) -> impl Iterator<Item = &Claim> {
        let disks = self.lasting_claims(ordinal).count();
        self.lasting_claims(ordinal)
            .filter(move |claim| claim.owner().is_none_or(|owner| owner == self.cluster_id && claim.disks() < disks))
    }

    /// The annotations for the claims of an ordinal whose broker has registered.
    pub(super) fn marks(&self, ordinal: u16) -> Vec<(&'static str, String)> {
        let disks = self.lasting_claims(ordinal).count();
        let mut marks = vec![(OWNER, self.cluster_id.clone())];
        marks.extend((disks > 1).then(|| (DISKS, disks.to_string())));
        marks
    }

    /// The name of a claim of this ordinal that another cluster has marked, and that cluster's id.
    pub(super) fn claim_of_other_cluster(&self, ordinal: u16) -> Option<(&str, &str)> {
        let mut marked = self.claims(ordinal).filter_map(|claim| Some((claim.metadata.name.as_str(), claim.owner()?)));
        marked.find(|(_, owner)| *owner != self.cluster_id)
    }

    /// The name of a claim that Kubernetes would make anew for this ordinal. `None` also if the broker still has all its former
    /// claims, and the set only adds disks.
    pub(super) fn missing_claim(&self, ordinal: u16) -> Option<String> {
        let claims = self.claims.as_ref()?;
        let former = self.lasting_claims(ordinal).map(Claim::disks).max().unwrap_or(1);
        if self.lasting_claims(ordinal).count() >= former {
            return None;
        }
        self.claim_names(ordinal).find(|name| claims.get(name).is_none_or(Claim::is_ending))
    }

    /// Whether an ordinal beyond the scale still has a pod or a claim, or may have one that cannot be seen.
    pub(super) fn has_remains(&self, ordinal: u16) -> bool {
        self.pod(ordinal).is_some() || self.own_claims(ordinal).next().is_some() || self.hides_retained_claims()
    }

    /// The pod or claim of an ordinal beyond the scale that has yet to end, in words.
    pub(super) fn ending(&self, ordinal: u16) -> Option<String> {
        let pod = self.set.pod_name(ordinal);
        if self.pods.contains_key(&pod) {
            return Some(format!("pod {pod}"));
        }
        self.claims(ordinal).find(|claim| claim.is_ending()).map(|claim| format!("claim {}", claim.metadata.name))
    }

    /// Fails if neither Kubernetes nor this node would delete the claim of a removed broker.
    pub(super) fn check_release(&self) -> Result<(), String> {
        if self.hides_retained_claims() {
            let name = &self.set.metadata.name;
            return Err(format!("StatefulSet {name} retains its claims, and this node may not list them; {ROLE}"));
        }
        Ok(())
    }

    pub(super) fn warning(&self) -> Option<Trouble> {
        let kept = self.used_claims().filter(|(_, claim)| claim.is_kept());
        self.policy_warning().or_else(|| kept_disks(kept.map(|(_, claim)| format!("claim {}", claim.metadata.name))))
    }

    /// The warning about a set whose claims Kubernetes deletes, whatever they hold.
    fn policy_warning(&self) -> Option<Trouble> {
        let (name, field) =
            (&self.set.metadata.name, ["whenScaled", "whenDeleted"].into_iter().find(|it| self.deletes(it))?);
        Some(Trouble {
            facts: Facts::default(),
            severity: Severity::Note,
            what: format!(
                "StatefulSet {name} has persistentVolumeClaimRetentionPolicy.{field}: Delete, and needs Retain"
            ),
            effect:
                "A command such as `kubectl replace` or `helm upgrade --force` deletes the disks of added brokers, \
                     with their records."
                    .to_owned(),
            next: format!(
                "set {field} to Retain, and let the Role list, update and delete persistentvolumeclaims: `kubectl apply` \
                 of this release's docker/kubernetes.yaml does both"
            ),
        })
    }

    fn deletes(&self, field: &str) -> bool {
        let spec = &self.set.spec;
        !spec.volume_claim_templates.is_empty() && spec.persistent_volume_claim_retention_policy[field] == "Delete"
    }

    fn hides_retained_claims(&self) -> bool {
        self.claims.is_none() && !self.set.spec.volume_claim_templates.is_empty() && !self.deletes("whenScaled")
    }

    fn claim_names(&self, ordinal: u16) -> impl Iterator<Item = String> {
        let templates = self.set.spec.volume_claim_templates.iter().filter_map(|it| it["metadata"]["name"].as_str());
        templates.map(move |template| format!("{template}-{}", self.set.pod_name(ordinal)))
    }

    fn lasting_claims(&self, ordinal: u16) -> impl Iterator<Item = &Claim> {
        self.claims(ordinal).filter(|claim| !claim.is_ending())
    }

    fn claims(&self, ordinal: u16) -> impl Iterator<Item = &Claim> {
        self.claim_names(ordinal).filter_map(move |name| self.claims.as_ref()?.get(&name))
    }
}
