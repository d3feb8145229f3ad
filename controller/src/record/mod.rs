//! Metadata records: facts, encoded in Kafka's schemas.
//!
//! Owns the type [`MetadataRecord`] and its bytes. A record is framed as Kafka's `MetadataRecordSerde` frames it (frame
//! version, type, version, body, all flexible), byte for byte, so that an imported Kafka metadata log and ours read alike.
//! Records that Kafka does not have carry type numbers from [`WEIR_RECORD_TYPES_START`] on; features gate
//! which records may be written. Never applies a record: that is the image's part.
//!
//! Invariant: decoding neither panics nor allocates more than a small multiple of the bytes that arrived. A type or
//! version that this binary does not know is an error that names it, and the node that met it stops applying (KIP-631).

mod access_key;
mod acl;
mod backups;
mod broker;
mod bucket;
mod change;
mod client_quota;
mod cluster;
mod config;
mod delegation_token;
mod feature;
mod link;
mod partition;
mod producer_ids;
mod scram;
mod topic;
mod topic_origin;
mod undo;

pub use access_key::{AccessKeyRecord, RemoveAccessKeyRecord};
pub use acl::{AccessControlEntryRecord, RemoveAccessControlEntryRecord};
pub use backups::{BackupId, BackupsRecord, BorrowedBackup, RestoredFrom};
pub use broker::{
    BrokerEndpoint, BrokerFeature, BrokerRegistrationChangeRecord, FenceBrokerRecord, RegisterBrokerRecord,
    UnfenceBrokerRecord, UnregisterBrokerRecord,
};
pub use bucket::{BucketPointer, BucketPointerRecord, BucketStateRecord, PointerEnd, PointerStart, RestoreStage};
pub use change::{MAX_CHANGE_BYTES, MAX_CHANGE_RECORDS, decode_change, encode_change, for_each_framed};
pub use client_quota::ClientQuotaRecord;
pub use cluster::ClusterIdRecord;
pub use config::{ConfigRecord, ConfigResourceType};
pub use delegation_token::{DelegationTokenRecord, RemoveDelegationTokenRecord};
pub use feature::FeatureLevelRecord;
pub use link::{
    CopiedQuota, Drill, DroppedTail, Link, LinkRecord, LinkStage, Origins, OwnAccess, Resynced, RightId, SealedAccess,
    TopicLink, TopicLinkRecord,
};
pub use partition::{LeaderRecoveryState, PartitionChangeRecord, PartitionRecord};
pub use producer_ids::ProducerIdsRecord;
pub use scram::{FirstCredentialsRecord, RemoveUserScramCredentialRecord, UserScramCredentialRecord};
pub use topic::{RemoveTopicRecord, TopicRecord};
pub use topic_origin::{TopicOrigin, TopicOriginRecord};
pub use undo::{Loss, StaticRetentionRecord, UndoRecord, UndoableChange, VisibleStart, VisibleStartRecord};

use uuid::Uuid;
use weir_protocol::codec::{self, ReadError, Reader, Writer};

/// The frame version of `MetadataRecordSerde`.
const FRAME_VERSION: u32 = 1;

/// Type numbers from here on are Weir's own; Kafka's are far below.
pub const WEIR_RECORD_TYPES_START: u16 = 20_000;

/// The longest string that a Kafka message may hold, in bytes.
pub const MAX_STRING_BYTES: usize = codec::MAX_STRING_BYTES;

/// The schema of one kind of record.
trait RecordBody: Sized {
    /// The number of this type.
    const TYPE: u16;
    /// The newest version that this binary reads.
    const MAX_VERSION: u16;

    /// The version to write: the lowest that holds every field set in this record, but none that only a Kafka before
    /// 4.0 writes.
    fn version(&self) -> u16 {
        0
    }

    fn write(&self, version: u16, out: &mut Writer);

