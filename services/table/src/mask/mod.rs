//! The fields that a delivery leaves out or hashes.
//!
//! | file | owns |
//! |---|---|
//! | `rule` | the paths of fields as a tree, and how names match |
//! | `layouts` | the rules for Connect's wrapper and Debezium's change events |
//! | `rewrite`, `connect_schema` | a rule applied to JSON, and to the schema in Connect's wrapper |
//! | `schema_rule`, `probe` | a rule with the names that one schema uses; its matches in Avro and Protobuf |
//! | `matches` | the records that each path has matched |
//!
//! A mask fails closed: a name that might mean the field is masked, and a value that cannot be masked is a bad record.
//! A hash covers a string's UTF-8, or another scalar's text in JSON. So it is the same for every format and target.
//!
//! Paths pass through arrays and unions, and can name a key of a map. A record is bad if a path leads through a string
//! or number that is not empty or zero, or names a branch of a union, or if a field to hash is an object. Null stays
//! null. If an entry of a map is hashed or has a masked field, all values of that map become strings in a table.
//!
//! A *guess* is a second reading of a path: `headers.token` may also mean a field `headers` of the value. It masks such
//! a field, and leaves a record without one as it is.

mod connect_schema;
mod layouts;
mod matches;
mod probe;
mod rewrite;
mod rule;
mod schema_rule;
#[cfg(test)]
mod tests;

use aws_lc_rs::{digest, hmac};

pub(crate) use self::layouts::Layouts;
pub use self::matches::Matches;
pub(crate) use self::rewrite::{NAMES_BRANCH, Rewrite};
pub use self::rule::{Field, Rule};
pub use self::schema_rule::SchemaRule;
use crate::types;

/// The most paths of a mask.
pub const MAX_PATHS: usize = 1000;
const MAX_PATH_NAMES: usize = 32;

/// A part of a record that may have a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// The key.
    Key,
    /// The value.
    Value,
}

/// The rules for all parts of a record. The default changes nothing.
///
/// A path is identified by its index: the omitted fields come first, and then the hashed ones.
#[derive(Clone, Debug, Default)]
pub struct Mask {
    /// The paths as they were given, without guesses.
    pub(crate) key: Field,
    pub(crate) value: Field,
    pub(crate) headers: Field,
    /// The rules for the fields of keys and of values, with guesses.
    pub(crate) layouts: [Layouts; 2],
    secret: Option<Box<hmac::Key>>,
    adapts_key_schemas: bool,
}

/// The part of a record that a path names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Root {
    /// The key.
    Key,
    /// The value.
    Value,
    /// The headers.
    Headers,
}

impl Root {
    /// Splits a path into its part and the names inside that part.
    pub fn split(path: &str) -> (Self, Vec<&str>) {
        let names: Vec<_> = path.split('.').collect();
        match names.as_slice() {
            ["key" | "_key", names @ ..] => (Self::Key, names.to_vec()),
            ["headers" | "_headers", names @ ..] => (Self::Headers, names.to_vec()),
            ["value" | "_value", names @ ..] | names => (Self::Value, names.to_vec()),
        }
    }
}

impl Mask {
    /// Reads paths such as `value.user.email`, `key` or `headers.token`. One that names no part is in the value.
    /// With a `secret`, hashes are HMACs.
    pub fn new(omit: &[String], hash: &[String], secret: Option<&[u8]>) -> Result<Self, String> {
        if omit.len() + hash.len() > MAX_PATHS {
            return Err(format!("more than {MAX_PATHS} fields are masked: leave out the objects that hold them"));
        }
        let secret = secret.map(|secret| Box::new(hmac::Key::new(hmac::HMAC_SHA256, secret)));
        let mut mask = Self { secret, ..Self::default() };
        let mut guesses = Rule::Keep;
        let paths = omit.iter().map(|path| (path, Rule::Omit)).chain(hash.iter().map(|path| (path, Rule::Hash)));
        for (index, (path, rule)) in paths.enumerate() {
            mask.add(index, path, &rule)?;
            let names: Vec<_> = path.split('.').collect();
            let mut guess = Field::default();
            if matches!(names[0], "key" | "value" | "headers") && guess.add(index, &names, &rule) {
                guesses.merge(&guess.guessed().rule);
            }
        }
        let mut value = mask.value.rule.clone();
        value.merge(&guesses);
        mask.layouts = [mask.key.rule.clone(), value].map(Layouts::new);
        Ok(mask)
    }

    fn add(&mut self, index: usize, path: &str, rule: &Rule) -> Result<(), String> {
        // These spellings come from other tools. They would match nothing, and the field would be delivered.
        let is_foreign = |name: &str| matches!(name, "" | "$") || name.contains(['[', '*', ',']) || name.trim() != name;
        if path.split('.').count() > MAX_PATH_NAMES || path.split('.').any(is_foreign) {
            return Err(format!(
                "{path:?} is not the path of one field: join up to {MAX_PATH_NAMES} names by dots, as in \
                 value.items.price, which also passes through arrays"
            ));
        }
        let (root, names) = Root::split(path);
        let root = match root {
            Root::Key => &mut self.key,
            Root::Value => &mut self.value,
            Root::Headers => &mut self.headers,
        };
        if root.add(index, &names, rule) {
            Ok(())
        } else {
            Err(format!("{path} overlaps another masked field: name only one of them"))
        }
    }

    /// Returns a mask in which the name of one of these columns also masks the field that fills it.
    pub(crate) fn with_columns(&self, columns: &[types::Field]) -> Self {
        let [key, value] = &self.layouts;
        Self { layouts: [key.clone(), Layouts::new(value.bare.with_columns(columns))], ..self.clone() }
    }

    /// Also adapts the schema in a key's wrapper, for consumers that read the key by it. Otherwise that schema stays as
    /// it was written, because it is a part of stored document ids and of `_key`.
    pub fn adapting_key_schemas(self) -> Self {
        Self { adapts_key_schemas: true, ..self }
    }

    /// Whether it has no path.
    pub fn is_empty(&self) -> bool {
        [self.key(), self.value(), self.headers()].into_iter().all(Rule::is_keep)
    }

    /// The rule for keys.
    pub fn key(&self) -> &Rule {
        &self.key.rule
    }

    /// The rule for values, without guesses. So a value may be masked although this is [`Rule::Keep`].
    pub fn value(&self) -> &Rule {
        &self.value.rule
    }

    /// The rule for headers, whose names are its fields.
    pub fn headers(&self) -> &Rule {
        &self.headers.rule
    }

    /// SHA-256 or HMAC-SHA-256 of `text`, in lower-case hexadecimal digits.
    pub fn hash(&self, text: &[u8]) -> [u8; 64] {
        match &self.secret {
            Some(secret) => hex(hmac::sign(secret, text).as_ref()),
            None => hex(digest::digest(&digest::SHA256, text).as_ref()),
        }
    }
}

fn hex(hash: &[u8]) -> [u8; 64] {
    let mut digits = [0; 64];
    for (pair, byte) in digits.as_chunks_mut().0.iter_mut().zip(hash) {
        *pair = [byte >> 4, byte & 0xf].map(|digit| b"0123456789abcdef"[usize::from(digit)]);
    }
    digits
}
