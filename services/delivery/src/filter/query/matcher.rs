//! Decides whether a record meets the filter of a search.
//!
//! Most batches lack a wanted text. One pass over a batch tells that for all its records that need no decoding.

use std::collections::BTreeSet;

use memchr::memchr;
use weir_admin::records::decoder::{self, Decoder};
use weir_admin::records::hex;
use weir_admin::records::payload::Part;
use weir_json::Json;
use weir_private::search::{Filter, MatchOutcome};
use weir_protocol::records::RecordView;

use super::condition::{self, Condition, Demand, Field};
use super::meaning::Meaning;
use super::parse::{QueryError, parse};
use super::parts::{PartReader, SchemaSource, is_whole};
use super::probe::{MAX_FIELDS, is_probed};
use super::text::Text;
use super::typed::{Typed, may_be_wrapper};
use crate::filter::comparison::{Comparison, Scalar};
use crate::filter::content::Content;
use crate::filter::order::MILLISECOND_NS;
use crate::filter::pattern::Rule;

/// The largest batch that is looked at as a whole. The look may copy it, and each step within the batch repeats it.
const MAX_WHOLE_BATCH_BYTES: usize = 2 << 20;

/// A filter that is ready for the records of one topic. It needs a thread with [`weir_schema::limits::STACK_BYTES`].
pub struct Matcher {
    condition: Condition,
    reader: Reader,
    /// The indexes of the fields with a label for which no record has had a value.
    unseen: Vec<usize>,
    /// The headers of the query that no record has had.
    unseen_headers: Vec<String>,
    has_judged: bool,
    /// Whether a record of the current batch may match without being decoded.
    may_match_plainly: bool,
}

struct Reader {
    fields: Vec<Field>,
    parts: [PartReader; 2],
    source: Box<dyn SchemaSource>,
    scratch: Vec<u8>,
    incomparable: BTreeSet<String>,
}

impl Matcher {
    /// Prepares `filter`.
    pub fn new(filter: &Filter, source: Box<dyn SchemaSource>) -> Result<Self, QueryError> {
        let mut fields = Vec::new();
        let mut all = condition::of_options(filter, &mut fields);
        if let Some(query) = &filter.query {
            let (condition, _) = parse(query, &mut fields)?;
            all.push(condition);
        }
        if fields.len() > MAX_FIELDS {
            return Err(QueryError("the search compares too many fields: leave some out".to_owned()));
        }
        let condition = Condition::joined(all, Condition::All);
        let unseen_headers = condition.headers();
        let reader = |part: Part| {
            let decoder = filter.decoders[part as usize].as_deref().map_or(Ok(Decoder::Auto), str::parse::<Decoder>);
            decoder.map(|decoder| PartReader::new(part, decoder, &fields, condition.has_text())).map_err(QueryError)
        };
        let parts = [reader(Part::Key)?, reader(Part::Value)?];
        let unseen = (0..fields.len()).filter(|index| fields[*index].label.is_some()).collect();
        let reader = Reader { fields, parts, source, scratch: Vec::new(), incomparable: BTreeSet::new() };
        Ok(Self { condition, reader, unseen, unseen_headers, has_judged: false, may_match_plainly: true })
    }

    /// Takes the uncompressed bytes of the records that are judged next.
    pub fn begin_batch(&mut self, records: &[u8]) {
        self.may_match_plainly =
            records.len() > MAX_WHOLE_BATCH_BYTES || self.condition.may_hold_in(records, &mut self.reader.scratch);
    }

    /// Decides about a record.
    pub fn judge(&mut self, record: &RecordView<'_>, timestamp_ms: i64) -> MatchOutcome {
        self.has_judged = true;
        self.unseen_headers.retain(|name| record.headers().all(|it| it.0 != name.as_bytes()));
        let Reader { parts: [key, value], source, .. } = &mut self.reader;
        if !self.may_match_plainly
            && self.unseen.is_empty()
            && key.is_plain(record, &**source)
            && value.is_plain(record, &**source)
        {
            return MatchOutcome::Miss;
        }
        key.begin();
        value.begin();
        let is_match = self.reader.meets(&self.condition, record, timestamp_ms, false);
        let has_failed = self.reader.parts.iter().any(|part| part.has_failed(record));
        while let Some(seen) = self.unseen.iter().copied().find(|index| self.reader.has_value(*index, record)) {
            let fields = &self.reader.fields;
            self.unseen.retain(|index| fields[*index].label != fields[seen].label);
        }
        if is_match {
            MatchOutcome::Match
        } else if has_failed {
            MatchOutcome::Undecoded
        } else {
            MatchOutcome::Miss
        }
    }

