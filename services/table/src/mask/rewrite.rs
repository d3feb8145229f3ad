//! Applies a rule to JSON. Names are compared without their escapes, and a repeated name is masked each time.

use std::borrow::Cow;

use weir_json::{Json, Kind};
use weir_schema::limits::{MAX_JSON_BYTES, MAX_PAYLOAD_DEPTH};
use weir_schema::{Format, Schema};

use super::connect_schema::{MaskedSchema, conform};
use super::{Mask, Part, Rule};
use crate::connect::Wrapper;

pub(crate) const NAMES_BRANCH: &str = "a path has the name of a branch of a union: name only the fields";
pub(super) const TOO_DEEP: &str = "it is nested too deeply";
const BROKEN_TEXT: &str = "it has a string that is not valid Unicode";
const NO_OBJECT: &str = "the path of a masked field leads through a value that is no object";

/// The reason why something cannot be masked. Of the record, it has at most a name that a path has matched.
type Cause = Cow<'static, str>;

/// The masking of one key, value or header.
pub(crate) struct Rewrite<'a> {
    pub(crate) mask: &'a Mask,
    /// The schema from whose payload the JSON was made.
    pub(crate) schema: Option<&'a Schema>,
}

/// Masked JSON.
pub(crate) struct Output {
    /// One line.
    pub(crate) text: Vec<u8>,
    /// The indexes of the paths whose fields the input had, also with the value null.
    pub(crate) matched: Vec<usize>,
}

impl Output {
    fn for_input(json: Json<'_>) -> Self {
        Self { text: Vec::with_capacity(json.text().len()), matched: Vec::new() }
    }
}

