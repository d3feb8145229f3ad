//! The fields of a key whose text depends on the converter or on the column's scale: decimals and bytes.

use base64::prelude::{BASE64_STANDARD, Engine};
use weir_json::{Json, Kind};
use weir_schema::shape::{Form, ROOT};
use weir_schema::{Format, Logical, Walker};

use crate::connect::Wrapper;
use crate::debezium;
use crate::entry::Framing;
use crate::rows::{Encoding, decimal};

/// The declared types of a key's outermost fields.
pub(super) enum KeyFields<'a> {
    Connect(Json<'a>),
    Registered(&'a Framing),
    Unknown,
}

impl<'a> KeyFields<'a> {
    pub(super) fn of(framing: Option<&'a Framing>, wrapper: Option<Wrapper<'a>>) -> Self {
        match (framing.filter(|framing| framing.schema.format() != Format::Json), wrapper) {
            (Some(framing), _) => Self::Registered(framing),
            (None, Some(wrapper)) if wrapper.schema.text().contains("Decimal") => Self::Connect(wrapper.schema),
            _ => Self::Unknown,
        }
    }

    /// The JSON of a decimal as a number, or of Avro's bytes as base64. `None` for any other field.
    pub(super) fn decoded(&self, name: Json<'_>, value: Json<'_>) -> Option<String> {
        if matches!(self, Self::Unknown) || !matches!(value.kind(), Kind::String | Kind::Object) {
            return None;
        }
        let name = name.as_str()?;
        let (logical, encoding) = match self {
            Self::Unknown => return None,
            Self::Connect(schema) => {
                let is_named = |field: &Json<'_>| field.get("field").and_then(Json::as_str).as_ref() == Some(&name);
                let field = schema.get("fields")?.items().find(is_named)?;
                let parameter = |name: &str| field.get("parameters")?.get(name)?.as_str()?.parse().ok();
                (Logical::named(&field.get("name")?.as_str()?, parameter), Encoding::Base64)
            }
            Self::Registered(Framing { schema, message, .. }) => {
                let is_avro = schema.format() == Format::Avro;
                if !is_avro && value.kind() == Kind::String {
                    return None;
                }
                let walker = Walker::new(schema, message, Walker::reading(schema, message, &[])).ok()?;
                let shape = &walker.shapes()[debezium::field(walker.shapes(), ROOT, &name)?];
                if shape.form == Form::Bytes && shape.logical.is_none() {
                    let bytes: Vec<_> = value.as_str()?.chars().map(u8::try_from).collect::<Result<_, _>>().ok()?;
                    return Some(format!("\"{}\"", BASE64_STANDARD.encode(bytes)));
                }
                (shape.logical, if is_avro { Encoding::Latin1 } else { Encoding::Base64 })
            }
        };
        let Some(Logical::Decimal { scale, .. }) = logical else { return None };
        decimal(value, scale, encoding)
    }
}
