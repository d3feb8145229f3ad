//! Decides whether a reader can read a writer, without recursion:
//!
//! 1. Collect all pairs of types that the [rules](super::rules) lead to.
//! 2. Spread failure from the pairs that break a rule to the pairs that depend on them. A cycle without a broken rule
//!    stays compatible.
//! 3. Follow the failed pairs from the root, and describe each broken rule with its path.
//!
//! Java assumes that a pair in progress is compatible, and keeps its conclusions even if the pair then fails. So it accepts
//! a few recursive schemas that break its own rules. Those are refused here.

use std::collections::{HashMap, HashSet};

use super::AvroSchema;
use super::fault::path_text;
use super::rules::{Breach, Pair, Rules};
use super::types::Kind;
use crate::limits::MAX_INCOMPATIBILITIES;
use crate::terms::Incompatibility;

/// The most pairs of types in one comparison.
pub(super) const MAX_PAIRS: usize = 250_000;
/// The most names and types that one comparison looks at. Two unions take the product of their sizes.
pub(super) const MAX_STEPS: usize = 2_000_000;

struct State {
    /// The pairs that have this one inside, once for each place.
    dependents: Vec<Pair>,
    /// The number of inner pairs that must still fail before this one does.
    lives: usize,
}

pub(super) fn compare(reader: &AvroSchema, writer: &AvroSchema) -> Vec<Incompatibility> {
    let rules = Rules { reader: &reader.types, writer: &writer.types };
    let root = Pair { reader: reader.root, writer: writer.root };
    let Some(states) = collect(&rules, root) else {
        let fault = format!("the comparison takes more than {MAX_PAIRS} pairs of types or {MAX_STEPS} steps");
        let description = fault + ": use smaller unions, or the compatibility level NONE";
        return vec![Incompatibility { rule: "SCHEMA_TOO_COMPLEX", path: "/".to_owned(), description }];
    };
    explain(&rules, root, spread(states))
}

/// Returns `None` at a limit.
fn collect(rules: &Rules<'_>, root: Pair) -> Option<HashMap<Pair, State>> {
    let unvisited = || State { dependents: Vec::new(), lives: 1 };
    let (mut states, mut pending, mut steps) = (HashMap::from([(root, unvisited())]), vec![root], 0);
    while let Some(pair) = pending.pop() {
        let found = rules.apply(pair);
        steps += found.steps;
        if steps > MAX_STEPS || states.len() > MAX_PAIRS {
            return None;
        }
        let lives = if found.is_choice { found.inner.len() } else { usize::from(found.breaches.is_empty()) };
        states.entry(pair).and_modify(|state| state.lives = lives);
        for (inner, _) in found.inner {
            let state = states.entry(inner).or_insert_with(|| {
                pending.push(inner);
                unvisited()
            });
            state.dependents.push(pair);
        }
    }
    Some(states)
}

/// Returns the incompatible pairs.
fn spread(mut states: HashMap<Pair, State>) -> HashSet<Pair> {
    let mut pending: Vec<_> = states.extract_if(|_, state| state.lives == 0).collect();
    let mut failed = HashSet::new();
    while let Some((pair, state)) = pending.pop() {
        failed.insert(pair);
        for dependent in state.dependents {
            let Some(state) = states.get_mut(&dependent) else { continue };
            state.lives -= 1;
            if state.lives == 0 {
                pending.extend(states.remove_entry(&dependent));
            }
        }
    }
    failed
}

fn explain(rules: &Rules<'_>, root: Pair, mut failed: HashSet<Pair>) -> Vec<Incompatibility> {
    let (mut reasons, mut path, mut pending) = (Vec::new(), Vec::new(), vec![(root, None, 0)]);
    while reasons.len() < MAX_INCOMPATIBILITIES
        && let Some((pair, field, depth)) = pending.pop()
    {
        if !failed.contains(&pair) {
            continue;
        }
        // Every cycle passes through a record, so records are explained only at their first use.
        if matches!(rules.reader[pair.reader].kind, Kind::Record(_)) {
            failed.remove(&pair);
        }
        path.truncate(depth);
        path.extend(field);
        let mut found = rules.apply(pair);
        if found.is_choice {
            found.breaches.push(Breach::Branch);
        }
        for breach in found.breaches.iter().take(MAX_INCOMPATIBILITIES - reasons.len()) {
            let fields: Vec<_> = path.iter().copied().chain(breach.field()).collect();
            reasons.push(rules.describe(pair, breach, path_text(&fields)));
        }
        pending.extend(found.inner.into_iter().rev().map(|(inner, field)| (inner, field, path.len())));
    }
    reasons
}
