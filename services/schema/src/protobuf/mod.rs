//! Protocol Buffers, in the syntaxes proto2 and proto3, and in editions.
//!
//! | room | owns |
//! |---|---|
//! | `limits`, `tokens`, `check` | the bounds of a schema, and the checks that come before the libraries |
//! | `source`, `tree` | one file as it was written, from text or from a descriptor in base64; the walks over it |
//! | `builtin`, `link` | the files that need no reference; the resolution of imports and names |
//! | `editions` | the translation of an edition for libraries that lack editions |
//! | `literal`, `options` | the values of options as text; their binary form |
//! | `print`, `normalize` | the texts that a registry stores and compares |
//! | `compatibility` | the rules for a reader and a writer |
//! | `tables`, `validate`, `json`, `any` | payloads |
//! | `sorted` | the messages as AWS Glue counts them |
//! | `unfold`, `wire`, `walk` | shapes, and typed values |
//!
//! A descriptor is printed and then read as text. So `prost-reflect`, which trusts its descriptors, gets only what `protox`
//! has parsed, and a stored text means the same as the request that brought it.

mod any;
mod builtin;
mod check;
mod compatibility;
mod connect;
mod editions;
mod json;
mod limits;
mod link;
mod literal;
mod normalize;
mod options;
mod print;
mod sorted;
mod source;
mod tables;
#[cfg(test)]
mod tests;
mod tokens;
mod tree;
mod unfold;
mod validate;
mod walk;
mod wire;

use std::sync::OnceLock;

use base64::prelude::{BASE64_STANDARD, Engine};
use prost_reflect::FileDescriptor;
use prost_reflect::prost_types::FileDescriptorProto;

use self::editions::{Edition, features};
use self::limits::shorten;
use self::options::Options;
use self::source::SubmittedFile;
use self::tables::{Table, Tables};
pub(crate) use self::unfold::{Step, unfold};
pub(crate) use self::walk::walk;
use crate::terms::{BadPayload, Import, Incompatibility, InvalidSchema, Origin};

/// A `.proto` file with its imports. [`crate::Schema`] describes the methods.
#[derive(Debug)]
pub(crate) struct ProtobufSchema {
    /// The file with its type names and options as they were written.
    written: FileDescriptorProto,
    /// The file with only the facts that payloads depend on.
    linked: FileDescriptor,
    tables: Tables,
    /// The paths of its messages in the order of their names, once a record needs them.
    sorted: OnceLock<Vec<Option<Vec<u32>>>>,
}

