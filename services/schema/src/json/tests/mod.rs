//! The tests of JSON Schema, and their shorthand. In their JSON texts, `'` stands for `"`.
//! `@2020` declares that draft, and `@closed` forbids additional properties.

mod evolution;
mod generator;
mod keywords;
mod limits;
mod payloads;
mod random;
mod texts;

use super::JsonSchema;
use crate::terms::{Import, InvalidSchema, Origin, Policy};

const DRAFT_2020: &str = "https://json-schema.org/draft/2020-12/schema";

fn json(text: &str) -> String {
    text.replace("@2020", &format!("'$schema':'{DRAFT_2020}'"))
        .replace("@closed", "'additionalProperties':false")
        .replace('\'', "\"")
}

fn parse(text: &str, imports: &[(&str, &str)], origin: Origin) -> Result<JsonSchema, InvalidSchema> {
    let texts = Vec::from_iter(imports.iter().map(|it| json(it.1)));
    let imports =
        Vec::from_iter(imports.iter().zip(&texts).map(|(it, text)| Import { name: it.0, text, referrers: &[] }));
    JsonSchema::parse(&json(text), &imports, origin)
}

fn schema(text: &str) -> JsonSchema {
    parse(text, &[], Origin::New).unwrap_or_else(|error| panic!("{text}: {error}"))
}

/// The reason why `payload` is refused; empty if it fits.
fn refusal(schema: &JsonSchema, payload: &str) -> String {
    schema.validate(json(payload).as_bytes()).err().map(|it| it.0).unwrap_or_default()
}

/// The rules and paths of all incompatibilities.
fn faults(reader: &JsonSchema, writer: &JsonSchema, policy: Policy) -> String {
    Vec::from_iter(reader.incompatibilities(writer, policy).iter().map(|it| format!("{} {}", it.rule, it.path)))
        .join(", ")
}
