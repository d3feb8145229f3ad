//! Finds the target of a `$ref` in a schema and its imports, and nowhere else.
//!
//! A reference is tried as an `$id` of its own document, then as the name of an import (its own first), then as an `$id` of any document.
//! Names need not be URIs, and generated schemas have ids that are none, so a text that is no URI stands for itself.

use std::collections::HashMap;
use std::ptr;

use fluent_uri::{Uri, UriRef};
use percent_encoding::percent_decode_str;
use serde_json::Value;

use crate::terms::{Import, InvalidSchema};

/// The longest URI that others are resolved against.
const MAX_URI_BYTES: usize = 1024;
/// The most subschemas with an `$id` of their own.
const MAX_RESOURCES: usize = 20_000;
/// The base of a relative `$id` at the root of a schema.
const DEFAULT_BASE: &str = "json-schema:///";

/// A version of JSON Schema, from the oldest to the newest.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub(super) enum Draft {
    V4,
    V6,
    V7,
    V2019,
    V2020,
}

/// A subschema, and the resource that it belongs to.
#[derive(Clone, Copy)]
pub(super) struct Located<'a> {
    pub(super) value: &'a Value,
    resource: usize,
}

/// A document, or a subschema with an `$id`.
struct Resource<'a> {
    value: &'a Value,
    uri: String,
    draft: Draft,
    /// The resource at the root of its document.
    document: usize,
}

/// A schema and its imports. Numbers are indexes of `resources`.
#[derive(Default)]
pub(super) struct Documents<'a> {
    resources: Vec<Resource<'a>>,
    main: usize,
    by_address: HashMap<*const Value, usize>,
    by_document_and_id: HashMap<(usize, String), usize>,
    by_id: HashMap<String, usize>,
    /// The documents of the imports, and then the main one.
    in_order: Vec<usize>,
    /// Each import, with the positions of its referrers in `in_order`. Two of them may use one name for different schemas.
    by_name: HashMap<String, Vec<(usize, Vec<usize>)>>,
    anchors: HashMap<(usize, String), &'a Value>,
}