impl Rewrite<'_> {
    pub(crate) const NO_JSON: &'static str = "it is not JSON, and names no schema of the topic";

    /// Returns `json` under `rule`, as one line.
    pub(crate) fn apply(&self, rule: &Rule, json: &[u8]) -> Result<Vec<u8>, Cause> {
        Ok(self.by_rule(rule, Json::parse(json).ok_or(Self::NO_JSON)?)?.text)
    }

    pub(crate) fn by_rule(&self, rule: &Rule, json: Json<'_>) -> Result<Output, Cause> {
        let mut out = Output::for_input(json);
        self.value(rule, json, 0, &mut out)?;
        Ok(out)
    }

    /// Masks a whole key or value, by the rule for its layout.
    pub(crate) fn by_layout(&self, part: Part, json: Json<'_>) -> Result<Output, Cause> {
        let mut out = Output::for_input(json);
        let adapts_schema = part == Part::Value || self.mask.adapts_key_schemas;
        match part.layouts(self.mask).for_json(json) {
            (rule, Some(wrapper)) if adapts_schema => self.wrapper(rule, wrapper, &mut out)?,
            (rule, _) => self.value(rule, json, 0, &mut out)?,
        }
        Ok(out)
    }

    fn wrapper(&self, rule: &Rule, wrapper: Wrapper<'_>, out: &mut Output) -> Result<(), Cause> {
        let schema_rule = rule.find("schema", &mut out.matched);
        let payload_rule = rule.find("payload", &mut out.matched);
        let schema = MaskedSchema::new(payload_rule, wrapper.schema)?;
        let parsed_schema = || Json::parse(&schema.text).ok_or(Self::NO_JSON);
        out.text.push(b'{');
        if *schema_rule != Rule::Omit {
            out.text.extend_from_slice(br#""schema":"#);
            if schema_rule.is_keep() {
                out.text.extend_from_slice(&schema.text);
            } else {
                self.value(schema_rule, parsed_schema()?, 1, out)?;
            }
        }
        if *payload_rule != Rule::Omit {
            separate(&mut out.text);
            out.text.extend_from_slice(br#""payload":"#);
            let start = out.text.len();
            self.value(payload_rule, wrapper.payload, 1, out)?;
            if schema.has_masked_map && *schema_rule != Rule::Omit {
                let payload = out.text.split_off(start);
                conform(parsed_schema()?, Json::parse(&payload).ok_or(Self::NO_JSON)?, 0, &mut out.text);
            }
        }
        out.text.push(b'}');
        Ok(())
    }

    fn value(&self, rule: &Rule, json: Json<'_>, depth: usize, out: &mut Output) -> Result<(), Cause> {
        match (rule, json.kind()) {
            _ if depth > MAX_PAYLOAD_DEPTH => return Err(TOO_DEEP.into()),
            _ if out.text.len() > MAX_JSON_BYTES => return Err("it becomes too large".into()),
            (Rule::Keep, _) => json.write(&mut out.text),
            (Rule::Omit, _) | (_, Kind::Null) => out.text.extend_from_slice(b"null"),
            (_, Kind::Array) => {
                out.text.push(b'[');
                for item in json.items() {
                    separate(&mut out.text);
                    self.value(rule, item, depth + 1, out)?;
                }
                out.text.push(b']');
            }
            (Rule::Hash, Kind::Object) => return Err("a field to hash is an object".into()),
            (Rule::Hash, kind) => {
                let text = if kind == Kind::String { json.as_str().ok_or(BROKEN_TEXT)? } else { json.text().into() };
                out.text.push(b'"');
                out.text.extend_from_slice(&self.mask.hash(text.as_bytes()));
                out.text.push(b'"');
            }
            (Rule::Within(_), Kind::Object) => self.object(rule, json, depth + 1, out)?,
            (Rule::Within(fields), _) if fields.iter().all(|field| field.is_guess) => json.write(&mut out.text),
            (Rule::Within(_), _) if matches!(json.text(), "true" | "false" | "0" | r#""""#) => {
                json.write(&mut out.text)
            }
            (Rule::Within(_), _) => return Err(NO_OBJECT.into()),
        }
        Ok(())
    }

    fn object(&self, rule: &Rule, json: Json<'_>, depth: usize, out: &mut Output) -> Result<(), Cause> {
        if self.is_raw_any(json) && rule.field("value").is_keep() {
            return Err("the path of a masked field leads into an Any whose type the schema does not import".into());
        }
        let rule = rule.among(json.members().filter_map(|(name, _)| name.as_str()));
        // A union of several Avro records is an object whose only member has the name of the record.
        let unions = self.schema.filter(|_| json.members().nth(1).is_none());
        out.text.push(b'{');
        for (written_name, value) in json.members() {
            let name = written_name.as_str().ok_or(BROKEN_TEXT)?;
            let is_branch = value.kind() == Kind::Object && unions.is_some_and(|schema| schema.has_branch(&name));
            let rule = match rule.find(&name, &mut out.matched) {
                Rule::Omit => continue,
                Rule::Keep if is_branch && !means_branch(&rule, &name, value) => &*rule,
                _ if is_branch => return Err(NAMES_BRANCH.into()),
                rule => rule,
            };
            separate(&mut out.text);
            written_name.write(&mut out.text);
            out.text.push(b':');
            self.value(rule, value, depth, out).map_err(|cause| match &*cause {
                NO_OBJECT => format!("{NO_OBJECT}, in the field {name:.100}: mask that field as a whole").into(),
                _ => cause,
            })?;
        }
        out.text.push(b'}');
        Ok(())
    }

    /// Whether `json` is a Protobuf `Any` whose content is still encoded.
    fn is_raw_any(&self, json: Json<'_>) -> bool {
        self.schema.is_some_and(|schema| schema.format() == Format::Protobuf)
            && json.members().map(|(name, _)| name.text()).eq([r#""type_url""#, r#""value""#])
    }
}

/// Whether `rule` names a union's record as its column does, without the namespace. Avro's names need no escapes.
fn means_branch(rule: &Rule, full_name: &str, record: Json<'_>) -> bool {
    let name = full_name.rsplit('.').next().unwrap_or(full_name);
    rule.may_mean_branch(name, record.members().map(|(field, _)| field.text().trim_matches('"')))
}

/// Writes a comma, unless an array or object has just begun.
pub(super) fn separate(out: &mut Vec<u8>) {
    if !matches!(out.last(), Some(b'[' | b'{')) {
        out.push(b',');
    }
}
