//! Judges fields of an Avro or Protobuf payload in one walk, which makes JSON only of those fields and skips the others.
//!
//! A path is followed through records and lists. At any other shape, or at an index, the walk gives that shape as JSON, and
//! [`Typed`] follows the rest of the path. A field of Protobuf has its declared name and that of its JSON, and its default.
//! If that JSON would hide a logical type, all of the payload is decoded instead, as a [`Branched`].

use std::sync::Arc;

use memchr::memmem;
use serde::Serialize;
use weir_admin::records::payload::Part;
use weir_json::Json;
use weir_schema::shape::{Form, ROOT, Shape, Sink, Value, Wanted};
use weir_schema::{BadPayload, Branched, Format, Schema, Walker};

use super::condition::{Demand, Field};
use super::typed::{Typed, child_named};
use crate::filter::comparison::Scalar;
use crate::filter::pattern::Rule;

/// The most schemas and messages that are kept ready for one part. All are forgotten when one more comes.
const MAX_PROBES: usize = 64;
/// The most fields of a search. Each has a bit.
pub(super) const MAX_FIELDS: usize = u64::BITS as usize;

/// For each field of a search, a bit at its index.
#[derive(Clone, Copy, Default)]
pub(super) struct Hits {
    /// The payload meets its demand.
    pub(super) met: u64,
    /// The payload has a value there.
    pub(super) present: u64,
    /// The payload has a value there that its demand cannot compare.
    pub(super) misfit: u64,
    /// Its path may lead into an `Any`, whose fields the walk knows only by their declared names.
    pub(super) unsure: u64,
}

impl Hits {
    fn add(&mut self, other: Self) {
        self.met |= other.met;
        self.present |= other.present;
        self.misfit |= other.misfit;
        self.unsure |= other.unsure;
    }

    /// Adds the verdict on the field with this `index`, which is at `names` in `value`. Returns whether it is present.
    fn judge(&mut self, index: usize, demand: &Demand, value: Typed<'_>, names: &[String]) -> bool {
        let is_present = value.meets(names, &Rule::Present);
        if is_present {
            self.present |= 1 << index;
            self.met |= u64::from(value.meets(names, &demand.rule)) << index;
            self.misfit |= u64::from(demand.misfit.as_ref().is_some_and(|it| value.meets(names, &it.rule))) << index;
        }
        is_present
    }
}

/// The probes for the keys or for the values of a search.
#[derive(Default)]
pub(super) struct Probes {
    prepared: Vec<Prepared>,
    /// The index of the probe that has judged the latest payload.
    latest: usize,
    /// That payload, if it was decoded as a whole.
    branched: Option<Branched>,
    /// Memory for the text of a number.
    digits: Vec<u8>,
}

struct Prepared {
    schema: Arc<Schema>,
    message: Vec<u32>,
    reading: usize,
    /// `None` if the schema has too many shapes.
    probe: Option<(Walker, Vec<Stop>)>,
    default_symbols: Vec<String>,
}

impl Probes {
    /// Judges the `fields` of `part`. `None` if only the whole JSON of the payload can tell, or if it has none.
    pub(super) fn judge(
        &mut self,
        fields: &[Field],
        part: Part,
        schema: &Arc<Schema>,
        message: &[u32],
        payload: &[u8],
    ) -> Option<Hits> {
        if schema.format() == Format::Json {
            return None;
        }
        let reading = Walker::reading(schema, message, payload);
        let fits = |it: &Prepared| Arc::ptr_eq(&it.schema, schema) && it.message == message && it.reading == reading;
        self.latest = self.prepared.iter().position(fits).unwrap_or_else(|| {
            if self.prepared.len() == MAX_PROBES {
                self.prepared.clear();
            }
            let probe = Walker::new(schema, message, reading).ok().map(|walker| {
                let stops = stops(&walker, fields, part);
                (walker, stops)
            });
            let default_symbols = probe.as_ref().map(|(walker, _)| walker.default_symbols()).unwrap_or_default();
            self.prepared.push(Prepared {
                schema: schema.clone(),
                message: message.to_vec(),
                reading,
                probe,
                default_symbols,
            });
            self.prepared.len() - 1
        });
        let (walker, stops) = self.prepared[self.latest].probe.as_mut()?;
        self.branched = walker.branched(payload);
        if let Some(branched) = &self.branched {
            return Some(judge_whole(Typed::of_branched(branched, walker)?, fields, part));
        }
        let mut probe = Probe { walker, fields, stops, digits: &mut self.digits, hits: Hits::default() };
        let outcome = walker.walk(payload, &mut probe);
        probe.settle(ROOT);
        outcome.ok().map(|()| probe.hits)
    }

