//! The definitions that are refused. Pure.

use std::collections::BTreeSet;

use crate::job::Definition;
use crate::settings::Kind;

/// The most deliveries of a cluster. Each has a group, connections and a share of memory on every node.
const MAX_DELIVERIES: usize = 200;
/// The most partitions of a delivery's topic, so that their positions fit into one record.
pub(super) const MAX_PARTITIONS: usize = 10_000;

/// Checks `new` against all other deliveries.
pub(super) fn check_among(new: &Definition, others: &[Definition]) -> Result<(), String> {
    if others.len() >= MAX_DELIVERIES {
        return Err(format!("the cluster has {MAX_DELIVERIES} deliveries, which is the limit: delete one"));
    }
    if leads_to(&new.dead_letters, &new.topic, others) {
        return Err(format!(
            "dead letters would form a cycle, from {} back to {}: name another topic with --dead-letters",
            new.dead_letters, new.topic
        ));
    }
    if let Some(target) = target_topic(new).filter(|target| leads_to(target, &new.topic, others)) {
        let topic = &new.topic;
        return Err(format!("records would form a cycle, from {target} back to {topic}: give another --to-topic"));
    }
    Ok(())
}

/// Whether `deliveries` carry records or dead letters from one topic to another.
fn leads_to(from: &str, to: &str, deliveries: &[Definition]) -> bool {
    let mut reached = BTreeSet::new();
    let mut open = vec![from];
    while let Some(topic) = open.pop() {
        if reached.insert(topic) {
            let readers = deliveries.iter().filter(|delivery| delivery.topic == topic);
            open.extend(readers.flat_map(|reader| target_topic(reader).into_iter().chain([&*reader.dead_letters])));
        }
    }
    reached.contains(to)
}

fn target_topic(definition: &Definition) -> Option<&str> {
    definition.options.get(Kind::Topic.name())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dead_letters_may_form_a_chain_but_no_circle() {
        let others = [Definition::sample("a", "b"), Definition::sample("b", "x"), Definition::sample("b", "c")];
        assert_eq!(check_among(&Definition::sample("c", "x"), &others), Ok(()));
        assert!(check_among(&Definition::sample("c", "a"), &others).unwrap_err().contains("cycle"));
    }

    #[test]
    fn no_cycle_leads_through_target_topics() {
        let copy = |from, to: &str, letters| {
            let mut definition = Definition::sample(from, letters);
            definition.options.0.insert("to-topic".to_owned(), vec![to.to_owned()]);
            definition
        };
        let others = [copy("a", "b", "x"), Definition::sample("b", "c")];
        assert_eq!(check_among(&copy("a", "c", "x"), &others), Ok(()));
        assert!(check_among(&copy("c", "a", "y"), &others).unwrap_err().contains("--to-topic"));
        assert!(check_among(&Definition::sample("b", "a"), &others).unwrap_err().contains("--dead-letters"));
    }

    #[test]
    fn the_number_of_deliveries_is_limited() {
        let all = vec![Definition::sample("a", "b"); MAX_DELIVERIES];
        assert_eq!(check_among(&all[0], &all[1..]), Ok(()));
        assert!(check_among(&all[0], &all).unwrap_err().contains("limit"));
    }
}
