//! A search reads each record by its writer's schema. A consumer with a later schema sees defaults that a search does not.

use serde_json::Value;
use weir_json::tree::Tree;
use weir_schema::{Format, Schema};

use super::path::FieldPath;

/// A remark if `schema` gives a default to one of the `compared` fields.
pub fn default_remark(compared: &[String], schema: &Schema) -> Option<String> {
    if compared.is_empty() || schema.format() != Format::Avro {
        return None;
    }
    let defaulted = fields_with_defaults(schema);
    let name = compared.iter().find(|name| match name.parse::<FieldPath>() {
        Ok(FieldPath::Field(_, names)) => names.iter().any(|it| defaulted.contains(it)),
        _ => false,
    })?;
    Some(format!(
        "A search applies no Avro defaults. Records from before the schema had this field are found by “{name} not exists”."
    ))
}

/// The names of the fields, at any depth, that have a default other than null.
fn fields_with_defaults(schema: &Schema) -> Vec<String> {
    let mut names = Vec::new();
    let mut unvisited = Vec::from_iter(serde_json::from_str::<Tree>(&schema.text()).ok().map(|tree| tree.0));
    while let Some(json) = unvisited.pop() {
        names.extend(json["name"].as_str().filter(|_| !json["default"].is_null()).map(str::to_owned));
        match json {
            Value::Array(items) => unvisited.extend(items),
            Value::Object(members) => unvisited.extend(members.into_iter().map(|member| member.1)),
            _ => {}
        }
    }
    names
}