    fn read(version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError>;
}

macro_rules! metadata_records {
    ($($(#[$doc:meta])* $variant:ident($body:ty),)*) => {
        /// One fact about the cluster; the metadata log holds facts in the order in which they became true.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum MetadataRecord {
            $($(#[$doc])* $variant($body),)*
        }

        impl MetadataRecord {
            /// The number of this record's type.
            pub fn record_type(&self) -> u16 {
                match self { $(Self::$variant(_) => <$body as RecordBody>::TYPE,)* }
            }

            /// Kafka's name of this record's type, for error messages.
            pub fn type_name(&self) -> &'static str {
                match self { $(Self::$variant(_) => concat!(stringify!($variant), "Record"),)* }
            }

            /// The version in which this record is written.
            pub fn version(&self) -> u16 {
                match self { $(Self::$variant(body) => body.version(),)* }
            }

            fn write_body(&self, version: u16, out: &mut Writer) {
                match self { $(Self::$variant(body) => body.write(version, out),)* }
            }

            /// The newest version of a type that this build reads.
            fn max_version(record_type: u16) -> Option<u16> {
                match record_type {
                    $(<$body as RecordBody>::TYPE => Some(<$body as RecordBody>::MAX_VERSION),)*
                    _ => None,
                }
            }

            fn read_body(record_type: u16, version: u16, input: &mut Reader<'_>) -> Result<Self, DecodeError> {
                match record_type {
                    $(<$body as RecordBody>::TYPE => Ok(Self::$variant(<$body as RecordBody>::read(version, input)?)),)*
                    _ => Err(DecodeError::UnknownType { record_type, version }),
                }
            }
        }

        $(impl From<$body> for MetadataRecord {
            fn from(body: $body) -> Self {
                Self::$variant(body)
            }
        })*
    };
}

metadata_records! {
    /// A broker registered; the record's log index is its epoch.
    RegisterBroker(RegisterBrokerRecord),
    /// A broker left the cluster for good.
    UnregisterBroker(UnregisterBrokerRecord),
    /// A topic exists from here on.
    Topic(TopicRecord),
    /// A partition exists from here on, in the given state.
    Partition(PartitionRecord),
    /// One config of one resource was set or, without a value, deleted.
    Config(ConfigRecord),
    /// Part of a partition's state changed.
    PartitionChange(PartitionChangeRecord),
    /// A broker was fenced (only read; written by Kafka before 3.3).
    FenceBroker(FenceBrokerRecord),
    /// A broker was unfenced (only read; written by Kafka before 3.3).
    UnfenceBroker(UnfenceBrokerRecord),
    /// A topic was deleted, with its partitions and configs.
    RemoveTopic(RemoveTopicRecord),
    /// The cluster runs a feature at a level.
    FeatureLevel(FeatureLevelRecord),
    /// All producer ids below the given one have been handed out.
    ProducerIds(ProducerIdsRecord),
    /// Part of a broker's registration changed.
    BrokerRegistrationChange(BrokerRegistrationChangeRecord),
    /// Nothing happened.
    NoOp(NoOpRecord),
    /// The cluster's id; Weir's own, and the first record of a cluster.
    ClusterId(ClusterIdRecord),
    /// An ACL exists from here on.
    AccessControlEntry(AccessControlEntryRecord),
    /// An ACL was deleted.
    RemoveAccessControlEntry(RemoveAccessControlEntryRecord),
    /// A user's SCRAM credential was set.
    UserScramCredential(UserScramCredentialRecord),
    /// A user's SCRAM credential was deleted.
    RemoveUserScramCredential(RemoveUserScramCredentialRecord),
    /// The first credentials of the nodes' files have been stored; Weir's own.
    FirstCredentials(FirstCredentialsRecord),
    /// A delegation token was created or renewed.
    DelegationToken(DelegationTokenRecord),
    /// A delegation token was removed.
    RemoveDelegationToken(RemoveDelegationTokenRecord),
    /// An access key was issued; Weir's own.
    AccessKey(AccessKeyRecord),
    /// An access key was deleted; Weir's own.
    RemoveAccessKey(RemoveAccessKeyRecord),
    /// A quota was set or removed.
    ClientQuota(ClientQuotaRecord),
    /// A partition has other records in the bucket; Weir's own.
    BucketPointer(BucketPointerRecord),
    /// The sweep number or the generation of the bucket changed; Weir's own.
    BucketState(BucketStateRecord),
    /// A link was created, changed or deleted; Weir's own.
    Link(LinkRecord),
    /// A topic belongs to a link, or has reached another stage; Weir's own.
    TopicLink(TopicLinkRecord),
    /// A topic was restored from a backup; Weir's own.
    TopicOrigin(TopicOriginRecord),
    /// The cluster has announced a backup, or depends on another one; Weir's own.
    Backups(BackupsRecord),
    /// A change can be undone, or no longer; Weir's own.
    Undo(UndoRecord),
    /// Clients see another start of a partition; Weir's own.
    VisibleStart(VisibleStartRecord),
    /// A broker was started with another default retention; Weir's own.
    StaticRetention(StaticRetentionRecord),
}

impl MetadataRecord {
    /// This record's bytes, exactly as Kafka's `MetadataRecordSerde` writes them.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        let mut out = Writer::flexible(Vec::new());
        self.write_framed(&mut out);
        check_strings(&out)?;
        Ok(out.into_sink())
    }

    /// Reads one record from bytes that hold exactly one.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut input = Reader::flexible(bytes);
        let (record_type, version) = read_head(&mut input)?;
        let record = Self::read_body(record_type, version, &mut input)?;
        input.finish()?;
        Ok(record)
    }

    /// The type of the record at the start of `bytes`, if this build knows its version. The body is not read.
    pub fn known_type(bytes: &[u8]) -> Result<u16, DecodeError> {
        read_head(&mut Reader::flexible(bytes)).map(|(record_type, _)| record_type)
    }

    fn write_framed(&self, out: &mut Writer) {
        let version = self.version();
        out.uvarint(FRAME_VERSION);
        out.uvarint(u32::from(self.record_type()));
        out.uvarint(u32::from(version));
        self.write_body(version, out);
    }
}

/// Reads the type and version in front of a record's body; an error unless this build knows both.
fn read_head(input: &mut Reader<'_>) -> Result<(u16, u16), DecodeError> {
    let frame_version = input.uvarint()?;
    if frame_version != FRAME_VERSION {
        return Err(DecodeError::UnknownFrameVersion { frame_version });
    }
    let record_type = read_u16(input, "type")?;
    let version = read_u16(input, "version")?;
    match MetadataRecord::max_version(record_type) {
        None => Err(DecodeError::UnknownType { record_type, version }),
        Some(max_version) if version > max_version => {
            Err(DecodeError::UnknownVersion { record_type, version, max_version })
        }
        Some(_) => Ok((record_type, version)),
    }
}

fn read_u16(input: &mut Reader<'_>, field: &'static str) -> Result<u16, ReadError> {
    let value = input.uvarint()?;
    u16::try_from(value).map_err(|_| ReadError::Value { field, value: value.into() })
}

fn write_uuids(out: &mut Writer, uuids: &[Uuid]) {
    out.array(uuids, Writer::uuid);
}

/// Refuses records with a string that Kafka could not read.
fn check_strings(out: &Writer) -> Result<(), EncodeError> {
    out.overlong_string().map_or(Ok(()), |bytes| Err(EncodeError::StringTooLong { bytes }))
}

/// Nothing happened (`NoOpRecord`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NoOpRecord;

impl RecordBody for NoOpRecord {
    const TYPE: u16 = 20;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        input.skip_tags()?;
        Ok(Self)
    }
}

