//! Records with a schema, written and read over HTTP. The broker validates their values at all times.

use std::io;

use serde_json::{Value, json};

use weir_tests::bucket::RECORD_TEXT;
use weir_wait::{PATIENCE, try_until};

use crate::crossings::loads::NOTES;
use crate::crossings::site::held;
use crate::crossings::stage::{Stage, require};

/// An acknowledged record.
#[derive(Clone, Debug)]
pub(crate) struct Note {
    pub(crate) schema_id: u32,
    pub(crate) offset: i64,
    pub(crate) value: Value,
}

/// The final answer to a write.
#[derive(Debug)]
pub(crate) enum Written {
    At(i64),
    Invalid(String),
}

impl Stage {
    /// Registers a schema, and writes a record with it at once.
    pub(crate) fn write_note(&self) -> io::Result<Note> {
        let schema_id = self.registry.register(&format!("{}-value", NOTES.name), "string")?.id;
        let value = json!({ "text": format!("{schema_id}{RECORD_TEXT}") });
        match self.post("schema", &json!({ "value_schema_id": schema_id, "records": [{ "value": value }] }))? {
            Written::At(offset) => {
                let note = Note { schema_id, offset, value };
                self.journal.note(format!("wrote {note:?}"));
                held(&self.notes).push(note.clone());
                Ok(note)
            }
            Written::Invalid(reason) => Err(io::Error::other(format!("{value} is refused: {reason}"))),
        }
    }

    /// Checks that any node finds the record at its offset, and decodes it.
    pub(crate) fn read_note(&self, note: &Note) -> io::Result<()> {
        let path =
            format!("/topics/{}/partitions/0/records?format=schema&max_bytes=1&offset={}", NOTES.name, note.offset);
        let read = try_until(PATIENCE, || {
            let answer = self.registry.any_node().get(&path)?;
            answer.json().get(0).cloned().ok_or_else(|| io::Error::other(format!("{path}: {}", answer.text)))
        })?;
        require(read["offset"] == note.offset && read["value"] == note.value, || format!("{note:?} is read as {read}"))
    }

    /// Posts one record to any node, until it is written or called invalid.
    pub(crate) fn post(&self, format: &str, body: &Value) -> io::Result<Written> {
        let path = format!("/topics/{}?format={format}", NOTES.name);
        try_until(PATIENCE, || {
            let answer = self.registry.any_node().post(&path, body)?;
            let outcome = &answer.json()["offsets"][0];
            match outcome["offset"].as_i64() {
                Some(offset @ 0..) => Ok(Written::At(offset)),
                _ if answer.status == 422 || outcome["error_code"] == 422 => Ok(Written::Invalid(answer.text)),
                _ => Err(io::Error::other(format!("{path}: {}", answer.text))),
            }
        })
    }
}
