//! Turns documents into a [`Graph`], one subschema after the other and without recursion.
//!
//! Only keywords that judge payloads are looked at, so annotations, extensions and unused definitions may hold anything. A
//! malformed keyword refuses a new schema. In a stored one it is ignored, and so is a reference that leads nowhere.

use std::collections::{BTreeSet, HashMap};
use std::ptr;
use std::sync::Arc;

use serde_json::{Map, Value};

use super::assertions::Assertions;
use super::documents::{Documents, Draft, Located};
use super::graph::{ArrayRules, Condition, Contains, Graph, Id, Node, ObjectRules};
use super::pattern::{Pattern, Patterns};
use super::text::{clipped, quoted, segment};
use super::types::Types;
use super::unfold;
use super::{chains, order};
use crate::terms::{InvalidSchema, Origin};

/// The most subschemas that a schema uses, with those of its imports.
const MAX_SUBSCHEMAS: usize = 100_000;
/// The largest sum of their weights. References into the values of an `enum` could have them copied many times.
const MAX_WEIGHT: usize = 1_000_000;

pub(super) fn graph(documents: &Documents<'_>, origin: Origin) -> Result<Graph, InvalidSchema> {
    let at = documents.root();
    if !at.value.is_object() && !at.value.is_boolean() {
        return Err(InvalidSchema("a JSON schema is an object, true or false".to_owned()));
    }
    let mut nodes = vec![Node::default().weighed(), Node { types: Types::NONE, ..Node::default() }.weighed()];
    let found = vec![(at, String::new()); nodes.len()];
    let mut parser = Parser {
        documents,
        origin,
        found,
        ids: HashMap::new(),
        patterns: Patterns::default(),
        at,
        place: String::new(),
        fault: None,
    };
    let root = parser.enqueue(at, "#");
    let mut weight = 0;
    while let Some(next) = parser.found.get(nodes.len()) {
        (parser.at, parser.place) = next.clone();
        let node = parser.node().weighed();
        weight += node.weight;
        nodes.push(node);
        if let Some(fault) = parser.fault {
            return Err(InvalidSchema(fault));
        }
        if parser.found.len() > MAX_SUBSCHEMAS || weight > MAX_WEIGHT {
            return Err(InvalidSchema(format!(
                "it uses more than {MAX_SUBSCHEMAS} subschemas, or {MAX_WEIGHT} names and values"
            )));
        }
    }
    let has_unevaluated = nodes.iter().any(|node| {
        node.object.iter().any(|it| it.unevaluated.is_some()) || node.array.iter().any(|it| it.unevaluated.is_some())
    });
    nodes.shrink_to_fit();
    let graph = Graph { nodes, root, has_unevaluated };
    if origin == Origin::New {
        chains::check(&graph)
            .map_err(|(id, reason)| InvalidSchema(format!("{} {reason}", parser.found[id.index()].1)))?;
    }
    Ok(graph)
}

struct Parser<'a> {
    documents: &'a Documents<'a>,
    origin: Origin,
    /// Each subschema by its id, with its place for messages.
    found: Vec<(Located<'a>, String)>,
    ids: HashMap<*const Value, Id>,
    patterns: Patterns<'a>,
    /// The subschema that is being read.
    at: Located<'a>,
    place: String,
    /// The first reason to refuse the schema.
    fault: Option<String>,
}

