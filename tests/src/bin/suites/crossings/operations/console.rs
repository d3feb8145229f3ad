//! The console, at any node: its pages, its search and its actions.

use std::io;

use rand::rngs::StdRng;
use serde_json::Value;
use weir_tests::web::Answer;
use weir_wait::{PATIENCE, try_until};

use super::{Effect, Outcome, effect, linger, one_of, trim};
use crate::crossings::loads::{NOTES, STREAM, TABLE, WINDOW};
use crate::crossings::notes::Note;
use crate::crossings::site::held;
use crate::crossings::stage::{Stage, require};

const PANICKED: u16 = 500;
const DONE: u16 = 303;

/// Opens a list and a page of a topic. Either may be unavailable for a while.
pub(super) fn look(stage: &Stage, random: &mut StdRng) -> Outcome {
    let list = one_of(random, ["", "brokers", "moves", "topics", "groups", "queues", "transactions", "clients"]);
    let (topic, tab) = (one_of(random, [TABLE, WINDOW, STREAM]).name, one_of(random, ["", "partitions", "records"]));
    get(stage, list)?;
    get(stage, &format!("topics/{topic}/{tab}"))?;
    Ok(Effect::Taken)
}

/// Searches the notes by a field of their schemas. An export that ends well has each acknowledged match once.
pub(super) fn search(stage: &Stage, random: &mut StdRng) -> Outcome {
    let wanted = stage.write_note()?;
    linger(random, 500);
    let acknowledged = held(&stage.notes).clone();
    let text = wanted.value["text"].as_str().unwrap_or_default().replace(' ', "+");
    for (filter, notes) in [(format!("field=text%3D{text}"), vec![wanted]), (String::new(), acknowledged)] {
        let export = get(stage, &format!("topics/{}/export?format=jsonl&{filter}", NOTES.name))?;
        let found = export.lines().map(serde_json::from_str).collect::<Result<Vec<Value>, _>>()?;
        for note in notes {
            let times = found.iter().filter(|line| line["offset"] == note.offset).count();
            require(times == 1, || format!("the export with `{filter}` has {note:?} {times} times: {export}"))?;
        }
    }
    Ok(Effect::Taken)
}

/// Sends a note again. The copy must last like any acknowledged record.
pub(super) fn send_again(stage: &Stage, _: &mut StdRng) -> Outcome {
    let note = stage.write_note()?;
    let Some(done) = act(stage, &format!("topics/{}/records/0/{}/again", NOTES.name, note.offset), "")? else {
        return Ok(Effect::Missed);
    };
    let offset = done.header("location").and_then(|it| it.rsplit('/').next()).unwrap_or_default().parse()?;
    let copy = Note { offset, ..note };
    stage.read_note(&copy)?;
    held(&stage.notes).push(copy);
    Ok(Effect::Taken)
}

pub(super) fn trim(stage: &Stage, random: &mut StdRng) -> Outcome {
    let Some(before) = trim::draw_offset(stage, random, STREAM.name, 0) else { return Ok(Effect::Missed) };
    effect(act(stage, &format!("topics/{}/trim", STREAM.name), &format!("partition=0&before={before}"))?.is_some())
}

fn get(stage: &Stage, path: &str) -> io::Result<String> {
    let answer = try_until(PATIENCE, || {
        let answer = stage.registry.any_node().get(&format!("/console/{path}"))?;
        require(matches!(answer.status, 200 | PANICKED), || format!("/console/{path}: {}", answer.text))?;
        Ok(answer)
    })?;
    require(answer.status != PANICKED, || format!("/console/{path} has panicked")).map(|()| answer.text)
}

/// Sends a form once. `None` if it was refused, or its node is away.
fn act(stage: &Stage, path: &str, fields: &str) -> io::Result<Option<Answer>> {
    stage.journal.note(format!("POST /console/{path} {fields}"));
    let answer =
        stage.registry.any_node().send("POST", &format!("/console/{path}"), &format!("do&sure=on&{fields}")).ok();
    require(answer.as_ref().is_none_or(|it| it.status != PANICKED), || format!("/console/{path} has panicked"))?;
    Ok(answer.filter(|it| it.status == DONE))
}
