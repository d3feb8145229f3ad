//! Turns JSON of either [style](super::decode) into a payload. A missing field takes its default.
//!
//! A value of a union is first read as a tag with its value, then as a plain value of each branch in the order of [`rank`].
//! The outcome is remembered for each array and object, so nested unions do not multiply their attempts.

use std::collections::HashMap;
use std::ptr;

use super::fault::{Fault, Problem, deeper};
use super::literal::{Literal, Member};
use super::scalar::{self, write_bytes, write_count};
use super::types::{Field, Kind, Record, Type, TypeId, Types};
use crate::limits::MAX_JSON_BYTES;
use crate::terms::JsonStyle;

/// The steps that any value may take. A step is a value, a field, a branch or a byte of text that is looked at.
const FREE_STEPS: usize = 250_000;
/// The steps that each byte of JSON adds to those.
const MAX_STEPS_PER_BYTE: usize = 64;
/// The most outcomes that are remembered at a time.
const MAX_OUTCOMES: usize = 100_000;

pub(super) fn encode<'a>(
    types: &'a Types,
    root: TypeId,
    value: &'a Literal<'a>,
    style: JsonStyle,
    json_bytes: usize,
    out: &mut Vec<u8>,
) -> Result<(), Fault<'a>> {
    Encoder::new(types, style, steps_for(json_bytes), out).value(root, value, 0)
}

/// The steps that an input of this size may take.
pub(super) fn steps_for(size_bytes: usize) -> usize {
    FREE_STEPS + MAX_STEPS_PER_BYTE * size_bytes
}

/// Whether `json`, a plain value of the branch `own`, is certainly encoded as that branch. It spends from `steps_left`.
pub(super) fn keeps_branch(
    types: &Types,
    branches: &[TypeId],
    own: TypeId,
    json: &str,
    steps_left: &mut usize,
) -> bool {
    *steps_left = steps_left.saturating_sub(branches.len() + json.len());
    let Some(Ok(value)) = (*steps_left > 0).then(|| Literal::parse(json)) else { return false };
    let mut discarded = Vec::new();
    let mut encoder = Encoder::new(types, JsonStyle::Plain, *steps_left, &mut discarded);
    let readings = encoder.readings(branches, &value);
    let Some(place) = readings.iter().position(|it| it.branch == own && it.rank != Rank::Tagged) else { return false };
    let is_kept = encoder.first_fit(&readings[..place], 0).is_err_and(|fault| !fault.is_limit());
    *steps_left = encoder.steps_left;
    is_kept
}

struct Encoder<'a, 'o> {
    types: &'a Types,
    style: JsonStyle,
    out: &'o mut Vec<u8>,
    max_length: usize,
    steps_left: usize,
    /// A default has no tags, takes the first branch that fits, and may have unknown fields.
    in_default: bool,
    /// The reading that fitted, if any, by the union and the address of the value.
    outcomes: HashMap<(TypeId, *const Literal<'a>), Option<Reading<'a>>>,
}

/// One way to take a value for a union.
#[derive(Clone, Copy)]
struct Reading<'a> {
    rank: Rank,
    index: usize,
    branch: TypeId,
    value: &'a Literal<'a>,
}

/// How well a branch keeps the meaning of a value, from the best to the worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Tagged,
    Natural,
    Converted,
    Loose,
    Lossy,
}

impl<'a, 'o> Encoder<'a, 'o> {
    fn new(types: &'a Types, style: JsonStyle, steps_left: usize, out: &'o mut Vec<u8>) -> Self {
        let max_length = out.len() + MAX_JSON_BYTES;
        Self { types, style, out, max_length, steps_left, in_default: false, outcomes: HashMap::new() }
    }

