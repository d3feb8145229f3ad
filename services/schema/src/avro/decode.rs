//! Turns a payload into JSON.
//!
//! | type | JSON |
//! |---|---|
//! | long | a number with all its digits |
//! | float, double | a number, or `"NaN"`, `"Infinity"`, `"-Infinity"` |
//! | bytes, fixed | a string with one character from U+0000 to U+00FF for each byte |
//! | decimal | plain: a number with all its digits; tagged: its bytes |
//! | uuid of fixed size | shown: its text; else its bytes |
//! | other logical types | as their underlying types |
//! | union | plain: the value, unless it would be encoded as another branch; tagged: `null` or `{"branch":value}` |

use serde::Serialize;
use uuid::Uuid;

use super::cursor::Cursor;
use super::fault::{Fault, Problem, deeper};
use super::types::{Kind, Record, Type, TypeId, Types};
use super::{AvroSchema, encode};
use crate::branched::Branched;
use crate::limits::MAX_JSON_BYTES;
use crate::terms::JsonStyle;

/// The most branches that are searched for a second record. In a larger union, a record always gets its name.
const MAX_SEARCHED_BRANCHES: usize = 32;

pub(super) fn decode<'a>(
    schema: &'a AvroSchema,
    payload: &'a [u8],
    style: JsonStyle,
    json: &mut Vec<u8>,
) -> Result<(), Fault<'a>> {
    Decoder::new(&schema.types, style, encode::steps_for(payload.len()), json).payload(schema, payload)
}

/// `None` if the payload does not fit.
pub(crate) fn branched(schema: &AvroSchema, payload: &[u8]) -> Option<Branched> {
    let mut json = Vec::new();
    let mut decoder = Decoder::new(&schema.types, JsonStyle::Shown, 0, &mut json);
    decoder.taken = Some(Vec::new());
    decoder.payload(schema, payload).ok()?;
    let branches = decoder.taken?;
    Some(Branched { json, branches })
}

/// Whether the bare style writes `name` around a record of some union.
pub(super) fn has_branch(types: &Types, name: &str) -> bool {
    let has_name = |id: TypeId| types[id].named.as_ref().is_some_and(|named| named.name.is(name));
    types.unions().any(|branches| branches.iter().any(|id| has_name(*id) && needs_name(types, branches, *id)))
}

/// Records with the same fields, such as events, differ only in their names.
fn needs_name(types: &Types, branches: &[TypeId], id: TypeId) -> bool {
    let is_record = |id: TypeId| matches!(types[id].kind, Kind::Record(_));
    is_record(id)
        && (branches.len() > MAX_SEARCHED_BRANCHES || branches.iter().any(|other| *other != id && is_record(*other)))
}

/// Whether the first key of a written `object` is the tag of `branch`. A tag needs no escapes.
fn begins_with_tag(object: &[u8], branch: &Type) -> bool {
    let key = object.strip_prefix(b"{\"").and_then(|rest| rest.split(|byte| *byte == b'"').next());
    key.and_then(|key| str::from_utf8(key).ok()).is_some_and(|key| branch.has_tag(key))
}

/// Appends the next value of `cursor` in the bare style.
pub(super) fn part<'a>(
    types: &'a Types,
    id: TypeId,
    cursor: &mut Cursor<'a>,
    json: &mut Vec<u8>,
) -> Result<(), Fault<'a>> {
    Decoder::new(types, JsonStyle::Bare, 0, json).value(id, cursor, 0)
}

struct Decoder<'a, 'j> {
    types: &'a Types,
    style: JsonStyle,
    json: &'j mut Vec<u8>,
    max_length: usize,
    /// The work that is left for trying plain values on the encoder. Without it, a value in doubt gets its branch's name.
    steps_left: usize,
    /// The branches for a [`Branched`], if the caller wants them.
    taken: Option<Vec<(usize, usize)>>,
}

