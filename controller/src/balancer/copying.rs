//! Moves under way: which may run beside each other, and which must be cancelled.

use weir_protocol::ids::{BrokerId, TopicPartition};

use super::survey::Survey;
use crate::decide::can_cancel;
use crate::image::PartitionRegistration;

/// Multiple of the throttle from which writes cancel a move. The margin keeps a partition near the throttle from being started
/// and cancelled in turns.
const HOPELESS_WRITES: f64 = 1.2;

/// A move's claim on the throttles of two brokers.
pub(super) struct Copying {
    leader: BrokerId,
    target: Option<BrokerId>,
    write_bytes_per_s: u64,
    throttle_bytes_per_s: u64,
}

impl Copying {
    /// The claim of a move that adds `target`, or that only changes the leader.
    pub(super) fn of(survey: Survey<'_>, name: &TopicPartition, target: Option<BrokerId>) -> Self {
        let leader = survey.image.partition_by_name(&name.topic, name.partition).map_or(BrokerId::NONE, |it| it.leader);
        Self {
            leader,
            target,
            write_bytes_per_s: target.map_or(0, |_| survey.write_bytes_per_s(name)),
            throttle_bytes_per_s: target.map_or(u64::MAX, |id| survey.send_limit(leader).min(survey.fetch_limit(id))),
        }
    }

    pub(super) fn can_catch_up(&self) -> bool {
        self.write_bytes_per_s < self.throttle_bytes_per_s
    }

    /// Whether new records leave half of the throttle for the backlog. A busier partition moves only beside idle ones.
    pub(super) fn fits(&self, others: &[Self]) -> bool {
        let rivals = others.iter().filter(|it| it.leader == self.leader || it.target == self.target);
        let taken = rivals.fold(0, |sum, it| it.write_bytes_per_s.saturating_add(sum));
        taken.min(self.write_bytes_per_s) == 0
            || taken.saturating_add(self.write_bytes_per_s) <= self.throttle_bytes_per_s / 2
    }

    /// The reason to cancel the move, if there is one.
    pub(super) fn hopeless(
        &self,
        now_ms: i64,
        survey: Survey<'_>,
        partition: &PartitionRegistration,
    ) -> Option<String> {
        let target = self.target.filter(|_| can_cancel(partition))?;
        let broker = survey.image.broker(target);
        if survey.watch.down_ms(now_ms, target) >= survey.policy.interval_ms {
            Some(format!("broker {target} is down"))
        } else if survey.filling_disk(target).is_some() {
            Some(format!("a disk of broker {target} is above balancer.disk.max.percent"))
        } else if broker.is_some_and(|it| it.is_cordoned()) {
            Some(format!("broker {target} is drained"))
        } else if broker.is_some_and(|it| !it.has_online(partition.directory_of(target))) {
            Some(format!("a log directory of broker {target} has failed"))
        } else {
            let is_outrun = self.write_bytes_per_s as f64 > HOPELESS_WRITES * self.throttle_bytes_per_s as f64;
            (is_outrun && survey.averages.are_settled())
                .then(|| "writes exceed the throttle, so the copy cannot catch up".to_owned())
        }
    }
}
