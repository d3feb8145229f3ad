//! Keeps the schema in Kafka Connect's wrapper true to its masked payload.
//!
//! An omitted field leaves the schema, and a hashed field becomes a plain string. The default value of a masked field,
//! or of a struct around it, is removed, because it may hold what the mask hides.
//!
//! The entries of a map share one type. So a field that is hashed in one entry becomes a string in all of them, and a
//! field that is omitted in one entry becomes optional.

use std::borrow::Cow;

use weir_json::{Json, Kind, write_string};
use weir_schema::limits::MAX_PAYLOAD_DEPTH;

use super::Rule;
use super::rewrite::{TOO_DEEP, separate};

/// The schema of a masked payload.
#[derive(Default)]
pub(super) struct MaskedSchema {
    pub(super) text: Vec<u8>,
    /// Whether a mask leads into a map. The payload then needs [`conform`].
    pub(super) has_masked_map: bool,
}

/// The position of a type in its schema.
#[derive(Clone, Copy, Default)]
struct Place {
    depth: usize,
    /// Whether the type also describes entries of a map that the mask leaves alone.
    is_shared: bool,
}

impl MaskedSchema {
    pub(super) fn new(rule: &Rule, schema: Json<'_>) -> Result<Self, &'static str> {
        let mut masked = Self::default();
        masked.write(rule, schema, Place::default())?;
        Ok(masked)
    }

    fn write(&mut self, rule: &Rule, schema: Json<'_>, place: Place) -> Result<(), &'static str> {
        if place.depth > MAX_PAYLOAD_DEPTH {
            return Err(TOO_DEEP);
        }
        let is_optional = *rule == Rule::Omit && place.is_shared;
        if !is_optional && matches!(rule, Rule::Keep | Rule::Omit) || schema.kind() != Kind::Object {
            schema.write(&mut self.text);
            return Ok(());
        }
        let is_hashed =
            *rule == Rule::Hash && !matches!(member(schema, "type").as_deref(), Some("array" | "struct" | "map"));
        let inner = Place { depth: place.depth + 1, ..place };
        self.text.extend_from_slice(if is_optional { br#"{"optional":true"# } else { b"{" });
        for (written_name, value) in schema.members() {
            let name = written_name.as_str().unwrap_or_default();
            let is_dropped = match &*name {
                "default" => true,
                "optional" => is_optional,
                "name" | "version" | "parameters" => is_hashed,
                _ => false,
            };
            if is_dropped {
                continue;
            }
            separate(&mut self.text);
            written_name.write(&mut self.text);
            self.text.push(b':');
            match &*name {
                _ if is_optional => value.write(&mut self.text),
                "type" if is_hashed => self.text.extend_from_slice(br#""string""#),
                "items" => self.write(rule, value, inner)?,
                "fields" if value.kind() == Kind::Array => self.write_fields(rule, value, inner)?,
                // Such a map is an array of pairs, whose rule applies to both halves.
                "keys" | "values" if !has_string_keys(schema) => {
                    self.has_masked_map = true;
                    self.write(rule, value, inner)?;
                }
                "values" => {
                    self.has_masked_map = true;
                    self.write(&for_any_entry(rule), value, Place { is_shared: true, ..inner })?;
                }
                _ => value.write(&mut self.text),
            }
        }
        self.text.push(b'}');
        Ok(())
    }

    fn write_fields(&mut self, rule: &Rule, fields: Json<'_>, place: Place) -> Result<(), &'static str> {
        let rule = rule.among(fields.items().filter_map(|field| member(field, "field")));
        self.text.push(b'[');
        for field in fields.items() {
            let rule = rule.field(&member(field, "field").unwrap_or_default());
            if *rule != Rule::Omit || place.is_shared {
                separate(&mut self.text);
                self.write(rule, field, place)?;
            }
        }
        self.text.push(b']');
        Ok(())
    }
}

/// The rules of all entries that a map keeps, as one rule.
fn for_any_entry(map: &Rule) -> Rule {
    let mut merged = Rule::Keep;
    map.fields().iter().filter(|entry| entry.rule != Rule::Omit).for_each(|entry| merged.merge(&entry.rule));
    merged
}

/// Appends a masked payload as its masked `schema` declares it: with strings, and with objects for maps of string keys.
pub(super) fn conform(schema: Json<'_>, json: Json<'_>, depth: usize, out: &mut Vec<u8>) {
    let part = |schema: Option<Json<'_>>, json: Json<'_>, out: &mut Vec<u8>| match schema {
        Some(schema) if depth < MAX_PAYLOAD_DEPTH => conform(schema, json, depth + 1, out),
        _ => json.write(out),
    };
    let entry = |name: Json<'_>, schema: Option<Json<'_>>, value: Json<'_>, out: &mut Vec<u8>| {
        separate(out);
        name.write(out);
        out.push(b':');
        part(schema, value, out);
    };
    match (member(schema, "type").as_deref(), json.kind()) {
        (Some("string"), Kind::Boolean | Kind::Number) => write_string(json.text(), out),
        (Some("array"), Kind::Array) => {
            out.push(b'[');
            for item in json.items() {
                separate(out);
                part(schema.get("items"), item, out);
            }
            out.push(b']');
        }
        (Some("struct" | "map"), Kind::Object) => {
            let fields = schema.get("fields");
            let values = schema.get("values");
            out.push(b'{');
            for (name, value) in json.members() {
                let field = fields.and_then(|all| all.items().find(|field| member(*field, "field") == name.as_str()));
                entry(name, field.or(values), value, out);
            }
            out.push(b'}');
        }
        (Some("map"), Kind::Array) if has_string_keys(schema) && json.items().all(|item| pair(item).is_some()) => {
            out.push(b'{');
            json.items().filter_map(pair).for_each(|(name, value)| entry(name, schema.get("values"), value, out));
            out.push(b'}');
        }
        _ => json.write(out),
    }
}

/// An entry of a map whose key is a string.
fn pair(json: Json<'_>) -> Option<(Json<'_>, Json<'_>)> {
    let mut halves = json.items();
    halves.next().filter(|key| key.kind() == Kind::String).zip(halves.next())
}

fn has_string_keys(map: Json<'_>) -> bool {
    map.get("keys").is_some_and(|keys| member(keys, "type").as_deref() == Some("string"))
}

fn member<'a>(schema: Json<'a>, name: &str) -> Option<Cow<'a, str>> {
    schema.get(name)?.as_str()
}
