//! The schemas that Kafka Connect's `JsonConverter` sends with each value, as shapes.
//!
//! A value that begins with a known schema, byte for byte, costs one comparison for it.

use weir_json::{Json, Kind};
use weir_schema::Logical;
use weir_schema::shape::{Form, MAX_DEPTH, MAX_SHAPES, Shape};

use super::plan::Target;
use super::plans::SHAPE_BYTES;
use crate::connect::Wrapper;

/// The most schemas, and the most memory in all of them. The oldest make room.
const MAX_SCHEMAS: usize = 64;
const MAX_BYTES: usize = 4 << 20;

#[derive(Default)]
pub(super) struct Wrappers {
    schemas: Vec<ConnectSchema>,
    size_bytes: usize,
}

pub(super) struct ConnectSchema {
    text: String,
    /// None for data without a schema.
    pub(super) shapes: Vec<Shape>,
    /// The required shapes that have a default, with its JSON.
    pub(super) defaults: Vec<(usize, String)>,
    /// `None` until it is bound.
    pub(super) targets: Option<Vec<Target>>,
    /// The shape whose fields were bound as the outermost columns.
    pub(super) content: usize,
}

impl Wrappers {
    /// Returns the schema and the payload, if `value` is a wrapper with the types of Connect.
    #[inline]
    pub(super) fn open<'a>(&mut self, value: &'a [u8]) -> Option<(&mut ConnectSchema, Json<'a>)> {
        let inside = value.trim_ascii().strip_prefix(b"{")?.trim_ascii_start();
        if !inside.starts_with(br#""schema""#) && !inside.starts_with(br#""payload""#) {
            return None;
        }
        let mut schemas = self.schemas.iter().enumerate().rev();
        let known = schemas.find_map(|(place, schema)| Some((place, schema.payload_of(inside)?)));
        let (place, payload) = known.or_else(|| {
            let Wrapper { schema, payload } = Wrapper::of(Json::parse(value)?)?;
            let place = self.schemas.iter().rposition(|known| known.text == schema.text());
            Some((place.or_else(|| self.add(schema))?, payload))
        })?;
        Some((&mut self.schemas[place], payload))
    }

    /// Forgets all targets, after columns were taken back.
    pub(super) fn unbind(&mut self) {
        self.schemas.iter_mut().for_each(|schema| schema.targets = None);
    }

    pub(super) fn size_bytes(&self) -> usize {
        self.size_bytes
    }

    fn add(&mut self, json: Json<'_>) -> Option<usize> {
        if json.kind() != Kind::Null && form_of(json) == Form::Null {
            return None;
        }
        let mut schema = ConnectSchema {
            text: json.text().to_owned(),
            shapes: Vec::new(),
            defaults: Vec::new(),
            targets: None,
            content: 0,
        };
        if json.kind() != Kind::Null {
            schema.unfold(json, "", 0);
        }
        while self.schemas.len() >= MAX_SCHEMAS || self.size_bytes > MAX_BYTES {
            self.size_bytes -= self.schemas.remove(0).size_bytes();
        }
        self.size_bytes += schema.size_bytes();
        self.schemas.push(schema);
        Some(self.schemas.len() - 1)
    }
}

impl ConnectSchema {
    /// The payload, if the text after a value's opening brace has this schema and is laid out as the converter does it.
    fn payload_of<'a>(&self, inside: &'a [u8]) -> Option<Json<'a>> {
        let after = inside.strip_prefix(br#""schema":"#)?.strip_prefix(self.text.as_bytes())?;
        Json::parse(after.strip_prefix(br#","payload":"#)?.strip_suffix(b"}")?)
    }

    fn size_bytes(&self) -> usize {
        self.text.len() + self.shapes.len() * SHAPE_BYTES
    }

    /// Adds the shapes of a type, and returns the index of the first. Fields beyond the limit get none, and are inferred.
    fn unfold(&mut self, schema: Json<'_>, name: &str, depth: usize) -> usize {
        let parameter = |name: &str| schema.get("parameters")?.get(name)?.as_str()?.parse().ok();
        let logical = schema.get("name").and_then(Json::as_str).and_then(|name| Logical::named(&name, parameter));
        let (form, parts): (_, Vec<_>) = match (form_of(schema), schema.get("keys"), schema.get("values")) {
            (Form::Record | Form::List | Form::Map, ..) if depth >= MAX_DEPTH => (Form::Json, Vec::new()),
            (Form::Record, ..) => (Form::Record, schema.get("fields").into_iter().flat_map(Json::items).collect()),
            (Form::List, ..) if let Some(items) = schema.get("items") => (Form::List, vec![items]),
            (Form::Map, Some(keys), Some(values)) if is_key(keys) => (Form::Map, vec![keys, values]),
            (Form::List | Form::Map, ..) => (Form::Json, Vec::new()),
            (form, ..) => (form, Vec::new()),
        };
        let index = self.shapes.len();
        self.shapes.push(Shape {
            aliases: Vec::new(),
            number: None,
            repeats: None,
            name: name.to_owned(),
            form,
            logical,
            children: Vec::new(),
        });
        if let Some(default) =
            schema.get("default").filter(|_| schema.get("optional").is_none_or(|it| it.text() != "true"))
        {
            self.defaults.push((index, default.text().to_owned()));
        }
        for part in parts {
            if form != Form::Record || self.shapes.len() < MAX_SHAPES {
                let name = part.get("field").and_then(Json::as_str).unwrap_or_default();
                let child = self.unfold(part, &name, depth + 1);
                self.shapes[index].children.push(child);
            }
        }
        index
    }
}

/// Whether every engine takes this type as the key of a map.
fn is_key(schema: Json<'_>) -> bool {
    matches!(form_of(schema), Form::String | Form::Int | Form::Long | Form::Boolean)
}

/// `Null` for a type that Connect does not have.
fn form_of(schema: Json<'_>) -> Form {
    match schema.get("type").and_then(Json::as_str).as_deref().unwrap_or_default() {
        "boolean" => Form::Boolean,
        "int8" | "int16" | "int32" => Form::Int,
        "int64" => Form::Long,
        "float" | "float32" => Form::Float,
        "double" | "float64" => Form::Double,
        "string" => Form::String,
        "bytes" => Form::Bytes,
        "struct" => Form::Record,
        "array" => Form::List,
        "map" => Form::Map,
        _ => Form::Null,
    }
}
