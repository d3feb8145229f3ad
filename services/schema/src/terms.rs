//! The arguments and results that all formats share.

use std::fmt;

/// The language of a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Format {
    /// Apache Avro.
    Avro,
    /// Protocol Buffers.
    Protobuf,
    /// JSON Schema.
    Json,
}

impl Format {
    /// All formats, in the order in which a registry lists them.
    pub const ALL: [Self; 3] = [Self::Json, Self::Protobuf, Self::Avro];

    /// The value of `schemaType`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Avro => "AVRO",
            Self::Protobuf => "PROTOBUF",
            Self::Json => "JSON",
        }
    }

    /// The format with this [name](Self::name), in any case.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|format| format.name().eq_ignore_ascii_case(name))
    }
}

/// A schema that another one refers to.
#[derive(Clone, Copy, Debug)]
pub struct Import<'a> {
    /// The name of the reference: a full name in Avro, a path in Protobuf, a `$ref` in JSON Schema.
    pub name: &'a str,
    /// The text that a registry has stored.
    pub text: &'a str,
    /// The positions of the imports that refer to it by this name, ascending. The position after the last is the schema.
    pub referrers: &'a [usize],
}

/// The source of a schema's text, which decides how strictly it is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A client wants to register it.
    New,
    /// A registry has accepted it, perhaps under the looser rules of an earlier time.
    Stored,
}

/// A registry's `compatibilityPolicy`. Only JSON Schema has two.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Policy {
    /// The reader must accept every payload that the writer's schema allows.
    #[default]
    Strict,
    /// A writer is assumed to send only the properties that its schema names.
    Lenient,
}

/// The JSON of an Avro payload. The other formats have only one style.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JsonStyle {
    /// A decimal is a number. A union is its value, unless that is one of several records, or would be encoded as another branch.
    Plain,
    /// Like `Plain`, but only one of several records gets a name. Filters and tables rely on each field keeping its path.
    Bare,
    /// Like `Bare`, but a UUID of fixed size is its text. The console shows this style, and a search reads it.
    Shown,
    /// Avro's JSON encoding: a union is an object with the name of its branch.
    Tagged,
}

/// The reason why a text is no schema.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidSchema(pub String);

/// The reason why a payload does not fit its schema. It names the field, and never quotes a value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct BadPayload(pub String);

/// The reason why Avro and Protobuf cannot encode a string that JSON allows.
pub(crate) const LONE_SURROGATE: &str = "a string has half of a surrogate pair, which UTF-8 cannot hold: remove it";

/// One reason why a reader cannot read what a writer wrote.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Incompatibility {
    /// The name of the broken rule, as other registries report it: `READER_FIELD_MISSING_DEFAULT_VALUE`.
    pub rule: &'static str,
    /// The field or type that breaks it.
    pub path: String,
    /// The fault and the remedy, in terms of "the reader" and "the writer".
    pub description: String,
}

impl fmt::Display for Incompatibility {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}: {}", self.rule, self.path, self.description)
    }
}
