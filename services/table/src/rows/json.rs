//! Reads masked JSON into a row. A field's column decides how it is read; a new field gets a column for its first value.
//!
//! `null`, `[]` and `{}` tell no type, and so make no column. Any value but `null` that fits no column goes into `_rest`.
//! The depth of the columns bounds the recursion.

use weir_json::Json;
use weir_schema::shape::Value;

use super::literals;
use super::misfits::{Misfit, is_number};
use super::row::{Bypass, Row};
use super::scanner::Scanner;
use super::times::Moment;
use super::tree::{Kind, Origin, ROW, source_of};
use crate::entry::BadRecord;
use crate::types::{Primitive, names};

/// The most inferred fields of an inner object. One whose keys are data must not use up the columns of the whole table.
pub const MAX_INNER_FIELDS: usize = 300;
const STRING: Kind = Kind::Primitive(Primitive::String);

/// Reads an object into the outermost columns.
pub(super) fn read_object(row: &mut Row<'_>, json: &[u8], unescaped: &mut String) -> Result<(), BadRecord> {
    read(row, json, unescaped, |reader| reader.object(ROW))
}

/// Reads any value into a column.
pub(super) fn read_value(row: &mut Row<'_>, node: usize, json: &[u8]) -> Result<(), BadRecord> {
    read(row, json, &mut String::new(), |reader| reader.value(node))
}

/// Reads any value into a field of the struct `parent`, which need not have a column.
pub(super) fn read_field(row: &mut Row<'_>, parent: usize, source: &str, json: &[u8]) -> Result<(), BadRecord> {
    read(row, json, &mut String::new(), |reader| match reader.row.tree.child(parent, source) {
        Some(node) => reader.value(node),
        None => reader.new_field(parent, source),
    })
}

#[inline]
fn read(
    row: &mut Row<'_>,
    json: &[u8],
    unescaped: &mut String,
    part: impl FnOnce(&mut Reader<'_, '_>) -> Result<(), BadRecord>,
) -> Result<(), BadRecord> {
    let mut reader = Reader { row, scanner: Scanner::new(json, unescaped)? };
    part(&mut reader)?;
    reader.scanner.finish()
}

struct Reader<'a, 'r> {
    row: &'a mut Row<'r>,
    scanner: Scanner<'a>,
}

impl Reader<'_, '_> {
    fn value(&mut self, node: usize) -> Result<(), BadRecord> {
        use Primitive::{
            Binary, Boolean, Date, Decimal, Double, Float, Int, Long, String, Time, Timestamp, Timestamptz, Uuid,
        };
        let first = self.scanner.peek();
        let start = self.scanner.position();
        let mut is_exact = true;
        let value = match (first, self.row.tree[node].kind) {
            (b'"', Kind::Text) => {
                let text = self.scanner.string()?.as_bytes();
                // The cell of the string `"1"` is also that of the number.
                is_exact = Json::parse(text).is_none();
                Some(Value::Text(text))
            }
            (b'"', Kind::Primitive(String | Binary | Uuid)) => Some(Value::Text(self.scanner.string()?.as_bytes())),
            (b'"', Kind::Primitive(column @ (Date | Time | Timestamp | Timestamptz))) => {
                let moment = Moment::parse(self.scanner.string()?).and_then(|moment| moment.for_column(column));
                is_exact = moment.as_ref().is_some_and(|moment| moment.is_exact);
                moment.map(|moment| Value::Integer(moment.value))
            }
            (b'-' | b'0'..=b'9', Kind::Primitive(column @ (Int | Long | Float | Double | Decimal { .. }))) => {
                let number = self.scanner.number()?;
                let value = literals::number(number, column);
                is_exact = value.is_some_and(|value| !literals::is_rounded(number, column, value));
                value
            }
            (b't', Kind::Primitive(Boolean)) if self.scanner.take("true") => Some(Value::Boolean(true)),
            (b'f', Kind::Primitive(Boolean)) if self.scanner.take("false") => Some(Value::Boolean(false)),
            (first, Kind::Text | Kind::Json) if first != b'n' => Some(Value::Text(self.scanner.any()?.as_bytes())),
            (first, kind) => return self.nested_or_null(node, first, kind),
        };
        if let Some(value) = value
            && self.row.try_put(node, value)?
        {
            return if is_exact { Ok(()) } else { self.keep_original(node, start) };
        }
        self.scanner.go_back(start);
        self.misfit(node)
    }

    fn nested_or_null(&mut self, node: usize, first: u8, kind: Kind) -> Result<(), BadRecord> {
        // The last of several members with one name counts, as for most readers.
        self.row.clear(node);
        match (first, kind) {
            (b'{', Kind::Struct) => self.object(node),
            (b'{', Kind::Map) if self.takes_entries(node) => self.map(node),
            (b'[', Kind::List) => self.array(node),
            _ if self.scanner.take("null") => Ok(()),
            _ if let Some(empty) = self.scanner.take_empty() => {
                self.row.note(Misfit::Empty { node });
                self.row.keep(node, empty)
            }
            _ => self.misfit(node),
        }
    }

