//! A topic's sums over brokers. A sum that may lack a part is marked as a lower bound.

use weir_private::topics::Topic;

use crate::ui::figures;

pub(super) struct Sums<'a> {
    pub(super) topic: &'a Topic,
    /// Only leaders report offsets, and sizes in the bucket.
    pub(super) may_lack_leader: bool,
    pub(super) may_lack_replica: bool,
}

impl Sums<'_> {
    pub(super) fn offset_count(&self) -> String {
        bounded(figures::count(self.topic.offsets), self.may_lack_leader)
    }

    pub(super) fn bucket_size(&self) -> String {
        bounded(figures::bytes(self.topic.bucket_bytes), self.topic.is_tiered && self.may_lack_leader)
    }

    pub(super) fn disk_size(&self) -> String {
        bounded(figures::bytes(self.topic.disk_bytes), self.may_lack_replica)
    }
}

pub(super) fn bounded(figure: String, is_lower_bound: bool) -> String {
    if is_lower_bound { format!("≥ {figure}") } else { figure }
}