/// Reason why records cannot be encoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EncodeError {
    /// A string is longer than Kafka's messages allow; the decision that produced it should have refused it.
    #[error("a string of {bytes} bytes does not fit a metadata record (at most {MAX_STRING_BYTES})")]
    StringTooLong {
        /// Its length.
        bytes: usize,
    },
    /// The records do not fit one Raft entry.
    #[error(
        "{records} metadata records of {bytes} bytes do not fit one change (at most {MAX_CHANGE_RECORDS} records of {MAX_CHANGE_BYTES} bytes)"
    )]
    ChangeTooLarge {
        /// Number of records.
        records: usize,
        /// Their encoded size.
        bytes: usize,
    },
}

/// Reason why bytes are not valid records.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The frame is not the one that Kafka has used since 2.8.
    #[error("metadata record with frame version {frame_version}, expected {FRAME_VERSION}")]
    UnknownFrameVersion {
        /// The frame version found.
        frame_version: u32,
    },
    /// A record of a newer binary, or of a Kafka feature that Weir does not have.
    #[error("metadata record of unknown type {record_type} (version {version})")]
    UnknownType {
        /// The type found.
        record_type: u16,
        /// The record's version.
        version: u16,
    },
    /// A record of a newer binary.
    #[error("metadata record of type {record_type} has unknown version {version}, at most {max_version} is known")]
    UnknownVersion {
        /// The record's type.
        record_type: u16,
        /// The version found.
        version: u16,
        /// The newest version that this build knows.
        max_version: u16,
    },
    /// The bytes do not follow the record's schema.
    #[error("metadata record is malformed: {0}")]
    Malformed(#[from] ReadError),
    /// More records than one change may hold.
    #[error("a change claims {records} records, at most {MAX_CHANGE_RECORDS} are allowed")]
    TooManyRecords {
        /// The number of records claimed.
        records: usize,
    },
}

impl DecodeError {
    /// Whether the error comes from a record or frame of another build rather than from damage.
    pub fn is_of_newer_build(&self) -> bool {
        matches!(self, Self::UnknownFrameVersion { .. } | Self::UnknownType { .. } | Self::UnknownVersion { .. })
    }
}
