//! Letters stored without a signature. Any client may have written one, so it only points at a record: the redrive
//! takes it if the topic has the very same record, and the table has no row of that.

use std::collections::BTreeMap;

use weir_admin::queues::letter::Letter;
use weir_protocol::records::Record;

use crate::halt::Halt;
use crate::job::{Definition, Redrive, Stamp};
use crate::letters::{Restored, restore};
use crate::source::scan::Log;

/// The content of a letter without a valid signature, if `redrive` may take it.
pub(super) fn open(record: &Record, definition: &Definition, redrive: &Redrive) -> Option<(Stamp, Restored)> {
    let letter =
        Letter::of(record).filter(|letter| redrive.takes_unsigned && letter.delivery() == Some(&definition.name))?;
    let restored =
        restore(record).filter(|_| letter.origin().is_some_and(|it| *it.partition.topic == definition.topic))?;
    // The starts of earlier rounds are not known.
    let start = if definition.round == 0 { definition.start_of(restored.partition).offset } else { 0 };
    let stamp = Stamp { round: redrive.until.round, redrive: 0 };
    (restored.partition >= 0 && restored.record.offset >= start).then_some((stamp, restored))
}

/// Returns the partitions and offsets of the `records` that `topic` does not have in this form.
pub(super) async fn unconfirmed(
    topic: &Log,
    mut records: BTreeMap<(i32, i64), Record>,
) -> Result<Vec<(i32, i64)>, Halt> {
    let mut ranges = BTreeMap::new();
    for &(partition, offset) in records.keys() {
        ranges.entry(partition).or_insert(offset..offset).end = offset + 1;
    }
    let mut scan = topic.scan(ranges);
    while let Some(chunk) = scan.next().await? {
        for entry in &chunk.entries {
            let place = (chunk.partition, entry.record.offset);
            if records.get(&place) == Some(&entry.record) {
                records.remove(&place);
            }
        }
    }
    Ok(records.into_keys().collect())
}
