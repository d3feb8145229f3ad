//! The form of a type in Iceberg's metadata (appendix C of the specification).

use std::fmt;

use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Visitor};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::names::{ELEMENT, MAP_KEY, MAP_VALUE};
use super::{Field, Primitive, Type};

impl Serialize for Type {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let name = match self {
            Self::Primitive(primitive) => return to.collect_str(primitive),
            Self::Struct(_) => "struct",
            Self::List(_) => "list",
            Self::Map(_) => "map",
        };
        let mut object = to.serialize_map(None)?;
        object.serialize_entry("type", name)?;
        if let Self::Struct(fields) = self {
            object.serialize_entry("fields", fields)?;
            return object.end();
        }
        for Field { id, name, required, kind, .. } in self.children() {
            object.serialize_entry(&format!("{name}-id"), id)?;
            object.serialize_entry(name, kind)?;
            if name != MAP_KEY {
                object.serialize_entry(&format!("{name}-required"), required)?;
            }
        }
        object.end()
    }
}

impl<'de> Deserialize<'de> for Type {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(TypeVisitor)
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Nested {
    r#type: String,
    fields: Option<Vec<Field>>,
    element_id: Option<i32>,
    element: Option<Type>,
    element_required: Option<bool>,
    key_id: Option<i32>,
    key: Option<Type>,
    value_id: Option<i32>,
    value: Option<Type>,
    value_required: Option<bool>,
}

impl Nested {
    fn into_type(self) -> Option<Type> {
        let part = |id, name, kind, required| Field { required, ..Field::optional(id, name, kind) };
        Some(match self.r#type.as_str() {
            "struct" => Type::Struct(self.fields?),
            "list" => Type::List(part(self.element_id?, ELEMENT, self.element?, self.element_required?).into()),
            "map" => Type::Map(Box::new([
                part(self.key_id?, MAP_KEY, self.key?, true),
                part(self.value_id?, MAP_VALUE, self.value?, self.value_required?),
            ])),
            _ => return None,
        })
    }
}

struct TypeVisitor;

impl<'de> Visitor<'de> for TypeVisitor {
    type Value = Type;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the type of a column")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Type, E> {
        let unknown = || E::custom(format!("Iceberg's format 2 has no type {text:.60}"));
        Primitive::parse(text).map(Type::Primitive).ok_or_else(unknown)
    }

    fn visit_map<A: MapAccess<'de>>(self, from: A) -> Result<Type, A::Error> {
        let nested = Nested::deserialize(MapAccessDeserializer::new(from))?;
        nested.into_type().ok_or_else(|| Error::custom("a type is not a complete struct, list or map"))
    }
}
