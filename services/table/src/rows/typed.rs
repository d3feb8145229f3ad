//! Puts the values of Avro and Protobuf into a row, by their plan.

use weir_json::Json;
use weir_schema::shape::{Shape, Sink, Value, Wanted};
use weir_schema::{BadPayload, Walker};

use super::plan::Target;
use super::row::Row;
use crate::entry::BadRecord;
use crate::mask::{Rewrite, Rule};

pub(super) fn read(
    row: &mut Row<'_>,
    walker: &Walker,
    targets: &[Target],
    rewrite: Rewrite<'_>,
    payload: &[u8],
) -> Result<(), BadRecord> {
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

    fn masked_value(&mut self, shape: usize, value: Value<'_>) -> Result<(), BadPayload> {
        let outcome = match (&self.targets[shape], value) {
            (Target::Masked(node, rule), Value::Text(json)) => self.put_masked(*node, rule, json),
            (Target::MaskedEntry(node), Value::Text(json)) => self.put_masked(*node, self.entry_rule, json),
            _ => Err(self.row.misfit(self.node(shape)?)),
        };
        outcome.map_err(refused)
    }

    fn put_masked(&mut self, node: usize, rule: &Rule, json: &[u8]) -> Result<(), BadRecord> {
        let json = self
            .rewrite
            .apply(rule, json)
            .map_err(|cause| self.row.tree.refusal(node, &format!("cannot be masked: {cause}")))?;
        let string = Json::parse(&json).and_then(Json::as_str);
        self.row.put(node, Value::Text(string.as_deref().map_or(&json, str::as_bytes)))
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
            Target::Column(node) => self.row.put(node, value).map_err(refused),
            _ => self.masked_value(shape, value),
        }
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
        self.value(self.shapes[map].children[0], key).map(|()| true)
    }

    #[inline]
    fn has(&self, field: usize) -> bool {
        self.targets[field].node().is_some_and(|node| self.row.has(node))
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
