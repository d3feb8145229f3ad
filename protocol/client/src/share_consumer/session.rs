//! A share session as its client sees it: the epoch and the partitions that the leader knows. Pure.

use std::collections::{BTreeMap, BTreeSet};

use weir_protocol::share::{CLOSING_EPOCH, OPENING_EPOCH};

use super::PartitionKey;
use super::verdicts::{Ranges, Verdicts};

#[derive(Debug, Default)]
pub(super) struct Session {
    /// The epoch of the next request.
    epoch: i32,
    partitions: BTreeSet<PartitionKey>,
    pub(super) unsent: Verdicts,
    /// The acknowledgements of the request in flight.
    pub(super) sent: Verdicts,
}

/// The part of a request that moves a session on.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) epoch: i32,
    /// The partitions that join the session or have acknowledgements.
    pub(super) named: BTreeMap<PartitionKey, Ranges>,
    pub(super) forgotten: Vec<PartitionKey>,
    pub(super) renews: bool,
}

impl Session {
    pub(super) fn is_open(&self) -> bool {
        self.epoch != OPENING_EPOCH
    }

    pub(super) fn has_partitions(&self) -> bool {
        !self.partitions.is_empty()
    }

    /// A fetch of `wanted`. A partition that is named only for its acknowledgements joins the session, so the same request
    /// forgets it again.
    pub(super) fn fetch(&mut self, wanted: BTreeSet<PartitionKey>) -> Step {
        let mut step = self.acknowledge();
        let before = std::mem::replace(&mut self.partitions, wanted);
        let known: BTreeSet<_> = before.iter().chain(step.named.keys()).copied().collect();
        step.forgotten = known.difference(&self.partitions).copied().collect();
        for key in self.partitions.difference(&before) {
            step.named.entry(*key).or_default();
        }
        step
    }

    pub(super) fn acknowledge(&mut self) -> Step {
        let epoch = self.epoch;
        self.epoch = epoch.checked_add(1).unwrap_or(OPENING_EPOCH + 1);
        self.sent = std::mem::take(&mut self.unsent);
        Step { epoch, named: self.sent.ranges(), forgotten: Vec::new(), renews: self.sent.has_renewal() }
    }

    pub(super) fn close(&mut self) -> Step {
        Step { epoch: CLOSING_EPOCH, ..self.acknowledge() }
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;
    use weir_protocol::share::AcknowledgeType::Accept;

    use super::*;

    fn key(index: i32) -> PartitionKey {
        (Uuid::max(), index)
    }

    /// The epoch, and the indexes of the named and of the forgotten partitions.
    fn fetch(session: &mut Session, wanted: &[i32]) -> (i32, Vec<i32>, Vec<i32>) {
        let step = session.fetch(wanted.iter().copied().map(key).collect());
        (step.epoch, step.named.keys().map(|it| it.1).collect(), step.forgotten.iter().map(|it| it.1).collect())
    }

    #[test]
    fn a_fetch_names_only_the_changes() {
        let mut session = Session::default();
        assert_eq!(fetch(&mut session, &[0, 1]), (0, vec![0, 1], vec![]));
        assert_eq!(fetch(&mut session, &[0, 1]), (1, vec![], vec![]));
        assert_eq!(session.acknowledge().epoch, 2);
        assert_eq!(fetch(&mut session, &[1, 2]), (3, vec![2], vec![0]));
        assert_eq!(session.close().epoch, -1);
    }

    #[test]
    fn a_partition_that_is_named_only_for_an_acknowledgement_is_forgotten_at_once() {
        let mut session = Session::default();
        fetch(&mut session, &[1]);
        session.unsent.add(key(0), Some(7..=7), Accept);
        assert_eq!(fetch(&mut session, &[1]), (1, vec![0], vec![0]));
        assert!(session.unsent.is_empty() && !session.sent.is_empty());
    }

    #[test]
    fn the_epoch_wraps_to_one() {
        let mut session = Session { epoch: i32::MAX, ..Session::default() };
        assert_eq!([session.acknowledge().epoch, session.acknowledge().epoch], [i32::MAX, 1]);
    }
}
