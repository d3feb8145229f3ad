//! Recognises the subschemas that have not changed, apart from annotations and the names of references.
//!
//! This needs no recursion and no reasoning about keywords, so every schema is compatible with itself.

use std::collections::{HashMap, HashSet};

use super::budget::{Bounded, Budget, ENTRY_STEPS};
use crate::json::graph::{Graph, Id, Node};

/// The answers so far, for pairs of a reader's and a writer's subschema.
pub(super) struct Sameness<'a> {
    reader: &'a Graph,
    writer: &'a Graph,
    budget: &'a Budget,
    known: HashMap<(Id, Id), bool>,
}

impl<'a> Sameness<'a> {
    pub(super) fn new(reader: &'a Graph, writer: &'a Graph, budget: &'a Budget) -> Self {
        Self { reader, writer, budget, known: HashMap::new() }
    }

    /// Whether `reader` is the same as one of `writers`.
    pub(super) fn any(&mut self, reader: Id, writers: impl Iterator<Item = Id>) -> Bounded<bool> {
        for writer in writers {
            if self.same(reader, writer)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether two lists are the same, member by member.
    pub(super) fn all(&mut self, readers: &[Id], writers: &[Id]) -> Bounded<bool> {
        let mut pairs = readers.iter().zip(writers);
        Ok(readers.len() == writers.len() && pairs.try_fold(true, |so_far, (a, b)| Ok(so_far && self.same(*a, *b)?))?)
    }

    pub(super) fn same(&mut self, reader: Id, writer: Id) -> Bounded<bool> {
        self.budget.spend(1)?;
        if self.reader[reader].weight != self.writer[writer].weight {
            return Ok(false);
        }
        // Each pair has the index of the pair that led to it.
        let mut pairs: Vec<(_, Option<usize>)> = vec![((reader, writer), None)];
        let (mut seen, mut next) = (HashSet::new(), 0);
        while let Some(&(pair, mut parent)) = pairs.get(next) {
            let children = match self.known.get(&pair) {
                Some(false) => None,
                None if seen.insert(pair) => {
                    self.budget.spend(self.reader[pair.0].weight)?;
                    paired_children(&self.reader[pair.0], &self.writer[pair.1])
                }
                _ => Some(Vec::new()),
            };
            let Some(children) = children else {
                while let Some(index) = parent {
                    self.budget.spend(ENTRY_STEPS)?;
                    self.known.insert(pairs[index].0, false);
                    parent = pairs[index].1;
                }
                return Ok(false);
            };
            pairs.extend(children.into_iter().map(|child| (child, Some(next))));
            next += 1;
        }
        self.budget.spend(seen.len() * ENTRY_STEPS)?;
        self.known.extend(seen.into_iter().map(|pair| (pair, true)));
        Ok(true)
    }
}

/// Returns `None` if the nodes themselves differ.
fn paired_children<'a>(a: &'a Node, b: &'a Node) -> Option<Vec<(Id, Id)>> {
    let own = |node: &'a Node| {
        let object = node.object.as_ref().map(|it| (&it.required, &it.dependent_required));
        let array = node.array.as_ref().map(|it| (it.unique, it.contains.map(|it| (it.min, it.max))));
        (node.weight, node.types, &node.assertions, &node.pattern, object, array)
    };
    let (a, b) = (own(a) == own(b)).then(|| (a.links(), b.links())).filter(|(a, b)| a.len() == b.len())?;
    a.iter().zip(b).map(|(a, b)| (a.keyword == b.keyword && a.key == b.key).then_some((a.target, b.target))).collect()
}
