//! The fields that a delivery leaves out or hashes.
//!
//! | file | owns |
//! |---|---|
//! | `rule` | the paths of fields as a tree, and how names match |
//! | `rewrite` | a rule applied to JSON |
//!
//! A mask fails closed: a name that might mean the field is masked, and a value that cannot be masked is a bad record.
//! A hash covers a string's UTF-8, or another scalar's text in JSON. So it is the same for every format and target.
//!
//! Paths pass through arrays and unions, and can name a key of a map. A record is bad if a path leads through a string
//! or number or names a branch of a union, or if a field to hash is an object. Null stays null. Protobuf's `json_name`
//! is not a name of its field. If an entry of a map is hashed or has a masked field, all values of that map become
//! strings in a table.

mod rewrite;
mod rule;

use aws_lc_rs::{digest, hmac};

pub(crate) use self::rewrite::{NAMES_BRANCH, Rewrite};
pub use self::rule::Rule;

const MAX_FIELDS: usize = 1000;
const MAX_PATH_NAMES: usize = 32;

/// The rules for all parts of a record. The default changes nothing.
#[derive(Clone, Debug, Default)]
pub struct Mask {
    key: Rule,
    value: Rule,
    headers: Rule,
    secret: Option<Box<hmac::Key>>,
}

impl Mask {
    /// Reads paths such as `value.user.email`, `key` or `headers.token`. One that names no part is in the value.
    /// With a `secret`, hashes are HMACs.
    pub fn new(omit: &[String], hash: &[String], secret: Option<&[u8]>) -> Result<Self, String> {
        if omit.len() + hash.len() > MAX_FIELDS {
            return Err(format!("more than {MAX_FIELDS} fields are masked: leave out the objects that hold them"));
        }
        let secret = secret.map(|secret| Box::new(hmac::Key::new(hmac::HMAC_SHA256, secret)));
        let mut mask = Self { secret, ..Self::default() };
        omit.iter().try_for_each(|path| mask.add(path, Rule::Omit))?;
        hash.iter().try_for_each(|path| mask.add(path, Rule::Hash))?;
        Ok(mask)
    }

    fn add(&mut self, path: &str, rule: Rule) -> Result<(), String> {
        let names: Vec<_> = path.split('.').collect();
        // These spellings come from other tools. They would match nothing, and the field would be delivered.
        let is_foreign =
            |name: &&str| matches!(*name, "" | "$") || name.contains(['[', '*', ',']) || name.trim() != *name;
        if names.len() > MAX_PATH_NAMES || names.iter().any(is_foreign) {
            return Err(format!(
                "{path:?} is not the path of one field: join up to {MAX_PATH_NAMES} names by dots, as in \
                 value.items.price, which also passes through arrays"
            ));
        }
        let (root, names) = match names.as_slice() {
            ["key" | "_key", names @ ..] => (&mut self.key, names),
            ["headers" | "_headers", names @ ..] => (&mut self.headers, names),
            ["value" | "_value", names @ ..] | names => (&mut self.value, names),
        };
        if root.add(names, rule) {
            Ok(())
        } else {
            Err(format!("{path} overlaps another masked field: name only one of them"))
        }
    }

    /// The rule for keys.
    pub fn key(&self) -> &Rule {
        &self.key
    }

    /// The rule for values.
    pub fn value(&self) -> &Rule {
        &self.value
    }

    /// The rule for headers, whose names are its fields.
    pub fn headers(&self) -> &Rule {
        &self.headers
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