    /// The fields of the query for which no record has had a value. `None` before the first record.
    pub fn unseen_fields(&self) -> Option<Vec<String>> {
        let mut labels: Vec<_> = self.unseen.iter().filter_map(|it| self.reader.fields[*it].label.clone()).collect();
        labels.extend(self.unseen_headers.iter().map(|name| format!("header.{name}")));
        labels.sort_unstable();
        labels.dedup();
        self.has_judged.then_some(labels)
    }

    /// The comparisons that have met a value of another kind, each like `price with a number`.
    pub fn incomparable(&self) -> Vec<String> {
        self.reader.incomparable.iter().cloned().collect()
    }
}

impl Reader {
    /// A condition on unreadable content gives `if_unknown`. Each `not` inverts that, so it never causes a match.
    fn meets(&mut self, condition: &Condition, record: &RecordView<'_>, timestamp_ms: i64, if_unknown: bool) -> bool {
        match condition {
            Condition::All(all) => all.iter().all(|it| self.meets(it, record, timestamp_ms, if_unknown)),
            Condition::Any(any) => any.iter().any(|it| self.meets(it, record, timestamp_ms, if_unknown)),
            Condition::Not(inside) => !self.meets(inside, record, timestamp_ms, !if_unknown),
            Condition::Text(text) => {
                self.has_text(text, record) || if_unknown && self.parts.iter().any(|part| is_opaque(part, record))
            }
            Condition::Header(name, demand) => {
                let mut values = record.headers().filter(|it| it.0 == name.as_bytes()).map(|(_, value)| value);
                values.any(|value| {
                    demand.as_ref().is_none_or(|it| value.is_some_and(|value| self.meets_header(name, it, value)))
                })
            }
            Condition::Time(rule) => timestamp_ms >= 0 && meets_as_time(rule, timestamp_ms),
            Condition::Field(index) => {
                if self.meets_field(*index, record) {
                    return true;
                }
                if self.has_misfit(*index, record) {
                    self.note_misfit(*index);
                }
                if_unknown && self.is_unreadable(*index, record)
            }
        }
    }

    fn meets_header(&mut self, name: &str, demand: &Demand, value: &[u8]) -> bool {
        let is_met = meets_plainly(demand, value, Decoder::Auto);
        if !is_met && demand.orderable.as_deref().is_some_and(|it| !meets_plainly(it, value, Decoder::Auto)) {
            self.incomparable.extend(demand.misfit.as_ref().map(|it| it.label(&format!("header.{name}"))));
        }
        is_met
    }

    /// Whether a field has the first value that its demand cannot compare.
    fn has_misfit(&mut self, index: usize, record: &RecordView<'_>) -> bool {
        let Self { fields, parts, source, .. } = self;
        let field = &fields[index];
        let part = &mut parts[field.part as usize];
        let (Some(misfit), Some(rule), Some(stored)) = (&field.demand.misfit, &field.misfit, part.stored(record))
        else {
            return false;
        };
        if field.names.is_empty() {
            return field.demand.orderable.is_some()
                && !part.has_failed(record)
                && !self.can_order_whole(index, record);
        }
        if let Some(hits) = part.hits(record, fields, &mut **source)
            && (hits.unsure & !hits.misfit) & (1 << index) == 0
        {
            return hits.misfit & (1 << index) != 0;
        }
        let document = part.json(record, &mut **source).unwrap_or(stored);
        if field.name_end.as_ref().is_some_and(|name_end| !misfit.may_be_in(document, name_end)) {
            return false;
        }
        if let Some(typed) = part.typed(record, fields, &mut **source) {
            return typed.meets(&field.names, &misfit.rule);
        }
        Content::of(part.json(record, &mut **source).unwrap_or(stored)).passes(rule) == Some(true)
    }

    /// Whether all of a key or a value is of its bound's kind, or has a field called `value` that is compared instead.
    fn can_order_whole(&mut self, index: usize, record: &RecordView<'_>) -> bool {
        let part = self.fields[index].part;
        let inner = self.fields.iter().position(|it| it.part == part && is_whole(it) && !it.names.is_empty());
        self.meets_whole(index, record, |demand| demand.orderable.as_deref().unwrap_or(demand))
            || inner.is_some_and(|inner| self.has_value(inner, record))
    }

