//! The fields of a change event in Avro or Protobuf. All other fields are skipped, and other schemas are not walked.

use std::sync::Arc;

use weir_schema::shape::{ROOT, Shape, Sink, Value, Wanted};
use weir_schema::{BadPayload, Schema, Walker};

use super::{Fields, action_of, sources};
use crate::debezium::{self, Notice};
use crate::entry::Framing;

/// The most layouts that are kept. The oldest makes room.
const MAX_LAYOUTS: usize = 16;

#[derive(Clone, Copy, PartialEq)]
enum Role {
    Skipped,
    /// A record around fields that are read.
    Outer,
    Op,
    After,
    Millis,
    Micros,
    Lsn,
    Table,
    Deleted,
    UnwrappedOp,
}

struct Layout {
    schema: Arc<Schema>,
    message: Vec<u32>,
    reading: usize,
    /// The role of each shape. `None` if the schema is not that of a change event.
    roles: Option<(Walker, Vec<Role>)>,
    notice: Option<Notice>,
}

#[derive(Default)]
pub(super) struct Layouts(Vec<Layout>);

impl Layouts {
    /// A payload that does not fit its schema has no fields. It is rejected when its row is made.
    pub(super) fn read(&mut self, Framing { schema, message, .. }: &Framing, payload: &[u8]) -> Fields {
        let reading = Walker::reading(schema, message, payload);
        let is_same = |it: &Layout| Arc::ptr_eq(&it.schema, schema) && it.message == **message && it.reading == reading;
        let place = self.0.iter().rposition(is_same).unwrap_or_else(|| {
            if self.0.len() == MAX_LAYOUTS {
                self.0.remove(0);
            }
            let walker = Walker::new(schema, message, reading).ok();
            let notice = walker
                .as_ref()
                .map(Walker::shapes)
                .and_then(|shapes| Notice::of(|| shapes[ROOT].children.iter().map(|child| &*shapes[*child].name)));
            let roles = walker.and_then(|walker| roles(walker.shapes()).map(|roles| (walker, roles)));
            self.0.push(Layout { schema: schema.clone(), message: message.to_vec(), reading, roles, notice });
            self.0.len() - 1
        });
        let Layout { roles, notice, .. } = &self.0[place];
        let Some((walker, roles)) = roles else { return Fields { notice: *notice, ..Fields::default() } };
        let mut reader = Reader { roles, fields: Fields::default() };
        walker.walk(payload, &mut reader).map(|()| reader.fields.checked(true)).unwrap_or_default()
    }
}

fn roles(shapes: &[Shape]) -> Option<Vec<Role>> {
    let field = |name: &str| debezium::field(shapes, ROOT, name);
    let of_source = |name: &str| debezium::field(shapes, field("source")?, name);
    let found = if debezium::is_envelope(shapes) {
        let mut found = vec![
            (field("op"), Role::Op),
            (field(debezium::AFTER), Role::After),
            (field("ts_ms"), Role::Millis),
            (field("ts_us"), Role::Micros),
            (field("source"), Role::Outer),
            (of_source("lsn"), Role::Lsn),
        ];
        found.extend(sources::NAMES.map(|name| (of_source(name), Role::Table)));
        found
    } else {
        vec![(field("__deleted"), Role::Deleted), (field("__op"), Role::UnwrappedOp)]
    };
    let mut roles = vec![Role::Skipped; shapes.len()];
    roles[ROOT] = Role::Outer;
    for (shape, role) in found.iter().filter_map(|(shape, role)| Some(((*shape)?, *role))) {
        roles[shape] = role;
    }
    found.iter().any(|(shape, _)| shape.is_some()).then_some(roles)
}

struct Reader<'a> {
    roles: &'a [Role],
    fields: Fields,
}

impl Sink for Reader<'_> {
    fn wanted(&self, shape: usize) -> Wanted {
        if self.roles[shape] == Role::Skipped { Wanted::Nothing } else { Wanted::Typed }
    }

    fn value(&mut self, shape: usize, value: Value<'_>) -> Result<(), BadPayload> {
        let fields = &mut self.fields;
        match (self.roles[shape], value) {
            (Role::Op, Value::Text(op)) => fields.op = action_of(op),
            (Role::After, _) => fields.has_after = true,
            (Role::Millis, Value::Integer(time)) => fields.ts_ms = Some(time),
            (Role::Micros, Value::Integer(time)) => fields.ts_us = Some(time),
            (Role::Lsn, Value::Integer(lsn)) => fields.lsn = Some(lsn),
            (Role::Table, Value::Text(name)) => fields.table.add(name),
            (Role::Deleted, Value::Text(b"true") | Value::Boolean(true)) | (Role::UnwrappedOp, Value::Text(b"d")) => {
                fields.is_deleted = true;
            }
            _ => {}
        }
        Ok(())
    }

    fn begin(&mut self, shape: usize) -> Result<(), BadPayload> {
        self.fields.has_after |= self.roles[shape] == Role::After;
        Ok(())
    }

    fn item(&mut self, _: usize) -> Result<(), BadPayload> {
        Ok(())
    }

    fn entry(&mut self, _: usize, _: Value<'_>) -> Result<bool, BadPayload> {
        Ok(false)
    }

    /// Keeps Protobuf's defaults away: an absent time is not 1970.
    fn has(&self, _: usize) -> bool {
        true
    }

    fn clear(&mut self, _: usize) {}
}
