//! Validation of records, switched on and off.

use rand::rngs::StdRng;
use serde_json::json;
use weir_wait::{PATIENCE, try_until};

use super::{Effect, Outcome, effect, linger, one_of};
use crate::crossings::loads::{NOTES, PLAIN, STREAM, TABLE};
use crate::crossings::notes::Written;
use crate::crossings::stage::{Stage, require};

/// Has a topic refuse keys without a schema, and then take them again. Its other writers send no keys.
///
/// Two runs at a time would undo each other's steps.
pub(super) fn on_and_off(stage: &Stage, random: &mut StdRng) -> Outcome {
    for mode in [one_of(random, ["id", "payload"]), "off"] {
        // A change that has timed out may still arrive after a later one, so each attempt begins with the change.
        try_until(PATIENCE, || {
            stage.insist(&format!("topic alter {} --set schema.validation.key={mode}", NOTES.name))?;
            let written = stage.post("text", &json!({ "records": [{ "key": "plain", "value": null }] }))?;
            let is_taken = matches!(written, Written::At(_));
            require(is_taken == (mode == "off"), || format!("in the mode {mode} a plain key is {written:?}"))
        })?;
        linger(random, 500);
    }
    Ok(Effect::Taken)
}

/// Counts the bad records of a verified load for a while. All of them are bad, and none may be lost.
pub(super) fn count(stage: &Stage, random: &mut StdRng) -> Outcome {
    let topic = one_of(random, [PLAIN, TABLE, STREAM]).name;
    let is_changed = stage.attempt(&format!("topic alter {topic} --set schema.validation.value=count"))?;
    linger(random, 1_500);
    stage.insist(&format!("topic alter {topic} --unset schema.validation.value"))?;
    effect(is_changed)
}
