//! A user of the schema registry who remembers every acknowledgement, and the rules that the nodes must keep towards it.
//!
//! A node may be away or say that it cannot answer; the request then goes to another one. Any other answer is final.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value, json};
use weir_wait::try_until;

use crate::cluster::{Cluster, Node};
use crate::verdict::Verdict;
use crate::web::{Answer, Web};

/// A version of a subject.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Version {
    /// The id of its schema.
    pub id: u32,
    /// Its number.
    pub version: u32,
    #[serde(default)]
    subject: String,
    schema: String,
    #[serde(default)]
    references: Vec<Value>,
    #[serde(default)]
    deleted: bool,
}

#[derive(Debug, Default)]
struct History {
    /// The versions that every node must have, soft-deleted ones too.
    kept: Vec<Version>,
    /// The versions that were deleted permanently. Their ids stay taken.
    purged: Vec<Version>,
}

/// The registry of a cluster. Many threads may use it.
#[derive(Debug)]
pub struct Registrations {
    nodes: Vec<Web>,

    patience: Duration,
    schemas_made: AtomicUsize,
    history: Mutex<History>,
}

/// Whether a client repeats its request after this status.
pub fn is_retriable(status: u16) -> bool {
    matches!(status, 408 | 429 | 500..)
}

impl Registrations {
    /// Uses the nodes of `cluster`, and repeats a request for as long as `patience`.
    pub fn new(cluster: &Cluster, patience: Duration) -> Self {
        let (nodes, (schemas_made, history)) = (cluster.nodes().iter().map(Node::web).collect(), Default::default());
        Self { nodes, patience, schemas_made, history }
    }

    /// Hands the history over to a user of the cluster that was restored from this one.
    pub fn hand_over(&self, restored: &Cluster) -> Self {
        let schemas_made = self.schemas_made.load(Ordering::Relaxed).into();
        Self {
            schemas_made,
            history: std::mem::take(&mut *self.history()).into(),
            ..Self::new(restored, self.patience)
        }
    }

    /// Draws a node, running or not.
    pub fn any_node(&self) -> &Web {
        &self.nodes[rand::random_range(0..self.nodes.len())]
    }

    /// Returns the first final answer to a request, which may have been carried out more than once. A null is no body.
    pub fn ask(&self, method: &str, path: &str, body: &Value) -> io::Result<Answer> {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        try_until(self.patience, || {
            let answer = self.any_node().send(method, path, &body)?;
            if is_retriable(answer.status) { Err(unexpected(method, path, &answer)) } else { Ok(answer) }
        })
    }

    /// [Asks](Self::ask), and fails unless the error code, or else the status, is one of `codes`.
    pub fn require(&self, method: &str, path: &str, body: &Value, codes: &[u64]) -> io::Result<Value> {
        let answer = self.ask(method, path, body)?;
        let code = answer.json()["error_code"].as_u64().unwrap_or(answer.status.into());
        if codes.contains(&code) { Ok(answer.json()) } else { Err(unexpected(method, path, &answer)) }
    }

    /// Returns an Avro record that is unlike all earlier ones, as the registry prints it. Its field `text` has this type.
    pub fn new_schema(&self, field_type: &str) -> String {
        let number = self.schemas_made.fetch_add(1, Ordering::Relaxed);
        format!(
            r#"{{"type":"record","name":"Note","doc":"{number}","fields":[{{"name":"text","type":"{field_type}"}}]}}"#
        )
    }

    /// Registers a [new schema](Self::new_schema). Any node must serve its id at once.
    pub fn register(&self, subject: &str, field_type: &str) -> io::Result<Version> {
        let (path, schema) = (format!("/subjects/{subject}/versions"), self.new_schema(field_type));
        let answer = self.require("POST", &path, &json!({ "schema": schema }), &[200])?;
        let made = Version { subject: subject.to_owned(), schema, ..serde_json::from_value(answer)? };
        self.history().kept.push(made.clone());
        let found = self.require("GET", &format!("/schemas/ids/{}", made.id), &Value::Null, &[200])?;
        if found["schema"] == made.schema { Ok(made) } else { Err(io::Error::other(format!("{made:?} is {found}"))) }
    }

