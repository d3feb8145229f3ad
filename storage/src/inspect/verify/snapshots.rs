//! Checks producer snapshots and metadata snapshots.

use std::io;

use weir_protocol::records::{ControlRecordType, RecordBuffer};

use super::segment::read_records;
use super::{Flushed, Report};
use crate::inspect::{Access, Batches, LogFile, Piece, Problem, read_producers};
use crate::producer_state::SnapshotError;

/// Checks the version, the CRC and the length of a producer snapshot.
pub(super) fn verify_producers(access: &Access, file: &LogFile, flushed: Flushed, report: &mut Report) {
    let read = access.open(&file.path).map_err(SnapshotError::Io).and_then(read_producers);
    // A snapshot is written in place, and becomes durable with a later flush.
    let may_be_torn = matches!(flushed, Flushed::Below(recovery_point) if file.offset >= recovery_point);
    let problem = match read {
        Ok(_) => return,
        Err(SnapshotError::Io(error)) => Problem::Io(error),
        Err(error) if may_be_torn => Problem::Unflushed(format!("the snapshot is torn ({error})")),
        Err(error) => Problem::InvalidProducerSnapshot(error.to_string()),
    };
    report.add(&file.path, None, problem);
}

/// Checks that a metadata snapshot consists of intact batches, and ends with its footer (KIP-630). The file gets its
/// name only once it is complete, so no crash explains a fault.
pub(super) fn verify_metadata(access: &Access, file: &LogFile, report: &mut Report) {
    let mut batches = match access.open(&file.path) {
        Ok(contents) => Batches::new(contents, 0),
        Err(error) => return report.add(&file.path, None, Problem::Io(error)),
    };
    match first_fault(&mut batches) {
        Ok(None) => {}
        Ok(Some((position, fault))) => report.add(&file.path, Some(position), Problem::InvalidMetadataSnapshot(fault)),
        Err(error) => report.add(&file.path, Some(batches.position()), Problem::Io(error)),
    }
}

/// The position and the description of the first fault.
fn first_fault(batches: &mut Batches<'_>) -> io::Result<Option<(u64, String)>> {
    let mut buffer = RecordBuffer::default();
    let mut last_control = None;
    while let Some(piece) = batches.next_piece()? {
        match piece {
            Piece::Unreadable { position, reason, .. } => return Ok(Some((position, reason.to_string()))),
            Piece::Batch(batch) => match read_records(&batch, &mut buffer) {
                Ok(records) => last_control = records.control,
                Err(fault) => return Ok(Some((batch.position, fault))),
            },
        }
    }
    let lacks_footer = last_control != Some(ControlRecordType::SnapshotFooter);
    Ok(lacks_footer.then(|| (batches.size(), "the snapshot ends without its footer".to_owned())))
}
