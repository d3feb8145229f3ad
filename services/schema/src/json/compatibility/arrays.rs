//! Compares arrays and tuples.

use super::Comparison;
use super::budget::Bounded;
use super::faults::Faults;
use super::writer::Writer;
use crate::json::graph::{ArrayRules, Contains, Id, Node};

impl<'a> Comparison<'a> {
    pub(super) fn array(&mut self, node: &'a Node, reader: &ArrayRules, writer: &Writer<'a>) -> Bounded<Faults> {
        let mut faults = self.items(node, reader, writer)?;
        if reader.unique && !writer.arrays().any(|it| it.unique) {
            faults.add(
                "UNIQUE_ITEMS_ADDED",
                "/uniqueItems",
                "the writer may repeat an item: remove the reader's uniqueItems",
            );
        }
        if let Some(contains) = reader.contains
            && !self.keeps_contains(contains, writer)?
        {
            faults.add(
                "CONTAINS_NARROWED",
                "/contains",
                "the reader asks for items that the writer does not promise: keep the writer's contains",
            );
        }
        Ok(faults)
    }

    fn items(&mut self, node: &'a Node, reader: &ArrayRules, writer: &Writer<'a>) -> Bounded<Faults> {
        let mut faults = Faults::default();
        let written = writer.arrays().map(|it| it.prefix.len()).max().unwrap_or_default();
        let parts =
            if reader.unevaluated.is_some() { self.budget.reach(self.reader, node, Node::parts)? } else { Vec::new() };
        let evaluated =
            parts.iter().filter_map(|it| it.array.as_deref()).map(evaluated_items).max().unwrap_or_default();
        // The item at `last` stands for all that follow it.
        let last = written.max(reader.prefix.len());
        let max_items = writer.max_items().unwrap_or(u64::MAX);
        for index in (0..=last).take_while(|index| (*index as u64) < max_items) {
            let is_evaluated = if index == last { evaluated == usize::MAX } else { index < evaluated };
            let named = reader.prefix.get(index).copied();
            let Some(schema) = named.or(reader.rest).or(reader.unevaluated.filter(|_| !is_evaluated)) else { continue };
            let own = self.sent_item(index, writer)?;
            let inner = self.compare(schema, &own)?;
            if inner.is_empty() {
                continue;
            }
            let path = match index {
                _ if index < last => format!("/items/{index}"),
                0 => "/items".to_owned(),
                _ => "/additionalItems".to_owned(),
            };
            if last == 0 || named.is_some() && index < written {
                faults.append(&path, inner);
                continue;
            }
            let rule = match named {
                Some(_) if self.is_open(&own)? => "ITEM_ADDED_TO_OPEN_CONTENT_MODEL",
                Some(_) => "ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
                None if index < written && schema == Id::NEVER => "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL",
                None if index < written => "ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
                None if schema == Id::NEVER => "ADDITIONAL_ITEMS_REMOVED",
                None => "ADDITIONAL_ITEMS_NARROWED",
            };
            faults.add(
                rule,
                &path,
                "the reader rejects items that the writer may send at this place: keep the writer's rule for them",
            );
        }
        Ok(faults)
    }

    /// The writer's subschemas for the item at `index`.
    fn sent_item(&self, index: usize, writer: &Writer<'a>) -> Bounded<Vec<Id>> {
        writer.pay_for_search()?;
        let mut schemas = Vec::new();
        for (node, rules) in writer.nodes().filter_map(|node| Some((node, node.array.as_ref()?))) {
            if let Some(schema) = rules.prefix.get(index).copied().or(rules.rest) {
                schemas.push(schema);
            } else if let Some(schema) = rules.unevaluated.filter(|_| rules.contains.is_none()) {
                let inner = self.budget.reach(self.writer, node, Node::in_place)?;
                if inner
                    .iter()
                    .filter_map(|it| it.array.as_ref())
                    .all(|it| it.contains.is_none() && evaluated_items(it) <= index)
                {
                    schemas.push(schema);
                }
            }
        }
        Ok(schemas)
    }

    fn keeps_contains(&mut self, reader: Contains, writer: &Writer<'a>) -> Bounded<bool> {
        for own in
            writer.arrays().filter_map(|it| it.contains).filter(|it| it.min >= reader.min && it.max <= reader.max)
        {
            // A wider schema counts more items, which is harmless only without a maximum.
            if self.sameness.same(reader.schema, own.schema)?
                || reader.max == u64::MAX && self.compare(reader.schema, &[own.schema])?.is_empty()
            {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// The number of leading items that `rules` evaluate.
fn evaluated_items(rules: &ArrayRules) -> usize {
    rules.rest.or(rules.unevaluated).map_or(rules.prefix.len(), |_| usize::MAX)
}
