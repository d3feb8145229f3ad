//! A topic that was promoted, and the records that its source had then.

use std::io;

use weir_tests::bucket::Partition;
use weir_tests::cluster::Watch;
use weir_tests::keyed_load::Reading;
use weir_wait::{PATIENCE, try_until};

use super::source::batch;
use super::{read_replicas, rules};
use crate::crossings::stage::require;

/// The start of the names of such topics, and of their links.
pub(crate) const PROMOTED: &str = "moved-";

pub(crate) struct Promoted {
    pub(crate) topic: String,
    /// Each partition at the source. One record of an open transaction has followed.
    pub(crate) sources: Vec<Reading>,
}

impl Promoted {
    /// Writes to each partition. Its replicas must then have the source's batches, the open transaction as an aborted
    /// one, and the new record.
    pub(crate) fn check(&self, bootstrap: &str) -> io::Result<()> {
        let (topic, watch) = (&self.topic, Watch::of(bootstrap));
        for (index, source) in (0..).zip(&self.sources) {
            let written = Partition::new(bootstrap, topic, index).append(&batch("here", false)?)?;
            let judge = |copy: &Reading| {
                require(copy.log_start == 0, || format!("it starts at {}", copy.log_start))?;
                rules::same_below(source.end, copy, source)?;
                let has_open = copy.batches.iter().any(|it| it.base_offset == source.end && it.producer_id >= 0);
                let is_committed = |offset| copy.records.iter().any(|seen| seen.offset == offset);
                require(has_open && !is_committed(source.end), || format!("{} is no aborted record", source.end))?;
                require(is_committed(written), || format!("it lacks the write at {written}"))
            };
            for (name, copy) in try_until(PATIENCE, || read_replicas(&watch, topic, index, written + 1))? {
                judge(&copy).map_err(|error| io::Error::other(format!("{name}: {error}")))?;
            }
        }
        Ok(())
    }
}
