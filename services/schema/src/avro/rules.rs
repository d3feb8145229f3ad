//! The rules of Java's `SchemaCompatibility` for one type of a reader and one of a writer. A rule does not look into the
//! types inside them: it names the pairs that must be compatible too. Logical types play no part.

use std::iter::once;
use std::mem::discriminant;

use super::types::{Enum, Kind, Record, Type, TypeId, Types};
use crate::terms::Incompatibility;

/// The most symbols that one description lists.
const MAX_LISTED_SYMBOLS: usize = 10;

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Pair {
    pub(super) reader: TypeId,
    pub(super) writer: TypeId,
}

/// The result of the rules for one pair.
#[derive(Default)]
pub(super) struct Findings<'a> {
    pub(super) breaches: Vec<Breach<'a>>,
    /// The pairs inside, each with the name of the reader's field if it is one.
    pub(super) inner: Vec<(Pair, Option<&'a str>)>,
    /// Whether one compatible inner pair is enough. Otherwise all must be.
    pub(super) is_choice: bool,
    /// The number of names and types that were compared.
    pub(super) steps: usize,
}

/// A broken rule.
pub(super) enum Breach<'a> {
    Type,
    Name,
    Size {
        reader: usize,
        writer: usize,
    },
    Symbols(Vec<&'a str>),
    Branch,
    NoDefault {
        field: &'a str,
    },
    /// Java gives no verdict here: it throws an exception.
    Ambiguous {
        field: &'a str,
    },
}

pub(super) struct Rules<'a> {
    pub(super) reader: &'a Types,
    pub(super) writer: &'a Types,
}

impl<'a> Rules<'a> {
    pub(super) fn apply(&self, pair: Pair) -> Findings<'a> {
        let (reader, writer) = (&self.reader[pair.reader], &self.writer[pair.writer]);
        let mut found = Findings::default();
        match (&reader.kind, &writer.kind) {
            (_, Kind::Union(branches)) => {
                found.steps += branches.len();
                found.inner.extend(branches.iter().map(|&writer| (Pair { writer, ..pair }, None)));
            }
            (Kind::Union(branches), _) => {
                found.is_choice = true;
                for &id in branches {
                    if found.names_match(&self.reader[id], writer) && kinds_match(&self.reader[id].kind, &writer.kind) {
                        found.inner.push((Pair { reader: id, ..pair }, None));
                    }
                }
            }
            (read, written) if !kinds_match(read, written) => found.breaches.push(Breach::Type),
            _ => found.contents(reader, writer),
        }
        found
    }

    pub(super) fn describe(&self, pair: Pair, breach: &Breach<'_>, path: String) -> Incompatibility {
        let (reader, writer) = (&self.reader[pair.reader], &self.writer[pair.writer]);
        let (rule, description) = match breach {
            Breach::Type => {
                let fault =
                    format!("the reader's {} cannot read the writer's {}", with_kind(reader), with_kind(writer));
                ("TYPE_MISMATCH", fault + ": keep the type, or give the reader a union of both")
            }
            Breach::Name => (
                "NAME_MISMATCH",
                format!("the reader's {reader} is the writer's {writer}: keep the name, or give the reader that alias"),
            ),
            Breach::Size { reader: read, writer: written } => (
                "FIXED_SIZE_MISMATCH",
                format!("{reader} has {read} bytes for the reader and {written} for the writer: keep the size"),
            ),
            Breach::Symbols(symbols) => {
                let more = if symbols.len() > MAX_LISTED_SYMBOLS { " and more" } else { "" };
                let listed = symbols[..symbols.len().min(MAX_LISTED_SYMBOLS)].join(", ") + more;
                let fault = format!("the reader's enum {reader} lacks the writer's {listed}");
                ("MISSING_ENUM_SYMBOLS", fault + ": keep the symbols, or give the reader's enum a default")
            }
            Breach::Branch => (
                "MISSING_UNION_BRANCH",
                format!("the reader's union needs a branch that can read the writer's {}", with_kind(writer)),
            ),
            Breach::NoDefault { field } => (
                "READER_FIELD_MISSING_DEFAULT_VALUE",
                format!("the reader's field '{field}' of {reader} is missing in the writer: give it a default"),
            ),
            Breach::Ambiguous { field } => (
                "AMBIGUOUS_FIELD_ALIAS",
                format!("the reader's field '{field}' of {reader} matches several of the writer: remove an alias"),
            ),
        };
        Incompatibility { rule, path, description }
    }
}

