//! Puts the payload of Kafka Connect's wrapper into a row, by the plan of its schema.
//!
//! The payload is masked already. A part that is not as its schema says is read like plain JSON.

use base64::prelude::{BASE64_STANDARD, Engine};
use weir_json::{Json, Kind};
use weir_schema::shape::{Form, Shape, Value};

use super::convert::{self, Encoding};
use super::json;
use super::plan::Target;
use super::row::{Bypass, Row};
use super::tree::source_of;
use crate::entry::BadRecord;

pub(super) struct Payload<'a, 'r> {
    pub(super) row: &'a mut Row<'r>,
    pub(super) shapes: &'a [Shape],
    pub(super) targets: &'a [Target],
    pub(super) defaults: &'a [(usize, String)],
}

impl Payload<'_, '_> {
    /// Reads the value of a shape whose column is `node`.
    pub(super) fn value(&mut self, shape: usize, node: usize, value: Json<'_>) -> Result<(), BadRecord> {
        let Shape { form, children, .. } = &self.shapes[shape];
        let part = |index: usize| Some((children[index], self.targets[children[index]].node()?));
        match (&self.targets[shape], *form, value.kind()) {
            (Target::Logical(_, logical), _, kind) if kind != Kind::Null => {
                convert::put_logical(self.row, node, *logical, value, Encoding::Base64)
            }
            (Target::Column(_), Form::Record, Kind::Object) => self.fields(shape, node, value),
            (Target::Empty(_, present), _, Kind::Object) => {
                self.fields(shape, node, value)?;
                self.row.put(*present, Value::Boolean(true))
            }
            (Target::Column(_), Form::List, Kind::Array) if let Some((item, element)) = part(0) => {
                self.row.clear(node);
                self.row.open(node);
                value.items().try_for_each(|it| self.row.item(node).and_then(|()| self.value(item, element, it)))
            }
            (Target::Column(_), Form::Map, Kind::Object | Kind::Array)
                if let (Some((_, keys)), Some(values), Bypass::Nothing) = (part(0), part(1), self.row.bypass) =>
            {
                self.entries(node, keys, values, value)
            }
            (Target::Column(_), Form::Bytes, _)
                if let Some(bytes) = value.as_str().and_then(|text| BASE64_STANDARD.decode(&*text).ok()) =>
            {
                convert::put(self.row, node, Form::Bytes, Value::Bytes(&bytes))
            }
            (Target::Column(_), Form::Float | Form::Double, _) if let Some(real) = not_finite(value) => {
                convert::put(self.row, node, *form, Value::Real(real))
            }
            _ => json::read_value(self.row, node, value.text().as_bytes()),
        }
    }

    fn fields(&mut self, shape: usize, node: usize, object: Json<'_>) -> Result<(), BadRecord> {
        let children = &self.shapes[shape].children;
        self.row.open(node);
        let mut next = 0;
        for (name, value) in object.members() {
            let name =
                name.as_str().ok_or_else(|| BadRecord("the value has a name that is not valid Unicode".to_owned()))?;
            // The converter writes fields in the order of their schema.
            let place = (next..children.len()).chain(0..next).find(|place| self.shapes[children[*place]].name == name);
            next = place.map_or(next, |place| place + 1);
            match place.and_then(|place| Some((children[place], self.targets[children[place]].node()?))) {
                Some((field, column)) => self.value(field, column, value)?,
                None => json::read_field(self.row, node, &source_of(node, &name), value.text().as_bytes())?,
            }
        }
        for (field, default) in self.defaults.iter().filter(|(field, _)| children.binary_search(field).is_ok()) {
            if let Target::Column(column) | Target::Converted(column) | Target::Logical(column, _) =
                self.targets[*field]
                && !self.row.has(column)
                && !self.row.has_kept(column, None)
                && let Some(default) = Json::parse(default.as_bytes())
            {
                self.value(*field, column, default)?;
            }
        }
        Ok(())
    }

    /// A map with strings as keys is an object, and another is an array of pairs.
    fn entries(
        &mut self,
        map: usize,
        keys: usize,
        (shape, values): (usize, usize),
        json: Json<'_>,
    ) -> Result<(), BadRecord> {
        self.row.clear(map);
        self.row.open(map);
        let pairs = json.items().map(|pair| {
            let mut parts = pair.items();
            parts.next().zip(parts.next()).filter(|_| parts.next().is_none())
        });
        for entry in json.members().map(Some).chain(pairs) {
            let Some((key, value)) = entry else { return Err(self.row.unfit_map()) };
            self.row.item(map)?;
            let text = key.as_str();
            let key = match (&text, key.text()) {
                (Some(text), _) => Some(Value::Text(text.as_bytes())),
                (None, truth @ ("true" | "false")) => Some(Value::Boolean(truth == "true")),
                (None, number) => number.parse().ok().map(Value::Integer),
            };
            if !key.map_or(Ok(false), |key| self.row.try_put(keys, key))? {
                return Err(self.row.unfit_map());
            }
            self.value(shape, values, value)?;
        }
        Ok(())
    }
}

/// The converter writes these three as strings.
fn not_finite(value: Json<'_>) -> Option<f64> {
    match value.text() {
        r#""NaN""# => Some(f64::NAN),
        r#""Infinity""# => Some(f64::INFINITY),
        r#""-Infinity""# => Some(f64::NEG_INFINITY),
        _ => None,
    }
}
