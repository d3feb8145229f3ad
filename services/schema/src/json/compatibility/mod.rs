//! Decides whether a reader accepts all that a writer allows.
//!
//! Every rule of the reader must follow from the writer's rules. The comparison is careful: a rule that it cannot derive, such
//! as another pattern, is an incompatibility. It makes two exceptions, which users of Confluent's registry rely on:
//!
//! 1. The reader may require a property that the writer omits, if the reader has a `default` for it.
//! 2. The alternatives of the reader's `oneOf` are taken to exclude each other, unless the writer has an `anyOf` there.
//!
//! A pair of subschemas is assumed to be compatible while it is compared, which ends the recursion of recursive schemas.

mod arrays;
mod budget;
mod combinations;
mod faults;
mod objects;
mod properties;
mod sameness;
mod scalars;
mod writer;

use std::collections::HashMap;

use self::budget::{Bounded, Budget, ENTRY_STEPS, Exhausted};
use self::faults::Faults;
use self::sameness::Sameness;
use self::writer::Writer;
use super::graph::{Graph, Id, Node};
use super::types::Types;
use crate::terms::{Incompatibility, Policy};

pub(super) fn incompatibilities(reader: &Graph, writer: &Graph, policy: Policy) -> Vec<Incompatibility> {
    let budget = Budget::default();
    let rigor = if policy == Policy::Lenient { Rigor::Lenient } else { Rigor::Strict };
    let faults = Comparison::new(reader, writer, rigor, &budget).compare(reader.root, &[writer.root]);
    let too_complex = "the comparison takes too much work: use fewer unions and references, or the level NONE";
    faults.unwrap_or_else(|Exhausted| Faults::one("SCHEMA_TOO_COMPLEX", "", too_complex)).finish()
}

#[derive(Clone, Copy, PartialEq)]
enum Rigor {
    Lenient,
    Strict,
    /// Strict without the exceptions, which would work the wrong way under a `not`.
    Exact,
}

/// A subschema of the reader, and subschemas of the writer that all hold for the same value.
type Pair = (Id, Vec<Id>);

struct Comparison<'a> {
    reader: &'a Graph,
    writer: &'a Graph,
    rigor: Rigor,
    budget: &'a Budget,
    sameness: Sameness<'a>,
    verdicts: HashMap<Pair, Faults>,
    /// The pairs without faults in `verdicts`, in the order in which they were begun. Each may rest on those before it.
    assumed: Vec<Pair>,
}

impl<'a> Comparison<'a> {
    fn new(reader: &'a Graph, writer: &'a Graph, rigor: Rigor, budget: &'a Budget) -> Self {
        let sameness = Sameness::new(reader, writer, budget);
        Self { reader, writer, rigor, budget, sameness, verdicts: HashMap::new(), assumed: Vec::new() }
    }

    /// Compares the schemas of the root, a property or an item. Without `writers`, the writer allows any value.
    fn compare(&mut self, reader: Id, writers: &[Id]) -> Bounded<Faults> {
        if reader == Id::ANY || self.sameness.any(reader, writers.iter().copied())? {
            return Ok(Faults::default());
        }
        // All uses of a definition share one verdict.
        let mut pair =
            (self.reader.unaliased(reader), Vec::from_iter(writers.iter().map(|it| self.writer.unaliased(*it))));
        pair.1.sort_unstable();
        pair.1.dedup();
        if let Some(faults) = self.verdicts.get(&pair) {
            return self.budget.spend(faults.weight()).map(|()| faults.clone());
        }
        self.budget.spend(ENTRY_STEPS)?;
        let mark = self.assumed.len();
        self.assumed.push(pair.clone());
        self.verdicts.insert(pair.clone(), Faults::default());
        let faults = self.check(pair.0, &Writer::new(self.writer, self.budget).and(&pair.1)?)?;
        if !faults.is_empty() {
            for doubtful in self.assumed.drain(mark..) {
                self.verdicts.remove(&doubtful);
            }
            self.budget.spend(faults.weight())?;
            self.verdicts.insert(pair, faults.clone());
        }
        Ok(faults)
    }

    fn check(&mut self, reader: Id, writer: &Writer<'a>) -> Bounded<Faults> {
        if writer.types == Types::NONE || self.sameness.any(reader, writer.ids())? {
            return Ok(Faults::default());
        }
        self.budget.nested(|| match writer.next_union()? {
            Some(union) => self.each_alternative(reader, writer, &union),
            None if self.accepts_listed_values(reader, writer)? => Ok(Faults::default()),
            None => self.rules(&self.reader[reader], writer),
        })
    }

    fn rules(&mut self, reader: &'a Node, writer: &Writer<'a>) -> Bounded<Faults> {
        self.budget.spend(reader.weight + writer.weight)?;
        let mut faults = scalars::types(reader.types, writer.types);
        if !reader.types.overlaps(writer.types) {
            return Ok(faults);
        }
        faults.append("", self.scalars(reader, writer)?);
        if let Some(rules) = reader.object.as_ref().filter(|_| writer.types.contains(Types::OBJECT)) {
            faults.append("", self.properties(reader, rules, writer)?);
            faults.append("", self.object(rules, writer)?);
        }
        if let Some(rules) = reader.array.as_ref().filter(|_| writer.types.contains(Types::ARRAY)) {
            faults.append("", self.array(reader, rules, writer)?);
        }
        faults.append("", self.combinations(reader, writer)?);
        Ok(faults)
    }
}