    fn note_misfit(&mut self, index: usize) {
        let Field { part, names, demand, misfit, label, .. } = &mut self.fields[index];
        let path = if names.is_empty() { part.to_string() } else { names.join(".") };
        self.incomparable.extend(demand.misfit.take().map(|it| it.label(label.as_deref().unwrap_or(&path))));
        *misfit = None;
    }

    /// Whether a field that was just compared lies in a key or a value that is neither decoded nor JSON.
    fn is_unreadable(&self, index: usize, record: &RecordView<'_>) -> bool {
        let field = &self.fields[index];
        let part = &self.parts[field.part as usize];
        if is_whole(field) {
            return is_opaque(part, record);
        }
        part.has_failed(record) && part.stored(record).and_then(Json::parse).is_none()
    }

    fn has_text(&mut self, text: &Text, record: &RecordView<'_>) -> bool {
        let Self { fields, parts, source, scratch, .. } = self;
        for part in parts.iter_mut().rev() {
            let Some(stored) = part.stored(record) else { continue };
            let decoder = part.decoder;
            let json = part.json(record, &mut **source);
            let is_shown_as_stored = json.is_none() || matches!(decoder, Decoder::Text | Decoder::Hex);
            if json.is_some_and(|json| text.is_in(json, scratch))
                || is_shown_as_stored && (text.is_in(stored, scratch) || text.is_in_digits_of(stored, decoder))
            {
                return true;
            }
            if json.is_some()
                && part.has_default(record, fields, &mut **source, &mut |symbol| text.is_in(symbol.as_bytes(), scratch))
            {
                return true;
            }
            if text.needs_meanings()
                && let Some(typed) = part.typed(record, fields, &mut **source)
                && typed.has_meaning(&mut |meaning| text.is_in_meaning(meaning, scratch))
            {
                return true;
            }
        }
        let mut pieces = record.headers().flat_map(|(name, value)| [Some(name), value]).flatten();
        pieces.any(|bytes| text.is_in(bytes, scratch) || text.is_in_digits_of(bytes, Decoder::Auto))
    }

    fn meets_field(&mut self, index: usize, record: &RecordView<'_>) -> bool {
        let Self { fields, parts, source, .. } = self;
        let field = &fields[index];
        let part = &mut parts[field.part as usize];
        let Some(stored) = part.stored(record) else { return false };
        if is_probed(field)
            && let Some(hits) = part.hits(record, fields, &mut **source)
            && (hits.unsure & !hits.met) & (1 << index) == 0
        {
            return hits.met & (1 << index) != 0;
        }
        let Demand { rule, trace, needs_whole_json, .. } = &field.demand;
        if field.names.is_empty() {
            return self.meets_whole(index, record, |demand| demand);
        }
        let document = part.json(record, &mut **source).unwrap_or(stored);
        // Most records lack the wanted value altogether, and need no parser.
        if let Some(trace) = trace
            && trace.find(document).is_none()
            && memchr(b'\\', document).is_none()
            && !(Meaning::may_contain(trace.needle()) && may_be_wrapper(document))
        {
            return false;
        }
        if !needs_whole_json && let Some(typed) = part.typed(record, fields, &mut **source) {
            return typed.meets(&field.names, rule);
        }
        let content = Content::of(part.json(record, &mut **source).unwrap_or(stored));
        let is_met = content.passes(&field.rule) == Some(true);
        if matches!(content, Content::Text(text) if text.trim_start().starts_with('{')) {
            part.note_malformed();
        }
        is_met
    }

    /// Judges all of a key or a value, as it is shown, by the demand that `choose` derives from the field's.
    fn meets_whole(&mut self, index: usize, record: &RecordView<'_>, choose: fn(&Demand) -> &Demand) -> bool {
        let Self { fields, parts, source, .. } = self;
        let Field { part, demand, .. } = &fields[index];
        let demand = choose(demand);
        let part = &mut parts[*part as usize];
        let Some(stored) = part.stored(record) else { return false };
        // The search for the partitions of a key spells its bytes, whatever schema they name.
        if part.uses_schemas() && spells(demand, stored)
            || matches!(part.decoder, Decoder::Hex | Decoder::Uuid) && demand.bytes.iter().any(|it| it == stored)
        {
            return true;
        }
        let decoder = part.decoder;
        let has_meaning = |typed: &Typed<'_>| typed.meaning().is_some();
        if let Some(typed) = part.typed(record, fields, &mut **source).filter(has_meaning) {
            return typed.meets(&[], &demand.rule);
        }
        let json = part.json(record, &mut **source);
        json.map_or_else(|| meets_plainly(demand, stored, decoder), |json| meets_as_json(&demand.rule, json))
    }

