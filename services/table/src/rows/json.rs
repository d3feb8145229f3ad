//! Reads masked JSON into a row. A field's column decides how it is read; a new field gets a column for its first value.
//!
//! `null`, `[]` and `{}` tell no type, and so make no column. The depth of the columns bounds the recursion.

use weir_schema::shape::Value;

use super::literals;
use super::row::Row;
use super::scanner::Scanner;
use super::tree::{Kind, ROW, source_of};
use crate::entry::BadRecord;
use crate::types::{Primitive, names};

/// The most inferred fields of an inner object. One whose keys are data must not use up the columns of the whole table.
const MAX_INNER_FIELDS: usize = 300;
/// The start of a value from Kafka Connect's `JsonConverter`, and its field that describes the payload.
const CONNECT_OPENING: &[u8] = br#"{"schema":{"type":"struct","fields":["#;
const CONNECT_SCHEMA: &str = "schema";

/// Reads an object into the outermost columns, or any value into the column of `field`.
pub(super) fn read(
    row: &mut Row<'_>,
    json: &[u8],
    field: Option<&str>,
    unescaped: &mut String,
) -> Result<(), BadRecord> {
    let opening = json.iter().filter(|byte| !byte.is_ascii_whitespace()).take(CONNECT_OPENING.len());
    if field.is_none() && opening.eq(CONNECT_OPENING) {
        keep_connect_schema_as_text(row)?;
    }
    let mut reader = Reader { row, scanner: Scanner::new(json, unescaped)? };
    match field {
        None => reader.object(ROW)?,
        Some(field) if let Some(node) = reader.row.tree.child(ROW, field) => reader.value(node)?,
        Some(field) => reader.new_field(ROW, field)?,
    }
    reader.scanner.finish()
}

/// Such a schema lists defaults of all types under one name, which no inferred column could hold.
fn keep_connect_schema_as_text(row: &mut Row<'_>) -> Result<(), BadRecord> {
    let node = row.tree.child(ROW, CONNECT_SCHEMA).map_or_else(|| row.tree.add(ROW, CONNECT_SCHEMA, Kind::Text), Ok)?;
    if row.tree[node].kind == Kind::Primitive(Primitive::String) {
        row.tree.widen(node, Kind::Text);
    }
    row.follow_tree();
    Ok(())
}

struct Reader<'a, 'r> {
    row: &'a mut Row<'r>,
    scanner: Scanner<'a>,
}

impl Reader<'_, '_> {
    fn value(&mut self, node: usize) -> Result<(), BadRecord> {
        use Primitive::{
            Binary, Boolean, Date, Decimal, Double, Float, Int, Long, String, Timestamp, Timestamptz, Uuid,
        };
        let value = match (self.scanner.peek(), self.row.tree[node].kind) {
            (b'"', Kind::Text | Kind::Primitive(String | Binary | Uuid)) => {
                Some(Value::Text(self.scanner.string()?.as_bytes()))
            }
            (b'"', Kind::Primitive(Date)) => literals::date(self.scanner.string()?).map(Value::Integer),
            (b'"', Kind::Primitive(Timestamp | Timestamptz)) => {
                literals::timestamp(self.scanner.string()?).map(Value::Integer)
            }
            (b'-' | b'0'..=b'9', Kind::Primitive(column @ (Int | Long | Float | Double | Decimal { .. }))) => {
                literals::number(self.scanner.number()?, column)
            }
            (b't', Kind::Primitive(Boolean)) if self.scanner.take("true") => Some(Value::Boolean(true)),
            (b'f', Kind::Primitive(Boolean)) if self.scanner.take("false") => Some(Value::Boolean(false)),
            (first, Kind::Text) if first != b'n' => Some(Value::Text(self.scanner.any()?.as_bytes())),
            (first, kind) => return self.nested_or_null(node, first, kind),
        };
        let value = value.ok_or_else(|| self.row.misfit(node))?;
        self.row.put(node, value)
    }

