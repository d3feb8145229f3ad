//! The values that belong to a consumer group as a whole.
//!
//! ```text
//! group epoch:  epoch i32  tags: { 0: metadata_hash i64, 10000: cause string }
//! pattern:      topics [string]  version i64  timestamp i64  tags
//! ```

use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::messages::StrBytes;

use crate::group::record::GroupEpoch;
use crate::group::record::epochs::{TAG_CAUSE, Value, put_names, read_names};

const TAG_METADATA_HASH: u32 = 0;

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