    fn value(&mut self, id: TypeId, value: &'a Literal<'a>, depth: usize) -> Result<(), Fault<'a>> {
        self.spend(if let Literal::String(text) | Literal::Number(text) = value { 1 + text.len() } else { 1 })?;
        let node = &self.types[id];
        match (&node.kind, value) {
            (Kind::Union(branches), _) => self.union(id, branches, value, depth)?,
            (Kind::Record(record), Literal::Object(members)) => self.record(record, members, deeper(depth)?)?,
            (Kind::Array(inner), Literal::Array(items)) => {
                let depth = deeper(depth)?;
                self.block(items, |this, item| this.value(*inner, item, depth))?;
            }
            (Kind::Map(inner), Literal::Object(members)) => {
                let depth = deeper(depth)?;
                self.block(members, |this, (key, value)| {
                    this.spend(key.len())?;
                    write_bytes(key.as_bytes(), this.out);
                    this.value(*inner, value, depth)
                })?;
            }
            _ => {
                // Registered schemas have defaults such as "" and "0.00", which Java takes as they are.
                if !self.in_default {
                    scalar::check_decimal(node, value, self.style)?;
                }
                scalar::write(node, value, self.out)?;
            }
        }
        if self.out.len() > self.max_length { Err(Problem::TooLarge.into()) } else { Ok(()) }
    }

    fn block<T>(
        &mut self,
        items: &'a [T],
        write: impl Fn(&mut Self, &'a T) -> Result<(), Fault<'a>>,
    ) -> Result<(), Fault<'a>> {
        if !items.is_empty() {
            write_count(items.len(), self.out);
            items.iter().try_for_each(|item| write(self, item))?;
        }
        write_count(0, self.out);
        Ok(())
    }

    fn record(&mut self, record: &'a Record, members: &'a [Member<'a>], depth: usize) -> Result<(), Fault<'a>> {
        self.spend(record.fields.len())?;
        let mut given = vec![None; record.fields.len()];
        for (key, value) in members {
            self.spend(1 + key.len())?;
            match record.places.get(&**key) {
                Some(&place) if given[place].is_none() => given[place] = Some(value),
                Some(_) => return Err(Fault::from(Problem::RepeatedField).within(key)),
                None if self.in_default => {}
                None => return Err(Fault::from(Problem::UnknownField).within(key)),
            }
        }
        for (field, value) in record.fields.iter().zip(given) {
            let written = match value {
                Some(value) => self.value(field.type_id, value, depth),
                None => self.default(field, depth),
            };
            written.map_err(|fault| fault.within(&field.name))?;
        }
        Ok(())
    }

    fn default(&mut self, field: &'a Field, depth: usize) -> Result<(), Fault<'a>> {
        let default = field.default.as_ref().ok_or(Problem::MissingField)?;
        let before = std::mem::replace(&mut self.in_default, true);
        let written = self.value(field.type_id, &default.literal, depth);
        self.in_default = before;
        written.map_err(|fault| if fault.is_limit() { fault } else { Problem::BadDefault.into() })
    }

    fn union(
        &mut self,
        id: TypeId,
        branches: &[TypeId],
        value: &'a Literal<'a>,
        depth: usize,
    ) -> Result<(), Fault<'a>> {
        let key = (id, ptr::from_ref(value));
        if let Some(&outcome) = self.outcomes.get(&key) {
            return self.branch(outcome.ok_or(Problem::NoBranch)?, depth);
        }
        self.spend(branches.len())?;
        let readings = self.readings(branches, value);
        let outcome = self.first_fit(&readings, depth);
        if readings.len() > 1 && matches!(value, Literal::Array(_) | Literal::Object(_)) {
            if self.outcomes.len() == MAX_OUTCOMES {
                self.outcomes.clear();
            }
            self.outcomes.insert(key, outcome.as_ref().ok().copied());
        }
        outcome.map(drop)
    }

    fn readings(&self, branches: &[TypeId], value: &'a Literal<'a>) -> Vec<Reading<'a>> {
        let mut readings = Vec::new();
        for (index, &branch) in branches.iter().enumerate() {
            if !self.in_default
                && let Literal::Object(members) = value
                && let [(tag, value)] = &**members
                && self.types[branch].has_tag(tag)
            {
                readings.push(Reading { rank: Rank::Tagged, index, branch, value });
            }
            readings.extend(rank(&self.types[branch], value).map(|rank| Reading { rank, index, branch, value }));
        }
        if !self.in_default {
            readings.sort_by_key(|reading| reading.rank);
        }
        readings
    }

    /// Writes the first reading that fits. Otherwise returns the deepest fault, whose branch the caller probably meant.
    fn first_fit(&mut self, readings: &[Reading<'a>], depth: usize) -> Result<Reading<'a>, Fault<'a>> {
        let (start, mut deepest) = (self.out.len(), None::<Fault<'a>>);
        for &reading in readings {
            match self.branch(reading, depth) {
                Ok(()) => return Ok(reading),
                Err(fault) if fault.is_limit() => return Err(fault),
                Err(fault) => deepest = deepest.filter(|known| known.depth() >= fault.depth()).or(Some(fault)),
            }
            self.out.truncate(start);
        }
        Err(deepest.unwrap_or_else(|| Problem::NoBranch.into()))
    }

    fn branch(&mut self, reading: Reading<'a>, depth: usize) -> Result<(), Fault<'a>> {
        write_count(reading.index, self.out);
        self.value(reading.branch, reading.value, depth)
    }

    fn spend(&mut self, steps: usize) -> Result<(), Fault<'a>> {
        self.steps_left = self.steps_left.checked_sub(steps).ok_or(Problem::TooMuchWork)?;
        Ok(())
    }
}

/// Ranks a branch for a plain value by the outermost level of both. Returns `None` if the value cannot fit.
fn rank(branch: &Type, value: &Literal<'_>) -> Option<Rank> {
    Some(match (&branch.kind, value) {
        (Kind::Null, Literal::Null)
        | (Kind::Boolean, Literal::Bool(_))
        | (Kind::String | Kind::Enum(_), Literal::String(_))
        | (Kind::Array(_), Literal::Array(_)) => Rank::Natural,
        (Kind::Int | Kind::Long, Literal::Number(text)) if !text.contains('.') => Rank::Natural,
        (Kind::Record(record), Literal::Object(members)) if record.fields.len() == members.len() => Rank::Natural,
        (_, Literal::Number(_)) if branch.decimal.is_some() => Rank::Converted,
        (Kind::Float | Kind::Double, Literal::String(_)) | (Kind::Map(_), Literal::Object(_)) => Rank::Converted,
        // The text of a UUID may also be the content of another branch, as Avro's JSON encoding reads it.
        (Kind::Fixed(size), Literal::String(text)) if branch.is_fixed_uuid() && text.chars().nth(*size).is_some() => {
            Rank::Lossy
        }
        (Kind::Bytes | Kind::Fixed(_), Literal::String(_))
        | (Kind::Double, Literal::Number(_))
        | (Kind::Record(_), Literal::Object(_)) => Rank::Loose,
        (Kind::Int | Kind::Long | Kind::Float, Literal::Number(_)) => Rank::Lossy,
        _ => return None,
    })
}