    fn has_value(&mut self, index: usize, record: &RecordView<'_>) -> bool {
        let Self { fields, parts, source, .. } = self;
        let field = &fields[index];
        let part = &mut parts[field.part as usize];
        let Some(stored) = part.stored(record) else { return false };
        if let Some(hits) = part.hits(record, fields, &mut **source)
            && (hits.unsure & !hits.present) & (1 << index) == 0
        {
            return hits.present & (1 << index) != 0;
        }
        if let Some(typed) = part.typed(record, fields, &mut **source) {
            return typed.meets(&field.names, &Rule::Present);
        }
        let has_failed = part.has_failed(record);
        match Content::of(part.json(record, &mut **source).unwrap_or(stored)) {
            // Malformed JSON may have the field, and the result does not count this record as undecodable.
            Content::Text(text) if !has_failed && text.trim_start().starts_with('{') => {
                field.name_end.as_ref().is_none_or(|name_end| name_end.find(text.as_bytes()).is_some())
            }
            content => content.passes(&field.presence) == Some(true),
        }
    }
}

/// Whether a key or a value has failed to decode, and is no text, integer or UUID either.
fn is_opaque(part: &PartReader, record: &RecordView<'_>) -> bool {
    let is_encoded = |bytes: &[u8]| {
        (bytes.contains(&0) || decoder::is_binary(bytes) || str::from_utf8(bytes).is_err())
            && decoder::guess(bytes).is_none()
    };
    part.has_failed(record) && part.stored(record).is_some_and(is_encoded)
}

/// Judges the timestamp of a record. It counts milliseconds, however small it is.
fn meets_as_time(rule: &Rule, timestamp_ms: i64) -> bool {
    let Rule::OneOf(all) = rule else { return matches!(rule, Rule::Present) };
    let time = Meaning::Timestamp(i128::from(timestamp_ms) * MILLISECOND_NS);
    let stored = Scalar::Word(timestamp_ms.to_string().into());
    all.iter().any(|it| time.meets(it, Some(&stored)))
}

/// Judges all of a key, a value or a header by its bytes: as text, or as the hex, integer or UUID that they are shown as.
fn meets_plainly(demand: &Demand, stored: &[u8], chosen: Decoder) -> bool {
    let passes = |content: Content<'_>| content.passes(&demand.rule) == Some(true);
    let is_part_of_hex =
        |it: &Comparison| matches!(it, Comparison::Resembles(like) if like.matches(&hex::pairs(stored)));
    let guess = decoder::guess(stored);
    if spells(demand, stored) || guess.as_ref().is_some_and(|(_, text)| passes(Content::Text(text))) {
        return true;
    }
    if guess.is_some() && !matches!(chosen, Decoder::Text | Decoder::Hex) {
        return false;
    }
    let may_be_json = demand.reads_json && matches!(stored.first(), Some(b'"' | b'{' | b'-' | b'0'..=b'9'));
    passes(str::from_utf8(stored).map_or(Content::Opaque, Content::Text))
        || may_be_json && Json::parse(stored).is_some_and(|json| passes(Content::Json(json)))
        || chosen == Decoder::Hex && matches!(&demand.rule, Rule::OneOf(all) if all.iter().any(is_part_of_hex))
}

/// Whether a demand is an equality with exactly these bytes: as text, or as the hex of binary data.
fn spells(demand: &Demand, stored: &[u8]) -> bool {
    let Rule::OneOf(all) = &demand.rule else { return false };
    let is_same = |it: &Comparison| matches!(it, Comparison::Equals(Scalar::Text(text)) if text.as_bytes() == stored);
    // Beside an integer, `10000000` is a decimal number.
    let is_decimal = |it: &Comparison| {
        matches!(it, Comparison::Equals(Scalar::Word(word)) if hex::literal(word).is_some_and(|it| it == stored))
            && matches!(decoder::guess(stored), Some((Decoder::Int, _)))
    };
    all.iter().any(is_same)
        || demand.bytes.iter().any(|it| it == stored)
            && (str::from_utf8(stored).is_err() || decoder::is_binary(stored))
            && !all.iter().any(is_decimal)
}

/// Judges all of a decoded key or value: as the scalar that it is, or else as its text.
fn meets_as_json(rule: &Rule, json: &[u8]) -> bool {
    let Some(json) = Json::parse(json) else { return false };
    Content::Json(json).passes(rule).unwrap_or_else(|| rule.accepts(Some(&Scalar::Text(json.text().into()))))
}