impl<'a> Parser<'a> {
    fn node(&mut self) -> Node {
        let references = ["$ref", "$dynamicRef", "$recursiveRef"].iter().filter_map(|it| self.reference(it)).collect();
        let node = Node { references, has_default: self.get("default").is_some(), ..Node::default() };
        if !node.references.is_empty() && self.documents.draft(self.at) <= Draft::V7 {
            // These drafts ignore all that stands beside a `$ref`.
            return node;
        }
        let names = "object, array, string, number, integer, boolean or null, or an array of these";
        let mut node = Node {
            types: self.read("type", names, Types::parse).unwrap_or_default(),
            assertions: self.assertions(),
            format: self.get("format").and_then(Value::as_str).and_then(unfold::form_of),
            pattern: self.read("pattern", "a string", Value::as_str).map(|source| self.pattern("pattern", source)),
            object: Some(self.object()).filter(|it| *it != ObjectRules::default()).map(Box::new),
            array: Some(self.array()).filter(|it| *it != ArrayRules::default()).map(Box::new),
            all_of: self.list("allOf"),
            any_of: self.list("anyOf"),
            one_of: self.list("oneOf"),
            not: self.single("not"),
            condition: self.single("if").map(|test| Condition {
                test,
                then: self.single("then").unwrap_or(Id::ANY),
                otherwise: self.single("else").unwrap_or(Id::ANY),
            }),
            ..node
        };
        if node.in_place().next().is_none() {
            // No other subschema evaluates anything here, so "unevaluated" means "additional".
            if let Some(object) = &mut node.object {
                object.additional = object.additional.or(object.unevaluated.take());
            }
            if let Some(array) = node.array.as_mut().filter(|it| it.contains.is_none()) {
                array.rest = array.rest.or(array.unevaluated.take());
            }
        }
        node
    }

    fn reference(&mut self, keyword: &str) -> Option<Id> {
        let reference = self.read(keyword, "a string", Value::as_str)?;
        let resolve = if keyword == "$ref" { Documents::resolve } else { Documents::resolve_dynamic };
        let Some(target) = resolve(self.documents, self.at, reference) else {
            let remedy = "No URL or file is read: register the target, and name it in \"references\"";
            self.refuse(
                keyword,
                &format!("names {}, which is neither in the schema nor in its references. {remedy}", quoted(reference)),
            );
            return Some(Id::ANY);
        };
        Some(self.enqueue(target, reference))
    }

    fn assertions(&mut self) -> Assertions {
        let mut keywords = Map::new();
        let mut set = |keyword: &str, value: Option<Value>| keywords.extend(value.map(|it| (keyword.to_owned(), it)));
        let number = |it: &Value| it.is_number().then(|| it.clone());
        for (inclusive, exclusive) in [("minimum", "exclusiveMinimum"), ("maximum", "exclusiveMaximum")] {
            // Draft 4 has a flag in place of the exclusive bound, and OpenAPI's generators write it into any draft.
            let flag = self.get(exclusive).and_then(Value::as_bool);
            set(if flag == Some(true) { exclusive } else { inclusive }, self.read(inclusive, "a number", number));
            if flag.is_none() {
                set(exclusive, self.read(exclusive, "a number", number));
            }
        }
        for keyword in ["minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties"] {
            set(keyword, self.count(keyword).map(Value::from));
        }
        set("multipleOf", self.read("multipleOf", "a number above 0", |it| (it.as_f64()? > 0.0).then(|| it.clone())));
        let mut values = match (self.read("enum", "an array", Value::as_array), self.get("const")) {
            (Some(values), Some(only)) if !values.iter().any(|it| order::compare(it, only).is_eq()) => Some(Vec::new()),
            (_, Some(only)) => Some(vec![only.clone()]),
            (values, None) => values.cloned(),
        };
        values.iter_mut().for_each(|values| values.sort_unstable_by(order::compare));
        set("enum", values.map(Value::Array));
        Assertions::new(keywords)
    }

    fn object(&mut self) -> ObjectRules {
        let mut rules = ObjectRules {
            additional: self.single("additionalProperties"),
            unevaluated: self.single("unevaluatedProperties"),
            names: self.single("propertyNames"),
            required: self.read("required", "an array of names", names).unwrap_or_default(),
            ..ObjectRules::default()
        };
        for (name, value) in self.members("properties") {
            rules.properties.insert(name.clone(), self.child("properties", Some(name), value));
        }
        for (source, value) in self.members("patternProperties") {
            let pattern = self.pattern("patternProperties", source);
            rules.patterns.push((pattern, self.child("patternProperties", Some(source), value)));
        }
        for keyword in ["dependencies", "dependentRequired", "dependentSchemas"] {
            for (name, value) in self.members(keyword) {
                match names(value) {
                    Some(others) => rules.dependent_required.push((name.clone(), others)),
                    None => rules.dependent_schemas.push((name.clone(), self.child(keyword, Some(name), value))),
                }
            }
        }
        rules
    }

