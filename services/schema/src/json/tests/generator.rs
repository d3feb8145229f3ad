//! Random schemas and values. They share a few names and numbers, so that rules and values often meet.

use fastrand::Rng;
use serde_json::{Value, json};

const NAMES: [&str; 4] = ["a", "b", "ab", "c"];
const PATTERNS: [&str; 4] = ["^a", "^b", "b$", "^a?c"];
const TYPES: [&str; 7] = ["object", "array", "string", "number", "integer", "boolean", "null"];
const BOUNDS: [&str; 6] = ["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "minLength", "maxLength"];

pub(super) struct Generator {
    pub(super) rng: Rng,
    /// Draft 2020-12 in place of draft 7.
    modern: bool,
    /// The keywords that most rules come from: those of scalars, of objects or of arrays.
    theme: u64,
    /// Whether the alternatives of a `oneOf` may overlap.
    pub(super) overlaps: bool,
}

impl Generator {
    pub(super) fn new(seed: u64) -> Self {
        Self { rng: Rng::with_seed(seed), modern: seed.is_multiple_of(2), theme: seed % 3, overlaps: true }
    }

    pub(super) fn document(&mut self) -> Value {
        let draft = if self.modern { super::DRAFT_2020 } else { "http://json-schema.org/draft-07/schema#" };
        let mut root = json!({ "$schema": draft });
        (0..self.rng.u8(1..5)).for_each(|_| self.add_rule(&mut root, 2));
        root
    }

    /// Adds, replaces or removes one keyword somewhere in `schema`.
    pub(super) fn change(&mut self, schema: &mut Value) {
        let Some(keywords) = schema.as_object_mut() else { return *schema = self.schema(1) };
        let keyword = self.rng.choice(keywords.keys()).filter(|it| *it != "$schema").cloned().unwrap_or_default();
        let inner = match (keyword.as_str(), keywords.get_mut(&keyword)) {
            ("properties" | "patternProperties" | "dependentSchemas", Some(Value::Object(named))) => {
                self.rng.choice(named.values_mut())
            }
            ("allOf" | "anyOf" | "items" | "prefixItems", Some(Value::Array(list))) => self.rng.choice(list),
            ("const" | "dependencies" | "dependentRequired", _) => None,
            (_, other) => other.filter(|it| it.is_object()),
        };
        match inner {
            Some(inner) if self.rng.u8(..4) > 0 => self.change(inner),
            _ if self.rng.bool() && !keyword.is_empty() => drop(keywords.remove(&keyword)),
            _ => self.add_rule(schema, 1),
        }
    }

    pub(super) fn value(&mut self, depth: u8) -> Value {
        match if self.rng.bool() { self.theme } else { self.rng.u64(..6) } {
            1 if depth > 0 => (0..self.rng.u8(..4)).map(|_| (self.pick(&NAMES), self.value(depth - 1))).collect(),
            2 if depth > 0 => (0..self.rng.u8(..4)).map(|_| self.value(depth - 1)).collect(),
            3 => json!(self.pick(&[None, Some(true), Some(false)])),
            4 => json!(f64::from(self.rng.i8(-1..7)) / 2.0),
            _ if self.rng.bool() => json!(self.pick(&NAMES)),
            _ => json!(self.rng.i8(-1..5)),
        }
    }

    fn schema(&mut self, depth: u8) -> Value {
        if self.rng.u8(..5) == 0 {
            return json!(self.rng.bool());
        }
        let mut schema = json!({});
        (0..self.rng.u8(1..3)).for_each(|_| self.add_rule(&mut schema, depth));
        schema
    }

    /// The schema of a property or an item, which may be recursive.
    fn child(&mut self, depth: u8) -> Value {
        if self.rng.u8(..8) == 0 { json!({ "$ref": "#" }) } else { self.schema(depth) }
    }

    fn add_rule(&mut self, schema: &mut Value, depth: u8) {
        let (keyword, value) = match if self.rng.bool() { self.theme } else { self.rng.u64(..7) } {
            1 if depth > 0 => self.object_rule(depth - 1),
            2 if depth > 0 => self.array_rule(depth - 1),
            3.. if depth > 0 => self.combination(depth - 1),
            _ => self.scalar_rule(),
        };
        schema[keyword] = value;
        if keyword == "if" {
            (schema["then"], schema["else"]) = (self.schema(depth - 1), self.schema(depth - 1));
        }
    }

    fn scalar_rule(&mut self) -> (&'static str, Value) {
        match self.rng.u8(..9) {
            0 => ("type", json!(self.pick(&TYPES))),
            1 | 2 => ("type", json!(self.rng.choose_multiple(TYPES, 4))),
            3 => ("enum", json!([self.value(1), "other"])),
            4 => ("const", self.value(0)),
            5 => ("multipleOf", json!(self.pick(&[0.5, 1.0, 1.5, 2.0]))),
            6 => ("pattern", json!(self.pick(&PATTERNS))),
            _ => (self.pick(&BOUNDS), json!(self.rng.u8(..4))),
        }
    }

    fn object_rule(&mut self, depth: u8) -> (&'static str, Value) {
        let (name, other) = (self.pick(&NAMES), self.pick(&NAMES));
        match self.rng.u8(..12) {
            0 => ("required", json!([name])),
            1 => (self.pick(&["minProperties", "maxProperties"]), json!(self.rng.u8(..3))),
            2 => ("propertyNames", self.schema(0)),
            3 => (if self.modern { "dependentRequired" } else { "dependencies" }, json!({ name: [other] })),
            4 => (if self.modern { "dependentSchemas" } else { "dependencies" }, json!({ name: self.schema(depth) })),
            5 | 6 => ("patternProperties", json!({ self.pick(&PATTERNS): self.child(depth) })),
            7..=9 => (self.pick(&["additionalProperties", "unevaluatedProperties"]), self.child(depth)),
            _ => ("properties", json!({ name: self.child(depth), other: self.child(depth) })),
        }
    }

    fn array_rule(&mut self, depth: u8) -> (&'static str, Value) {
        let tuple = if self.modern { "prefixItems" } else { "items" };
        match self.rng.u8(..9) {
            0 => ("uniqueItems", json!(true)),
            1 | 2 => (self.pick(&["minItems", "maxItems", "minContains", "maxContains"]), json!(self.rng.u8(..3))),
            3 | 4 => (tuple, (0..self.rng.u8(1..3)).map(|_| self.child(depth)).collect()),
            _ => (self.pick(&["items", "additionalItems", "unevaluatedItems", "contains"]), self.child(depth)),
        }
    }

    fn combination(&mut self, depth: u8) -> (&'static str, Value) {
        let keyword = self.pick(&["allOf", "anyOf", "oneOf", "not", "if"]);
        let value = match keyword {
            "not" | "if" => self.schema(depth),
            "oneOf" if !self.overlaps => {
                TYPES[..4].iter().map(|it| json!({ "type": it, "allOf": [self.schema(depth)] })).collect()
            }
            _ => (0..self.rng.u8(1..4)).map(|_| self.schema(depth)).collect(),
        };
        (keyword, value)
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.rng.usize(..choices.len())]
    }
}
