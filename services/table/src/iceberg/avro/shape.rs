//! An Avro schema, reduced to the layout of its values and the ids of its fields.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

use super::Unreadable;

const MAX_TEXT_BYTES: usize = 256 << 10;
/// Iceberg's schemas have about ten. Names can chain types more deeply than their text is nested.
const MAX_NAMED_TYPES: usize = 64;

#[derive(Clone)]
pub(crate) enum Shape {
    Null,
    /// An int, a long or an enum.
    Number,
    /// Bytes or a string.
    Bytes,
    /// A boolean, a float, a double or a fixed type, by its length.
    Fixed(usize),
    Array(Arc<Shape>),
    Union(Arc<[Shape]>),
    /// A field without an id has [`NO_ID`].
    Record(Arc<[(i32, Shape)]>),
}

const NO_ID: i32 = -1;

impl Shape {
    pub(crate) fn parse(text: &[u8]) -> Result<Self, Unreadable> {
        if text.len() > MAX_TEXT_BYTES {
            return Err(Unreadable::TooLarge);
        }
        let shape = serde_json::from_slice(text).ok().and_then(|text| resolve(&text, &mut HashMap::new()));
        shape.ok_or(Unreadable::Malformed("schema"))
    }
}

/// A name is known only after its definition, so no shape contains itself.
fn resolve<'a>(text: &'a Text, named: &mut HashMap<&'a str, Shape>) -> Option<Shape> {
    let object = match text {
        Text::Name(name) => return by_name(name, named),
        Text::Union(all) => return all.iter().map(|it| resolve(it, named)).collect::<Option<_>>().map(Shape::Union),
        Text::Object(object) => object,
    };
    let shape = match object.r#type.as_str() {
        "array" => return Some(Shape::Array(resolve(object.items.as_ref()?, named)?.into())),
        "map" => {
            let pair = [(NO_ID, Shape::Bytes), (NO_ID, resolve(object.values.as_ref()?, named)?)];
            return Some(Shape::Array(Shape::Record(pair.into()).into()));
        }
        "record" => {
            let field = |field: &'a Field| Some((field.id.unwrap_or(NO_ID), resolve(&field.r#type, named)?));
            Shape::Record(object.fields.as_ref()?.iter().map(field).collect::<Option<_>>()?)
        }
        "fixed" => Shape::Fixed(object.size?),
        "enum" => Shape::Number,
        name => return by_name(name, named),
    };
    named.entry(object.name.as_ref()?.rsplit('.').next()?).or_insert_with(|| shape.clone());
    (named.len() <= MAX_NAMED_TYPES).then_some(shape)
}

fn by_name(name: &str, named: &HashMap<&str, Shape>) -> Option<Shape> {
    Some(match name {
        "null" => Shape::Null,
        "int" | "long" => Shape::Number,
        "bytes" | "string" => Shape::Bytes,
        "boolean" => Shape::Fixed(1),
        "float" => Shape::Fixed(4),
        "double" => Shape::Fixed(8),
        _ => named.get(name.rsplit('.').next()?)?.clone(),
    })
}

enum Text {
    Name(String),
    Union(Vec<Text>),
    Object(Box<Object>),
}

#[derive(Deserialize)]
struct Object {
    r#type: String,
    name: Option<String>,
    fields: Option<Vec<Field>>,
    items: Option<Text>,
    values: Option<Text>,
    size: Option<usize>,
}

#[derive(Deserialize)]
struct Field {
    r#type: Text,
    #[serde(rename = "field-id")]
    id: Option<i32>,
}

// An untagged enum would try each variant at each level, which takes exponential time on a malformed text.
impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(TextVisitor)
    }
}

struct TextVisitor;

impl<'de> Visitor<'de> for TextVisitor {
    type Value = Text;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an Avro type")
    }

    fn visit_str<E>(self, name: &str) -> Result<Text, E> {
        Ok(Text::Name(name.into()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, from: A) -> Result<Text, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(from)).map(Text::Union)
    }

    fn visit_map<A: MapAccess<'de>>(self, from: A) -> Result<Text, A::Error> {
        Box::deserialize(MapAccessDeserializer::new(from)).map(Text::Object)
    }
}
