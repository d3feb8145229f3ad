//! Apache Avro, with the texts and the verdicts of its Java library, which most registries use.
//!
//! | room | owns |
//! |---|---|
//! | `name`, `types` | a schema as a graph of types |
//! | `jackson`, `parse`, `defaults`, `print` | from a text to that graph, and back |
//! | `rules`, `compatibility` | whether a reader can read a writer: one pair of types, and whole schemas |
//! | `logical_changes` | the changes that are compatible, but alter values |
//! | `fault`, `cursor`, `validate` | the binary encoding, whose parts also serve the manifests of `weir_table` |
//! | `decimal`, `decode`, `literal`, `scalar`, `encode` | from that encoding to JSON, and back |
//! | `unfold`, `walk` | shapes, and typed values |
//!
//! Named types can form chains of any length, so recursion follows only a text or a value, never the graph alone.
//!
//! The crate `apache-avro` is the second opinion in tests. It cannot serve a registry: its parser drops the attributes of
//! primitive types, refuses schemas that Java accepts and copies a type once for each alias, and its verdicts differ.
//!
//! Compatibility is stricter than Java's in three cases: a type without a namespace never matches a type in a
//! namespace, a branch of a recursive union must match by itself, and an alias must not match two fields.

mod compatibility;
mod cursor;
mod decimal;
mod decode;
mod defaults;
mod encode;
mod fault;
mod jackson;
mod literal;
mod logical_changes;
mod name;
mod parse;
mod print;
mod rules;
mod scalar;
#[cfg(test)]
mod tests;
mod types;
mod unfold;
mod validate;
mod walk;

pub use self::cursor::Cursor;
pub(crate) use self::decode::branched;
pub use self::fault::Fault;
use self::literal::Literal;
use self::parse::Parser;
use self::print::Form;
pub use self::scalar::{write_bytes, write_long};
use self::types::{Kind, TypeId, Types};
pub(crate) use self::unfold::{Step, unfold};
pub(crate) use self::walk::walk;
use crate::limits::MAX_SCHEMA_BYTES;
use crate::terms::{BadPayload, Import, Incompatibility, InvalidSchema, JsonStyle, Origin};

/// An Avro schema with the types that it imports. [`crate::Schema`] describes the methods.
#[derive(Debug)]
pub(crate) struct AvroSchema {
    types: Types,
    root: TypeId,
    /// The types before this one are primitive or imported.
    first_own: TypeId,
}

impl AvroSchema {
    pub(crate) fn parse(text: &str, imports: &[Import<'_>], origin: Origin) -> Result<Self, InvalidSchema> {
        let mut parser = Parser::new();
        for import in imports {
            let located = |reason| InvalidSchema(format!("in the reference {:.200}: {reason}", import.name));
            parser.read(import.text, Origin::Stored).map_err(located)?;
        }
        let first_own = parser.next_id();
        let root = parser.read(text, origin).map_err(InvalidSchema)?;
        let schema = Self { types: parser.finish(), root, first_own };
        if origin == Origin::New {
            defaults::check(&schema.types, first_own).map_err(InvalidSchema)?;
            schema.check_storable(text, imports).map_err(InvalidSchema)?;
        }
        Ok(schema)
    }

    /// A registry must be able to load the printed text, which can be longer and deeper than its source.
    fn check_storable(&self, source: &str, imports: &[Import<'_>]) -> Result<(), String> {
        let text = self.text();
        if text.len() > MAX_SCHEMA_BYTES {
            return Err(format!("it has more than {MAX_SCHEMA_BYTES} bytes when printed: split it with references"));
        }
        if text != source
            && let Err(reason) = Self::parse(&text, imports, Origin::Stored)
        {
            return Err(format!("its printed form is invalid ({reason}): define each type before its first use"));
        }
        Ok(())
    }

    pub(crate) fn text(&self) -> String {
        print::print(self, Form::Stored)
    }

    pub(crate) fn normalized(&self) -> String {
        print::print(self, Form::Normalized)
    }

    pub(crate) fn resolved(&self) -> String {
        print::print(self, Form::Resolved)
    }

    pub(crate) fn record_name(&self) -> Option<String> {
        self.types[self.root].named.as_ref().map(|named| named.name.to_string())
    }

    pub(crate) fn incompatibilities(&self, writer: &Self) -> Vec<Incompatibility> {
        compatibility::compare(self, writer)
    }

    pub(crate) fn logical_changes(&self, old: &Self) -> Vec<String> {
        logical_changes::describe(self, old)
    }

    pub(crate) fn top_level_fields(&self) -> Vec<&str> {
        match &self.types[self.root].kind {
            Kind::Record(record) => record.fields.iter().map(|field| &*field.name).collect(),
            _ => Vec::new(),
        }
    }

    pub(crate) fn validate(&self, payload: &[u8]) -> Result<(), BadPayload> {
        if self.is_raw() {
            return Ok(());
        }
        Ok(validate::validate(&self.types, self.root, payload)?)
    }

    pub(crate) fn has_fixed_uuid(&self) -> bool {
        self.types.has_fixed_uuid()
    }

    pub(crate) fn decode(&self, payload: &[u8], style: JsonStyle, json: &mut Vec<u8>) -> Result<(), BadPayload> {
        Ok(decode::decode(self, payload, style, json)?)
    }

    pub(crate) fn has_branch(&self, name: &str) -> bool {
        decode::has_branch(&self.types, name)
    }

    pub(crate) fn encode(&self, json: &str, style: JsonStyle, payload: &mut Vec<u8>) -> Result<(), BadPayload> {
        let (value, start) = (Literal::parse(json)?, payload.len());
        if self.is_raw() {
            scalar::check_decimal(&self.types[self.root], &value, style)?;
            payload.extend(scalar::bytes(&self.types[self.root], &value)?);
            return Ok(());
        }
        encode::encode(&self.types, self.root, &value, style, json.len(), payload)?;
        // The limit on values without bytes depends on the size of the whole payload.
        self.validate(&payload[start..])
    }

    /// Whether the whole schema is `bytes`. Confluent's serializers write such a value without its length.
    fn is_raw(&self) -> bool {
        matches!(self.types[self.root].kind, Kind::Bytes)
    }
}
