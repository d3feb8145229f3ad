//! The definitions that are refused. Pure.

use std::collections::BTreeSet;

use crate::job::Definition;

/// The most deliveries of a cluster. Each has a group, connections and a share of memory on every node.
const MAX_DELIVERIES: usize = 200;
/// The most partitions of a delivery's topic, so that their positions fit into one record.
pub(super) const MAX_PARTITIONS: usize = 10_000;

/// Checks `new` against all other deliveries.
pub(super) fn check_among(new: &Definition, others: &[Definition]) -> Result<(), String> {
    if others.len() >= MAX_DELIVERIES {
        return Err(format!("the cluster has {MAX_DELIVERIES} deliveries, which is the limit: delete one"));
    }
    let (mut reached, mut open) = (BTreeSet::new(), vec![&new.dead_letters]);
    while let Some(topic) = open.pop() {
        if *topic == new.topic {
            return Err(format!(
                "dead letters would form a cycle, from {} back to {topic}: name another topic with --dead-letters",
                new.dead_letters
            ));
        }
        if reached.insert(topic) {
            open.extend(others.iter().filter(|other| other.topic == *topic).map(|other| &other.dead_letters));
        }
    }
    Ok(())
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
    fn the_number_of_deliveries_is_limited() {
        let all = vec![Definition::sample("a", "b"); MAX_DELIVERIES];
        assert_eq!(check_among(&all[0], &all[1..]), Ok(()));
        assert!(check_among(&all[0], &all).unwrap_err().contains("limit"));
    }
}
