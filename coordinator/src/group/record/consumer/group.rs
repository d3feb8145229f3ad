//! The values that belong to a consumer group as a whole.
//!
//! ```text
//! group epoch:  epoch i32  tags: { 0: metadata_hash i64, 10000: cause string }
//! target epoch: epoch i32  tags: { 0: timestamp i64 }
//! pattern:      topics [string]  version i64  timestamp i64  tags
//! ```
//!
//! The cause is Weir's own. Kafka's tools skip a tag that they do not know.

use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::messages::StrBytes;

use super::{Value, put_names, read_names};

/// The epoch of a group without records. Members cannot have a lower one: 0 stands for a member that joins.
const FIRST_EPOCH: i32 = 1;

const TAG_METADATA_HASH: u32 = 0;
const TAG_CAUSE: u32 = 10_000;
const TAG_TIMESTAMP: u32 = 0;

/// A group's epoch, which grows with every change that needs a new assignment.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct GroupEpoch {
    /// The epoch.
    pub epoch: i32,
    /// A hash of the subscribed topics, their ids and their partition counts.
    pub metadata_hash: i64,
    /// The change that began the epoch, in words.
    pub cause: Option<StrBytes>,
}

/// The group epoch for which the members' targets were computed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct TargetEpoch {
    /// The epoch.
    pub epoch: i32,
    /// Wall-clock time of the computation; 0 if the next one need not wait.
    pub timestamp_ms: i64,
}

/// The topics that match a regular expression.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ResolvedPattern {
    /// The topics, sorted.
    pub topics: Vec<StrBytes>,
    /// The offset of the cluster's metadata in which they were found.
    pub version: i64,
    /// Wall-clock time of the search.
    pub timestamp_ms: i64,
}

impl Default for GroupEpoch {
    fn default() -> Self {
        Self { epoch: FIRST_EPOCH, metadata_hash: 0, cause: None }
    }
}

impl Default for TargetEpoch {
    fn default() -> Self {
        Self { epoch: FIRST_EPOCH, timestamp_ms: 0 }
    }
}

impl Value for GroupEpoch {
    const NAME: &'static str = "ConsumerGroupMetadataValue";

    fn put(&self, out: &mut Writer) {
        out.i32(self.epoch);
        out.tags().with(TAG_METADATA_HASH, Some(self.metadata_hash).filter(|hash| *hash != 0), Writer::i64).with(
            TAG_CAUSE,
            self.cause.as_deref(),
            Writer::string,
        );
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        let mut value = Self { epoch: reader.i32()?, ..Self::default() };
        reader.tags(|tag, field| {
            match tag {
                TAG_METADATA_HASH => value.metadata_hash = field.i64()?,
                TAG_CAUSE => value.cause = field.nullable_str_bytes("ConsumerGroupMetadataValue.cause")?,
                _ => {}
            }
            Ok(())
        })?;
        Ok(value)
    }
}

impl Value for TargetEpoch {
    const NAME: &'static str = "ConsumerGroupTargetAssignmentMetadataValue";

    fn put(&self, out: &mut Writer) {
        out.i32(self.epoch);
        out.tags().with(TAG_TIMESTAMP, Some(self.timestamp_ms).filter(|at| *at != 0), Writer::i64);
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        let mut value = Self { epoch: reader.i32()?, timestamp_ms: 0 };
        reader.tags(|tag, field| {
            if tag == TAG_TIMESTAMP {
                value.timestamp_ms = field.i64()?;
            }
            Ok(())
        })?;
        Ok(value)
    }
}

impl Value for ResolvedPattern {
    const NAME: &'static str = "ConsumerGroupRegularExpressionValue";

    fn put(&self, out: &mut Writer) {
        put_names(out, &self.topics);
        out.i64(self.version);
        out.i64(self.timestamp_ms);
        out.no_tags();
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        let topics = read_names(reader, "ConsumerGroupRegularExpressionValue.topics")?;
        let value = Self { topics, version: reader.i64()?, timestamp_ms: reader.i64()? };
        reader.skip_tags().map(|()| value)
    }
}
