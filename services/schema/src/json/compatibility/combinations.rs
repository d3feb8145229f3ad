//! Compares `$ref`, `allOf`, `anyOf`, `oneOf`, `not` and `if`.

use super::budget::Bounded;
use super::faults::Faults;
use super::writer::{Union, Writer};
use super::{Comparison, Rigor};
use crate::json::graph::{Condition, Id, Node};
use crate::json::types::Types;

impl<'a> Comparison<'a> {
    /// The reader must accept each alternative of a union of `writer`.
    pub(super) fn each_alternative(&mut self, reader: Id, writer: &Writer<'a>, union: &Union<'a>) -> Bounded<Faults> {
        // Unions multiply, and most of them have no bearing on what has changed.
        if union.rest.has_unions() && self.rules(&self.reader[reader], writer)?.is_empty() {
            return Ok(Faults::default());
        }
        let mut faults = Faults::default();
        for (index, &alternative) in union.alternatives.iter().enumerate() {
            let mut chosen = union.rest.and(&[alternative])?;
            chosen.alternative = index;
            faults.append("", self.check(reader, &chosen)?);
            if union.rest.has_unions() && !faults.is_empty() {
                break;
            }
        }
        Ok(faults)
    }

    pub(super) fn combinations(&mut self, reader: &'a Node, writer: &Writer<'a>) -> Bounded<Faults> {
        let mut faults = Faults::default();
        for &target in &reader.references {
            faults.append("", self.check(target, writer)?);
        }
        for (index, &part) in reader.all_of.iter().enumerate() {
            let inner = self.check(part, writer)?;
            if !inner.is_empty() && writer.nodes().any(|it| (1..reader.all_of.len()).contains(&it.all_of.len())) {
                faults.add(
                    "PRODUCT_TYPE_EXTENDED",
                    "",
                    "the reader's allOf has more parts than the writer's: remove the new ones",
                );
            }
            faults.append(&format!("/allOf/{index}"), inner);
        }
        if self.is_new_union(&reader.any_of, writer.nodes().map(|it| &it.any_of))? {
            faults.append("", self.union("anyOf", &reader.any_of, writer)?);
        }
        if self.is_new_union(&reader.one_of, writer.nodes().map(|it| &it.one_of))? {
            faults.append("", self.exclusion(&reader.one_of, writer)?);
            faults.append("", self.union("oneOf", &reader.one_of, writer)?);
        }
        if let Some(not) = reader.not
            && !self.never_sends(not, writer)?
        {
            faults.add(
                "NOT_TYPE_EXTENDED",
                "/not",
                "the reader excludes values that the writer may send: exclude no more than the writer",
            );
        }
        if let Some(condition) = reader.condition {
            faults.append("", self.condition(condition, writer)?);
        }
        Ok(faults)
    }

    fn is_new_union(&mut self, branches: &[Id], mut own: impl Iterator<Item = &'a Vec<Id>>) -> Bounded<bool> {
        own.try_fold(!branches.is_empty(), |is_new, own| Ok(is_new && !self.sameness.all(branches, own)?))
    }

    /// For each type that the writer sends, one of `branches` must accept all its values.
    fn union(&mut self, keyword: &str, branches: &[Id], writer: &Writer<'a>) -> Bounded<Faults> {
        let mut faults = Faults::default();
        let order = likeliest_first(branches, writer);
        'types: for kind in writer.types.each() {
            let (writer, mut nearest) = (writer.only(kind)?, None);
            for &index in &order {
                if self.possible_types(branches[index])?.contains(kind) {
                    let inner = self.check(branches[index], &writer)?;
                    if inner.is_empty() {
                        continue 'types;
                    }
                    nearest.get_or_insert((index, inner));
                }
            }
            let is_shorter = writer.nodes().any(|it| it.any_of.len().max(it.one_of.len()) > branches.len());
            let rule = if is_shorter { "SUM_TYPE_NARROWED" } else { "COMBINED_TYPE_SUBSCHEMAS_CHANGED" };
            faults.add(
                rule,
                "",
                format!("no alternative of the reader's {keyword} accepts the writer's {kind}: keep one that does"),
            );
            if let Some((index, inner)) = nearest.filter(|_| !is_shorter) {
                faults.append(&format!("/{keyword}/{index}"), inner);
            }
        }
        Ok(faults)
    }

    /// A `oneOf` refuses a value that fits two of its branches.
    fn exclusion(&self, branches: &[Id], writer: &Writer<'a>) -> Bounded<Faults> {
        let was_any_of = writer.nodes().any(|it| it.any_of.len() > 1) && writer.nodes().all(|it| it.one_of.is_empty());
        if was_any_of || self.rigor == Rigor::Exact {
            let mut taken = Types::NONE;
            for &branch in branches {
                let types = self.possible_types(branch)?.and(writer.types);
                if taken.overlaps(types) {
                    let description = "a value of the writer may fit two alternatives of the reader's oneOf: use anyOf";
                    return Ok(Faults::one("COMBINED_TYPE_CHANGED", "", description));
                }
                taken = taken.or(types);
            }
        }
        Ok(Faults::default())
    }

    /// Whether no value of the writer fits the reader's subschema `excluded`.
    fn never_sends(&mut self, excluded: Id, writer: &Writer<'a>) -> Bounded<bool> {
        let other_types = !self.possible_types(excluded)?.overlaps(writer.types);
        let mut own = writer.nodes().filter_map(|it| it.not);
        if self.rigor == Rigor::Exact {
            // The sides change places only once, or recursion through `not` would never meet a pair again.
            return Ok(other_types || self.sameness.any(excluded, own)?);
        }
        let mut reversed = Comparison::new(self.writer, self.reader, Rigor::Exact, self.budget);
        own.try_fold(other_types, |known, own| Ok(known || reversed.compare(own, &[excluded])?.is_empty()))
    }

    fn condition(&mut self, reader: Condition, writer: &Writer<'a>) -> Bounded<Faults> {
        let (mut passing, mut failing) = (writer.only(self.possible_types(reader.test)?)?, writer.clone());
        for own in writer.nodes().filter_map(|it| it.condition) {
            if self.sameness.same(reader.test, own.test)? {
                (passing, failing) = (passing.and(&[own.test, own.then])?, failing.and(&[own.otherwise])?);
            }
        }
        let mut faults = Faults::default();
        faults.append("/then", self.check(reader.then, &passing)?);
        faults.append("/else", self.check(reader.otherwise, &failing)?);
        Ok(faults)
    }

    /// The types outside of which a subschema of the reader accepts nothing.
    fn possible_types(&self, reader: Id) -> Bounded<Types> {
        Ok(Writer::new(self.reader, self.budget).and(&[reader])?.types)
    }
}

/// The indexes of `branches`, by their distance from the place of the writer's alternative: unions mostly keep their order.
fn likeliest_first(branches: &[Id], writer: &Writer<'_>) -> Vec<usize> {
    let mut order = Vec::from_iter(0..branches.len());
    order.sort_by_key(|index| index.abs_diff(writer.alternative));
    order
}