    fn nested_or_null(&mut self, node: usize, first: u8, kind: Kind) -> Result<(), BadRecord> {
        // The last of several members with one name counts, as for most readers.
        self.row.clear(node);
        let found = match (first, kind) {
            (b'{', Kind::Struct) => return self.object(node),
            (b'{', Kind::Map) => return self.map(node),
            (b'[', Kind::List) => return self.array(node),
            _ if self.scanner.take_nothing() => return Ok(()),
            (b'{', _) => "object",
            (b'[', _) => "array",
            (b'"', _) => "string",
            (b't' | b'f', _) => "boolean",
            _ => "number",
        };
        self.scanner.any()?;
        Err(self.row.tree.mismatch(node, found))
    }

    fn object(&mut self, node: usize) -> Result<(), BadRecord> {
        let mut previous = None;
        self.each(node, ["{", "}"], |reader| {
            let source = source_of(node, reader.scanner.string()?);
            let Some(child) = reader.row.tree.child_after(node, previous, &source) else {
                let source = source.into_owned();
                reader.scanner.expect(":")?;
                return reader.new_field(node, &source);
            };
            previous = Some(child);
            reader.scanner.expect(":")?;
            reader.value(child)
        })
    }

    fn map(&mut self, node: usize) -> Result<(), BadRecord> {
        let [key, value] = [0, 1].map(|part| self.row.tree[node].children[part]);
        self.each(node, ["{", "}"], |reader| {
            reader.row.item(node)?;
            reader.row.put(key, Value::Text(reader.scanner.string()?.as_bytes()))?;
            reader.scanner.expect(":")?;
            reader.value(value)
        })
    }

    fn array(&mut self, node: usize) -> Result<(), BadRecord> {
        self.each(node, ["[", "]"], |reader| {
            reader.row.item(node)?;
            match reader.row.tree[node].children.first() {
                Some(&element) => reader.value(element),
                None if reader.scanner.take("null") => Ok(()),
                None => reader.new_column(node, names::ELEMENT),
            }
        })
    }

    /// Opens `node`, and calls `read` for each part between the brackets.
    #[inline]
    fn each(
        &mut self,
        node: usize,
        [opening, closing]: [&str; 2],
        mut read: impl FnMut(&mut Self) -> Result<(), BadRecord>,
    ) -> Result<(), BadRecord> {
        self.scanner.expect(opening)?;
        self.row.open(node);
        if self.scanner.take(closing) {
            return Ok(());
        }
        loop {
            read(self)?;
            if !self.scanner.take(",") {
                return self.scanner.expect(closing);
            }
        }
    }

    fn new_field(&mut self, parent: usize, source: &str) -> Result<(), BadRecord> {
        if self.scanner.take_nothing() {
            return Ok(());
        }
        if parent != ROW && self.row.tree[parent].children.len() >= MAX_INNER_FIELDS {
            let cause = format!(
                "has more than {MAX_INNER_FIELDS} different keys: send it as a list, declare it as a map in a schema, or leave it out with --omit"
            );
            return Err(self.row.tree.refusal(parent, &cause));
        }
        let mark = self.row.tree.mark();
        self.new_column(parent, source)?;
        if !self.row.tree.has_leaf_since(mark) {
            self.row.go_back(mark);
        }
        Ok(())
    }

    fn new_column(&mut self, parent: usize, source: &str) -> Result<(), BadRecord> {
        let outer = &self.row.tree[parent];
        let field = if outer.kind == Kind::List { &outer.source } else { source };
        let kind = match self.scanner.peek() {
            b'{' => Kind::Struct,
            b'[' => Kind::List,
            b'"' => Kind::Primitive(Primitive::String),
            b't' | b'f' => Kind::Primitive(Primitive::Boolean),
            _ => Kind::Primitive(literals::infer(field, self.scanner.peek_number()?)),
        };
        let node = self.row.tree.add(parent, source, kind)?;
        self.row.follow_tree();
        self.value(node)
    }
}
