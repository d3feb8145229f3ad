//! Applies a schema to a value, with bounded work and stack. `format` and the `content` keywords are annotations.

use std::collections::HashSet;
use std::ptr;

use serde_json::{Map, Value};

use super::graph::{ArrayRules, Condition, Graph, Id, Node, ObjectRules};
use super::order::are_unique;
use super::pattern::Pattern;
use super::refusal::{Refusal, Rule};
use super::types::Types;
use super::weight::{text_weight, weight};

/// The steps that every payload may take. A step is about one subschema applied to one value.
const BASE_STEPS: usize = 100_000;
/// The further steps for each byte of a payload.
const STEPS_PER_BYTE: usize = 200;
/// The most steps for any payload.
const MAX_STEPS: usize = 50_000_000;
/// The steps for a match of a pattern, for sorting a value, or for noting it as evaluated.
const COSTLY_STEP: usize = 8;
/// The most subschemas that are applied within each other, which bounds the stack.
const MAX_NESTING: usize = 1500;
/// The largest sum of [`Pattern::work`]: 8 MiB of text for small patterns, 16 KiB for the largest.
const MAX_PATTERN_WORK: u64 = 1 << 35;

pub(super) fn steps_for(payload_bytes: usize) -> usize {
    payload_bytes.saturating_mul(STEPS_PER_BYTE).saturating_add(BASE_STEPS).min(MAX_STEPS)
}

type Outcome<'a, T = ()> = Result<T, Refusal<'a>>;

/// Whether a value fits a subschema.
#[derive(Clone, Copy)]
pub(super) enum Fit<'a> {
    Yes,
    /// The answer depends on an unchecked pattern.
    Perhaps,
    No(Refusal<'a>),
}

/// The state of one payload's check.
pub(super) struct Validation<'a> {
    graph: &'a Graph,
    pub(super) steps_left: usize,
    pub(super) pattern_work: u64,
    nesting: usize,
    /// Whether the current attempt has passed an unchecked pattern.
    unsure: bool,
    /// The addresses of the properties and items that fitting subschemas have evaluated, if any keyword asks for them.
    evaluated: Vec<*const Value>,
}

impl<'a> Validation<'a> {
    pub(super) fn new(graph: &'a Graph, steps: usize) -> Self {
        Self { graph, steps_left: steps, pattern_work: 0, nesting: 0, unsure: false, evaluated: Vec::new() }
    }

