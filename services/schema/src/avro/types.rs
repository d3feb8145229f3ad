//! A schema as a graph. A named type is one node, and each use of its name is an edge to that node.

use std::collections::HashMap;
use std::fmt;
use std::ops::{Index, IndexMut};

use super::decimal::Decimal;
use super::literal::Literal;
use super::name::Name;
use crate::ordered_json::Json;

/// The members of a JSON object that Avro itself does not read, in their order.
pub(super) type Attributes = Vec<(String, Json)>;

/// The place of a type in its [`Types`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct TypeId(usize);

/// All types of a schema and of its imports. The first are the primitive types without attributes.
#[derive(Debug)]
pub(super) struct Types(Vec<Type>);

#[derive(Debug)]
pub(super) struct Type {
    pub(super) kind: Kind,
    /// Present in records, enums and fixed types.
    pub(super) named: Option<Box<Named>>,
    pub(super) attributes: Attributes,
    pub(super) decimal: Option<Decimal>,
}

#[derive(Debug)]
pub(super) struct Named {
    pub(super) name: Name,
    pub(super) doc: Option<String>,
    pub(super) aliases: Vec<Name>,
}

#[derive(Debug)]
pub(super) enum Kind {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Fixed(usize),
    Enum(Box<Enum>),
    Array(TypeId),
    Map(TypeId),
    /// No branch is a union itself.
    Union(Box<[TypeId]>),
    Record(Box<Record>),
}

#[derive(Debug)]
pub(super) struct Enum {
    pub(super) symbols: Vec<String>,
    /// The index of each symbol.
    pub(super) places: HashMap<String, usize>,
    /// The symbol that a reader takes for an unknown one.
    pub(super) default: Option<String>,
}

#[derive(Debug)]
pub(super) struct Record {
    pub(super) fields: Vec<Field>,
    /// The index of each field, by its name.
    pub(super) places: HashMap<String, usize>,
    /// Whether the text says `error` in place of `record`.
    pub(super) is_error: bool,
}

#[derive(Debug)]
pub(super) struct Field {
    pub(super) name: String,
    pub(super) type_id: TypeId,
    pub(super) doc: Option<String>,
    pub(super) default: Option<DefaultValue>,
    /// The sort order, unless it is ascending.
    pub(super) order: Option<&'static str>,
    pub(super) aliases: Vec<String>,
    pub(super) attributes: Attributes,
}

/// A field's default, for printing and for encoding.
#[derive(Debug)]
pub(super) struct DefaultValue {
    pub(super) json: Json,
    pub(super) literal: Literal<'static>,
}

impl Types {
    pub(super) fn new() -> Self {
        Self(Kind::PRIMITIVES.into_iter().map(Type::bare).collect())
    }

    /// The primitive type with this name.
    pub(super) fn primitive(&self, name: &str) -> Option<TypeId> {
        self.0.iter().take(Kind::PRIMITIVES.len()).position(|it| it.kind.keyword() == name).map(TypeId)
    }

    pub(super) fn next_id(&self) -> TypeId {
        TypeId(self.0.len())
    }

    pub(super) fn add(&mut self, new: Type) -> TypeId {
        let id = self.next_id();
        self.0.push(new);
        id
    }

    /// The branches of each union.
    pub(super) fn unions(&self) -> impl Iterator<Item = &[TypeId]> {
        self.0.iter().filter_map(|it| if let Kind::Union(branches) = &it.kind { Some(&**branches) } else { None })
    }

    pub(super) fn has_fixed_uuid(&self) -> bool {
        self.0.iter().any(Type::is_fixed_uuid)
    }

    /// The type `first` and all that were added after it.
    pub(super) fn since(&self, first: TypeId) -> &[Type] {
        &self.0[first.0..]
    }

