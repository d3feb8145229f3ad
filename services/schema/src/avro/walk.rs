//! Gives the values of a payload to a sink, and checks it in the same pass. The depth of the shapes bounds the recursion.

use uuid::Uuid;

use super::cursor::Cursor;
use super::fault::{Fault, Problem};
use super::types::{Kind, TypeId, Types};
use super::unfold::{Step, Unit};
use super::{AvroSchema, decimal, decode, validate};
use crate::shape::{Form, ROOT, Shape, Sink, Time, Value, Wanted};
use crate::terms::{BadPayload, JsonStyle};

pub(crate) fn walk(
    schema: &AvroSchema,
    shapes: &[Shape],
    steps: &[Step],
    payload: &[u8],
    sink: &mut impl Sink,
) -> Result<(), BadPayload> {
    let mut walk = Walk { types: &schema.types, shapes, steps, sink, json: Vec::new(), refusal: None };
    let outcome = walk.payload(schema, payload);
    outcome.map_err(|fault| walk.refusal.unwrap_or_else(|| fault.into()))
}

struct Walk<'a, S> {
    types: &'a Types,
    shapes: &'a [Shape],
    steps: &'a [Step],
    sink: &'a mut S,
    json: Vec<u8>,
    /// The sink's error, while [`Problem::Refused`] ends the walk.
    refusal: Option<BadPayload>,
}

impl<'a, S: Sink> Walk<'a, S> {
    fn payload(&mut self, schema: &'a AvroSchema, payload: &'a [u8]) -> Result<(), Fault<'a>> {
        if !schema.is_raw() {
            let mut cursor = Cursor::new(payload);
            self.shape(ROOT, &mut cursor)?;
            return cursor.finish();
        }
        match self.sink.wanted(ROOT) {
            Wanted::Nothing => Ok(()),
            Wanted::Typed if self.shapes[ROOT].form != Form::Json => self.bytes(ROOT, payload),
            _ => {
                decode::decode(schema, payload, JsonStyle::Bare, &mut self.json)?;
                self.give_json(ROOT)
            }
        }
    }

    #[inline(always)]
    fn shape(&mut self, index: usize, cursor: &mut Cursor<'a>) -> Result<(), Fault<'a>> {
        let type_id = self.steps[index].type_id;
        match self.sink.wanted(index) {
            Wanted::Nothing => validate::skip(self.types, type_id, cursor, 0),
            Wanted::Typed if self.shapes[index].form != Form::Json => self.typed(index, type_id, cursor),
            _ => {
                self.json.clear();
                decode::part(self.types, type_id, cursor, &mut self.json)?;
                self.give_json(index)
            }
        }
    }

    fn typed(&mut self, index: usize, type_id: TypeId, cursor: &mut Cursor<'a>) -> Result<(), Fault<'a>> {
        let Shape { form, children, .. } = &self.shapes[index];
        match &self.types[type_id].kind {
            Kind::Null => Ok(()),
            Kind::Boolean => self.give(index, Value::Boolean(cursor.boolean()?)),
            Kind::Int => self.integer(index, cursor.int()?),
            Kind::Long => self.integer(index, cursor.long()?),
            Kind::Float => self.give(index, Value::Real(f32::from_le_bytes(cursor.array()?).into())),
            Kind::Double => self.give(index, Value::Real(f64::from_le_bytes(cursor.array()?))),
            Kind::Bytes => self.bytes(index, cursor.bytes()?),
            Kind::Fixed(size) => self.bytes(index, cursor.take(*size)?),
            Kind::String => self.give(index, Value::Text(cursor.text()?)),
            Kind::Enum(choices) => self.give(index, Value::Text(cursor.one_of(&choices.symbols)?.as_bytes())),
            Kind::Union(branches) if *form != Form::Union => self.typed(index, *cursor.one_of(branches)?, cursor),
            Kind::Union(_) => {
                let branch = *cursor.one_of(children)?;
                if self.shapes[branch].form == Form::Null {
                    return Ok(());
                }
                self.tell(|sink| sink.begin(index))?;
                self.shape(branch, cursor)
            }
            Kind::Array(_) => {
                self.tell(|sink| sink.begin(index))?;
                cursor.items(|cursor| {
                    self.tell(|sink| sink.item(index))?;
                    self.shape(children[0], cursor)
                })
            }
            Kind::Map(value) => {
                self.tell(|sink| sink.begin(index))?;
                cursor.items(|cursor| {
                    let key = Value::Text(cursor.text()?);
                    let is_wanted = self.tell(|sink| sink.entry(index, key))?;
                    if is_wanted {
                        self.shape(children[1], cursor)
                    } else {
                        validate::skip(self.types, *value, cursor, 0)
                    }
                })
            }
            Kind::Record(_) => {
                cursor.count(children.len() as u64)?;
                self.tell(|sink| sink.begin(index))?;
                for &field in children {
                    self.shape(field, cursor).map_err(|fault| fault.within(&self.shapes[field].name))?;
                }
                Ok(())
            }
        }
    }

    #[inline]
    fn integer(&mut self, index: usize, number: i64) -> Result<(), Fault<'a>> {
        let time = match (self.shapes[index].form, self.steps[index].unit) {
            (_, Unit::Millis) => Time::Millis(number),
            (_, Unit::Nanos) => Time::Nanos(number),
            (Form::Date | Form::Time | Form::Timestamp | Form::LocalTimestamp, Unit::Same) => Time::Plain(number),
            (_, Unit::Same) => return self.give(index, Value::Integer(number)),
        };
        self.tell(|sink| sink.time(index, time))
    }

    fn bytes(&mut self, index: usize, bytes: &[u8]) -> Result<(), Fault<'a>> {
        match (self.shapes[index].form, Uuid::from_slice(bytes)) {
            (Form::Decimal { .. }, _) => {
                self.give(index, Value::Decimal(decimal::narrow(bytes).ok_or(Problem::Malformed("decimal"))?))
            }
            (Form::String, Ok(uuid)) => {
                self.give(index, Value::Text(uuid.hyphenated().encode_lower(&mut Uuid::encode_buffer()).as_bytes()))
            }
            _ => self.give(index, Value::Bytes(bytes)),
        }
    }

    fn give_json(&mut self, index: usize) -> Result<(), Fault<'a>> {
        let json = std::mem::take(&mut self.json);
        if json != b"null" {
            self.give(index, Value::Text(&json))?;
        }
        self.json = json;
        Ok(())
    }

    #[inline]
    fn give(&mut self, index: usize, value: Value<'_>) -> Result<(), Fault<'a>> {
        self.tell(|sink| sink.value(index, value))
    }

    #[inline]
    fn tell<T>(&mut self, call: impl FnOnce(&mut S) -> Result<T, BadPayload>) -> Result<T, Fault<'a>> {
        call(self.sink).map_err(|refusal| {
            self.refusal = Some(refusal);
            Problem::Refused.into()
        })
    }
}
