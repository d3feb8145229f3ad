//! The table of API keys and the versions of each that Weir speaks.
//!
//! Owns the versions that are advertised (those of a Kafka 4.4 broker that the codec crate and
//! [`crate::newer_versions`] decode), and the versions that are parsed. It does not say which APIs are *answered*, nor
//! on which listeners: a listener advertises the part of this table that it has handlers for.
//!
//! Advertised and parsed versions are the same except for Produce. Its versions 0 to 2 are advertised but cannot be
//! parsed: if they are missing, older librdkafka assumes a broker without compression (KAFKA-18659).

use kafka_protocol::messages::ApiKey as Key;
use thiserror::Error;

pub use kafka_protocol::messages::ApiKey;

/// The first version of Produce that carries record batches v2, so the first that is parsed.
const PRODUCE_MIN_PARSED: i16 = 3;

/// An API key and the versions of it that are advertised, both ends included.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ApiVersions {
    /// The API.
    pub key: ApiKey,
    /// The oldest version advertised.
    pub min: i16,
    /// The newest version advertised.
    pub max: i16,
}

impl ApiVersions {
    /// Whether a request at `version` can be decoded; narrower than what is advertised for Produce alone.
    pub const fn parses(&self, version: i16) -> bool {
        let min = if matches!(self.key, Key::Produce) { PRODUCE_MIN_PARSED } else { self.min };
        min <= version && version <= self.max
    }
}

/// A request whose key or version is not in the table. Kafka closes the connection, except for ApiVersions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("{kind}: key {key}, version {version}")]
pub struct UnsupportedApi {
    /// The API key in the header.
    pub key: i16,
    /// The version in the header.
    pub version: i16,
    /// The part that is unknown.
    pub kind: UnsupportedKind,
}

impl UnsupportedApi {
    /// Whether this is ApiVersions at an unknown version, the only unsupported request that gets an answer.
    pub const fn is_api_versions(&self) -> bool {
        self.key == Key::ApiVersions as i16
    }
}

/// The part of a request header that is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum UnsupportedKind {
    /// No API has this key.
    #[error("unknown API")]
    Key,
    /// The API is known and its version is not.
    #[error("unsupported API version")]
    Version,
}

struct Row {
    versions: ApiVersions,
    /// Whether the API is unknown to every listener of Weir.
    is_foreign: bool,
}

const fn row(key: ApiKey, min: i16, max: i16) -> Row {
    Row { versions: ApiVersions { key, min, max }, is_foreign: false }
}

/// One of KRaft's own APIs: Weir's quorum uses another protocol.
const fn kraft(key: ApiKey, min: i16, max: i16) -> Row {
    Row { is_foreign: true, ..row(key, min, max) }
}