impl<'a> Findings<'a> {
    /// Compares two types whose kinds match.
    fn contents(&mut self, reader: &'a Type, writer: &'a Type) {
        if !self.names_match(reader, writer) {
            self.breaches.push(Breach::Name);
        }
        match (&reader.kind, &writer.kind) {
            (&Kind::Array(reader), &Kind::Array(writer)) | (&Kind::Map(reader), &Kind::Map(writer)) => {
                self.inner.push((Pair { reader, writer }, None));
            }
            (&Kind::Fixed(reader), &Kind::Fixed(writer)) if reader != writer => {
                self.breaches.push(Breach::Size { reader, writer });
            }
            (Kind::Enum(reader), Kind::Enum(writer)) => self.symbols(reader, writer),
            (Kind::Record(reader), Kind::Record(writer)) => self.fields(reader, writer),
            _ => {}
        }
    }

    /// A name matches in any namespace, and an alias only in its own.
    fn names_match(&mut self, reader: &Type, writer: &Type) -> bool {
        self.steps += 1;
        let (Some(reader), Some(writer)) = (&reader.named, &writer.named) else { return true };
        self.steps += reader.aliases.len();
        reader.name.simple == writer.name.simple || reader.aliases.contains(&writer.name)
    }

    fn symbols(&mut self, reader: &Enum, writer: &'a Enum) {
        if reader.default.as_ref().is_some_and(|default| reader.places.contains_key(default)) {
            return;
        }
        self.steps += writer.symbols.len();
        let written = writer.symbols.iter().map(String::as_str);
        let missing: Vec<_> = written.filter(|&symbol| !reader.places.contains_key(symbol)).collect();
        if !missing.is_empty() {
            self.breaches.push(Breach::Symbols(missing));
        }
    }

    fn fields(&mut self, reader: &'a Record, writer: &Record) {
        for field in &reader.fields {
            self.steps += 1 + field.aliases.len();
            let mut places = once(&field.name).chain(&field.aliases).filter_map(|name| writer.places.get(name));
            match places.next() {
                None if field.default.is_some() => {}
                None => self.breaches.push(Breach::NoDefault { field: &field.name }),
                Some(first) if places.any(|other| other != first) => {
                    self.breaches.push(Breach::Ambiguous { field: &field.name });
                }
                Some(&place) => {
                    let pair = Pair { reader: field.type_id, writer: writer.fields[place].type_id };
                    self.inner.push((pair, Some(&field.name)));
                }
            }
        }
    }
}

impl<'a> Breach<'a> {
    /// The field of the reader's record that breaks the rule.
    pub(super) fn field(&self) -> Option<&'a str> {
        match self {
            Self::NoDefault { field } | Self::Ambiguous { field } => Some(field),
            _ => None,
        }
    }
}

/// Whether the kinds are the same, or the writer's is promoted to the reader's.
fn kinds_match(reader: &Kind, writer: &Kind) -> bool {
    match (reader, writer) {
        (Kind::Long, Kind::Int)
        | (Kind::Float, Kind::Int | Kind::Long)
        | (Kind::Double, Kind::Int | Kind::Long | Kind::Float)
        | (Kind::Bytes, Kind::String)
        | (Kind::String, Kind::Bytes) => true,
        _ => discriminant(reader) == discriminant(writer),
    }
}

fn with_kind(node: &Type) -> String {
    if node.named.is_some() { format!("{} {node}", node.kind.keyword()) } else { node.to_string() }
}
