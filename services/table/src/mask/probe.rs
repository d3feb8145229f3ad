//! Finds the paths that a payload of Avro or Protobuf matches, without turning it into JSON.
//!
//! A table skips omitted fields and the structs around them, so its own walk cannot tell. This one visits only the
//! masked fields, and finds the same paths as `rewrite` finds in the payload's JSON.

use std::cell::RefCell;

use weir_json::Json;
use weir_schema::shape::{Form, ROOT, Sink, Value, Wanted};
use weir_schema::{BadPayload, Walker};

use super::rule::unite;
use super::{Rewrite, Rule};

pub(super) struct Probe {
    walker: Walker,
    /// One for each shape.
    steps: Vec<Step>,
}

#[derive(Clone, Default)]
struct Step {
    rule: Rule,
    /// The paths that end at this shape.
    paths: Vec<usize>,
    /// Whether it is the value of a map, whose rule depends on the key.
    is_map_value: bool,
}

impl Probe {
    pub(super) fn new(walker: Walker, rule: &Rule) -> Self {
        let shapes = walker.shapes();
        let mut steps = vec![Step::default(); shapes.len()];
        steps[ROOT].rule = rule.clone();
        for (index, shape) in shapes.iter().enumerate() {
            let Some(rule) = steps[index].rule.is_within().then(|| steps[index].rule.clone()) else { continue };
            for (position, &child) in shape.children.iter().enumerate() {
                let step = &mut steps[child];
                match shape.form {
                    Form::Record => step.rule = rule.find(&shapes[child].name, &mut step.paths).clone(),
                    Form::List | Form::Union => step.rule = rule.clone(),
                    Form::Map => step.is_map_value = position == 1,
                    _ => {}
                }
            }
        }
        Self { walker, steps }
    }

    pub(super) fn matched(&self, rewrite: &Rewrite<'_>, payload: &[u8]) -> Vec<usize> {
        let mut visit = Visit { probe: self, rewrite, entry_rule: &Rule::Keep, matched: RefCell::default() };
        self.walker.walk(payload, &mut visit).map(|()| visit.matched.into_inner()).unwrap_or_default()
    }

    /// The paths that end at a field of the schema, or lead into a value whose names the schema does not declare.
    pub(super) fn possible_paths(&self) -> Vec<usize> {
        let mut paths = Vec::new();
        let mut open = Vec::new();
        for (step, shape) in self.steps.iter().zip(self.walker.shapes()) {
            unite(&mut paths, &step.paths);
            if matches!(shape.form, Form::Map | Form::Json | Form::Envelope) {
                open.extend(step.rule.fields());
            }
        }
        while let Some(field) = open.pop() {
            unite(&mut paths, &field.paths);
            open.extend(field.rule.fields());
        }
        paths
    }

    pub(super) fn field_paths(&self) -> Vec<String> {
        let shapes = self.walker.shapes();
        let mut prefixes = vec![String::new(); shapes.len()];
        let mut paths = Vec::new();
        for (index, shape) in shapes.iter().enumerate() {
            for &child in &shape.children {
                prefixes[child] = prefixes[index].clone();
                if shape.form == Form::Record {
                    let path = format!("{}{}", prefixes[index], shapes[child].name);
                    prefixes[child] = format!("{path}.");
                    paths.push(path);
                }
            }
        }
        paths
    }
}

struct Visit<'a> {
    probe: &'a Probe,
    rewrite: &'a Rewrite<'a>,
    /// The rule for the latest key of a map.
    entry_rule: &'a Rule,
    matched: RefCell<Vec<usize>>,
}

impl Sink for Visit<'_> {
    /// The walker asks for each field that the payload's JSON would have.
    fn wanted(&self, shape: usize) -> Wanted {
        let step = &self.probe.steps[shape];
        unite(&mut self.matched.borrow_mut(), &step.paths);
        match self.probe.walker.shapes()[shape].form {
            _ if step.is_map_value => Wanted::Json,
            _ if !step.rule.is_within() => Wanted::Nothing,
            Form::Record | Form::List | Form::Union | Form::Map => Wanted::Typed,
            Form::Json | Form::Envelope => Wanted::Json,
            _ => Wanted::Nothing,
        }
    }

    fn value(&mut self, shape: usize, value: Value<'_>) -> Result<(), BadPayload> {
        let step = &self.probe.steps[shape];
        let rule = if step.is_map_value { self.entry_rule } else { &step.rule };
        if let Value::Text(text) = value
            && let Some(Ok(masked)) = Json::parse(text).map(|json| self.rewrite.by_rule(rule, json))
        {
            unite(self.matched.get_mut(), &masked.matched);
        }
        Ok(())
    }

    fn entry(&mut self, map: usize, key: Value<'_>) -> Result<bool, BadPayload> {
        let name = match key {
            Value::Text(text) | Value::Bytes(text) => String::from_utf8_lossy(text),
            Value::Boolean(truth) => truth.to_string().into(),
            Value::Integer(number) => number.to_string().into(),
            Value::Decimal(number) => number.to_string().into(),
            Value::Real(number) => number.to_string().into(),
        };
        self.entry_rule = self.probe.steps[map].rule.find(&name, self.matched.get_mut());
        Ok(self.entry_rule.is_within())
    }

    fn begin(&mut self, _: usize) -> Result<(), BadPayload> {
        Ok(())
    }

    fn item(&mut self, _: usize) -> Result<(), BadPayload> {
        Ok(())
    }

    fn has(&self, _: usize) -> bool {
        false
    }

    fn clear(&mut self, _: usize) {}
}
