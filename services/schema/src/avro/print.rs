//! Prints a schema as Java's `Schema.toString` does. A named type is defined at its first use.
//!
//! The printer keeps a stack of its own, since inlined imports can nest to any depth.

use std::collections::HashSet;

use serde::Serialize;

use super::name::Name;
use super::types::{Attributes, Field, Kind, Named, Type, TypeId, sorted};
use super::{AvroSchema, jackson};
use crate::ordered_json::Json;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// Imported types appear by their names.
    Stored,
    /// The same, with attributes, aliases and the keys of all values in order.
    Normalized,
    /// Imported types are defined in place.
    Resolved,
}

pub(super) fn print(schema: &AvroSchema, form: Form) -> String {
    let (mut text, mut defined) = (String::new(), HashSet::new());
    let mut pending = vec![Piece::Type { id: schema.root, namespace: "" }];
    while let Some(piece) = pending.pop() {
        match piece {
            Piece::Text(part) => text.push_str(&part),
            Piece::Type { id, namespace } => {
                let stays_outside = id < schema.first_own && form != Form::Resolved;
                if let Some(named) = &schema.types[id].named
                    && (stays_outside || !defined.insert(id))
                {
                    text.push_str(&jackson::write(&shortened(&named.name, namespace)));
                } else {
                    let mut layout = Layout { form, pieces: Vec::new() };
                    layout.any(&schema.types[id], namespace);
                    pending.extend(layout.pieces.into_iter().rev());
                }
            }
        }
    }
    text
}

/// The spelling of `name` inside `namespace`.
fn shortened(name: &Name, namespace: &str) -> String {
    if *name.namespace == *namespace && !Kind::is_keyword(&name.simple) {
        name.simple.clone()
    } else {
        name.to_string()
    }
}

enum Piece<'a> {
    Text(String),
    Type { id: TypeId, namespace: &'a str },
}

/// The text of one type, with gaps for the types inside it.
struct Layout<'a> {
    form: Form,
    pieces: Vec<Piece<'a>>,
}

impl<'a> Layout<'a> {
    fn any(&mut self, node: &'a Type, namespace: &'a str) {
        match &node.kind {
            Kind::Union(branches) => self.list(branches, |this, &id| this.pieces.push(Piece::Type { id, namespace })),
            Kind::Record(record) if record.is_error => self.object("error", node, namespace),
            kind if node.attributes.is_empty() && Kind::primitive(kind.keyword()).is_some() => {
                self.text(&jackson::write(kind.keyword()));
            }
            kind => self.object(kind.keyword(), node, namespace),
        }
    }

    fn object(&mut self, keyword: &str, node: &'a Type, enclosing: &'a str) {
        self.text(&format!("{{\"type\":\"{keyword}\""));
        let namespace = node.named.as_ref().map_or(enclosing, |named| &named.name.namespace);
        if let Some(Named { name, doc, .. }) = node.named.as_deref() {
            self.member("name", &name.simple);
            self.optional("namespace", (namespace != enclosing).then_some(namespace));
            self.optional("doc", doc.as_deref());
        }
        match &node.kind {
            Kind::Fixed(size) => self.member("size", size),
            Kind::Enum(choices) => {
                self.member("symbols", &choices.symbols);
                self.optional("default", choices.default.as_deref());
            }
            Kind::Array(id) => self.inner("items", *id, namespace),
            Kind::Map(id) => self.inner("values", *id, namespace),
            Kind::Record(record) => {
                self.key("fields");
                self.list(&record.fields, |this, field| this.field(field, namespace));
            }
            _ => {}
        }
        self.attributes(&node.attributes);
        self.aliases(node.named.iter().flat_map(|it| &it.aliases).map(|alias| shortened(alias, namespace)).collect());
        self.text("}");
    }

    fn field(&mut self, field: &Field, namespace: &'a str) {
        self.text("{\"name\":");
        self.text(&jackson::write(&field.name));
        self.inner("type", field.type_id, namespace);
        self.optional("doc", field.doc.as_deref());
        if let Some(default) = &field.default {
            self.json("default", &default.json);
        }
        self.optional("order", field.order);
        self.aliases(field.aliases.clone());
        self.attributes(&field.attributes);
        self.text("}");
    }

    fn attributes(&mut self, attributes: &Attributes) {
        let mut attributes: Vec<_> = attributes.iter().collect();
        if self.form == Form::Normalized {
            attributes.sort_by_key(|(key, _)| key);
        }
        attributes.into_iter().for_each(|(key, value)| self.json(key, value));
    }

    fn aliases(&mut self, mut aliases: Vec<String>) {
        if self.form == Form::Normalized {
            aliases.sort_unstable();
        }
        if !aliases.is_empty() {
            self.member("aliases", &aliases);
        }
    }

    fn list<T>(&mut self, items: &[T], print: impl Fn(&mut Self, &T)) {
        self.text("[");
        for (place, item) in items.iter().enumerate() {
            if place > 0 {
                self.text(",");
            }
            print(self, item);
        }
        self.text("]");
    }

    fn inner(&mut self, key: &str, id: TypeId, namespace: &'a str) {
        self.key(key);
        self.pieces.push(Piece::Type { id, namespace });
    }

    fn json(&mut self, key: &str, value: &Json) {
        if self.form == Form::Normalized { self.member(key, &sorted(value.clone())) } else { self.member(key, value) }
    }

    fn optional(&mut self, key: &str, value: Option<&str>) {
        if let Some(value) = value {
            self.member(key, &value);
        }
    }

    fn member(&mut self, key: &str, value: &impl Serialize) {
        self.key(key);
        self.text(&jackson::write(value));
    }

    /// Starts a member that is not the first of its object.
    fn key(&mut self, key: &str) {
        self.text(",");
        self.text(&jackson::write(key));
        self.text(":");
    }

    fn text(&mut self, text: &str) {
        match self.pieces.last_mut() {
            Some(Piece::Text(last)) => last.push_str(text),
            _ => self.pieces.push(Piece::Text(text.to_owned())),
        }
    }
}