    fn array(&mut self) -> ArrayRules {
        let is_old_tuple = self.get("items").is_some_and(Value::is_array);
        let (prefix, rest) = if is_old_tuple { ("items", "additionalItems") } else { ("prefixItems", "items") };
        ArrayRules {
            prefix: self.list(prefix),
            rest: self.single(rest),
            unique: self.read("uniqueItems", "true or false", Value::as_bool).unwrap_or_default(),
            unevaluated: self.single("unevaluatedItems"),
            contains: self.single("contains").map(|schema| Contains {
                schema,
                min: self.count("minContains").unwrap_or(1),
                max: self.count("maxContains").unwrap_or(u64::MAX),
            }),
        }
    }

    fn pattern(&mut self, keyword: &str, source: &'a str) -> Arc<Pattern> {
        self.patterns.compile(source).unwrap_or_else(|reason| {
            self.refuse(keyword, &reason);
            Arc::new(Pattern::unchecked(source))
        })
    }

    fn count(&mut self, keyword: &str) -> Option<u64> {
        let whole = |it: &Value| it.as_f64().filter(|it| *it >= 0.0 && it.fract() == 0.0).map(|it| it as u64);
        self.read(keyword, "a whole number of 0 or more", whole)
    }

    fn single(&mut self, keyword: &str) -> Option<Id> {
        self.get(keyword).map(|value| self.child(keyword, None, value))
    }

    fn list(&mut self, keyword: &str) -> Vec<Id> {
        let values = self.read(keyword, "an array of schemas", Value::as_array).into_iter().flatten();
        values.enumerate().map(|(index, value)| self.child(keyword, Some(&index.to_string()), value)).collect()
    }

    fn members(&mut self, keyword: &str) -> Vec<(&'a String, &'a Value)> {
        self.read(keyword, "an object", Value::as_object).into_iter().flatten().collect()
    }

    fn child(&mut self, keyword: &str, key: Option<&str>, value: &'a Value) -> Id {
        let place = format!("{}/{keyword}{}", self.place, key.map(segment).unwrap_or_default());
        self.enqueue(self.documents.child(self.at, value), &place)
    }

    /// Returns the id of a subschema, which is read later.
    fn enqueue(&mut self, at: Located<'a>, place: &str) -> Id {
        match at.value {
            Value::Bool(true) => Id::ANY,
            Value::Bool(false) => Id::NEVER,
            Value::Object(_) => *self.ids.entry(ptr::from_ref(at.value)).or_insert_with(|| {
                self.found.push((at, clipped(place)));
                Id(self.found.len() as u32 - 1)
            }),
            _ => {
                self.note_fault(format!("{} must be a schema: an object, true or false", clipped(place)));
                Id::ANY
            }
        }
    }

    fn read<T>(&mut self, keyword: &str, expected: &str, convert: impl Fn(&'a Value) -> Option<T>) -> Option<T> {
        let converted = convert(self.get(keyword)?);
        if converted.is_none() {
            self.refuse(keyword, &format!("must be {expected}"));
        }
        converted
    }

    /// Returns the value of a keyword that the draft knows. Some generators write null for a keyword that is not set.
    fn get(&self, keyword: &str) -> Option<&'a Value> {
        let value = self.at.value.get(keyword).filter(|it| !it.is_null() || matches!(keyword, "const" | "default"))?;
        let since = match keyword {
            "const" | "contains" | "propertyNames" => Draft::V6,
            "if" => Draft::V7,
            "$recursiveRef" | "dependentRequired" | "dependentSchemas" => Draft::V2019,
            "minContains" | "maxContains" | "unevaluatedItems" | "unevaluatedProperties" => Draft::V2019,
            "$dynamicRef" | "prefixItems" => Draft::V2020,
            _ => Draft::V4,
        };
        (self.documents.draft(self.at) >= since).then_some(value)
    }

    fn refuse(&mut self, keyword: &str, reason: &str) {
        self.note_fault(format!("{}/{keyword} {reason}", self.place));
    }

    fn note_fault(&mut self, fault: String) {
        if self.origin == Origin::New && !self.documents.is_imported(self.at) {
            self.fault.get_or_insert(fault);
        }
    }
}

fn names(list: &Value) -> Option<BTreeSet<String>> {
    list.as_array()?.iter().map(|name| name.as_str().map(str::to_owned)).collect()
}
