//! Keeps the schema in Kafka Connect's wrapper true to its masked payload.
//!
//! An omitted field leaves the schema, and a hashed field becomes a plain string. The default value of a masked field,
//! or of a struct around it, is removed, because it may hold what the mask hides. A map keeps the type of its values.

use weir_json::{Json, Kind};
use weir_schema::limits::MAX_PAYLOAD_DEPTH;

use super::Rule;
use super::rewrite::{TOO_DEEP, separate};

/// Appends the schema of a value that is masked by `rule`.
pub(super) fn write(rule: &Rule, schema: Json<'_>, depth: usize, out: &mut Vec<u8>) -> Result<(), &'static str> {
    if depth > MAX_PAYLOAD_DEPTH {
        return Err(TOO_DEEP);
    }
    if matches!(rule, Rule::Keep | Rule::Omit) || schema.kind() != Kind::Object {
        schema.write(out);
        return Ok(());
    }
    let is_hashed =
        *rule == Rule::Hash && !matches!(member(schema, "type").as_deref(), Some("array" | "struct" | "map"));
    out.push(b'{');
    for (written_name, value) in schema.members() {
        let name = written_name.as_str().unwrap_or_default();
        if name == "default" || is_hashed && matches!(&*name, "name" | "version" | "parameters") {
            continue;
        }
        separate(out);
        written_name.write(out);
        out.push(b':');
        match &*name {
            "type" if is_hashed => out.extend_from_slice(br#""string""#),
            "items" => write(rule, value, depth + 1, out)?,
            "fields" if value.kind() == Kind::Array => write_fields(rule, value, depth + 1, out)?,
            _ => value.write(out),
        }
    }
    out.push(b'}');
    Ok(())
}

fn write_fields(rule: &Rule, fields: Json<'_>, depth: usize, out: &mut Vec<u8>) -> Result<(), &'static str> {
    let rule = rule.among(fields.items().filter_map(|field| member(field, "field")));
    out.push(b'[');
    for field in fields.items() {
        let rule = rule.field(&member(field, "field").unwrap_or_default());
        if *rule != Rule::Omit {
            separate(out);
            write(rule, field, depth, out)?;
        }
    }
    out.push(b']');
    Ok(())
}

fn member<'a>(schema: Json<'a>, name: &str) -> Option<std::borrow::Cow<'a, str>> {
    schema.get(name)?.as_str()
}