impl<'a> Documents<'a> {
    /// `values` has the JSON of each of the `imports`.
    pub(super) fn new(root: &'a Value, imports: &[Import<'_>], values: &'a [Value]) -> Result<Self, InvalidSchema> {
        let mut this = Self::default();
        let draft = declared_draft(root).unwrap_or(Draft::V7);
        let base = join("", split(id(root, draft)).0);
        for (import, value) in imports.iter().zip(values) {
            let name = split(import.name).0;
            let document = this.add(value, &join(&base, name), draft, None)?;
            this.in_order.push(document);
            for uri in [join("", name), join(&base, name)] {
                this.by_name.entry(uri).or_default().push((document, import.referrers.to_vec()));
            }
        }
        this.main = this.add(root, "", draft, None)?;
        this.in_order.push(this.main);
        Ok(this)
    }

    pub(super) fn root(&self) -> Located<'a> {
        self.top(self.main)
    }

    pub(super) fn draft(&self, at: Located<'a>) -> Draft {
        self.resources[at.resource].draft
    }

    pub(super) fn is_imported(&self, at: Located<'a>) -> bool {
        self.resources[at.resource].document != self.main
    }

    /// Locates `value`, which is written inside `parent`.
    pub(super) fn child(&self, parent: Located<'a>, value: &'a Value) -> Located<'a> {
        Located { value, resource: self.by_address.get(&ptr::from_ref(value)).copied().unwrap_or(parent.resource) }
    }

    pub(super) fn resolve(&self, from: Located<'a>, reference: &str) -> Option<Located<'a>> {
        let (name, fragment) = split(reference);
        if name.is_empty() {
            // Bundlers often leave a pointer that starts at the document, and not at the nearest `$id`.
            return self
                .find(from.resource, fragment)
                .or_else(|| self.find(self.resources[from.resource].document, fragment));
        }
        let Resource { uri: base, document, .. } = &self.resources[from.resource];
        let uri = join(base, name);
        let position = self.in_order.partition_point(|earlier| earlier < document);
        let named = |name: &str| self.by_name.get(name).into_iter().flatten();
        let declared = |name: &str| named(name).find(|it| it.1.binary_search(&position).is_ok()).map(|it| &it.0);
        // A schema may also use the references of its references, which come before it.
        let inherited = |name: &str| named(name).map(|it| &it.0).rfind(|import| *import < document);
        let own = self.by_document_and_id.get(&(*document, uri.clone()));
        let plain = join("", name);
        let candidates =
            [own, declared(&plain), declared(&uri), inherited(&plain), inherited(&uri), self.by_id.get(&uri)];
        let meta_schema = draft_named(name).map(|_| Located { value: &Value::Bool(true), ..from });
        candidates.into_iter().flatten().find_map(|resource| self.find(*resource, fragment)).or(meta_schema)
    }

    /// Resolves a `$dynamicRef` or `$recursiveRef`. Of its dynamic scope, only the registered schema itself is searched.
    pub(super) fn resolve_dynamic(&self, from: Located<'a>, reference: &str) -> Option<Located<'a>> {
        let anchor = split(reference).1;
        let is_dynamic = |it: &Located<'a>| {
            it.value["$dynamicAnchor"] == anchor || anchor.is_empty() && it.value["$recursiveAnchor"] == true
        };
        let target = self.resolve(from, reference)?;
        Some(self.find(self.main, anchor).filter(|outer| is_dynamic(&target) && is_dynamic(outer)).unwrap_or(target))
    }

    fn top(&self, resource: usize) -> Located<'a> {
        Located { value: self.resources[resource].value, resource }
    }

    fn find(&self, resource: usize, fragment: &str) -> Option<Located<'a>> {
        if fragment.is_empty() {
            return Some(self.top(resource));
        }
        let follow = |pointer: &str| {
            pointer.strip_prefix('/')?.split('/').try_fold(self.top(resource), |at, step| {
                let value = match at.value {
                    Value::Array(items) => items.get(step.parse::<usize>().ok()?),
                    other => other.get(step.replace("~1", "/").replace("~0", "~")),
                };
                Some(self.child(at, value?))
            })
        };
        follow(&percent_decode_str(fragment).decode_utf8_lossy())
            .or_else(|| follow(fragment))
            .or_else(|| Some(Located { value: self.anchors.get(&(resource, fragment.to_owned()))?, resource }))
            .or_else(|| {
                // Go's generator leaves the slashes in the name of a generic type as they are.
                let value = self.resources[resource].value["$defs"].get(fragment.strip_prefix("/$defs/")?)?;
                Some(self.child(self.top(resource), value))
            })
    }

    fn add(
        &mut self,
        value: &'a Value,
        base: &str,
        draft: Draft,
        document: Option<usize>,
    ) -> Result<usize, InvalidSchema> {
        let resource = self.resources.len();
        if resource == MAX_RESOURCES {
            return Err(InvalidSchema(format!("it has more than {MAX_RESOURCES} subschemas with an $id")));
        }
        let (draft, document) = (declared_draft(value).unwrap_or(draft), document.unwrap_or(resource));
        let uri = join(base, split(id(value, draft)).0);
        self.by_address.insert(value, resource);
        self.by_document_and_id.entry((document, uri.clone())).or_insert(resource);
        self.by_id.insert(uri.clone(), resource);
        let uri = if uri.len() > MAX_URI_BYTES { String::new() } else { uri };
        self.resources.push(Resource { value, uri, draft, document });
        self.index(value, resource)?;
        Ok(resource)
    }

    /// Notes the ids and anchors in `value`. Unknown keywords are searched too, since they often hold definitions.
    fn index(&mut self, value: &'a Value, resource: usize) -> Result<(), InvalidSchema> {
        let Resource { value: top, draft, document, ref uri } = self.resources[resource];
        let (name, fragment) = split(id(value, draft));
        if !name.is_empty() && !ptr::eq(value, top) {
            return self.add(value, &uri.clone(), draft, Some(document)).map(drop);
        }
        let anchors = [Some(fragment), value["$anchor"].as_str(), value["$dynamicAnchor"].as_str()];
        for anchor in anchors.into_iter().flatten().filter(|anchor| !anchor.is_empty()) {
            self.anchors.entry((resource, anchor.to_owned())).or_insert(value);
        }
        for (keyword, inner) in value.as_object().into_iter().flatten() {
            match (keyword.as_str(), inner) {
                ("const" | "default" | "enum" | "examples", _) => {}
                ("properties" | "definitions" | "$defs", Value::Object(named)) => {
                    named.values().try_for_each(|it| self.index(it, resource))?;
                }
                (_, Value::Array(items)) => items.iter().try_for_each(|it| self.index(it, resource))?,
                (_, Value::Object(_)) => self.index(inner, resource)?,
                _ => {}
            }
        }
        Ok(())
    }
}

fn id(schema: &Value, draft: Draft) -> &str {
    schema[if draft == Draft::V4 { "id" } else { "$id" }].as_str().unwrap_or_default()
}

/// Splits a reference into its name and its fragment.
fn split(reference: &str) -> (&str, &str) {
    reference.split_once('#').unwrap_or((reference, ""))
}

/// Resolves `name` against `base` (RFC 3986, section 5). Neither has a fragment.
pub(super) fn join(base: &str, name: &str) -> String {
    let resolve = || {
        let base = UriRef::parse(if base.len() > MAX_URI_BYTES { "" } else { base }).ok()?.normalize();
        let base = base.resolve_against(&Uri::parse(DEFAULT_BASE).ok()?).ok()?;
        Some(UriRef::parse(name).ok()?.resolve_against(&base).ok()?.normalize().into_string())
    };
    resolve().unwrap_or_else(|| name.to_owned())
}

fn declared_draft(schema: &Value) -> Option<Draft> {
    draft_named(split(schema["$schema"].as_str()?).0)
}

fn draft_named(uri: &str) -> Option<Draft> {
    match uri.split_once("://json-schema.org/")? {
        ("http" | "https", "draft-04/schema") => Some(Draft::V4),
        ("http" | "https", "draft-06/schema") => Some(Draft::V6),
        ("http" | "https", "draft-07/schema") => Some(Draft::V7),
        ("http" | "https", "draft/2019-09/schema") => Some(Draft::V2019),
        ("http" | "https", "draft/2020-12/schema") => Some(Draft::V2020),
        _ => None,
    }
}