    /// Whether two definitions agree by Java's `Schema.equals`, which ignores docs and aliases.
    pub(super) fn agree(&self, a: &Type, b: &Type) -> bool {
        let anonymous = |id: TypeId| self[id].named.is_none();
        let same = |a, b| a == b || anonymous(a) && anonymous(b) && self.agree(&self[a], &self[b]);
        let same_field = |(a, b): (&Field, &Field)| {
            let default = |field: &Field| field.default.as_ref().map(|it| sorted(it.json.clone()));
            (&a.name, a.order, default(a)) == (&b.name, b.order, default(b))
                && same_attributes(&a.attributes, &b.attributes)
                && same(a.type_id, b.type_id)
        };
        let same_kind = match (&a.kind, &b.kind) {
            (Kind::Fixed(a), Kind::Fixed(b)) => a == b,
            (Kind::Enum(a), Kind::Enum(b)) => a.symbols == b.symbols,
            (Kind::Array(a), Kind::Array(b)) | (Kind::Map(a), Kind::Map(b)) => same(*a, *b),
            (Kind::Union(a), Kind::Union(b)) => a.len() == b.len() && a.iter().zip(b).all(|(a, b)| same(*a, *b)),
            (Kind::Record(a), Kind::Record(b)) => {
                a.fields.len() == b.fields.len() && a.fields.iter().zip(&b.fields).all(same_field)
            }
            (a, b) => a.keyword() == b.keyword(),
        };
        same_kind && same_attributes(&a.attributes, &b.attributes)
    }
}

fn same_attributes(a: &Attributes, b: &Attributes) -> bool {
    sorted(Json::Object(a.clone())) == sorted(Json::Object(b.clone()))
}

/// `json` with the keys of all objects in order.
pub(super) fn sorted(mut json: Json) -> Json {
    json.sort_keys();
    json
}

impl Index<TypeId> for Types {
    type Output = Type;

    #[inline]
    fn index(&self, id: TypeId) -> &Type {
        &self.0[id.0]
    }
}

impl IndexMut<TypeId> for Types {
    fn index_mut(&mut self, id: TypeId) -> &mut Type {
        &mut self.0[id.0]
    }
}

impl Type {
    /// A type without a name or attributes.
    pub(super) fn bare(kind: Kind) -> Self {
        Self { kind, named: None, attributes: Vec::new(), decimal: None }
    }

    /// Whether it is a UUID that is stored as 16 bytes.
    pub(super) fn is_fixed_uuid(&self) -> bool {
        matches!(self.kind, Kind::Fixed(16))
            && self.attributes.iter().any(|(key, value)| {
                key == "logicalType" && matches!(value, Json::String(name) if name.as_str() == "uuid")
            })
    }

    /// Whether `Display` prints `tag`.
    pub(super) fn has_tag(&self, tag: &str) -> bool {
        self.named.as_ref().map_or_else(|| self.kind.keyword() == tag, |named| named.name.is(tag))
    }
}

/// Prints the tag of the type in a union: its full name, or else its keyword.
impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.named {
            Some(named) => named.name.fmt(f),
            None => f.write_str(self.kind.keyword()),
        }
    }
}

impl Kind {
    const PRIMITIVES: [Self; 8] =
        [Self::Null, Self::Boolean, Self::Int, Self::Long, Self::Float, Self::Double, Self::Bytes, Self::String];

    pub(super) fn primitive(keyword: &str) -> Option<Self> {
        Self::PRIMITIVES.into_iter().find(|kind| kind.keyword() == keyword)
    }

    pub(super) fn is_keyword(word: &str) -> bool {
        matches!(word, "fixed" | "enum" | "array" | "map" | "union" | "record") || Self::primitive(word).is_some()
    }

    pub(super) fn keyword(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Boolean => "boolean",
            Self::Int => "int",
            Self::Long => "long",
            Self::Float => "float",
            Self::Double => "double",
            Self::Bytes => "bytes",
            Self::String => "string",
            Self::Fixed(_) => "fixed",
            Self::Enum(_) => "enum",
            Self::Array(_) => "array",
            Self::Map(_) => "map",
            Self::Union(_) => "union",
            Self::Record(_) => "record",
        }
    }
}
