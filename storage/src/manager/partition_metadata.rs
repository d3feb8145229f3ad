//! `partition.metadata`: the id of the topic that a partition folder belongs to.
//!
//! Owns the file's format (Kafka's `PartitionMetadataFile`, KIP-516):
//!
//! ```text
//! version: 0
//! topic_id: xC0p-AVHQd2EvPZyHrtQzA
//! ```
//!
//! A folder without a readable file belongs to no topic. It was created just before a power cut, and no record in it
//! was ever reported as durable, because the file is made durable before the first flush of the log ends.

use std::fs::File;
use std::io::{self, Read, Write};
use std::path::Path;

use weir_protocol::ids::TopicId;

use crate::absent::if_there;
use crate::context::StorageContext;
use crate::faults::{self, Operation};
use crate::identity::{format_uuid, parse_uuid};
use crate::log::Log;

/// The file's name in a partition folder.
pub const PARTITION_METADATA_FILE: &str = "partition.metadata";

/// The part of the file that is read. Its two lines have 43 bytes.
const MAX_READ_BYTES: usize = 512;

/// The topic id in the folder's file; `None` if there is no readable one.
pub(super) fn read(dir: &Path) -> io::Result<Option<TopicId>> {
    let Some(file) = if_there(File::open(dir.join(PARTITION_METADATA_FILE)))? else { return Ok(None) };
    let mut bytes = Vec::with_capacity(MAX_READ_BYTES);
    file.take(MAX_READ_BYTES as u64).read_to_end(&mut bytes)?;
    Ok(std::str::from_utf8(&bytes).ok().and_then(parse))
}

/// Writes the folder's file. It is not durable yet: creating a thousand partitions must not cost a thousand fsyncs.
pub(super) fn write(dir: &Path, topic_id: TopicId) -> io::Result<()> {
    faults::meet(Operation::Open)?;
    let mut file = File::create(dir.join(PARTITION_METADATA_FILE))?;
    faults::meet(Operation::Write)?;
    file.write_all(format(topic_id).as_bytes())
}

/// Makes the folder's file durable. A failed fsync takes the directory offline, and never counts as a shortage,
/// whatever its error: the kernel may have dropped the file's page, and the next fsync would succeed without it.
pub(super) fn sync(dir: &Path, context: &StorageContext) -> io::Result<()> {
    let file = File::open(dir.join(PARTITION_METADATA_FILE))?;
    let synced = faults::meet(Operation::Sync).and_then(|()| context.syncs.run(|| file.sync_data()));
    synced.map_err(|error| {
        context.take_offline("fsync of partition.metadata", &error);
        io::Error::other(error)
    })
}

/// Makes the file durable before the log's first flush ends. Later flushes do nothing here.
pub(super) fn sync_before_first_flush(log: &Log) -> io::Result<()> {
    if log.flushed_offset() > log.log_start_offset() {
        return Ok(());
    }
    // A missing folder is being deleted, which the flush itself handles.
    if_there(sync(&log.dir(), log.context())).map(drop)
}

fn format(topic_id: TopicId) -> String {
    format!("version: 0\ntopic_id: {}", format_uuid(&topic_id))
}

fn parse(text: &str) -> Option<TopicId> {
    let mut lines = text.lines();
    let version: i32 = lines.next()?.strip_prefix("version:")?.trim().parse().ok()?;
    let topic_id = parse_uuid(lines.next()?.strip_prefix("topic_id:")?.trim())?;
    (version >= 0 && !topic_id.is_nil()).then_some(topic_id)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn file_has_kafkas_bytes_and_reads_back() {
        let dir = tempfile::tempdir().unwrap();
        let id = TopicId::from_u128(0x0102_0304_0506_0708_090a_0b0c_0d0e_0f10);
        write(dir.path(), id).unwrap();
        let text = fs::read_to_string(dir.path().join(PARTITION_METADATA_FILE)).unwrap();
        assert_eq!(text, "version: 0\ntopic_id: AQIDBAUGBwgJCgsMDQ4PEA");
        assert_eq!(read(dir.path()).unwrap(), Some(id));
    }

    #[test]
    fn what_does_not_read_is_no_topic_id() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(read(dir.path()).unwrap(), None);
        for text in ["", "version: 0", "version: 0\ntopic_id: x", "topic_id: AQIDBAUGBwgJCgsMDQ4PEA"] {
            fs::write(dir.path().join(PARTITION_METADATA_FILE), text).unwrap();
            assert_eq!(read(dir.path()).unwrap(), None, "{text}");
        }
        fs::write(dir.path().join(PARTITION_METADATA_FILE), "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAA").unwrap();
        assert_eq!(read(dir.path()).unwrap(), None, "the zero id means none");
    }

    #[test]
    fn a_file_that_cannot_be_read_is_not_taken_for_one_that_is_missing() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join(PARTITION_METADATA_FILE)).unwrap();
        read(dir.path()).unwrap_err();
    }
}