impl<'a, 'j> Decoder<'a, 'j> {
    fn new(types: &'a Types, style: JsonStyle, steps_left: usize, json: &'j mut Vec<u8>) -> Self {
        let max_length = json.len() + MAX_JSON_BYTES;
        Self { types, style, json, max_length, steps_left, taken: None }
    }

    fn payload(&mut self, schema: &'a AvroSchema, payload: &'a [u8]) -> Result<(), Fault<'a>> {
        if schema.is_raw() {
            self.bytes(&schema.types[schema.root], payload)?;
            return self.check_room(0);
        }
        let mut cursor = Cursor::new(payload);
        self.value(schema.root, &mut cursor, 0)?;
        cursor.finish()
    }

    fn value(&mut self, id: TypeId, cursor: &mut Cursor<'a>, depth: usize) -> Result<(), Fault<'a>> {
        let node = &self.types[id];
        match &node.kind {
            Kind::Null => self.json.extend_from_slice(b"null"),
            Kind::Boolean => self.write(cursor.boolean()?),
            Kind::Int => self.write(cursor.int()?),
            Kind::Long => self.write(cursor.long()?),
            Kind::Float => self.real(f32::from_le_bytes(cursor.array()?)),
            Kind::Double => self.real(f64::from_le_bytes(cursor.array()?)),
            Kind::Bytes => self.bytes(node, cursor.bytes()?)?,
            Kind::String => self.string(cursor.string()?)?,
            Kind::Fixed(size) => self.bytes(node, cursor.take(*size)?)?,
            Kind::Enum(choices) => self.string(cursor.one_of(&choices.symbols)?)?,
            Kind::Union(branches) => self.branch(branches, cursor, depth)?,
            Kind::Array(item) => self.array(*item, cursor, deeper(depth)?)?,
            Kind::Map(value) => self.map(*value, cursor, deeper(depth)?)?,
            Kind::Record(record) => self.record(record, cursor, deeper(depth)?)?,
        }
        self.check_room(0)
    }

    fn branch(&mut self, branches: &'a [TypeId], cursor: &mut Cursor<'a>, depth: usize) -> Result<(), Fault<'a>> {
        let index = cursor.index_below(branches.len())?;
        let id = branches[index];
        let node = &self.types[id];
        let start = self.json.len();
        if matches!(node.kind, Kind::Null) {
            return self.value(id, cursor, depth);
        }
        if self.style == JsonStyle::Tagged || needs_name(self.types, branches, id) {
            self.open_tag(node);
            self.value(id, cursor, depth)?;
        } else {
            if let Some(taken) = &mut self.taken {
                taken.push((start, index));
            }
            self.value(id, cursor, depth)?;
            if self.style != JsonStyle::Plain || self.keeps_branch(branches, id, start) {
                return Ok(());
            }
            let value = self.json.split_off(start);
            self.open_tag(node);
            self.json.extend(value);
        }
        self.json.push(b'}');
        Ok(())
    }

    fn open_tag(&mut self, branch: &Type) {
        self.json.push(b'{');
        self.write(format_args!("{branch}"));
        self.json.push(b':');
    }

    /// Whether the value from `start` on would be encoded as the branch `id` again. Most unions need no trial for that.
    fn keeps_branch(&mut self, branches: &[TypeId], id: TypeId, start: usize) -> bool {
        let json = &self.json[start..];
        let is_rival = |other: &TypeId| match (json[0], &self.types[*other]) {
            (b'{', other) if begins_with_tag(json, other) => true,
            _ if *other == id => false,
            (b'{', other) => matches!(other.kind, Kind::Record(_) | Kind::Map(_)),
            (_, other) => {
                !matches!(other.kind, Kind::Null | Kind::Boolean | Kind::Array(_) | Kind::Map(_) | Kind::Record(_))
            }
        };
        if matches!(json[0], b'[' | b't' | b'f')
            || (branches.len() <= MAX_SEARCHED_BRANCHES && !branches.iter().any(is_rival))
        {
            return true;
        }
        self.steps_left > 0
            && encode::keeps_branch(self.types, branches, id, &String::from_utf8_lossy(json), &mut self.steps_left)
    }

    fn array(&mut self, item: TypeId, cursor: &mut Cursor<'a>, depth: usize) -> Result<(), Fault<'a>> {
        self.json.push(b'[');
        cursor.items(|cursor| {
            self.separate();
            self.value(item, cursor, depth)
        })?;
        self.json.push(b']');
        Ok(())
    }

    fn map(&mut self, value: TypeId, cursor: &mut Cursor<'a>, depth: usize) -> Result<(), Fault<'a>> {
        self.json.push(b'{');
        cursor.items(|cursor| {
            self.key(cursor.string()?)?;
            self.value(value, cursor, depth)
        })?;
        self.json.push(b'}');
        Ok(())
    }

    fn record(&mut self, record: &'a Record, cursor: &mut Cursor<'a>, depth: usize) -> Result<(), Fault<'a>> {
        cursor.count(record.fields.len() as u64)?;
        self.json.push(b'{');
        for field in &record.fields {
            self.key(&field.name)?;
            self.value(field.type_id, cursor, depth).map_err(|fault| fault.within(&field.name))?;
        }
        self.json.push(b'}');
        Ok(())
    }

    fn real(&mut self, number: impl Into<f64> + Serialize + Copy) {
        match number.into() {
            f64::INFINITY => self.write("Infinity"),
            f64::NEG_INFINITY => self.write("-Infinity"),
            wide if wide.is_nan() => self.write("NaN"),
            _ => self.write(number),
        }
    }

    fn bytes(&mut self, node: &Type, bytes: &[u8]) -> Result<(), Fault<'a>> {
        if self.style == JsonStyle::Shown
            && node.is_fixed_uuid()
            && let Ok(uuid) = Uuid::from_slice(bytes)
        {
            self.write(format_args!("{uuid}"));
            return Ok(());
        }
        if self.style != JsonStyle::Tagged
            && let Some(number) = node.decimal.and_then(|decimal| decimal.to_number(bytes))
        {
            self.json.extend_from_slice(number.as_bytes());
            return Ok(());
        }
        self.json.push(b'"');
        for &byte in bytes {
            // All bytes of a decimal are escaped, so that they cannot be mistaken for its digits.
            if node.decimal.is_none() && matches!(byte, b' '..=b'~') && !matches!(byte, b'"' | b'\\') {
                self.json.push(byte);
            } else {
                let hex = |digit: u8| b"0123456789abcdef"[usize::from(digit)];
                self.json.extend_from_slice(&[b'\\', b'u', b'0', b'0', hex(byte >> 4), hex(byte & 0xf)]);
            }
            self.check_room(0)?;
        }
        self.json.push(b'"');
        Ok(())
    }

    fn key(&mut self, key: &str) -> Result<(), Fault<'a>> {
        self.separate();
        self.string(key)?;
        self.json.push(b':');
        Ok(())
    }

    fn string(&mut self, text: &str) -> Result<(), Fault<'a>> {
        self.check_room(text.len())?;
        self.write(text);
        Ok(())
    }

    /// Writes a comma, unless an array or object has just begun.
    fn separate(&mut self) {
        if !matches!(self.json.last(), Some(b'[' | b'{')) {
            self.json.push(b',');
        }
    }

    fn write(&mut self, scalar: impl Serialize) {
        serde_json::to_writer(&mut *self.json, &scalar).expect("a scalar can be written to memory");
    }

    fn check_room(&self, more_bytes: usize) -> Result<(), Fault<'a>> {
        if self.json.len() + more_bytes > self.max_length { Err(Problem::TooLarge.into()) } else { Ok(()) }
    }
}
