//! The tree of a search's conditions. Its comparisons of keys and values are kept in a list, so that one pass over a payload
//! can evaluate them all.

use std::cmp::Ordering;

use memchr::memmem::Finder;
use weir_admin::records::hex;
use weir_admin::records::payload::Part;
use weir_json::{Json, Kind};
use weir_private::search::Filter;

use super::misfit::{ALL_SIDES, Misfit, name_end};
use super::path::{self, MAX_NAMES};
use super::text::Text;
use crate::filter::comparison::{Comparison, Scalar};
use crate::filter::order::Bound;
use crate::filter::pattern::Rule;

pub(super) enum Condition {
    All(Vec<Condition>),
    Any(Vec<Condition>),
    Not(Box<Condition>),
    /// A part of the key, of the value or of a header.
    Text(Box<Text>),
    /// The header is there; with a demand, one of its values meets that.
    Header(String, Option<Box<Demand>>),
    Time(Rule),
    /// The index of a [`Field`].
    Field(usize),
}

impl Condition {
    /// Joins `parts` with `All` or `Any`. A single part stays as it is, which saves each record a call.
    pub(super) fn joined(parts: Vec<Self>, join: fn(Vec<Self>) -> Self) -> Self {
        <[Self; 1]>::try_from(parts).map_or_else(join, |[only]| only)
    }

    /// Whether it looks for a text anywhere in a record.
    pub(super) fn has_text(&self) -> bool {
        match self {
            Self::All(parts) | Self::Any(parts) => parts.iter().any(Self::has_text),
            Self::Not(inside) => inside.has_text(),
            Self::Text(_) => true,
            Self::Header(..) | Self::Time(_) | Self::Field(_) => false,
        }
    }

    /// The names of the headers that it asks about.
    pub(super) fn headers(&self) -> Vec<String> {
        match self {
            Self::All(parts) | Self::Any(parts) => parts.iter().flat_map(Self::headers).collect(),
            Self::Not(inside) => inside.headers(),
            Self::Header(name, _) => vec![name.clone()],
            Self::Text(_) | Self::Time(_) | Self::Field(_) => Vec::new(),
        }
    }

    /// Whether one of the `records` of a batch may meet it without being decoded.
    pub(super) fn may_hold_in(&self, records: &[u8], scratch: &mut Vec<u8>) -> bool {
        match self {
            Self::All(all) => all.iter().all(|it| it.may_hold_in(records, scratch)),
            Self::Any(any) => any.iter().any(|it| it.may_hold_in(records, scratch)),
            Self::Text(text) => text.may_be_in(records, scratch),
            Self::Not(_) | Self::Header(..) | Self::Time(_) | Self::Field(_) => true,
        }
    }
}

/// A demand on a single value.
#[derive(Clone)]
pub(super) struct Demand {
    pub(super) rule: Rule,
    /// `None` if `rule` can compare every value.
    pub(super) misfit: Option<Misfit>,
    /// The demand for any value that `rule` can order. An equality has none: it can compare all bytes of a key or a header.
    pub(super) orderable: Option<Box<Demand>>,
    /// Binary data that meet it, because their hex is written in it.
    pub(super) bytes: Vec<Vec<u8>>,
    /// A text that all JSON which meets it contains, unless that has escapes.
    pub(super) trace: Option<Finder<'static>>,
    /// Whether a plain key or value such as `1.50` or `"a"` is also read as JSON.
    pub(super) reads_json: bool,
    /// Whether it tells null from absence, or `"42"` from `42`. A [probe](super::probe) does not.
    pub(super) needs_whole_json: bool,
}

/// A demand on a field of the key or the value, or on all of it.
pub(super) struct Field {
    pub(super) part: Part,
    pub(super) names: Vec<String>,
    pub(super) demand: Demand,
    /// The demand, and that for any value, as rules for the whole document.
    pub(super) rule: Rule,
    pub(super) presence: Rule,
    /// The same for a value that the demand cannot compare, until the search has met one.
    pub(super) misfit: Option<Rule>,
    pub(super) name_end: Option<Finder<'static>>,
    /// The name under which the user is told if no record has it.
    pub(super) label: Option<String>,
}

impl Demand {
    pub(super) fn of(rule: Rule) -> Self {
        Self {
            rule,
            misfit: None,
            orderable: None,
            bytes: Vec::new(),
            trace: None,
            reads_json: true,
            needs_whole_json: false,
        }
    }

    /// A place on one of the `sides` of `bound`.
    pub(super) fn ordered(sides: &'static [Ordering], bound: &Bound) -> Self {
        let on = |sides| Self::of(Rule::OneOf(vec![Comparison::Ordered(sides, bound.clone())]));
        Self { misfit: Some(Misfit::of([bound.clone()])), orderable: Some(Box::new(on(ALL_SIDES))), ..on(sides) }
    }

