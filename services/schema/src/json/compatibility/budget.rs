//! The limits of one comparison's time, memory and stack, and the searches that count against them.

use std::cell::Cell;
use std::collections::BTreeSet;

use serde_json::Value;

use crate::json::graph::{Graph, Id, Node};
use crate::json::pattern::Pattern;
use crate::json::refusal::Refusal;
use crate::json::validate::{Fit, Validation};

/// The most steps. Comparing the largest schema with itself takes less than half of them.
const MAX_STEPS: usize = 10_000_000;
/// The steps for an entry in a table, so that the steps bound memory too.
pub(super) const ENTRY_STEPS: usize = 16;
/// The most subschemas that are compared within each other.
const MAX_NESTING: usize = 1000;

/// The comparison has reached a limit.
pub(super) struct Exhausted;

pub(super) type Bounded<T> = Result<T, Exhausted>;

/// What a comparison has used so far.
#[derive(Default)]
pub(super) struct Budget {
    steps: Cell<usize>,
    pattern_work: Cell<u64>,
    nesting: Cell<usize>,
}

impl Budget {
    pub(super) fn spend(&self, steps: usize) -> Bounded<()> {
        self.steps.set(self.steps.get().checked_add(steps).filter(|sum| *sum <= MAX_STEPS).ok_or(Exhausted)?);
        Ok(())
    }

    pub(super) fn nested<T>(&self, work: impl FnOnce() -> Bounded<T>) -> Bounded<T> {
        if self.nesting.get() == MAX_NESTING {
            return Err(Exhausted);
        }
        self.nesting.update(|it| it + 1);
        let result = work();
        self.nesting.update(|it| it - 1);
        result
    }

    /// Returns the nodes that `edges` lead to from `start`, at any distance.
    pub(super) fn reach<'a, I: Iterator<Item = Id>>(
        &self,
        graph: &'a Graph,
        start: &'a Node,
        edges: impl Fn(&'a Node) -> I,
    ) -> Bounded<Vec<&'a Node>> {
        let (mut seen, mut pending) = (BTreeSet::new(), Vec::from_iter(edges(start)));
        while let Some(id) = pending.pop() {
            self.spend(1)?;
            if seen.insert(id) {
                pending.extend(edges(&graph[id]));
            }
        }
        Ok(seen.into_iter().map(|id| &graph[id]).collect())
    }

    pub(super) fn fit<'a>(&self, graph: &'a Graph, id: Id, value: &Value) -> Bounded<Fit<'a>> {
        self.validate(graph, |validation| validation.attempt(id, value))
    }

    pub(super) fn matches(&self, pattern: &Pattern, name: &str) -> Bounded<Option<bool>> {
        static NO_SCHEMA: Graph = Graph { nodes: Vec::new(), root: Id::ANY, has_unevaluated: false };
        self.validate(&NO_SCHEMA, |validation| validation.matches(pattern, name))
    }

    fn validate<'a, T>(
        &self,
        graph: &'a Graph,
        work: impl FnOnce(&mut Validation<'a>) -> Result<T, Refusal<'a>>,
    ) -> Bounded<T> {
        let mut validation = Validation::new(graph, MAX_STEPS - self.steps.get());
        validation.pattern_work = self.pattern_work.get();
        let result = work(&mut validation).map_err(|_| Exhausted);
        self.steps.set(MAX_STEPS - validation.steps_left);
        self.pattern_work.set(validation.pattern_work);
        result
    }
}