    /// Whether `payload`, which was judged last, has an enum at a default that `is_wanted`.
    pub(super) fn has_default(&self, payload: &[u8], is_wanted: &mut dyn FnMut(&str) -> bool) -> bool {
        let Some(Prepared { schema, message, default_symbols, .. }) = self.prepared.get(self.latest) else {
            return false;
        };
        let mut wanted = default_symbols.iter().filter(|it| is_wanted(it.as_str())).peekable();
        let mut json = Vec::new();
        wanted.peek().is_some()
            && schema.decode_fields(message, payload, &mut json).is_ok()
            && wanted.any(|symbol| memmem::find(&json, format!(":\"{symbol}\"").as_bytes()).is_some())
    }

    /// The latest payload that was judged, with its type. `json` is its JSON.
    pub(super) fn typed<'a>(&'a self, json: &'a [u8]) -> Option<Typed<'a>> {
        let (walker, _) = self.prepared.get(self.latest)?.probe.as_ref()?;
        match &self.branched {
            Some(branched) => Typed::of_branched(branched, walker),
            None => Typed::parse(json, Some(walker)),
        }
    }
}

fn judge_whole(whole: Typed<'_>, fields: &[Field], part: Part) -> Hits {
    let mut hits = Hits::default();
    for (index, field) in probed(fields, part) {
        hits.judge(index, &field.demand, whole, &field.names);
    }
    hits
}

/// The work at one shape.
struct Stop {
    wanted: Wanted,
    /// The demands on its value.
    tests: Vec<Test>,
    /// The shapes with tests inside it, and itself if it has some.
    tested: Vec<usize>,
    /// The verdicts on its latest value, which Protobuf may still replace.
    pending: Option<Hits>,
}

struct Test {
    /// The index of the field.
    field: usize,
    /// The names of its path below the shape.
    rest: Vec<String>,
}

/// A stop for each shape.
fn stops(walker: &Walker, fields: &[Field], part: Part) -> Vec<Stop> {
    let shapes = walker.shapes();
    let stop = |_| Stop { wanted: Wanted::Nothing, tests: Vec::new(), tested: Vec::new(), pending: None };
    let mut stops: Vec<_> = shapes.iter().map(stop).collect();
    let routes: Vec<_> =
        probed(fields, part).filter_map(|(index, it)| Some((index, route(shapes, &it.names)?))).collect();
    let ends: Vec<_> = routes.iter().filter_map(|(_, route)| Some(route.last()?.0)).collect();
    for (field, route) in routes {
        // Another field may need a shape on the way as JSON already.
        let last = route.iter().position(|(shape, _)| ends.contains(shape)).expect("its own end is among them");
        let (end, rest) = route[last];
        for (shape, _) in &route[..=last] {
            stops[*shape].wanted = Wanted::Typed;
            stops[*shape].tested.push(end);
        }
        stops[end].tests.push(Test { field, rest: rest.to_vec() });
        let Shape { form, logical, .. } = &shapes[end];
        let is_plain =
            matches!(form, Form::String | Form::Boolean | Form::Int | Form::Long | Form::Double) && logical.is_none();
        stops[end].wanted = if is_plain { Wanted::Typed } else { Wanted::Json };
    }
    stops
}

/// The fields of `part` that a probe judges, with their indexes.
fn probed(fields: &[Field], part: Part) -> impl Iterator<Item = (usize, &Field)> {
    fields.iter().enumerate().filter(move |(_, field)| field.part == part && is_probed(field))
}

/// Whether a probe can judge the field.
pub(super) fn is_probed(field: &Field) -> bool {
    !field.names.is_empty() && !field.demand.needs_whole_json
}

/// The shapes from the root towards a field, each with the names that are left there. `None` if the schema lacks it.
fn route<'a>(shapes: &[Shape], mut names: &'a [String]) -> Option<Vec<(usize, &'a [String])>> {
    let mut route = Vec::new();
    let mut index = ROOT;
    loop {
        route.push((index, names));
        let Shape { form, children, .. } = &shapes[index];
        match (form, names) {
            (Form::Record, [name, rest @ ..]) => {
                index = child_named(shapes, index, name)?;
                names = rest;
            }
            (Form::List, [name, ..]) if name.parse::<usize>().is_err() => index = children[0],
            _ => return Some(route),
        }
    }
}

