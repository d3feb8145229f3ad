//! Compares the values of an object's properties: first those that either schema names, then all others.
//!
//! An object's *content model* is open if other properties may have any value, closed if there may be none, and partially open
//! if a schema or a pattern describes them.

use std::collections::{BTreeMap, BTreeSet};

use super::budget::Bounded;
use super::faults::Faults;
use super::writer::Writer;
use super::{Comparison, Rigor};
use crate::json::graph::{Id, Node, ObjectRules};
use crate::json::text::{quoted, segment};

/// The two sides of one comparison of objects.
struct Models<'a, 'w> {
    reader: &'a ObjectRules,
    /// The reader's schema for the properties that none of `describing` names or matches.
    rest: Id,
    describing: Vec<&'a ObjectRules>,
    writer: &'w Writer<'a>,
    /// The writer's `patternProperties`.
    patterns: BTreeMap<&'a str, Vec<Id>>,
}

impl<'a> Comparison<'a> {
    pub(super) fn properties(
        &mut self,
        node: &'a Node,
        reader: &'a ObjectRules,
        writer: &Writer<'a>,
    ) -> Bounded<Faults> {
        let rest = reader.additional.unwrap_or(Id::ANY);
        let mut models = Models { reader, rest, describing: vec![reader], writer, patterns: BTreeMap::new() };
        if let (None, Some(unevaluated)) = (reader.additional, reader.unevaluated) {
            let parts = self.budget.reach(self.reader, node, Node::parts)?;
            let parts = parts.iter().filter_map(|it| it.object.as_deref());
            if !parts.clone().any(evaluates_all) {
                models.rest = unevaluated;
                models.describing.extend(parts);
            }
        }
        for (pattern, schema) in writer.objects().flat_map(|it| &it.patterns) {
            models.patterns.entry(&pattern.source).or_default().push(*schema);
        }
        let written = writer.objects().flat_map(|it| it.properties.keys().chain(&it.required));
        let mut faults = Faults::default();
        for name in BTreeSet::from_iter(reader.properties.keys().chain(written)) {
            if self.may_send(name, writer)? {
                faults.append(&format!("/properties{}", segment(name)), self.named(name, &models)?);
            }
        }
        faults.append("", self.unnamed(&models)?);
        Ok(faults)
    }

    fn named(&mut self, name: &str, models: &Models<'a, '_>) -> Bounded<Faults> {
        let schemas = self.read_property(name, models)?;
        let own = self.sent_property(Some(name), models.writer)?;
        let mut faults = Faults::default();
        for &schema in &schemas {
            faults.append("", self.compare(schema, &own)?);
        }
        let is_read = models.reader.properties.contains_key(name);
        if faults.is_empty() || is_read && models.writer.objects().any(|it| it.properties.contains_key(name)) {
            return Ok(faults);
        }
        let (rule, reason) = if is_read && self.is_open(&own)? {
            (
                "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
                "the writer's open content model allows any value there: close it with \
                 \"additionalProperties\": false, or set compatibilityPolicy to LENIENT",
            )
        } else if is_read {
            (
                "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
                "the writer's rule for other properties allows more: widen the property",
            )
        } else if schemas.contains(&Id::NEVER) {
            (
                "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
                "the reader's closed content model rejects it: keep the property",
            )
        } else {
            (
                "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
                "the reader's rule for other properties allows less: keep the property",
            )
        };
        let side = if is_read { "reader" } else { "writer" };
        Ok(Faults::one(rule, "", format!("only the {side} has the property {}, and {reason}", quoted(name))))
    }

    fn unnamed(&mut self, models: &Models<'a, '_>) -> Bounded<Faults> {
        let mut faults = Faults::default();
        let mut others = self.sent_property(None, models.writer)?;
        if self.is_lenient(models.writer) && self.is_open(&others)? {
            others.push(Id::NEVER);
        }
        for (pattern, schema) in &models.reader.patterns {
            let path = format!("/patternProperties{}", segment(&pattern.source));
            if let Some(own) = models.patterns.get(pattern.source.as_str()) {
                faults.append(&path, self.compare(*schema, own)?);
                continue;
            }
            self.budget.spend(models.writer.weight)?;
            let prefix = literal_prefix(&pattern.source);
            let may_overlap = |source| prefix.bytes().zip(literal_prefix(source).bytes()).all(|(a, b)| a == b);
            for own in models.patterns.iter().filter(|it| may_overlap(it.0)).map(|it| it.1).chain([&others]) {
                if !self.compare(*schema, own)?.is_empty() {
                    faults.add(
                        "PATTERN_PROPERTY_ADDED",
                        &path,
                        "the writer may send other values under such names: remove the reader's pattern",
                    );
                }
            }
        }
        let read = Vec::from_iter(models.describing.iter().flat_map(|it| &it.patterns).map(|it| it.0.source.as_str()));
        self.budget.spend(read.len() * (1 + models.patterns.len()))?;
        for (source, own) in models.patterns.iter().filter(|it| !read.contains(it.0)) {
            if !self.compare(models.rest, own)?.is_empty() {
                let path = format!("/patternProperties{}", segment(source));
                faults.add(
                    "PATTERN_PROPERTY_REMOVED",
                    &path,
                    "the reader rejects what the writer sends under such names: keep the pattern",
                );
            }
        }
        let inner = self.compare(models.rest, &others)?;
        if !inner.is_empty() && (models.rest == Id::NEVER || self.is_open(&others)?) {
            let rule = if models.rest == Id::NEVER {
                "ADDITIONAL_PROPERTIES_REMOVED"
            } else {
                "ADDITIONAL_PROPERTIES_NARROWED"
            };
            faults.add(
                rule,
                "/additionalProperties",
                "the reader rejects other properties that the writer allows: keep the writer's rule",
            );
        } else {
            faults.append("/additionalProperties", inner);
        }
        Ok(faults)
    }

