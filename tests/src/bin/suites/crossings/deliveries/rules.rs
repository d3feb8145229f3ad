//! The promises of a target. Each function returns the violations.

use std::collections::{HashMap, HashSet};

use super::{Record, Target};

/// Holds at any time: a table and files have no record twice, and an endpoint first gets each after those before it.
pub(crate) fn disorder(target: Target, delivered: &[Record]) -> Vec<String> {
    let (mut seen, mut last_offsets, mut broken) = (HashMap::new(), HashMap::new(), Vec::new());
    for &(place @ (partition, offset), sequence) in delivered {
        if let Some(earlier) = seen.insert(place, sequence) {
            if target != Target::Http || earlier != sequence {
                broken.push(format!("{target:?} has {place:?} twice, as {earlier} and as {sequence}"));
            }
        } else if target == Target::Http && last_offsets.insert(partition, offset) > Some(offset) {
            broken.push(format!("{target:?} gets {place:?} after a later record"));
        }
    }
    broken
}

/// Holds in the end: the target has each record of the topic.
pub(crate) fn missing(target: Target, delivered: &[Record], written: &[Record]) -> Vec<String> {
    let delivered: HashSet<_> = delivered.iter().collect();
    let missing = written.iter().filter(|record| !delivered.contains(record));
    missing.map(|(place, sequence)| format!("{target:?} lacks {sequence} at {place:?}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: Record = ((0, 0), 7);
    const SECOND: Record = ((0, 1), 8);
    const CHANGED: Record = ((0, 1), 9);

    #[test]
    fn only_an_endpoint_may_get_a_record_twice_and_only_it_has_an_order() {
        let broken = |delivered: &[Record]| Target::ALL.map(|target| disorder(target, delivered).len());
        assert_eq!(broken(&[FIRST, SECOND, FIRST]), [1, 1, 0]);
        assert_eq!(broken(&[SECOND, FIRST]), [0, 0, 1]);
        assert_eq!(broken(&[SECOND, CHANGED]), [1, 1, 1]);
    }

    #[test]
    fn another_record_at_its_place_does_not_stand_in_for_a_record() {
        assert_eq!(missing(Target::Table, &[FIRST, CHANGED], &[FIRST, SECOND]).len(), 1);
    }
}
