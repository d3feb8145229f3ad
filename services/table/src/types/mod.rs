//! The types of columns, as Iceberg's format 2 has them, and how a table's columns may change.
//!
//! | file | owns |
//! |---|---|
//! | `primitive` | the types of single values, and their form in Parquet |
//! | `json` | the form of a schema in Iceberg's metadata |
//! | `names` | the columns that every table has; the name of a field's column |
//! | `leaves` | a schema as the list of its Parquet columns |
//! | `union` | new and wider columns |
//! | `declared` | the types that a user has declared, and the change of a column to such a type |
//! | `period` | the time of a row, and its partition |

mod declared;
mod json;
mod leaves;
pub mod names;
mod period;
mod primitive;
mod union;

use std::fmt;

use serde::{Deserialize, Serialize};

pub use self::declared::Declared;
pub(crate) use self::declared::DeclaredType;
pub use self::leaves::Leaf;
pub(crate) use self::period::{DAY_MICROS, READABLE_DAYS, READABLE_MICROS};
pub use self::period::{Period, timestamp_micros};
pub use self::primitive::{Physical, Primitive};
pub use self::union::Conflict;

/// The columns of a table.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", rename = "struct", rename_all = "kebab-case")]
pub struct Schema {
    /// Its number among the schemas of its table.
    #[serde(default)]
    pub schema_id: i32,
    /// The columns that another engine has declared to identify a row.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub identifier_field_ids: Vec<i32>,
    /// The outermost columns.
    pub fields: Vec<Field>,
}

/// A column, or a part of one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Field {
    /// Unique in its table, and never used again.
    pub id: i32,
    /// The name in SQL.
    pub name: String,
    /// Whether null is forbidden. Weir forbids it only for the keys of maps.
    pub required: bool,
    /// Its type.
    #[serde(rename = "type")]
    pub kind: Type,
    /// The comment, which may name the column's [source](Self::source).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doc: Option<String>,
}

/// The type of a column.
#[derive(Clone, Debug, PartialEq)]
pub enum Type {
    /// A single value.
    Primitive(Primitive),
    /// Named fields.
    Struct(Vec<Field>),
    /// Any number of the field `element`.
    List(Box<Field>),
    /// Any number of the fields `key` and `value`.
    Map(Box<[Field; 2]>),
}

impl Schema {
    /// The outermost column with this name.
    pub fn field(&self, name: &str) -> Option<&Field> {
        self.fields.iter().find(|field| field.name == name)
    }

    /// The highest id at any depth; 0 without columns.
    pub fn highest_id(&self) -> i32 {
        fn highest(fields: &[Field]) -> i32 {
            fields.iter().map(|field| field.id.max(highest(field.kind.children()))).max().unwrap_or(0)
        }
        highest(&self.fields)
    }
}

impl Field {
    /// A field that may be null, without a comment.
    pub fn optional(id: i32, name: &str, kind: Type) -> Self {
        Self { id, name: name.to_owned(), required: false, kind, doc: None }
    }
}

impl Type {
    /// The fields directly inside it.
    pub fn children(&self) -> &[Field] {
        match self {
            Self::Primitive(_) => &[],
            Self::Struct(fields) => fields,
            Self::List(element) => std::slice::from_ref(element),
            Self::Map(entry) => &entry[..],
        }
    }

    /// The same fields, for a change.
    pub fn children_mut(&mut self) -> &mut [Field] {
        match self {
            Self::Primitive(_) => &mut [],
            Self::Struct(fields) => fields,
            Self::List(element) => std::slice::from_mut(element),
            Self::Map(entry) => &mut entry[..],
        }
    }

    /// Whether it is a list or a map.
    pub fn is_repeated(&self) -> bool {
        matches!(self, Self::List(_) | Self::Map(_))
    }
}

impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Primitive(primitive) => primitive.fmt(f),
            Self::Struct(fields) => {
                let fields: Vec<_> = fields.iter().map(|field| format!("{}: {}", field.name, field.kind)).collect();
                write!(f, "struct<{}>", fields.join(", "))
            }
            Self::List(element) => write!(f, "list<{}>", element.kind),
            Self::Map(entry) => write!(f, "map<{}, {}>", entry[0].kind, entry[1].kind),
        }
    }
}