#[rustfmt::skip]
static TABLE: [Row; 87] = [
    row(ApiKey::Produce, 0, 13),
    row(ApiKey::Fetch, 4, 18),
    row(ApiKey::ListOffsets, 1, 11),
    row(ApiKey::Metadata, 0, 13),
    row(ApiKey::OffsetCommit, 2, 10),
    row(ApiKey::OffsetFetch, 1, 10),
    row(ApiKey::FindCoordinator, 0, 6),
    row(ApiKey::JoinGroup, 0, 9),
    row(ApiKey::Heartbeat, 0, 4),
    row(ApiKey::LeaveGroup, 0, 5),
    row(ApiKey::SyncGroup, 0, 5),
    row(ApiKey::DescribeGroups, 0, 6),
    row(ApiKey::ListGroups, 0, 5),
    row(ApiKey::SaslHandshake, 0, 1),
    row(ApiKey::ApiVersions, 0, 5),
    row(ApiKey::CreateTopics, 2, 7),
    row(ApiKey::DeleteTopics, 1, 6),
    row(ApiKey::DeleteRecords, 0, 2),
    row(ApiKey::InitProducerId, 0, 5),
    row(ApiKey::OffsetForLeaderEpoch, 2, 4),
    row(ApiKey::AddPartitionsToTxn, 0, 5),
    row(ApiKey::AddOffsetsToTxn, 0, 4),
    row(ApiKey::EndTxn, 0, 5),
    row(ApiKey::WriteTxnMarkers, 1, 1),
    row(ApiKey::TxnOffsetCommit, 0, 6),
    row(ApiKey::DescribeAcls, 1, 3),
    row(ApiKey::CreateAcls, 1, 3),
    row(ApiKey::DeleteAcls, 1, 3),
    row(ApiKey::DescribeConfigs, 1, 4),
    row(ApiKey::AlterConfigs, 0, 2),
    row(ApiKey::AlterReplicaLogDirs, 1, 2),
    row(ApiKey::DescribeLogDirs, 1, 5),
    row(ApiKey::SaslAuthenticate, 0, 2),
    row(ApiKey::CreatePartitions, 0, 3),
    row(ApiKey::CreateDelegationToken, 1, 3),
    row(ApiKey::RenewDelegationToken, 1, 2),
    row(ApiKey::ExpireDelegationToken, 1, 2),
    row(ApiKey::DescribeDelegationToken, 1, 3),
    row(ApiKey::DeleteGroups, 0, 3),
    row(ApiKey::ElectLeaders, 0, 2),
    row(ApiKey::IncrementalAlterConfigs, 0, 1),
    row(ApiKey::AlterPartitionReassignments, 0, 1),
    row(ApiKey::ListPartitionReassignments, 0, 0),
    row(ApiKey::OffsetDelete, 0, 0),
    row(ApiKey::DescribeClientQuotas, 0, 1),
    row(ApiKey::AlterClientQuotas, 0, 1),
    row(ApiKey::DescribeUserScramCredentials, 0, 0),
    row(ApiKey::AlterUserScramCredentials, 0, 0),
    kraft(ApiKey::Vote, 0, 2),
    kraft(ApiKey::BeginQuorumEpoch, 0, 1),
    kraft(ApiKey::EndQuorumEpoch, 0, 1),
    row(ApiKey::DescribeQuorum, 0, 2),
    row(ApiKey::AlterPartition, 2, 3),
    row(ApiKey::UpdateFeatures, 0, 2),
    row(ApiKey::Envelope, 0, 0),
    kraft(ApiKey::FetchSnapshot, 0, 1),
    row(ApiKey::DescribeCluster, 0, 2),
    row(ApiKey::DescribeProducers, 0, 0),
    row(ApiKey::BrokerRegistration, 0, 4),
    row(ApiKey::BrokerHeartbeat, 0, 1),
    row(ApiKey::UnregisterBroker, 0, 0),
    row(ApiKey::DescribeTransactions, 0, 0),
    row(ApiKey::ListTransactions, 0, 2),
    row(ApiKey::AllocateProducerIds, 0, 0),
    row(ApiKey::ConsumerGroupHeartbeat, 0, 1),
    row(ApiKey::ConsumerGroupDescribe, 0, 1),
    row(ApiKey::ControllerRegistration, 0, 0),
    row(ApiKey::GetTelemetrySubscriptions, 0, 0),
    row(ApiKey::PushTelemetry, 0, 0),
    row(ApiKey::AssignReplicasToDirs, 0, 0),
    row(ApiKey::ListConfigResources, 0, 1),
    row(ApiKey::DescribeTopicPartitions, 0, 0),
    row(ApiKey::ShareGroupHeartbeat, 1, 1),
    row(ApiKey::ShareGroupDescribe, 1, 1),
    row(ApiKey::ShareFetch, 1, 1),
    row(ApiKey::ShareAcknowledge, 1, 1),
    row(ApiKey::AddRaftVoter, 0, 0),
    row(ApiKey::RemoveRaftVoter, 0, 0),
    kraft(ApiKey::UpdateRaftVoter, 0, 0),
    row(ApiKey::InitializeShareGroupState, 0, 0),
    row(ApiKey::ReadShareGroupState, 0, 0),
    row(ApiKey::WriteShareGroupState, 0, 0),
    row(ApiKey::DeleteShareGroupState, 0, 0),
    row(ApiKey::ReadShareGroupStateSummary, 0, 0),
    row(ApiKey::DescribeShareGroupOffsets, 0, 0),
    row(ApiKey::AlterShareGroupOffsets, 0, 0),
    row(ApiKey::DeleteShareGroupOffsets, 0, 0),
];

