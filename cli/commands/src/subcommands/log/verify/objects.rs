//! The check of objects: their checksums, their layout, and the batches and records of each part.

use serde::Serialize;
use weir_bucket::BucketError;
use weir_bucket::layout::Contained;
use weir_protocol::records::RecordBuffer;
use weir_protocol::records::batch::{batches, verify_crc};
use weir_storage::inspect::{Batch, MAX_FINDINGS};
use weir_storage::producer_state::decode_snapshot;

use super::{Found, Printer};
use crate::error::CommandError;
use crate::subcommands::log::objects::Objects;
use crate::subcommands::log::remedy::{REPLACE_OBJECT, UPGRADE};

/// The sums over all objects.
#[derive(Debug, Default, Serialize)]
pub(super) struct Totals {
    pub(super) objects: usize,
    bytes: u64,
    pub(super) parts: usize,
    pub(super) manifests: usize,
    pub(super) records: usize,
    /// The number of objects with a fault.
    pub(super) damaged: usize,
}

impl Printer {
    pub(super) fn add_objects(&mut self, objects: &Objects) -> Result<(), CommandError> {
        let mut buffer = RecordBuffer::default();
        for name in &objects.names {
            let Some(object) = objects.read(name)? else { continue };
            let totals = self.outcome.bucket.get_or_insert_default();
            let next = if matches!(object.fault, Some(BucketError::Newer { .. })) { UPGRADE } else { REPLACE_OBJECT };
            let mut faults = Vec::from_iter(object.fault.as_ref().map(|fault| (None, reason(fault))));
            for (part, bytes) in &object.parts {
                let counted = bytes.as_ref().map(|bytes| count_records(part, bytes, &mut buffer));
                match counted.unwrap_or_else(|| Err("they cannot be read".to_owned())) {
                    Ok(records) => totals.records += records,
                    Err(fault) => faults.push((Some(part.position.into()), format!("{}: {fault}", describe(part)))),
                }
            }
            for (position, manifest) in object.manifests.iter().filter(|(_, it)| !it.producers.is_empty()) {
                if let Err(error) = decode_snapshot(&manifest.producers) {
                    faults.push((Some(*position as u64), format!("the producers of a manifest are invalid: {error}")));
                }
            }
            totals.objects += 1;
            totals.bytes += object.size;
            totals.parts += object.parts.len();
            totals.manifests += object.manifests.len();
            totals.damaged += usize::from(!faults.is_empty());
            self.outcome.faults += faults.len();
            let path = objects.path(name).to_string_lossy().into_owned();
            let found = |(position, problem)| Found { damage: true, path: path.clone(), position, problem, next };
            self.add_found(faults.into_iter().take(MAX_FINDINGS).map(found))?;
        }
        Ok(())
    }
}

/// The fault without the object's name and the remedy, which are printed beside it.
fn reason(fault: &BucketError) -> String {
    match fault {
        BucketError::Missing { .. } => "there is no such object".to_owned(),
        BucketError::Damaged { reason, .. } => reason.clone(),
        BucketError::Newer { version, .. } => format!("it has version {version} of its format"),
        other => other.to_string(),
    }
}

fn describe(Contained { topic_id, partition, end, .. }: &Contained) -> String {
    format!("the batches before offset {end} in partition {partition} of the topic with the id {topic_id}")
}

/// The number of records in a part. The error describes its first fault.
fn count_records(part: &Contained, bytes: &[u8], buffer: &mut RecordBuffer) -> Result<usize, String> {
    let (mut records, mut end) = (0, i64::MIN);
    for found in batches(bytes) {
        let (header, bytes) = found.map_err(|error| error.to_string())?;
        verify_crc(bytes).map_err(|error| error.to_string())?;
        if header.base_offset < end {
            return Err(format!("offset {} repeats", header.base_offset));
        }
        for record in Batch::new(0, header, bytes).records(buffer).map_err(|error| error.to_string())? {
            record.map_err(|error| error.to_string())?;
            records += 1;
        }
        end = header.next_offset();
    }
    if end == part.end.get() { Ok(records) } else { Err("they end at another offset".to_owned()) }
}