    fn takes_entries(&self, map: usize) -> bool {
        let key = self.row.tree[map].children[0];
        self.row.bypass < Bypass::Maps && self.row.tree[key].kind.primitive() == Some(Primitive::String)
    }

    /// Keeps the value from `start` in `_rest` too, because its column has only the nearest value that it can hold.
    #[cold]
    fn keep_original(&mut self, node: usize, start: usize) -> Result<(), BadRecord> {
        self.scanner.go_back(start);
        self.row.keep(node, self.scanner.any()?)
    }

    /// Takes a value that is not of its column's type.
    #[cold]
    fn misfit(&mut self, node: usize) -> Result<(), BadRecord> {
        self.row.clear(node);
        let column = &self.row.tree[node];
        let found = kind_of_next(&mut self.scanner, &column.source)?;
        let json = self.scanner.any()?;
        if column.kind == STRING && found.primitive().is_some() {
            self.row.note(Misfit::AsText { node, found });
            return self.row.put(node, Value::Text(json.as_bytes()));
        }
        // Amounts often travel as strings, to be safe from rounding.
        if column.origin == Origin::Declared
            && is_number(column.kind)
            && let Some((value, is_rounded)) = column.kind.primitive().and_then(|column| quoted_number(json, column))
            && self.row.try_put(node, value)?
        {
            return if is_rounded { self.row.keep(node, json) } else { Ok(()) };
        }
        self.row.note(Misfit::Kept { node, found });
        self.row.keep(node, json)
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
        if self.scanner.take("null") {
            return Ok(());
        }
        if self.row.tree.is_dropped(parent, source) {
            return self.scanner.any().map(drop);
        }
        if let Some(empty) = self.scanner.take_empty() {
            return self.row.keep_untyped(parent, source, empty);
        }
        if parent == ROW || self.row.tree[parent].children.len() < MAX_INNER_FIELDS {
            let start = self.scanner.position();
            let mark = self.row.tree.mark();
            let misfits = self.row.misfit_mark();
            self.new_column(parent, source)?;
            if self.row.tree.has_leaf_since(mark) {
                return Ok(());
            }
            self.row.go_back(mark);
            self.scanner.go_back(start);
            if self.row.misfit_mark() == misfits {
                return self.row.keep_untyped(parent, source, self.scanner.any()?);
            }
            // Without the columns around them, its parts in `_rest` would not tell arrays from objects.
            self.row.forget_misfits(misfits);
        }
        self.row.keep_field(parent, source, self.scanner.any()?)
    }

    fn new_column(&mut self, parent: usize, source: &str) -> Result<(), BadRecord> {
        let outer = &self.row.tree[parent];
        let kind = kind_of_next(&mut self.scanner, if outer.kind == Kind::List { &outer.source } else { source })?;
        let Some(node) = self.row.tree.infer(parent, source, kind) else {
            // The new field around this value gets no leaf, and so is kept as a whole.
            self.row.note(Misfit::NoColumn { parent });
            return self.scanner.any().map(drop);
        };
        self.row.follow_tree();
        self.value(node)
    }
}

/// The type of a new column for the next value, which belongs to `field` and is not null. The scanner stays before it.
fn kind_of_next(scanner: &mut Scanner<'_>, field: &str) -> Result<Kind, BadRecord> {
    let first = scanner.peek();
    let start = scanner.position();
    let kind = match first {
        b'{' => Kind::Struct,
        b'[' => Kind::List,
        b'"' => match Moment::parse(scanner.string()?) {
            // `01:30:00` is as often a duration as a time of day.
            None | Some(Moment { column: Primitive::Time, .. }) => STRING,
            Some(moment) => Kind::Primitive(moment.column),
        },
        b't' | b'f' => Kind::Primitive(Primitive::Boolean),
        _ => Kind::Primitive(literals::infer(field, scanner.number()?)),
    };
    scanner.go_back(start);
    Ok(kind)
}

/// The value for a numeric column, if `json` is a string with nothing but a number, and whether it is rounded.
fn quoted_number(json: &str, column: Primitive) -> Option<(Value<'static>, bool)> {
    let text = json.strip_prefix('"')?.strip_suffix('"')?;
    let mut unescaped = String::new();
    let number = Scanner::new(text.as_bytes(), &mut unescaped).ok()?.number().ok()?;
    let value = literals::number(number, column).filter(|_| number.text == text)?;
    Some((value, literals::is_rounded(number, column, value)))
}