const KEYS_END: usize = Key::DeleteShareGroupOffsets as usize + 1;
const NO_ROW: u8 = u8::MAX;

/// Index in [`TABLE`] of each key's row.
static ROW_OF_KEY: [u8; KEYS_END] = {
    let mut index = [NO_ROW; KEYS_END];
    let mut at = 0;
    while at < TABLE.len() {
        index[TABLE[at].versions.key as usize] = at as u8;
        at += 1;
    }
    index
};

fn row_of(key: i16) -> Option<&'static Row> {
    let row = *ROW_OF_KEY.get(usize::try_from(key).ok()?)?;
    TABLE.get(usize::from(row))
}

/// The advertised versions of `key`. A key without a row, which a newer codec crate may have, has no version.
pub fn versions(key: ApiKey) -> ApiVersions {
    row_of(key as i16).map_or(ApiVersions { key, min: 0, max: -1 }, |row| row.versions)
}

/// Every API that some listener may offer, by key.
pub fn all() -> impl Iterator<Item = ApiVersions> {
    TABLE.iter().filter(|row| !row.is_foreign).map(|row| row.versions)
}

/// The API of a request header, if its version can be decoded.
pub fn parses(key: i16, version: i16) -> Result<ApiKey, UnsupportedApi> {
    match row_of(key) {
        Some(row) if row.is_foreign => Err(UnsupportedApi { key, version, kind: UnsupportedKind::Key }),
        None => Err(UnsupportedApi { key, version, kind: UnsupportedKind::Key }),
        Some(row) if row.versions.parses(version) => Ok(row.versions.key),
        Some(_) => Err(UnsupportedApi { key, version, kind: UnsupportedKind::Version }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_key_of_the_codec_crate_has_a_row_in_order() {
        let keys: Vec<ApiKey> = TABLE.iter().map(|row| row.versions.key).collect();
        assert_eq!(keys, ApiKey::iter().collect::<Vec<_>>());
    }

    /// `tests/admission_round_trip.rs` tests the other direction, that these versions do decode: the codec crate lists
    /// three versions that it then refuses (OffsetCommit 10, OffsetFetch 10, InitProducerId 6).
    #[test]
    fn nothing_older_or_newer_is_parsed_than_the_codec_crate_lists_or_we_declare() {
        for row in &TABLE {
            let mut listed = row.versions.key.valid_versions();
            match row.versions.key {
                ApiKey::ListOffsets => listed.max = 11,
                ApiKey::DescribeLogDirs | ApiKey::ApiVersions => listed.max = 5,
                ApiKey::TxnOffsetCommit => listed.max = 6,
                ApiKey::DeleteGroups => listed.max = 3,
                _ => {}
            }
            for version in -1..40 {
                if row.versions.parses(version) {
                    assert!(listed.min <= version && version <= listed.max, "{:?} {version}", row.versions.key);
                }
            }
        }
    }

    #[test]
    fn produce_is_advertised_from_0_and_parsed_from_3() {
        assert_eq!(versions(ApiKey::Produce), ApiVersions { key: ApiKey::Produce, min: 0, max: 13 });
        let refused = UnsupportedApi { key: 0, version: 2, kind: UnsupportedKind::Version };
        assert_eq!(parses(0, 2), Err(refused));
        assert_eq!(parses(0, 3), Ok(ApiKey::Produce));
    }

    #[test]
    fn the_unstable_version_of_init_producer_id_is_not_spoken() {
        assert_eq!(versions(ApiKey::InitProducerId).max, 5);
        assert!(parses(22, 6).is_err());
    }

    #[test]
    fn removed_foreign_and_unheard_of_keys_are_unknown() {
        for key in [-1, 4, 5, 6, 7, 52, 53, 54, 59, 82, 88, 89, 93, 94, i16::MAX, i16::MIN] {
            assert_eq!(parses(key, 0), Err(UnsupportedApi { key, version: 0, kind: UnsupportedKind::Key }));
        }
        assert!(all().all(|api| api.key != ApiKey::Vote));
    }
}