/// The walk of one payload.
struct Probe<'a> {
    walker: &'a Walker,
    fields: &'a [Field],
    stops: &'a mut [Stop],
    digits: &'a mut Vec<u8>,
    hits: Hits,
}

impl Probe<'_> {
    /// Makes the pending verdicts inside a shape final.
    fn settle(&mut self, shape: usize) {
        let hits = self.take_pending(shape);
        self.hits.add(hits);
    }

    fn take_pending(&mut self, shape: usize) -> Hits {
        let mut hits = Hits::default();
        for place in 0..self.stops[shape].tested.len() {
            let inner = self.stops[shape].tested[place];
            hits.add(self.stops[inner].pending.take().unwrap_or_default());
        }
        hits
    }

    /// Judges a number or a boolean as JSON spells it.
    fn judge_word(&mut self, shape: usize, word: impl Serialize) -> Option<Hits> {
        self.digits.clear();
        serde_json::to_writer(&mut *self.digits, &word).ok()?;
        self.judge_text(shape, self.digits, true)
    }

    fn judge_text(&self, shape: usize, text: &[u8], is_word: bool) -> Option<Hits> {
        let text = str::from_utf8(text).ok()?.into();
        let scalar = if is_word { Scalar::Word(text) } else { Scalar::Text(text) };
        let meets = |rule: &Rule| matches!(rule, Rule::Present) || rule.accepts(Some(&scalar));
        let mut hits = Hits::default();
        for Test { field, .. } in self.stops[shape].tests.iter().filter(|test| test.rest.is_empty()) {
            let demand = &self.fields[*field].demand;
            hits.met |= u64::from(meets(&demand.rule)) << field;
            hits.present |= 1 << field;
            hits.misfit |= u64::from(demand.misfit.as_ref().is_some_and(|it| meets(&it.rule))) << field;
        }
        Some(hits)
    }

    fn judge_json(&self, shape: usize, json: &[u8]) -> Option<Hits> {
        let value = Typed::of_shape(Json::parse(json)?, self.walker, shape);
        let mut hits = Hits::default();
        for Test { field, rest } in &self.stops[shape].tests {
            let is_present = hits.judge(*field, &self.fields[*field].demand, value, rest);
            if !is_present && memmem::find(json, br#""@type""#).is_some() {
                hits.unsure |= 1 << field;
            }
        }
        Some(hits)
    }
}

impl Sink for Probe<'_> {
    #[inline]
    fn wanted(&self, shape: usize) -> Wanted {
        self.stops[shape].wanted
    }

    fn value(&mut self, shape: usize, value: Value<'_>) -> Result<(), BadPayload> {
        if matches!(self.walker.shapes()[shape].form, Form::Record | Form::List | Form::Map | Form::Json) {
            // A second value continues the first.
            self.settle(shape);
        }
        self.stops[shape].pending = match value {
            Value::Text(json) if self.wanted(shape) == Wanted::Json => self.judge_json(shape, json),
            Value::Text(text) => self.judge_text(shape, text, false),
            Value::Integer(number) => self.judge_word(shape, number),
            Value::Boolean(truth) => self.judge_word(shape, truth),
            Value::Real(f64::INFINITY) => self.judge_text(shape, b"Infinity", false),
            Value::Real(f64::NEG_INFINITY) => self.judge_text(shape, b"-Infinity", false),
            Value::Real(number) if number.is_nan() => self.judge_text(shape, b"NaN", false),
            Value::Real(number) => self.judge_word(shape, number),
            Value::Decimal(_) | Value::Bytes(_) => None,
        };
        Ok(())
    }

    fn begin(&mut self, _: usize) -> Result<(), BadPayload> {
        Ok(())
    }

    fn item(&mut self, list: usize) -> Result<(), BadPayload> {
        self.settle(list);
        Ok(())
    }

    fn entry(&mut self, _: usize, _: Value<'_>) -> Result<bool, BadPayload> {
        Ok(false)
    }

    fn has(&self, field: usize) -> bool {
        self.stops[field].pending.is_some()
    }

    fn clear(&mut self, field: usize) {
        self.take_pending(field);
    }
}