    pub(super) fn check(&mut self, id: Id, value: &Value) -> Outcome<'a> {
        self.spend(1)?;
        require(self.nesting < MAX_NESTING, Rule::TooComplex, value)?;
        self.nesting += 1;
        let outcome = self.node(&self.graph[id], value);
        self.nesting -= 1;
        outcome
    }

    /// Tries a subschema that need not fit. The only error is [`Rule::TooComplex`].
    pub(super) fn attempt(&mut self, id: Id, value: &Value) -> Outcome<'a, Fit<'a>> {
        let (mark, was_unsure) = (self.evaluated.len(), std::mem::take(&mut self.unsure));
        let fit = match self.check(id, value) {
            Ok(()) if self.unsure => Fit::Perhaps,
            Ok(()) => Fit::Yes,
            Err(refusal) if matches!(refusal.rule, Rule::TooComplex) => return Err(refusal),
            Err(refusal) => {
                self.evaluated.truncate(mark);
                Fit::No(refusal)
            }
        };
        self.unsure = was_unsure || matches!(fit, Fit::Perhaps);
        Ok(fit)
    }

    /// Returns `None` if the pattern is unchecked.
    pub(super) fn matches(&mut self, pattern: &Pattern, text: &str) -> Outcome<'a, Option<bool>> {
        self.spend(COSTLY_STEP * text_weight(text))?;
        self.pattern_work += pattern.work(text);
        if self.pattern_work > MAX_PATTERN_WORK {
            return Err(TOO_COMPLEX);
        }
        let matches = pattern.matches(text);
        self.unsure |= matches.is_none();
        Ok(matches)
    }

    fn node(&mut self, node: &'a Node, value: &Value) -> Outcome<'a> {
        require(node.types.contains(Types::of(value)), Rule::Type(node.types), value)?;
        if !node.assertions.is_empty() {
            self.spend(node.assertions.cost(value))?;
            if let Some(broken) = node.assertions.broken_by(value) {
                return Err(Rule::Assertion(broken).at(value));
            }
        }
        if let (Value::String(text), Some(pattern)) = (value, &node.pattern) {
            require(self.matches(pattern, text)? != Some(false), Rule::Pattern(&pattern.source), value)?;
        }
        let mark = self.evaluated.len();
        match (value, &node.object, &node.array) {
            (Value::Object(members), Some(rules), _) => {
                self.object(rules, members, value)?;
                self.combinations(node, value)?;
                self.unevaluated("unevaluatedProperties", rules.unevaluated, members.values(), mark)
            }
            (Value::Array(items), _, Some(rules)) => {
                self.array(rules, items, value)?;
                self.combinations(node, value)?;
                self.unevaluated("unevaluatedItems", rules.unevaluated, items.iter(), mark)
            }
            _ => self.combinations(node, value),
        }
    }

    fn combinations(&mut self, node: &'a Node, value: &Value) -> Outcome<'a> {
        for part in node.parts() {
            self.check(part, value)?;
        }
        if !node.any_of.is_empty() {
            let enough = if self.graph.has_unevaluated { usize::MAX } else { 1 };
            self.alternatives("anyOf", &node.any_of, enough, value)?;
        }
        if !node.one_of.is_empty() {
            require(self.alternatives("oneOf", &node.one_of, 2, value)? < 2, Rule::SeveralAlternatives, value)?;
        }
        if let Some(not) = node.not {
            require(!matches!(self.attempt(not, value)?, Fit::Yes), Rule::Not, value)?;
        }
        let Some(Condition { test, then, otherwise }) = node.condition else { return Ok(()) };
        match self.attempt(test, value)? {
            Fit::Yes => self.check(then, value),
            Fit::No(_) => self.check(otherwise, value),
            Fit::Perhaps => self.alternatives("if", &[then, otherwise], 2, value).map(drop),
        }
    }

    /// Counts the branches that surely fit, up to `enough`. Fails if none can fit.
    fn alternatives(
        &mut self,
        keyword: &'static str,
        branches: &[Id],
        enough: usize,
        value: &Value,
    ) -> Outcome<'a, usize> {
        let general = Rule::NoAlternative(keyword).at(value);
        let (mut sure, mut perhaps, mut reason) = (0, false, None);
        for &branch in branches {
            match self.attempt(branch, value)? {
                Fit::Yes => sure += 1,
                Fit::Perhaps => perhaps = true,
                Fit::No(Refusal { rule: Rule::Type(_), at }) if ptr::eq(at, value) => {}
                // If only one branch has the value's type, as for an optional field, its reason says more.
                Fit::No(refusal) => reason = Some(if reason.is_none() { refusal } else { general }),
            }
            if sure == enough {
                break;
            }
        }
        if sure > 0 || perhaps { Ok(sure) } else { Err(reason.unwrap_or(general)) }
    }

    fn object(&mut self, rules: &'a ObjectRules, members: &Map<String, Value>, value: &Value) -> Outcome<'a> {
        for name in &rules.required {
            require(self.has(members, name)?, Rule::Required(name), value)?;
        }
        // Scalars go first. A wrong tag then ends an alternative before it descends, and a tree of tagged unions takes linear time.
        self.spend(members.len())?;
        for nested in [false, true] {
            for (name, member) in members.iter().filter(|(_, it)| (it.is_object() || it.is_array()) == nested) {
                self.property(rules, name, member)?;
                if let Some(names) = rules.names {
                    let fit = self.attempt(names, &Value::from(name.as_str()))?;
                    require(!matches!(fit, Fit::No(_)), Rule::PropertyNames, value)?;
                }
            }
        }
        for (name, others) in &rules.dependent_required {
            if self.has(members, name)? {
                others
                    .iter()
                    .try_for_each(|other| require(self.has(members, other)?, Rule::Dependency(other), value))?;
            }
        }
        for (name, schema) in &rules.dependent_schemas {
            if self.has(members, name)? {
                self.check(*schema, value)?;
            }
        }
        Ok(())
    }

    fn property(&mut self, rules: &'a ObjectRules, name: &str, member: &Value) -> Outcome<'a> {
        self.spend(text_weight(name))?;
        let mut additional = rules.additional;
        if let Some(&schema) = rules.properties.get(name) {
            additional = None;
            self.descend("properties", schema, member)?;
        }
        for (pattern, schema) in &rules.patterns {
            match self.matches(pattern, name)? {
                Some(false) => continue,
                Some(true) => self.descend("patternProperties", *schema, member)?,
                None => self.note_evaluated(member)?,
            }
            additional = None;
        }
        additional.map_or(Ok(()), |schema| self.descend("additionalProperties", schema, member))
    }

    fn array(&mut self, rules: &'a ArrayRules, items: &[Value], value: &Value) -> Outcome<'a> {
        for (item, schema) in items.iter().zip(rules.prefix.iter().chain(rules.rest.iter().cycle())) {
            self.descend("items", *schema, item)?;
        }
        if rules.unique {
            self.spend(COSTLY_STEP * weight(value))?;
            require(are_unique(items), Rule::UniqueItems, value)?;
        }
        let Some(contains) = rules.contains else { return Ok(()) };
        let (mut sure, mut possible) = (0, 0);
        for item in items {
            let fit = self.attempt(contains.schema, item)?;
            if !matches!(fit, Fit::No(_)) {
                sure += u64::from(matches!(fit, Fit::Yes));
                possible += 1;
                self.note_evaluated(item)?;
            }
        }
        require(possible >= contains.min && sure <= contains.max, Rule::Contains, value)
    }

    /// Applies `schema` to the `children` that have not been evaluated since `mark`.
    fn unevaluated<'v>(
        &mut self,
        keyword: &'static str,
        schema: Option<Id>,
        children: impl Iterator<Item = &'v Value>,
        mark: usize,
    ) -> Outcome<'a> {
        let Some(schema) = schema else { return Ok(()) };
        let evaluated: HashSet<_> = self.evaluated.drain(mark..).collect();
        for child in children {
            self.descend(keyword, if evaluated.contains(&ptr::from_ref(child)) { Id::ANY } else { schema }, child)?;
        }
        Ok(())
    }

    fn descend(&mut self, keyword: &'static str, schema: Id, child: &Value) -> Outcome<'a> {
        require(schema != Id::NEVER, Rule::Forbidden(keyword), child)?;
        let mark = self.evaluated.len();
        self.check(schema, child)?;
        self.evaluated.truncate(mark);
        self.note_evaluated(child)
    }

    fn note_evaluated(&mut self, child: &Value) -> Outcome<'a> {
        if self.graph.has_unevaluated {
            self.spend(COSTLY_STEP)?;
            self.evaluated.push(child);
        }
        Ok(())
    }

    fn has(&mut self, members: &Map<String, Value>, name: &str) -> Outcome<'a, bool> {
        self.spend(text_weight(name)).map(|()| members.contains_key(name))
    }

    fn spend(&mut self, steps: usize) -> Outcome<'a> {
        self.steps_left = self.steps_left.checked_sub(steps).ok_or(TOO_COMPLEX)?;
        Ok(())
    }
}

/// The refusal of a whole payload whose work is used up.
const TOO_COMPLEX: Refusal<'static> = Refusal { rule: Rule::TooComplex, at: ptr::null() };

fn require<'a>(holds: bool, rule: Rule<'a>, value: &Value) -> Outcome<'a> {
    if holds { Ok(()) } else { Err(rule.at(value)) }
}
