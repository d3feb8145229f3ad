//! Which records stay, and what is left of a batch without them.
//!
//! Plain functions of a record or a header. Records of aborted transactions do not come here. When
//! tombstones and transaction markers go is the matter of [`super::delete_horizon`].

use weir_protocol::compression::Codec;
use weir_protocol::records::{
    BatchHeader, EndTransactionMarker, NO_PRODUCER_EPOCH, NO_PRODUCER_ID, NO_SEQUENCE, RecordView,
};

use crate::config::{CompressionType, LogConfig};
use crate::log::ProducerTraces;

/// The fate of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// It stays.
    Stays,
    /// It goes.
    Goes,
    /// It stays until its batch's delete horizon has passed.
    Expires,
}

/// The fate of a user's record.
///
/// A record goes only for a later one with its key. The search reads only below the last stable offset, so that later
/// record is committed and not aborted, and a reader that continues to the end still finds the key's last value. If a
/// truncation removes it after all, the replacement is rejected or the log starts over
/// ([`crate::log::Log::truncate_to`]).
pub(super) fn of_data(record: &RecordView<'_>, is_replaced: impl FnOnce(&[u8]) -> bool) -> Fate {
    match (record.key, record.value) {
        // A record without a key was written before the topic was compacted. No other record can replace it, so it
        // stays, although Kafka deletes it.
        (None, _) => Fate::Stays,
        (Some(key), _) if is_replaced(key) => Fate::Goes,
        (Some(_), Some(_)) => Fate::Stays,
        (Some(_), None) => Fate::Expires,
    }
}

/// The fate of a control record. `fences` tells that its producer is known by this marker alone: without it, a replay
/// would accept earlier incarnations of the producer.
pub(super) fn of_control(record: &RecordView<'_>, fences: bool) -> Fate {
    match EndTransactionMarker::decode(record.key, record.value) {
        Ok(_) if !fences => Fate::Expires,
        // Other control records are not about transactions.
        _ => Fate::Stays,
    }
}

/// The level for a batch that is compressed again; `None` for the codec's default, which Kafka's cleaner uses. A topic
/// that prescribes this codec keeps the level at which its batches were stored.
pub(super) fn compression_level(config: &LogConfig, codec: Codec) -> Option<i32> {
    let is_topics = config.compression == CompressionType::Codec(codec);
    config.compression_level.filter(|_| is_topics)
}

/// The header that is left of a batch without records; `None` if nothing is left. Only a producer's last batches
/// leave one, for as long as the producer is known.
///
/// `is_landmark` tells that the batch's offsets are needed all the same, as the end of the log or as the beginning of a
/// leader epoch.
pub(super) fn header_left(batch: &BatchHeader, producers: &ProducerTraces, is_landmark: bool) -> Option<BatchHeader> {
    if !batch.is_control() && producers.has_batch(batch) {
        // A repeated batch is recognised by it, and the next one must follow its last sequence.
        return Some(*batch);
    }
    // The offsets and the epoch are enough. A producer that was forgotten must not be known again after a replay.
    let without_producer = BatchHeader {
        producer_id: NO_PRODUCER_ID,
        producer_epoch: NO_PRODUCER_EPOCH,
        base_sequence: NO_SEQUENCE,
        ..*batch
    };
    is_landmark.then_some(without_producer)
}

#[cfg(test)]
mod tests {
    use weir_protocol::records::{BatchBuilder, ControlRecordType, RecordBuffer, RecordViews};

    use super::*;

    /// The fate of the one record that `builder` adds to a batch.
    fn fate(key: Option<&[u8]>, value: Option<&[u8]>, judge: impl Fn(&RecordView<'_>) -> Fate) -> Fate {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.append(0, key, value, &[]).unwrap();
        let batch = builder.build().unwrap();
        let header = BatchHeader::parse(&batch).unwrap();
        let mut buffer = RecordBuffer::default();
        let records = buffer.unpack(&header, &batch, 1 << 20).unwrap();
        judge(&RecordViews::new(&header, records).next().unwrap().unwrap())
    }

    #[test]
    fn a_record_stays_until_a_later_one_has_its_key() {
        let of = |key, value, is_replaced| fate(key, value, |record| of_data(record, |_| is_replaced));
        let (key, value) = (Some(&b"k"[..]), Some(&b"v"[..]));
        assert_eq!([of(key, value, false), of(key, value, true)], [Fate::Stays, Fate::Goes]);
        assert_eq!([of(key, None, false), of(key, None, true)], [Fate::Expires, Fate::Goes]);
        assert_eq!([of(None, value, true), of(None, None, true)], [Fate::Stays; 2]);
    }

    #[test]
    fn batches_are_compressed_at_the_default_level_unless_the_topic_prescribes_their_codec() {
        let level = |compression, compression_level, codec| {
            super::compression_level(&LogConfig { compression, compression_level, ..LogConfig::default() }, codec)
        };
        assert_eq!(level(LogConfig::default().compression, None, Codec::Zstd), None);
        assert_eq!(level(CompressionType::Codec(Codec::Gzip), Some(9), Codec::Zstd), None);
        assert_eq!(level(CompressionType::Codec(Codec::Zstd), Some(9), Codec::Zstd), Some(9));
    }

    #[test]
    fn of_control_records_only_transaction_markers_expire() {
        let of = |kind: ControlRecordType, value: &[u8], fences| {
            fate(Some(&kind.to_key()), Some(value), |record| of_control(record, fences))
        };
        for kind in [ControlRecordType::Commit, ControlRecordType::Abort] {
            assert_eq!([of(kind, &[0; 6], false), of(kind, &[0; 6], true)], [Fate::Expires, Fate::Stays]);
            assert_eq!(of(kind, &[0; 3], false), Fate::Stays, "it does not decode");
        }
        assert_eq!(of(ControlRecordType::LeaderChange, &[0; 6], false), Fate::Stays);
    }
}
