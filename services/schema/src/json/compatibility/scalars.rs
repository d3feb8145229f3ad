//! Compares types, enums, bounds, sizes and patterns.

use std::cmp::Ordering::{self, Greater, Less};

use serde_json::Value;

use super::Comparison;
use super::budget::Bounded;
use super::faults::Faults;
use super::writer::Writer;
use crate::json::graph::{Id, Node};
use crate::json::multiple::is_multiple;
use crate::json::order::compare;
use crate::json::text::{clipped, quoted};
use crate::json::types::Types;
use crate::json::validate::Fit;

/// The steps for testing whether one number is a multiple of another.
const DIVISION_STEPS: usize = 200;

/// A keyword that bounds a number or a size.
struct Bound {
    keyword: &'static str,
    types: Types,
    /// How a tighter bound compares with a looser one.
    tighter: Ordering,
    added: &'static str,
    tightened: &'static str,
}

const fn bound(
    keyword: &'static str,
    types: Types,
    tighter: Ordering,
    added: &'static str,
    tightened: &'static str,
) -> Bound {
    Bound { keyword, types, tighter, added, tightened }
}

const BOUNDS: [Bound; 10] = [
    bound("maximum", Types::NUMBER, Less, "MAXIMUM_ADDED", "MAXIMUM_DECREASED"),
    bound("minimum", Types::NUMBER, Greater, "MINIMUM_ADDED", "MINIMUM_INCREASED"),
    bound("exclusiveMaximum", Types::NUMBER, Less, "EXCLUSIVE_MAXIMUM_ADDED", "EXCLUSIVE_MAXIMUM_DECREASED"),
    bound("exclusiveMinimum", Types::NUMBER, Greater, "EXCLUSIVE_MINIMUM_ADDED", "EXCLUSIVE_MINIMUM_INCREASED"),
    bound("maxLength", Types::STRING, Less, "MAX_LENGTH_ADDED", "MAX_LENGTH_DECREASED"),
    bound("minLength", Types::STRING, Greater, "MIN_LENGTH_ADDED", "MIN_LENGTH_INCREASED"),
    bound("maxItems", Types::ARRAY, Less, "MAX_ITEMS_ADDED", "MAX_ITEMS_DECREASED"),
    bound("minItems", Types::ARRAY, Greater, "MIN_ITEMS_ADDED", "MIN_ITEMS_INCREASED"),
    bound("maxProperties", Types::OBJECT, Less, "MAX_PROPERTIES_ADDED", "MAX_PROPERTIES_DECREASED"),
    bound("minProperties", Types::OBJECT, Greater, "MIN_PROPERTIES_ADDED", "MIN_PROPERTIES_INCREASED"),
];

impl Bound {
    fn is_kept_by(&self, writer: &Writer<'_>, limit: &Value) -> bool {
        let inside = |value: &Value| compare(value, limit) == self.tighter;
        let within = |value: &Value| compare(value, limit) != self.tighter.reverse();
        writer.asserted(self.keyword).any(within)
            || match self.keyword {
                "maximum" => writer.asserted("exclusiveMaximum").any(within),
                "minimum" => writer.asserted("exclusiveMinimum").any(within),
                "exclusiveMaximum" => writer.asserted("maximum").any(inside),
                "exclusiveMinimum" => writer.asserted("minimum").any(inside),
                "maxItems" => writer.max_items().is_some_and(|items| within(&items.into())),
                "minLength" | "minItems" | "minProperties" => limit == 0,
                _ => false,
            }
    }
}

pub(super) fn types(reader: Types, writer: Types) -> Faults {
    if reader.contains(writer) {
        return Faults::default();
    }
    let rule = if reader.overlaps(writer) && writer != Types::ALL { "TYPE_NARROWED" } else { "TYPE_CHANGED" };
    Faults::one(rule, "", format!("the reader accepts {reader}, but the writer sends {writer}: keep the writer's type"))
}

impl Comparison<'_> {
    /// Whether the writer's values can be listed, and the reader accepts each.
    pub(super) fn accepts_listed_values(&self, reader: Id, writer: &Writer<'_>) -> Bounded<bool> {
        let Some(values) = writer.values()? else { return Ok(false) };
        values.iter().try_fold(true, |all, it| Ok(all && matches!(self.budget.fit(self.reader, reader, it)?, Fit::Yes)))
    }

    pub(super) fn scalars(&self, reader: &Node, writer: &Writer<'_>) -> Bounded<Faults> {
        let mut faults = reader.assertions.values().map(|it| enumeration(it, writer)).transpose()?.unwrap_or_default();
        for bound @ Bound { keyword, .. } in BOUNDS.iter().filter(|it| writer.types.overlaps(it.types)) {
            if let Some(limit) = reader.assertions.get(keyword).filter(|limit| !bound.is_kept_by(writer, limit)) {
                let (rule, own) = match writer.asserted(keyword).next() {
                    Some(own) => (bound.tightened, own.to_string()),
                    None => (bound.added, "none".to_owned()),
                };
                let description =
                    format!("the reader has {keyword} {limit}, and the writer {own}: relax the reader's bound");
                faults.add(rule, &format!("/{keyword}"), description);
            }
        }
        if let Some(divisor) = reader.assertions.get("multipleOf").filter(|_| writer.types.overlaps(Types::NUMBER)) {
            faults.append("/multipleOf", self.multiple_of(divisor, writer)?);
        }
        if let Some(pattern) = reader.pattern.as_ref().filter(|_| writer.types.contains(Types::STRING)) {
            let own = Vec::from_iter(writer.nodes().filter_map(|it| it.pattern.as_ref()));
            if !own.contains(&pattern) {
                let description =
                    format!("only the reader has the pattern {}: keep the writer's, or none", quoted(&pattern.source));
                faults.add(if own.is_empty() { "PATTERN_ADDED" } else { "PATTERN_CHANGED" }, "/pattern", description);
            }
        }
        Ok(faults)
    }

    fn multiple_of(&self, divisor: &Value, writer: &Writer<'_>) -> Bounded<Faults> {
        let is_multiple =
            |value: &Value, divisor: &Value| self.budget.spend(DIVISION_STEPS).map(|()| is_multiple(value, divisor));
        let mut rule = "MULTIPLE_OF_ADDED";
        for own in writer.asserted("multipleOf") {
            if own == divisor || is_multiple(own, divisor)? {
                return Ok(Faults::default());
            }
            rule = if is_multiple(divisor, own)? { "MULTIPLE_OF_EXPANDED" } else { "MULTIPLE_OF_CHANGED" };
        }
        Ok(Faults::one(
            rule,
            "",
            format!("the reader accepts only multiples of {divisor}: use a divisor of the writer's multipleOf"),
        ))
    }
}

fn enumeration(accepted: &[Value], writer: &Writer<'_>) -> Bounded<Faults> {
    let Some(sent) = writer.values()? else {
        return Ok(Faults::one("TYPE_CHANGED", "", "only the reader lists its values: remove its enum or const"));
    };
    let lost = Vec::from_iter(sent.iter().filter(|value| accepted.binary_search_by(|it| compare(it, value)).is_err()));
    let Some(first) = lost.first() else { return Ok(Faults::default()) };
    let rule = if sent.len() - lost.len() == accepted.len() { "ENUM_ARRAY_NARROWED" } else { "ENUM_ARRAY_CHANGED" };
    Ok(Faults::one(
        rule,
        "/enum",
        format!("the reader lacks the writer's value {}: keep it", clipped(&first.to_string())),
    ))
}
