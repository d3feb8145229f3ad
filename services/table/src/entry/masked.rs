//! The parts of a record as a mask lets them out. Each path that matches is noted in the entry's [`Entry::matches`].

use std::borrow::Cow;

use bytes::Bytes;
use weir_json::{Json, Kind};
use weir_protocol::records::Header;
use weir_schema::{Format, Walker};

use super::{BadRecord, Entry, Part, without_mark};
use crate::mask::{Mask, Rewrite, Rule, SchemaRule};

/// The headers in which Debezium repeats a key when a row's primary key changes.
const KEY_HEADERS: [&[u8]; 2] = [b"__debezium.oldkey", b"__debezium.newkey"];

/// The effect of a mask on a key or value.
pub(super) enum Masked {
    /// The part is delivered as it is.
    Kept,
    Null,
    /// The bare digits of the whole part's hash.
    Hash(Bytes),
    Json(Bytes),
}

impl Masked {
    fn or_else(self, kept: impl FnOnce() -> Result<Option<Bytes>, BadRecord>) -> Result<Option<Bytes>, BadRecord> {
        match self {
            Self::Kept => kept(),
            Self::Null => Ok(None),
            Self::Hash(text) | Self::Json(text) => Ok(Some(text)),
        }
    }
}

impl Entry {
    /// A part as it was written, or its [text](Self::text) if the mask changes it.
    pub fn bytes(&self, part: Part, mask: &Mask) -> Result<Option<Bytes>, BadRecord> {
        self.masked(part, mask)?.or_else(|| Ok(part.of(&self.record).cloned()))
    }

    /// A masked part, as JSON if it has a schema or is a number. A part that is hashed as a whole is the bare digits of
    /// its hash.
    pub fn text(&self, part: Part, mask: &Mask) -> Result<Option<Bytes>, BadRecord> {
        self.masked(part, mask)?.or_else(|| self.unmasked_text(part))
    }

    /// Whether the mask leaves this part as it is.
    pub fn is_kept(&self, part: Part, mask: &Mask) -> bool {
        part.rule(mask).is_keep() && matches!(self.masked(part, mask), Ok(Masked::Kept))
    }

    /// The masked headers. A mask on the key removes the headers that repeat a key.
    pub fn headers(&self, mask: &Mask) -> Result<Cow<'_, [Header]>, BadRecord> {
        let has_masked_key = |name: &Bytes| !mask.key().is_keep() && KEY_HEADERS.contains(&&name[..]);
        if self.record.headers.iter().all(|(name, _)| mask.headers().is_keep() && !has_masked_key(name)) {
            return Ok(Cow::Borrowed(&self.record.headers));
        }
        let mut headers = Vec::new();
        let mut matched = mask.headers.paths.clone();
        for (name, value) in &self.record.headers {
            let value = match (mask.headers().find(&String::from_utf8_lossy(name), &mut matched), value) {
                (Rule::Omit, _) => continue,
                (Rule::Keep, _) if has_masked_key(name) => continue,
                (Rule::Keep, _) | (_, None) => value.clone(),
                (Rule::Hash, Some(value)) => Some(Bytes::copy_from_slice(&mask.hash(value))),
                (rule, Some(value)) => {
                    let json = Json::parse(without_mark(value)).ok_or(Cow::from("it is not JSON"));
                    let output = json
                        .and_then(|json| Rewrite { mask, schema: None }.by_rule(rule, json))
                        .map_err(|cause| BadRecord(format!("a header cannot be masked: {cause}")))?;
                    self.note(&output.matched);
                    Some(output.text.into())
                }
            };
            headers.push((name.clone(), value));
        }
        self.note(&matched);
        Ok(headers.into())
    }

    /// The rule for the columns of the value's schema.
    pub(crate) fn value_rule<'a>(&'a self, mask: &'a Mask) -> &'a Rule {
        self.schema_rule(Part::Value, mask).map_or(mask.value(), |bound| &bound.rule)
    }

    /// Notes the paths that match a value of Avro or Protobuf, for a caller that applies [`Self::value_rule`] itself.
    pub(crate) fn note_typed_matches(&self, mask: &Mask) {
        let bound = self.schema_rule(Part::Value, mask).filter(|bound| self.matches.is_some() && !bound.is_keep());
        if let Some(bound) = bound
            && let Some(framing) = self.framing(Part::Value)
            && let Some(payload) = self.payload(Part::Value).as_deref()
        {
            let reading = Walker::reading(&framing.schema, &framing.message, payload);
            self.note(&bound.matched(&Rewrite { mask, schema: Some(&framing.schema) }, reading, payload));
        }
    }

    pub(super) fn masked(&self, part: Part, mask: &Mask) -> Result<Masked, BadRecord> {
        if part.of(&self.record).is_none() {
            return Ok(Masked::Null);
        }
        let root = [&mask.key, &mask.value][part as usize];
        let masked = match root.rule {
            _ if !part.may_be_masked(mask) => return Ok(Masked::Kept),
            Rule::Keep | Rule::Within(_) => return self.with_masked_fields(part, mask),
            Rule::Omit => Masked::Null,
            Rule::Hash => {
                let text = if self.is_json(part) { self.unmasked_text(part)? } else { part.of(&self.record).cloned() };
                let text = text.unwrap_or_default();
                let json = self.framing(part).and_then(|_| Json::parse(&text));
                if json.is_some_and(|json| json.kind() == Kind::Null) {
                    return Ok(Masked::Null);
                }
                let string = json.and_then(Json::as_str);
                Masked::Hash(Bytes::copy_from_slice(&mask.hash(string.as_deref().map_or(&text, str::as_bytes))))
            }
        };
        self.note(&root.paths);
        Ok(masked)
    }

    fn with_masked_fields(&self, part: Part, mask: &Mask) -> Result<Masked, BadRecord> {
        let schema = self.framing(part).map(|framing| &*framing.schema);
        // JSON can have fields that its schema does not declare.
        let bound = self.schema_rule(part, mask).filter(|_| schema.is_some_and(|it| it.format() != Format::Json));
        if bound.is_some_and(SchemaRule::is_keep) {
            return Ok(Masked::Kept);
        }
        let has_only_guesses = part.rule(mask).is_keep();
        let layouts = part.layouts(mask);
        let rewrite = Rewrite { mask, schema };
        let text = self.unmasked_text(part)?.unwrap_or_default();
        let output = match (Json::parse(without_mark(&text)), bound) {
            (Some(json), Some(bound)) => rewrite.by_rule(&bound.rule, json),
            (Some(json), None) => rewrite.by_layout(part, json),
            (None, _) if has_only_guesses && !layouts.is_named_in(&text) => return Ok(Masked::Kept),
            (None, _) => Err(Rewrite::NO_JSON.into()),
        };
        let output = output.map_err(|cause| BadRecord(format!("the {part} cannot be masked: {cause}")))?;
        self.note(&output.matched);
        Ok(if has_only_guesses && output.matched.is_empty() { Masked::Kept } else { Masked::Json(output.text.into()) })
    }

    fn schema_rule(&self, part: Part, mask: &Mask) -> Option<&SchemaRule> {
        self.framing(part)?.rule.as_deref().filter(|_| part.may_be_masked(mask))
    }

    fn note(&self, paths: &[usize]) {
        if let Some(matches) = self.matches.as_ref().filter(|_| !paths.is_empty()) {
            matches.note(self.record.offset, paths);
        }
    }
}
