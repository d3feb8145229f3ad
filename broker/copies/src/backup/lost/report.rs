//! The losses that a leader knows, for its log, for its local retention and for `weir health`.

use weir_broker::partition::Partition;
use weir_bucket::BucketError;
use weir_private::lost::Offsets;
use weir_private::troubles::{Facts, Severity, Trouble};
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::ordered::Ordered;

use super::Losses;
use super::loss::{Cause, Loss, in_words, named};

/// The most ranges of offsets that the trouble names.
const MAX_NAMED: usize = 20;

impl Losses {
    /// Replaces the known losses of a partition that this broker leads.
    pub(super) fn note(&self, partition: &Partition, losses: Vec<Loss>) {
        if !self.leads(partition) {
            return;
        }
        let key = partition.key();
        let name = |losses: &[Loss]| named(&partition.topic().name, partition.index(), Offset(0), losses);
        let mut known = self.known.lock();
        let before = known.remove(&key).map(|losses| name(&losses)).unwrap_or_default();
        for offsets in name(&losses).iter().filter(|it| !before.contains(it)) {
            tracing::error!("records in the bucket cannot be read: {}", in_words(offsets));
        }
        self.tiering.findings.keep(key, losses.iter().map(|loss| loss.offsets.clone()).collect());
        if losses.is_empty() {
            self.tiering.forget_damage();
        } else {
            known.insert(key, losses);
        }
    }

    /// The number of missing or corrupt objects that the known losses name.
    pub fn damaged_objects(&self) -> u64 {
        let known = self.known.lock();
        let names = known.values().flatten().filter_map(|loss| match &loss.cause {
            Cause::Batches(error) | Cause::Listing(error) => match error {
                BucketError::Missing { name } | BucketError::Damaged { name, .. } => Some(name),
                _ => None,
            },
            _ => None,
        });
        names.into_set().len() as u64
    }

    /// The offsets of a partition that cannot be read now.
    fn unreadable(&self, partition: &Partition) -> Vec<Offsets> {
        let Some(pointer) = partition.pointer() else { return Vec::new() };
        let mut losses = self.known.lock().get(&partition.key()).cloned().unwrap_or_default();
        // A gap needs no store to be seen.
        losses.retain(|loss| loss.offsets.end <= pointer.end.offset);
        if let Some(offsets) = partition.lost_gap() {
            losses.push(Loss { offsets, cause: Cause::Gap, entry: None, epoch: LeaderEpoch::NONE, newest_ms: 0 });
        }
        named(&partition.topic().name, partition.index(), pointer.start.offset, &losses)
    }

    pub(super) fn trouble(&self) -> Option<Trouble> {
        let partitions = self.partitions.all();
        let led = partitions.iter().filter(|partition| partition.pointer().is_some() && self.leads(partition));
        let mut all: Vec<_> = led.flat_map(|partition| self.unreadable(partition)).collect();
        all.sort_unstable();
        let topic = &all.first()?.topic;
        let mut ranges: Vec<_> = all.iter().take(MAX_NAMED).map(in_words).collect();
        ranges.extend((all.len() > MAX_NAMED).then(|| format!("and {} more", all.len() - MAX_NAMED)));
        let safe_step = if self.tiering.store.is_superseded() {
            "first settle which cluster owns the bucket, because this one repairs nothing until then"
        } else {
            "restore the objects from an earlier version or a copy of the bucket, and the broker uses them again"
        };
        Some(Trouble {
            facts: Facts::default(),
            severity: Severity::Problem,
            what: format!("records in the bucket cannot be read: {}", ranges.join("; ")),
            effect: "Consumers do not get these records, and stop at them unless the reason says otherwise. All other \
                     records are kept."
                .to_owned(),
            next: format!(
                "{safe_step}. If they are gone for good, `weir topic skip-lost {topic}` names the lost offsets and \
                 skips only those"
            ),
        })
    }
}