    /// Deletes a version, or the whole subject. No other thread may use the subject meanwhile.
    pub fn delete(&self, subject: &str, version: Option<u32>, is_permanent: bool) -> io::Result<()> {
        let part = version.map(|version| format!("/versions/{version}")).unwrap_or_default();
        // The errors are those of a repeated request. The check finds a delete that never happened.
        let codes = if is_permanent { [200, 40401, 40402] } else { [200, 40404, 40406] };
        self.require("DELETE", &format!("/subjects/{subject}{part}?permanent={is_permanent}"), &Value::Null, &codes)?;
        let is_hit = |it: &Version| it.subject == subject && version.is_none_or(|version| version == it.version);
        let History { kept, purged } = &mut *self.history();
        kept.iter_mut().filter(|it| is_hit(it)).for_each(|it| it.deleted = true);
        purged.extend(kept.extract_if(.., |it| is_permanent && is_hit(it)));
        Ok(())
    }

    /// The number of acknowledged registrations.
    pub fn count(&self) -> usize {
        let history = self.history();
        history.kept.len() + history.purged.len()
    }

    /// Checks every node against the history, while no registration or delete is under way.
    pub fn check(&self, verdict: &mut Verdict) {
        let agreed = try_until(self.patience, || self.agreed_versions());
        verdict.holds("all nodes list the same schemas", agreed.is_ok(), || format!("{agreed:?}"));
        let Ok(listed) = agreed else { return };
        let History { kept, purged } = &*self.history();
        let describe = |version: &Version| format!("{version:?}");

        let lost = kept.iter().filter(|it| !listed.contains(it));
        verdict.check("no acknowledged registration or soft delete is lost", &Vec::from_iter(lost.map(describe)));
        let back = listed.iter().filter(|it| purged.iter().any(|gone| gone.schema == it.schema));
        verdict.check("no permanently deleted version comes back", &Vec::from_iter(back.map(describe)));
        let repeated = kept.iter().filter(|it| listed.iter().filter(|other| other.schema == it.schema).count() > 1);
        verdict.check("a repeated registration makes one version", &Vec::from_iter(repeated.map(describe)));

        let mut by_id = BTreeMap::new();
        let clashes = listed.iter().chain(kept).chain(purged).filter_map(|it| {
            let first = *by_id.entry(it.id).or_insert(it);
            ((&first.schema, &first.references) != (&it.schema, &it.references)).then(|| format!("{first:?}, {it:?}"))
        });
        verdict.check("every id names one schema", &Vec::from_iter(clashes));
        let serves = |node| try_until(self.patience, || wrong_ids(node, &listed));
        let wrong = self.nodes.iter().flat_map(|node| serves(node).unwrap_or_else(|error| vec![error.to_string()]));
        verdict.check("every node serves that schema by its id", &Vec::from_iter(wrong));
    }

    fn agreed_versions(&self) -> io::Result<Vec<Version>> {
        let first = all_versions(&self.nodes[0])?;
        for node in &self.nodes[1..] {
            let other = all_versions(node)?;
            if other != first {
                let odd = first.iter().chain(&other).find(|it| !first.contains(it) || !other.contains(it));
                return Err(io::Error::other(format!("{} and the first node differ in {odd:?}", node.url())));
            }
        }
        Ok(first)
    }

    fn history(&self) -> MutexGuard<'_, History> {
        self.history.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn all_versions(node: &Web) -> io::Result<Vec<Version>> {
    let mut all = Vec::new();
    loop {
        let path = format!("/schemas?deleted=true&offset={}", all.len());
        let answer = node.get(&path)?;
        let page: Vec<Version> = serde_json::from_str(&answer.text).map_err(|_| unexpected("GET", &path, &answer))?;
        if page.is_empty() {
            return Ok(all);
        }
        all.extend(page);
    }
}

/// Returns the node's wrong answers for the ids of `versions`.
fn wrong_ids(node: &Web, versions: &[Version]) -> io::Result<Vec<String>> {
    let (mut connection, mut wrong) = (node.connect()?, Vec::new());
    for version in versions {
        let path = format!("/schemas/ids/{}", version.id);
        let answer = connection.exchange(&node.request("GET", &path, ""))?;
        if is_retriable(answer.status) {
            return Err(unexpected("GET", &path, &answer));
        }
        if answer.json()["schema"] != version.schema {
            wrong.push(format!("{}{path}: {}", node.url(), answer.text));
        }
    }
    Ok(wrong)
}

fn unexpected(method: &str, path: &str, answer: &Answer) -> io::Error {
    io::Error::other(format!("{method} {path} is answered with {}: {}", answer.status, answer.text))
}
