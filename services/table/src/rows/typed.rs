//! Puts the values of Avro and Protobuf into a row, by their plan.

use std::borrow::Cow;

use weir_json::Json;
use weir_schema::shape::{Shape, Sink, Time, Value, Wanted};
use weir_schema::{BadPayload, Format, Walker};

use super::convert::{self, Encoding};
use super::json;
use super::plan::{self, Target};
use super::row::{Bypass, Row};
use crate::entry::BadRecord;
use crate::mask::{Rewrite, Rule};

pub(super) fn read(
    row: &mut Row<'_>,
    walker: &Walker,
    targets: &[Target],
    rewrite: Rewrite<'_>,
    payload: &[u8],
) -> Result<(), BadRecord> {
    let changed = (row.bypass == Bypass::Maps).then(|| plan::without_maps(targets, walker.shapes()));
    let targets = changed.as_deref().unwrap_or(targets);
    let mut sink = Typed { row, shapes: walker.shapes(), targets, rewrite, entry_rule: &Rule::Keep };
    walker.walk(payload, &mut sink).map_err(|cause| BadRecord(cause.0))
}

struct Typed<'a, 'r> {
    row: &'a mut Row<'r>,
    shapes: &'a [Shape],
    targets: &'a [Target],
    rewrite: Rewrite<'a>,
    /// The rule for the latest key of a masked map.
    entry_rule: &'a Rule,
}

impl Typed<'_, '_> {
    #[inline]
    fn node(&self, shape: usize) -> Result<usize, BadPayload> {
        match &self.targets[shape] {
            Target::Refuse(cause) => Err(refused(cause.clone())),
            target => Ok(target.node().expect("a walker reports no shape that is skipped")),
        }
    }

    /// Takes a value that cannot go into its column as it is.
    fn other_value(&mut self, shape: usize, value: Value<'_>) -> Result<(), BadPayload> {
        let outcome = match (&self.targets[shape], value) {
            (Target::Json(node, rule), Value::Text(json)) => {
                self.masked(rule, json).and_then(|json| json::read_value(self.row, *node, &json))
            }
            (Target::MaskedEntry(node), Value::Text(json)) => {
                self.masked(self.entry_rule, json).and_then(|json| json::read_value(self.row, *node, &json))
            }
            (Target::NoColumn(parent, source, rule), Value::Text(json)) => self
                .masked(rule, json)
                .and_then(|json| self.row.keep_field(*parent, source, &String::from_utf8_lossy(&json))),
            (Target::Logical(node, logical), Value::Text(json)) if let Some(json) = Json::parse(json) => {
                let is_avro = self.rewrite.schema.is_some_and(|schema| schema.format() == Format::Avro);
                let encoding = if is_avro { Encoding::Latin1 } else { Encoding::Base64 };
                convert::put_logical(self.row, *node, *logical, json, encoding)
            }
            _ => {
                let node = self.node(shape)?;
                convert::put(self.row, node, self.shapes[shape].form, value)
            }
        };
        outcome.map_err(refused)
    }

    fn masked<'j>(&self, rule: &Rule, json: &'j [u8]) -> Result<Cow<'j, [u8]>, BadRecord> {
        if rule.is_keep() {
            return Ok(json.into());
        }
        let masked = self.rewrite.apply(rule, json);
        masked.map(Cow::Owned).map_err(|cause| BadRecord(format!("the value cannot be masked: {cause}")))
    }
}

impl Sink for Typed<'_, '_> {
    #[inline]
    fn wanted(&self, shape: usize) -> Wanted {
        self.targets[shape].wanted()
    }

    #[inline(always)]
    fn value(&mut self, shape: usize, value: Value<'_>) -> Result<(), BadPayload> {
        match self.targets[shape] {
            Target::Column(node) if self.row.try_put(node, value).map_err(refused)? => Ok(()),
            _ => self.other_value(shape, value),
        }
    }

    #[inline]
    fn time(&mut self, shape: usize, time: Time) -> Result<(), BadPayload> {
        let node = self.node(shape)?;
        convert::put_time(self.row, node, self.shapes[shape].form, time).map_err(refused)
    }

    fn begin(&mut self, shape: usize) -> Result<(), BadPayload> {
        self.row.open(self.node(shape)?);
        let Target::Empty(_, present) = self.targets[shape] else { return Ok(()) };
        self.row.put(present, Value::Boolean(true)).map_err(refused)
    }

    #[inline]
    fn item(&mut self, list: usize) -> Result<(), BadPayload> {
        self.row.item(self.node(list)?).map_err(refused)
    }

    fn entry(&mut self, map: usize, key: Value<'_>) -> Result<bool, BadPayload> {
        if let Target::MaskedMap(_, rule) = &self.targets[map] {
            self.entry_rule = match key {
                Value::Text(text) | Value::Bytes(text) => rule.field(&String::from_utf8_lossy(text)),
                Value::Boolean(truth) => rule.field(&truth.to_string()),
                Value::Integer(number) => rule.field(&number.to_string()),
                Value::Decimal(number) => rule.field(&number.to_string()),
                Value::Real(number) => rule.field(&number.to_string()),
            };
            if *self.entry_rule == Rule::Omit {
                return Ok(false);
            }
        }
        self.item(map)?;
        let node = self.node(self.shapes[map].children[0])?;
        if self.row.try_put(node, key).map_err(refused)? { Ok(true) } else { Err(refused(self.row.unfit_map())) }
    }

    #[inline]
    fn has(&self, field: usize) -> bool {
        match &self.targets[field] {
            Target::NoColumn(parent, source, _) => self.row.has_kept(*parent, Some(source)),
            target => target.node().is_some_and(|node| self.row.has(node) || self.row.has_kept(node, None)),
        }
    }

    fn clear(&mut self, field: usize) {
        if let Some(node) = self.targets[field].node() {
            self.row.clear(node);
        }
    }
}

fn refused(cause: BadRecord) -> BadPayload {
    BadPayload(cause.0)
}
