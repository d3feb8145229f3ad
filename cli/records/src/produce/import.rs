//! `--records`: each line is a whole record, as `weir consume -o json` prints it and the console exports it.

use clap::ValueEnum;
use weir_admin::records::import::{self, Imported};
use weir_admin::records::payload::Part;
use weir_client::NewRecord;

/// A field of a line that is used only on request: the topic may have other partitions, and the record is a new one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Kept {
    /// The partition, instead of that of the key.
    Partition,
    /// The timestamp, instead of now.
    Timestamp,
}

/// The way in which such lines are read.
#[derive(Debug)]
pub(super) struct Import {
    pub(super) kept: Vec<Kept>,
    /// The parts for which the options name a schema.
    pub(super) encoded: Vec<Part>,
}

impl Import {
    /// The record of `line`, or the reason why it is none. `common` has the parts that the options give to every record.
    pub(super) fn record(&self, line: &[u8], common: NewRecord) -> Result<NewRecord, String> {
        let Imported { mut record, decoded } = import::record(line)?;
        if let Some(part) = decoded.iter().find(|part| !self.encoded.contains(part)) {
            let option = if *part == Part::Key { "--key-schema" } else { "--schema" };
            return Err(format!("its {part} was decoded: encode it with {option} latest, or export without decoding"));
        }
        record.partition = record.partition.filter(|_| self.kept.contains(&Kept::Partition)).or(common.partition);
        record.timestamp = record.timestamp.filter(|_| self.kept.contains(&Kept::Timestamp)).or(common.timestamp);
        record.headers.extend(common.headers);
        Ok(record)
    }
}