    /// Equality with one of `texts`, each as a string and as the number, boolean, time or duration that it spells.
    pub(super) fn one_of(texts: &[String]) -> Self {
        let mut comparisons = Vec::new();
        let mut trace = None;
        for text in texts {
            comparisons.push(Comparison::Equals(Scalar::Text(text.clone().into())));
            comparisons.extend(word(text).filter(|_| text != "null"));
            match Bound::of(text) {
                bound @ (Bound::Time { .. } | Bound::TimeOfDay(_) | Bound::Duration(_)) => {
                    comparisons.push(Comparison::Ordered(&[Ordering::Equal], bound));
                }
                _ if texts.len() == 1 => trace = Some(trace_of(text)),
                _ => {}
            }
        }
        let bytes = texts.iter().filter_map(|text| hex::literal(text)).collect();
        let misfit = Some(Misfit::of(texts.iter().map(|text| Bound::of(text))));
        Self { misfit, bytes, trace, ..Self::of(Rule::OneOf(comparisons)) }
    }

    /// The value of `--field`: `42` is the number and the string, and `"42"` only the string.
    fn of_option(text: &str) -> Self {
        let unquoted = text.strip_prefix('"').and_then(|it| it.strip_suffix('"'));
        let content = unquoted.unwrap_or(text);
        let comparisons = [Comparison::Equals(Scalar::Text(content.to_owned().into()))].into_iter().chain(word(text));
        Self {
            misfit: (text != "null" && unquoted.is_none()).then(|| Misfit::of([Bound::of(text)])),
            bytes: hex::literal(text).into_iter().collect(),
            trace: Some(trace_of(content)),
            reads_json: false,
            needs_whole_json: text == "null" || unquoted.and_then(word).is_some(),
            ..Self::of(Rule::OneOf(comparisons.collect()))
        }
    }

    /// The value of `--key` or `--header`, whose quotes may be a part of it.
    fn of_whole(text: &str) -> Self {
        let mut demand = Self::of_option(text);
        if let Rule::OneOf(comparisons) = &mut demand.rule {
            comparisons.push(Comparison::Equals(Scalar::Text(text.to_owned().into())));
        }
        demand
    }
}

/// Equality with the number, boolean or null that `text` spells.
fn word(text: &str) -> Option<Comparison> {
    let json = Json::parse(text.as_bytes()).filter(|json| json.text() == text)?;
    matches!(json.kind(), Kind::Number | Kind::Boolean | Kind::Null)
        .then(|| Comparison::Equals(Scalar::Word(text.to_owned().into())))
}

/// A number may be stored as `1.25e1` or `12.50`, so only digits between its first one and its final zeros are certain.
fn trace_of(text: &str) -> Finder<'static> {
    let is_number = Json::parse(text.as_bytes()).is_some_and(|json| json.kind() == Kind::Number);
    let trace = if is_number {
        let digits = text.split(['e', 'E']).next().unwrap_or(text).trim_start_matches(['-', '0', '.']);
        let certain = digits.get(1..).unwrap_or_default().trim_end_matches(['0', '.']);
        certain.split('.').max_by_key(|part| part.len()).unwrap_or_default()
    } else {
        text
    };
    Finder::new(trace).into_owned()
}

/// Adds a demand to `fields`, and returns the condition that refers to it.
pub(super) fn on_field(
    fields: &mut Vec<Field>,
    part: Part,
    names: Vec<String>,
    demand: Demand,
    label: Option<&str>,
) -> Condition {
    let rule = demand.rule.at(&names);
    let presence = Rule::Present.at(&names);
    let misfit = demand.misfit.as_ref().map(|it| it.rule.at(&names));
    let name_end = name_end(&names);
    fields.push(Field { part, names, demand, rule, presence, misfit, name_end, label: label.map(str::to_owned) });
    Condition::Field(fields.len() - 1)
}

/// The conditions of a filter beside its query, the cheapest first.
pub(super) fn of_options(filter: &Filter, fields: &mut Vec<Field>) -> Vec<Condition> {
    let mut all = Vec::new();
    for header in &filter.headers {
        all.push(Condition::Header(header.name.clone(), header.value.as_deref().map(|it| Demand::of_whole(it).into())));
    }
    all.extend(filter.key.as_deref().map(|key| on_field(fields, Part::Key, Vec::new(), Demand::of_whole(key), None)));
    for field in &filter.fields {
        // `$.a` and `a[0]` may be the names of members too.
        let literal: Vec<_> = field.path.splitn(MAX_NAMES, '.').map(str::to_owned).collect();
        let readings = path::names(&field.path).filter(|names| *names != literal).into_iter().chain([literal]);
        let on = |names| on_field(fields, Part::Value, names, Demand::of_option(&field.value), Some(&*field.path));
        all.push(Condition::joined(readings.map(on).collect(), Condition::Any));
    }
    all.extend(filter.text.as_deref().map(|text| Condition::Text(Text::exact(text).into())));
    all
}
