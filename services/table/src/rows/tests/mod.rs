//! A table in memory, which puts rows together again from their levels.

mod carried;
mod connect;
mod declared;
mod evolution;
mod fuzz;
mod golden;
mod inference;
mod limits;
mod logs;
mod masks;
mod originals;
mod records;

use std::sync::Arc;

use serde_json::{Value, json};
use weir_protocol::records::{Record, TimestampType};
use weir_schema::frame::{FIRST_MESSAGE, SchemaId};
use weir_schema::{Format, JsonStyle, Origin};

use super::{Mode, Rows};
use crate::change::Classifier;
use crate::columns::{Batch, Column, Values};
use crate::entry::{Entry, Framing};
use crate::mask::Mask;
use crate::types::{Declared, Leaf, Primitive, Schema, Type, names};

type Registered = Arc<weir_schema::Schema>;

#[derive(Default)]
struct Table {
    schema: Schema,
    mask: Mask,
    mode: Mode,
    declared: Declared,
    is_mirror: bool,
    /// The causes for the bad records of the latest write.
    refused: Vec<String>,
}

impl Table {
    fn rows(&self) -> Rows {
        let rows = Rows::new(&self.schema, &self.mask, self.mode).with_types(&self.declared);
        if self.is_mirror { rows.of_mirror() } else { rows }
    }

    /// Returns the good records as objects without nulls.
    fn write_whole(&mut self, entries: &[Entry]) -> Vec<Value> {
        let mut rows = self.rows();
        let mut entries = entries.to_vec();
        for entry in entries.iter_mut().filter(|_| self.is_mirror) {
            Classifier::default().classify(entry).0.unwrap();
        }
        self.refused = entries.iter().filter_map(|entry| Some(rows.push_in(None, 3, entry).err()?.0)).collect();
        self.schema = self.schema.union(&rows.schema(), 0).unwrap();
        assert_eq!(self.schema.union(&rows.schema(), 0).unwrap(), self.schema);
        rows.finish().iter().flat_map(|batch| assembled(&self.schema, batch)).collect()
    }

    /// Returns only the columns for their values, with the JSON of `_rest` parsed.
    fn write(&mut self, entries: &[Entry]) -> Value {
        let mut rows = self.write_whole(entries);
        rows.iter_mut().for_each(|row| row.as_object_mut().unwrap().retain(|name, _| is_for_value(name)));
        for rest in rows.iter_mut().filter_map(|row| row.get_mut(names::REST)) {
            *rest = serde_json::from_str(rest.as_str().unwrap()).unwrap_or(rest.clone());
        }
        rows.into()
    }

    fn write_plain(&mut self, values: &[&str]) -> Value {
        self.write(&Vec::from_iter(values.iter().map(plain)))
    }

    fn columns(&self) -> String {
        let fields = self.schema.fields.iter().filter(|field| is_for_value(&field.name) && field.name != names::REST);
        Vec::from_iter(fields.map(|field| format!("{}: {}", field.name, field.kind))).join(", ")
    }

    #[track_caller]
    fn assert_refused(&self, parts: &[&str]) {
        let agree = self.refused.iter().zip(parts).all(|(cause, part)| cause.contains(part));
        assert!(agree && self.refused.len() == parts.len(), "{:#?}", self.refused);
    }
}

fn is_for_value(name: &str) -> bool {
    name == names::VALUE || !names::OURS.contains(&name)
}

fn plain(value: impl AsRef<[u8]>) -> Entry {
    let record =
        Record { offset: 7, timestamp: 1, key: None, value: Some(value.as_ref().to_vec().into()), headers: Vec::new() };
    Entry::new(record, TimestampType::CreateTime)
}

fn parsed(format: Format, text: &str) -> Registered {
    weir_schema::Schema::parse(format, text, &[], Origin::New).unwrap().into()
}

/// The record `R`, from the names and types of its fields.
fn avro(fields: &[(&str, &str)]) -> Registered {
    parsed(Format::Avro, &avro_record("R", fields))
}