impl ProtobufSchema {
    pub(crate) fn parse(text: &str, imports: &[Import<'_>], origin: Origin) -> Result<Self, InvalidSchema> {
        Self::read(text, imports, origin).map_err(|reason| InvalidSchema(shorten(reason)))
    }

    fn read(text: &str, imports: &[Import<'_>], origin: Origin) -> Result<Self, String> {
        let source = SubmittedFile::of(text);
        let mut written = source.read(None)?;
        let linked = link::link(&written, imports)?;
        if matches!(source, SubmittedFile::Descriptor(_)) {
            // The names of custom options are known only now.
            written = source.read(Some(linked.parent_pool()))?;
        }
        let schema = Self { tables: Tables::new(&linked), written, linked, sorted: OnceLock::new() };
        if origin == Origin::New {
            check::reservations(&schema.written)?;
            check::message_sets(&schema.written)?;
            // Printing can take a schema beyond a limit, and the registry must be able to read what it stores.
            for printed in [schema.text(), schema.normalized()] {
                SubmittedFile::Text(&printed).read(None).map_err(|reason| format!("in its printed form, {reason}"))?;
            }
        }
        Ok(schema)
    }

    pub(crate) fn text(&self) -> String {
        print::file(&self.written)
    }

    pub(crate) fn normalized(&self) -> String {
        print::file(&normalize::normalized(&self.written, &self.linked))
    }

    pub(crate) fn identity(&self) -> String {
        print::file(&normalize::identity(&self.written, &self.linked))
    }

    /// The `FileDescriptorProto` in base64.
    pub(crate) fn serialized(&self) -> String {
        let mut file = normalize::resolved(&self.written, &self.linked);
        if Edition::of(&file).is_some() {
            features::copy_to_entries(&mut file);
        }
        BASE64_STANDARD.encode(Options::new(Some(self.linked.parent_pool())).encode_file(file))
    }

    pub(crate) fn record_name(&self, message: &[u32]) -> Option<String> {
        Some(self.tables.at(message).next()?.descriptor.full_name().to_owned())
    }

    pub(crate) fn message_named(&self, name: &str) -> Option<Vec<u32>> {
        let message = self.linked.parent_pool().get_message_by_name(name)?;
        // In a descriptor's path, a field number precedes each index.
        let indexes = message.path().iter().skip(1).step_by(2).map(|index| *index as u32);
        (message.parent_file() == self.linked && !message.is_map_entry()).then(|| indexes.collect())
    }

    pub(crate) fn top_level_fields(&self) -> Vec<&str> {
        self.written.message_type.iter().flat_map(|it| &it.field).map(|it| it.name()).collect()
    }

    pub(crate) fn incompatibilities(&self, writer: &Self) -> Vec<Incompatibility> {
        compatibility::compare(&self.linked, &writer.linked)
    }

    pub(crate) fn validate(&self, message: &[u32], payload: &[u8]) -> Result<(), BadPayload> {
        self.fitting(message, payload).map(drop)
    }

    pub(crate) fn unknown_fields(&self, message: &[u32], payload: &[u8]) -> Result<usize, BadPayload> {
        validate::count_unknown(&self.tables, self.fitting(message, payload)?, payload)
    }

    pub(crate) fn decode(&self, message: &[u32], payload: &[u8], json: &mut Vec<u8>) -> Result<(), BadPayload> {
        json::decode(&self.tables, self.fitting(message, payload)?, payload, &json::STANDARD, json)
    }

    pub(crate) fn decode_fields(&self, message: &[u32], payload: &[u8], json: &mut Vec<u8>) -> Result<(), BadPayload> {
        json::decode(&self.tables, self.fitting(message, payload)?, payload, &json::DECLARED, json)
    }

    pub(crate) fn encode(&self, message: &[u32], json: &str, payload: &mut Vec<u8>) -> Result<(), BadPayload> {
        let table = self.tables.at(message).next().ok_or_else(|| no_message(message))?;
        json::encode(&self.tables, table, json, payload)
    }

    pub(crate) fn reading(&self, message: &[u32], payload: &[u8]) -> usize {
        // Only nested messages are counted in two ways.
        if message.len() == 1 {
            return 0;
        }
        let is_fitting = |second: &Table| self.fitting(message, payload).is_ok_and(|table| std::ptr::eq(table, second));
        self.tables.at(message).nth(1).is_some_and(is_fitting).into()
    }

    /// Of the messages that the path can mean and that `payload` is a value of, the first with the fewest unknown fields.
    fn fitting(&self, message: &[u32], payload: &[u8]) -> Result<&Table, BadPayload> {
        let (mut best, mut refusal) = (None, None);
        for table in self.tables.at(message) {
            match validate::count_unknown(&self.tables, table, payload) {
                Ok(0) => return Ok(table),
                Ok(unknown) => best = best.filter(|(fewest, _)| *fewest <= unknown).or(Some((unknown, table))),
                Err(reason) => refusal = refusal.or(Some(reason)),
            }
        }
        best.map(|(_, table)| table).ok_or_else(|| refusal.unwrap_or_else(|| no_message(message)))
    }
}

pub(crate) fn imports(text: &str) -> Result<Vec<String>, InvalidSchema> {
    SubmittedFile::of(text).read(None).map(|file| file.dependency).map_err(|reason| InvalidSchema(shorten(reason)))
}

pub(crate) fn is_descriptor(text: &str) -> bool {
    matches!(SubmittedFile::of(text), SubmittedFile::Descriptor(_))
}

pub(crate) fn is_built_in(path: &str) -> bool {
    builtin::well_known(path).is_some() || builtin::text(path).is_some()
}

fn no_message(path: &[u32]) -> BadPayload {
    BadPayload(shorten(format!("the schema has no message with the indexes {path:?}")))
}