    /// The reader's subschemas that may apply to a property. A pattern that both sides have is compared on its own.
    fn read_property(&self, name: &str, models: &Models<'a, '_>) -> Bounded<Vec<Id>> {
        let mut schemas = Vec::from_iter(models.reader.properties.get(name).copied());
        for (pattern, schema) in &models.reader.patterns {
            if self.budget.matches(pattern, name)? != Some(false)
                && !models.patterns.contains_key(pattern.source.as_str())
            {
                schemas.push(*schema);
            }
        }
        for rules in &models.describing {
            if self.describes(rules, name)? == Some(true) {
                return Ok(schemas);
            }
        }
        schemas.push(models.rest);
        Ok(schemas)
    }

    /// The writer's subschemas that surely apply to a property. `None` is any name that no node of `writer` describes.
    pub(super) fn sent_property(&self, name: Option<&str>, writer: &Writer<'a>) -> Bounded<Vec<Id>> {
        writer.pay_for_search()?;
        let mut schemas = Vec::new();
        for (node, rules) in writer.nodes().filter_map(|node| Some((node, node.object.as_ref()?))) {
            if let Some(name) = name
                && self.describes(rules, name)? != Some(false)
            {
                schemas.extend(rules.properties.get(name));
                for (pattern, schema) in &rules.patterns {
                    schemas.extend((self.budget.matches(pattern, name)? == Some(true)).then_some(schema));
                }
            } else if let Some(additional) = rules.additional {
                schemas.push(additional);
            } else if let Some(unevaluated) = rules.unevaluated
                && !self.may_evaluate(node, name, writer)?
            {
                schemas.push(unevaluated);
            }
        }
        Ok(schemas)
    }

    /// Whether a subschema of the writer's `node` may take a property away from its `unevaluatedProperties`.
    fn may_evaluate(&self, node: &'a Node, name: Option<&str>, writer: &Writer<'a>) -> Bounded<bool> {
        for rules in self.budget.reach(self.writer, node, Node::in_place)?.iter().filter_map(|it| it.object.as_deref())
        {
            writer.pay_for_search()?;
            let may_describe = match name {
                Some(name) => self.describes(rules, name)? != Some(false),
                None => {
                    rules.properties.len() + rules.patterns.len() > 0
                        && !writer.objects().any(|it| std::ptr::eq(it, rules))
                }
            };
            if may_describe || evaluates_all(rules) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub(super) fn may_send(&self, name: &str, writer: &Writer<'a>) -> Bounded<bool> {
        if self.sent_property(Some(name), writer)?.contains(&Id::NEVER) {
            return Ok(false);
        }
        if !self.is_lenient(writer) {
            return Ok(true);
        }
        // A property that the writer names only under a condition counts too.
        let mut nodes = Vec::from_iter(writer.nodes());
        for node in writer
            .nodes()
            .filter(|it| it.condition.is_some() || it.object.iter().any(|it| !it.dependent_schemas.is_empty()))
        {
            nodes.extend(self.budget.reach(self.writer, node, Node::in_place)?);
        }
        let mut objects = nodes.iter().filter_map(|it| it.object.as_deref());
        objects.try_fold(false, |named, it| {
            Ok(named || it.required.contains(name) || self.describes(it, name)? != Some(false))
        })
    }

    /// Whether `rules` name or match a property; `None` if that depends on an unchecked pattern.
    fn describes(&self, rules: &ObjectRules, name: &str) -> Bounded<Option<bool>> {
        self.budget.spend(1)?;
        let mut answer = Some(rules.properties.contains_key(name));
        for (pattern, _) in &rules.patterns {
            if answer != Some(true)
                && let matches @ (None | Some(true)) = self.budget.matches(pattern, name)?
            {
                answer = matches;
            }
        }
        Ok(answer)
    }

    /// Whether these subschemas of the writer have no rule.
    pub(super) fn is_open(&mut self, schemas: &[Id]) -> Bounded<bool> {
        schemas.iter().try_fold(true, |open, schema| Ok(open && self.sameness.same(Id::ANY, *schema)?))
    }

    /// The writer's names are known only when an alternative of each union has been chosen.
    fn is_lenient(&self, writer: &Writer<'a>) -> bool {
        self.rigor == Rigor::Lenient && !writer.has_unions()
    }
}

fn evaluates_all(rules: &ObjectRules) -> bool {
    rules.additional.or(rules.unevaluated).is_some()
}

/// A text that every match of a pattern begins with.
fn literal_prefix(pattern: &str) -> &str {
    let body = pattern.strip_prefix('^').filter(|it| !it.contains('|')).unwrap_or_default();
    let end = body.find(|it: char| !it.is_ascii_alphanumeric() && !"_-".contains(it)).unwrap_or(body.len());
    &body[..end.saturating_sub(body[end..].starts_with(['?', '*', '{']).into())]
}
