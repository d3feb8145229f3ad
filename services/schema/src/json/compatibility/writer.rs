//! What is known about a value that the writer sends. To know less is always safe: it only makes the writer allow more.

use std::collections::BTreeSet;

use serde_json::Value;

use super::budget::{Bounded, Budget};
use crate::json::graph::{ArrayRules, Graph, Id, Node, ObjectRules};
use crate::json::types::Types;
use crate::json::validate::Fit;

/// Subschemas that all hold for one value, with the targets of their `$ref` and `allOf`.
#[derive(Clone)]
pub(super) struct Writer<'a> {
    graph: &'a Graph,
    budget: &'a Budget,
    ids: BTreeSet<Id>,
    /// The unions of which no alternative has been chosen yet.
    unions: Vec<&'a [Id]>,
    /// The index of the alternative that was chosen last.
    pub(super) alternative: usize,
    pub(super) types: Types,
    /// The steps that it takes to read all nodes once, without their unions.
    pub(super) weight: usize,
}

/// A writer that is split at one of its unions.
pub(super) struct Union<'a> {
    pub(super) alternatives: &'a [Id],
    pub(super) rest: Writer<'a>,
}

impl<'a> Writer<'a> {
    /// A writer of any value.
    pub(super) fn new(graph: &'a Graph, budget: &'a Budget) -> Self {
        Self { graph, budget, ids: BTreeSet::new(), unions: Vec::new(), alternative: 0, types: Types::ALL, weight: 0 }
    }

    /// The values that also fit all of `ids`.
    pub(super) fn and(&self, ids: &[Id]) -> Bounded<Self> {
        let (mut this, mut pending) = (self.only(Types::ALL)?, ids.to_vec());
        while let Some(id) = pending.pop() {
            if !this.ids.insert(id) {
                continue;
            }
            let node = &self.graph[id];
            self.budget.spend(node.weight)?;
            this.weight += node.weight - node.any_of.len() - node.one_of.len();
            let listed = node.assertions.values().map(|it| it.iter().map(Types::of).fold(Types::NONE, Types::or));
            this.types = this.types.and(node.types).and(listed.unwrap_or(Types::ALL));
            this.unions.extend([&node.any_of[..], &node.one_of].into_iter().filter(|it| !it.is_empty()));
            pending.extend(node.parts());
        }
        Ok(this)
    }

    /// The values that have one of `types`.
    pub(super) fn only(&self, types: Types) -> Bounded<Self> {
        self.pay_for_search()?;
        Ok(Self { types: self.types.and(types), ..self.clone() })
    }

    pub(super) fn next_union(&self) -> Bounded<Option<Union<'a>>> {
        let Some(&alternatives) = self.unions.last() else { return Ok(None) };
        let mut rest = self.only(Types::ALL)?;
        rest.unions.pop();
        Ok(Some(Union { alternatives, rest }))
    }

    pub(super) fn has_unions(&self) -> bool {
        !self.unions.is_empty()
    }

    /// Spends the steps for one look-up in every node.
    pub(super) fn pay_for_search(&self) -> Bounded<()> {
        self.budget.spend(1 + self.ids.len())
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = Id> {
        self.ids.iter().copied()
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = &'a Node> {
        self.ids().map(|id| &self.graph[id])
    }

    pub(super) fn objects(&self) -> impl Iterator<Item = &'a ObjectRules> {
        self.nodes().filter_map(|node| node.object.as_deref())
    }

    pub(super) fn arrays(&self) -> impl Iterator<Item = &'a ArrayRules> {
        self.nodes().filter_map(|node| node.array.as_deref())
    }

    /// The values that the nodes give to an assertion.
    pub(super) fn asserted(&self, keyword: &str) -> impl Iterator<Item = &'a Value> {
        self.nodes().filter_map(move |node| node.assertions.get(keyword))
    }

    pub(super) fn required(&self) -> BTreeSet<&'a String> {
        self.objects().flat_map(|it| &it.required).collect()
    }

    pub(super) fn max_items(&self) -> Option<u64> {
        let closed = self.arrays().filter(|it| it.rest == Some(Id::NEVER)).map(|it| it.prefix.len() as u64);
        self.asserted("maxItems").filter_map(Value::as_u64).chain(closed).min()
    }

    /// All values that the writer may send, if they can be listed.
    pub(super) fn values(&self) -> Bounded<Option<Vec<&'a Value>>> {
        static LITERALS: [Value; 3] = [Value::Null, Value::Bool(false), Value::Bool(true)];
        let listed = self.nodes().find_map(|node| node.assertions.values()).map(Vec::as_slice);
        let literals = Types::NULL.or(Types::BOOLEAN).contains(self.types).then_some(&LITERALS[..]);
        let Some(candidates) = listed.or(literals) else { return Ok(None) };
        self.budget.spend(candidates.len())?;
        let mut values = Vec::new();
        for value in candidates.iter().filter(|it| self.types.contains(Types::of(it))) {
            // The nodes with unions are left out: trying all alternatives again would make a long union quadratic.
            let mut plain = self.ids().filter(|id| self.graph[*id].in_place().next().is_none());
            self.pay_for_search()?;
            if plain
                .try_fold(true, |fits, id| Ok(fits && !matches!(self.budget.fit(self.graph, id, value)?, Fit::No(_))))?
            {
                values.push(value);
            }
        }
        Ok(Some(values))
    }
}
