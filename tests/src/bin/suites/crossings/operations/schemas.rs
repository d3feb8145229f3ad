//! Changes in the schema registry. Each request goes to any node, which must know of every change that was acknowledged.

use std::io;

use rand::RngExt;
use rand::rngs::StdRng;
use serde_json::{Value, json};

use super::{Effect, Outcome, linger};
use crate::crossings::stage::Stage;

const OK: u64 = 200;
const NO_CONFIG: u64 = 40408;
const NO_MODE: u64 = 40409;
const NO_SUBJECT: u64 = 40401;
const INCOMPATIBLE: u64 = 40901;
const FORBIDDEN_BY_MODE: u64 = 42205;

/// Adds versions to a subject that all runs of this operation share.
pub(super) fn register(stage: &Stage, random: &mut StdRng) -> Outcome {
    for _ in 0..random.random_range(2..6) {
        stage.journal.note(format!("registered {:?}", stage.registry.register("contested", "string")?));
        linger(random, 300);
    }
    Ok(Effect::Taken)
}

/// Deletes the newest version of a subject or all of it, softly or permanently, and uses the subject again.
pub(super) fn delete(stage: &Stage, random: &mut StdRng) -> Outcome {
    let subject = new_subject(stage, random)?;
    let registered = stage.registry.register(&subject, "string")?.version;
    let version = random.random::<bool>().then_some(registered);
    stage.registry.delete(&subject, version, false)?;
    linger(random, 500);
    if random.random_ratio(2, 3) {
        stage.registry.delete(&subject, version, true)?;
    }
    stage.registry.register(&subject, "string")?;
    Ok(Effect::Taken)
}

/// Allows incompatible changes of a subject for a while.
pub(super) fn config(stage: &Stage, random: &mut StdRng) -> Outcome {
    let subject = new_subject(stage, random)?;
    let path = format!("/config/{subject}");
    stage.registry.require("PUT", &path, &json!({ "compatibility": "NONE" }), &[OK])?;
    linger(random, 500);
    stage.registry.register(&subject, "int")?;
    stage.registry.require("DELETE", &path, &Value::Null, &[OK, NO_CONFIG, NO_SUBJECT])?;
    is_refused(stage, &subject, INCOMPATIBLE)?;
    Ok(Effect::Taken)
}

/// Makes a subject read-only for a while.
pub(super) fn mode(stage: &Stage, random: &mut StdRng) -> Outcome {
    let subject = new_subject(stage, random)?;
    let path = format!("/mode/{subject}");
    stage.registry.require("PUT", &path, &json!({ "mode": "READONLY" }), &[OK])?;
    linger(random, 500);
    is_refused(stage, &subject, FORBIDDEN_BY_MODE)?;
    stage.registry.require("DELETE", &path, &Value::Null, &[OK, NO_MODE, NO_SUBJECT])?;
    stage.registry.register(&subject, "string")?;
    Ok(Effect::Taken)
}

/// Returns a subject with one version, which no other operation uses.
fn new_subject(stage: &Stage, random: &mut StdRng) -> io::Result<String> {
    let subject = format!("subject-{}", random.random::<u64>());
    stage.journal.note(format!("registered {:?}", stage.registry.register(&subject, "string")?));
    Ok(subject)
}

/// Checks that a new schema whose field is a string gets this error.
fn is_refused(stage: &Stage, subject: &str, code: u64) -> io::Result<()> {
    let body = json!({ "schema": stage.registry.new_schema("string") });
    stage.registry.require("POST", &format!("/subjects/{subject}/versions"), &body, &[code]).map(drop)
}
