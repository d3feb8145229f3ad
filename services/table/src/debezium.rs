//! The rule that tells the envelope of Debezium's change events from other values, in every format.
//!
//! A mirror keeps only `after` of an envelope, and deletes rows by its `op`. An application's own records can have these
//! names too, so a value counts only if it has `source.connector`, or no field that Debezium does not write. Masks use a
//! wider rule, since they fail closed.
//!
//! A connector also sends *notices*, which concern no row. They too count only with no field that Debezium does not write.

use weir_schema::shape::{Form, ROOT, Shape};

/// The field with the new row.
pub(crate) const AFTER: &str = "after";

/// The only field of a heartbeat's key.
pub(crate) const SERVER_NAME: &str = "serverName";

/// The fields that each kind of notice must have, and those that it may have.
const NOTICES: [(Notice, &[&str], &[&str]); 3] = [
    (Notice::Heartbeat, &["ts_ms"], &[]),
    (Notice::Transaction, &["status", "id", "event_count", "data_collections"], &["ts_ms"]),
    (Notice::SchemaChange, &["source", "databaseName", "ddl"], &["schemaName", "tableChanges", "ts_ms"]),
];

/// A record of a connector that concerns no row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notice {
    /// Its value is only a time, so its key must confirm it.
    Heartbeat,
    /// The beginning or the end of a transaction.
    Transaction,
    /// A statement that has changed a table.
    SchemaChange,
}

impl Notice {
    /// Whether Debezium writes an outermost field of this name into it.
    pub fn may_have(self, name: &str) -> bool {
        NOTICES
            .iter()
            .any(|(it, required, optional)| *it == self && (required.contains(&name) || optional.contains(&name)))
    }

    /// The notice whose outermost fields have the `names`.
    pub(crate) fn of<'a, I: Iterator<Item = &'a str>>(names: impl Fn() -> I) -> Option<Self> {
        let fits = |required: &[&str], optional: &[&str]| {
            names().all(|name| required.contains(&name) || optional.contains(&name))
                && required.iter().all(|wanted| names().any(|name| name == *wanted))
        };
        NOTICES.iter().find(|(_, required, optional)| fits(required, optional)).map(|(notice, ..)| *notice)
    }
}

/// The outermost fields of a value or a schema, as far as the rule needs them.
#[derive(Default)]
pub struct Outline {
    /// Whether `source` has the field `connector`.
    pub(crate) has_connector: bool,
    has_op: bool,
    has_row: bool,
    has_other_field: bool,
}

impl Outline {
    /// An outline without fields, of a value that has `source.connector` or not.
    pub fn new(has_connector: bool) -> Self {
        Self { has_connector, ..Self::default() }
    }

    /// Adds a field. A null may be a struct.
    pub fn add(&mut self, name: &str, may_be_struct: bool) {
        match name {
            "op" => self.has_op = true,
            "before" | AFTER if may_be_struct => self.has_row = true,
            "source" | "transaction" if may_be_struct => {}
            "ts_ms" | "ts_us" | "ts_ns" => {}
            _ => self.has_other_field = true,
        }
    }

    /// Whether the fields are those of an envelope. A change event also needs one of Debezium's codes in `op`.
    pub fn is_envelope(&self) -> bool {
        self.has_op && (self.has_connector || self.has_row && !self.has_other_field)
    }
}

/// Whether these are the shapes of an envelope.
pub(crate) fn is_envelope(shapes: &[Shape]) -> bool {
    let connector = field(shapes, ROOT, "source").and_then(|source| field(shapes, source, "connector"));
    let mut outline = Outline::new(connector.is_some());
    for Shape { name, form, .. } in shapes[ROOT].children.iter().map(|child| &shapes[*child]) {
        outline.add(name, matches!(form, Form::Record | Form::Null));
    }
    outline.is_envelope()
}

/// The shape of a field of the record `parent`.
pub(crate) fn field(shapes: &[Shape], parent: usize, name: &str) -> Option<usize> {
    shapes[parent].children.iter().copied().find(|child| shapes[*child].name == name)
}
