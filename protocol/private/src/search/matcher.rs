//! Decides whether a record meets a filter.
//!
//! Most batches have no match. One pass of `memmem` over a whole batch tells that for all its records without a schema.
//! JSON is parsed only if it has the wanted value somewhere.

use memchr::memchr;
use memchr::memmem::Finder;
use weir_protocol::records::RecordView;

use super::text::Text;
use super::{Decoder, Decoding, Filter, Part, field};

/// A filter that is ready for many records.
pub struct Matcher<'a> {
    filter: &'a Filter,
    key: Option<Finder<'a>>,
    text: Option<Text<'a>>,
    /// The [`field::trace`] of each condition on a field.
    traces: Vec<Finder<'a>>,
    decoder: Box<dyn Decoder>,
    key_json: Vec<u8>,
    value_json: Vec<u8>,
}

/// The decision about one record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Match,
    Miss,
    /// Its bytes do not match, and its schema does not decode it.
    Undecoded,
}

impl<'a> Matcher<'a> {
    /// Prepares `filter`.
    pub fn new(filter: &'a Filter, decoder: Box<dyn Decoder>) -> Self {
        Self {
            filter,
            key: filter.key.as_ref().map(Finder::new),
            text: filter.text.as_deref().map(Text::new),
            traces: filter.fields.iter().map(|it| Finder::new(field::trace(&it.value))).collect(),
            decoder,
            key_json: Vec::new(),
            value_json: Vec::new(),
        }
    }

    /// Whether one of the uncompressed `records` of a batch may match without being decoded.
    pub(super) fn may_match_plainly(&self, records: &[u8]) -> bool {
        self.key.as_ref().is_none_or(|key| key.find(records).is_some())
            && self.text.as_ref().is_none_or(|text| text.may_be_in(records))
    }

    /// Decides about a record, given the result of [`Self::may_match_plainly`] for its batch.
    pub(super) fn judge(&mut self, record: &RecordView<'_>, may_match_plainly: bool) -> Verdict {
        if !self.has_headers(record) {
            return Verdict::Miss;
        }
        let Filter { key, text, fields, .. } = self.filter;
        let mut decode = |is_needed: bool, part, json: &mut Vec<u8>| {
            json.clear();
            if is_needed { self.decoder.decode(record, part, json) } else { Decoding::Plain }
        };
        let of_key = decode(key.is_some() || text.is_some(), Part::Key, &mut self.key_json);
        let of_value = decode(!fields.is_empty() || text.is_some(), Part::Value, &mut self.value_json);
        let key_json = (of_key == Decoding::Json).then_some(&*self.key_json);
        let value_json = (of_value == Decoding::Json).then_some(&*self.value_json);
        let has_text = |text: &Text<'_>| {
            let headers = record.headers().flat_map(|(name, value)| [Some(name), value]);
            let parts = [value_json.or(record.value), key_json.or(record.key)];
            parts.into_iter().chain(headers).flatten().any(|part| text.is_in(part))
        };
        let is_match = (may_match_plainly || key_json.is_some() || value_json.is_some())
            && self.has_key(record.key, key_json)
            && self.has_fields(value_json.or(record.value).unwrap_or_default())
            && self.text.as_ref().is_none_or(has_text);
        // Many keys are numbers of eight bytes, which begin like the id of a schema.
        let may_be_number = record.key.is_some_and(|key| key.len() == size_of::<i64>());
        match (of_key, of_value) {
            _ if is_match => Verdict::Match,
            (_, Decoding::Failed) => Verdict::Undecoded,
            (Decoding::Failed, _) if !may_be_number => Verdict::Undecoded,
            _ => Verdict::Miss,
        }
    }

    fn has_headers(&self, record: &RecordView<'_>) -> bool {
        self.filter.headers.iter().all(|wanted| {
            let mut named = record.headers().filter(|(name, _)| *name == wanted.name.as_bytes());
            named.any(|(_, value)| wanted.value.as_ref().is_none_or(|wanted| value == Some(wanted.as_bytes())))
        })
    }

    fn has_key(&self, stored: Option<&[u8]>, json: Option<&[u8]>) -> bool {
        self.filter.key.as_ref().is_none_or(|wanted| {
            [stored, json].contains(&Some(wanted.as_bytes())) || json.is_some_and(|json| field::has(json, "", wanted))
        })
    }

    fn has_fields(&self, json: &[u8]) -> bool {
        self.filter.fields.iter().zip(&self.traces).all(|(wanted, trace)| {
            (trace.find(json).is_some() || memchr(b'\\', json).is_some())
                && field::has(json, &wanted.path, &wanted.value)
        })
    }
}