fn avro_record(name: &str, fields: &[(&str, &str)]) -> String {
    let quoted = |kind: &str| if kind.starts_with(['{', '[']) { kind.to_owned() } else { format!("{kind:?}") };
    let fields =
        Vec::from_iter(fields.iter().map(|(name, kind)| format!(r#"{{"name":"{name}","type":{}}}"#, quoted(kind))));
    format!(r#"{{"type":"record","name":"{name}","fields":[{}]}}"#, fields.join(","))
}

/// The message `M` of proto3, from its body.
fn protobuf(body: &str) -> Registered {
    let imports = ["any", "duration", "empty", "struct", "timestamp", "wrappers"]
        .map(|it| format!("import 'google/protobuf/{it}.proto';"));
    parsed(Format::Protobuf, &format!("syntax = 'proto3'; {} message M {{ {body} }}", imports.concat()))
}

fn framed(schema: &Registered, payload: impl AsRef<[u8]>) -> Entry {
    let framing = Framing {
        id: SchemaId::Number(1),
        schema: schema.clone(),
        message: FIRST_MESSAGE.into(),
        payload_start: 0,
        rule: None,
    };
    Entry { value_schema: Some(framing.into()), ..plain(payload) }
}

fn encoded(schema: &Registered, json: &str) -> Entry {
    let mut payload = Vec::new();
    schema.encode(FIRST_MESSAGE, json, JsonStyle::Plain, &mut payload).unwrap();
    framed(schema, payload)
}

/// A map becomes a list of pairs, and a decimal its digits.
fn assembled(schema: &Schema, batch: &Batch) -> Vec<Value> {
    assembled_from(schema, batch.rows(), |leaf| batch.column(leaf))
}

fn assembled_from(schema: &Schema, count: usize, column_of: impl Fn(&Leaf<'_>) -> Column) -> Vec<Value> {
    let mut rows = vec![json!({}); count];
    for leaf in schema.leaves() {
        let column = column_of(&leaf);
        let mut values = values(column.values, leaf.primitive).into_iter();
        // The row, and the item in each list.
        let mut places = vec![0; leaf.path.len() + 1];
        for (index, definition) in column.definitions.iter().enumerate() {
            let repetition = column.repetitions.get(index).map_or(0, |level| *level as usize);
            places[repetition] += usize::from(index > 0);
            places[repetition + 1..].fill(0);
            if let Some(slot) = descend(&mut rows[places[0]], &leaf, &places[1..], *definition as usize) {
                *slot = values.next().unwrap();
            }
        }
        assert_eq!((places[0] + 1, values.next()), (rows.len(), None));
    }
    rows
}

fn descend<'a>(
    mut at: &'a mut Value,
    leaf: &Leaf<'_>,
    mut places: &[usize],
    mut levels: usize,
) -> Option<&'a mut Value> {
    let mut outer = None;
    for field in &leaf.path {
        levels = levels.checked_sub((!field.required).into())?;
        at = match outer.replace(&field.kind) {
            Some(Type::List(_)) => at,
            Some(Type::Map(_)) => &mut at[usize::from(!field.required)],
            _ => &mut at[&field.name],
        };
        if at.is_null() {
            *at = if field.kind.is_repeated() { json!([]) } else { json!({}) };
        }
        if field.kind.is_repeated() {
            levels = levels.checked_sub(1)?;
            let (items, place) = (at.as_array_mut().unwrap(), *places.split_off_first().unwrap());
            if place == items.len() {
                items.push(if matches!(field.kind, Type::Map(_)) { json!([null, null]) } else { Value::Null });
            }
            at = &mut items[place];
        }
    }
    Some(at)
}

fn values(values: Values, primitive: Primitive) -> Vec<Value> {
    match values {
        Values::Boolean(all) => all.into_iter().map(Value::from).collect(),
        Values::Int(all) => all.into_iter().map(Value::from).collect(),
        Values::Long(all) => all.into_iter().map(Value::from).collect(),
        Values::Float(all) => all.into_iter().map(Value::from).collect(),
        Values::Double(all) => all.into_iter().map(Value::from).collect(),
        Values::Bytes { data, ends } => {
            let all = [0].iter().chain(&ends).zip(&ends).map(|(start, end)| &data[*start as usize..*end as usize]);
            assert!(primitive == Primitive::Binary || all.clone().all(|text| str::from_utf8(text).is_ok()));
            all.map(|bytes| String::from_utf8_lossy(bytes).into()).collect()
        }
        Values::Fixed { data, length } => {
            let digits = |bytes: &[u8]| {
                bytes[1..].iter().fold(i128::from(bytes[0] as i8), |high, byte| high << 8 | i128::from(*byte))
            };
            data.chunks(length).map(|bytes| digits(bytes).to_string().into()).collect()
        }
    }
}
