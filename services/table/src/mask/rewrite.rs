//! Applies a rule to JSON. Names are compared without their escapes, and a repeated name is masked each time.

use weir_json::{Json, Kind};
use weir_schema::Schema;
use weir_schema::limits::{MAX_JSON_BYTES, MAX_PAYLOAD_DEPTH};

use super::{Mask, Rule};

pub(crate) const NAMES_BRANCH: &str = "a path has the name of a branch of a union: name only the fields";
const BROKEN_TEXT: &str = "it has a string that is not valid Unicode";

/// The masking of one key, value or header. Its errors quote nothing of the record.
pub(crate) struct Rewrite<'a> {
    pub(crate) mask: &'a Mask,
    /// The schema from whose payload the JSON was made.
    pub(crate) schema: Option<&'a Schema>,
}

impl Rewrite<'_> {
    /// Returns `json` under `rule`, as one line.
    pub(crate) fn apply(&self, rule: &Rule, json: &[u8]) -> Result<Vec<u8>, &'static str> {
        let mut out = Vec::with_capacity(json.len());
        self.value(rule, Json::parse(json).ok_or("it is not JSON, and names no known schema")?, 0, &mut out)?;
        Ok(out)
    }

    fn value(&self, rule: &Rule, json: Json<'_>, depth: usize, out: &mut Vec<u8>) -> Result<(), &'static str> {
        match (rule, json.kind()) {
            _ if depth > MAX_PAYLOAD_DEPTH => return Err("it is nested too deeply"),
            _ if out.len() > MAX_JSON_BYTES => return Err("it becomes too large"),
            (Rule::Keep, _) => json.write(out),
            (Rule::Omit, _) | (_, Kind::Null) => out.extend_from_slice(b"null"),
            (_, Kind::Array) => {
                out.push(b'[');
                for item in json.items() {
                    separate(out);
                    self.value(rule, item, depth + 1, out)?;
                }
                out.push(b']');
            }
            (Rule::Hash, Kind::Object) => return Err("a field to hash is an object"),
            (Rule::Hash, kind) => {
                let text = if kind == Kind::String { json.as_str().ok_or(BROKEN_TEXT)? } else { json.text().into() };
                out.push(b'"');
                out.extend_from_slice(&self.mask.hash(text.as_bytes()));
                out.push(b'"');
            }
            (Rule::Within(_), Kind::Object) => self.object(rule, json, depth + 1, out)?,
            (Rule::Within(_), _) => return Err("the path of a masked field leads through a value that is no object"),
        }
        Ok(())
    }

    fn object(&self, rule: &Rule, json: Json<'_>, depth: usize, out: &mut Vec<u8>) -> Result<(), &'static str> {
        // A union of several Avro records is an object whose only member has the name of the record.
        let unions = self.schema.filter(|_| json.members().nth(1).is_none());
        out.push(b'{');
        for (written_name, value) in json.members() {
            let name = written_name.as_str().ok_or(BROKEN_TEXT)?;
            let is_branch = value.kind() == Kind::Object && unions.is_some_and(|schema| schema.has_branch(&name));
            let rule = match rule.field(&name) {
                Rule::Omit => continue,
                Rule::Keep if is_branch && !means_branch(rule, &name, value) => rule,
                _ if is_branch => return Err(NAMES_BRANCH),
                rule => rule,
            };
            separate(out);
            written_name.write(out);
            out.push(b':');
            self.value(rule, value, depth, out)?;
        }
        out.push(b'}');
        Ok(())
    }
}

/// Whether `rule` names a union's record as its column does, without the namespace. Avro's names need no escapes.
fn means_branch(rule: &Rule, full_name: &str, record: Json<'_>) -> bool {
    let name = full_name.rsplit('.').next().unwrap_or(full_name);
    rule.may_mean_branch(name, record.members().map(|(field, _)| field.text().trim_matches('"')))
}

/// Writes a comma, unless an array or object has just begun.
fn separate(out: &mut Vec<u8>) {
    if !matches!(out.last(), Some(b'[' | b'{')) {
        out.push(b',');
    }
}
