//! A small async Kafka client with what tests, the command line and replication need, and no more.
//!
//! ```text
//! Producer  Consumer  Admin       what callers use
//!        \     |     /
//!         Client                  bootstrap, metadata, leaders, retries
//!           |
//!        Connection               one socket: pipelining, correlation ids, timeouts, versions
//! ```
//!
//! A [`SerialConnection`] is for callers that send one request at a time and expect large answers: it has no task of
//! its own, and receives every answer into the same buffer.
//!
//! A [`Connection`] decides nothing: one request, one answer or one error. A [`Client`] finds the broker that must
//! answer and repeats requests that fail with what Kafka calls a retriable error, a bounded number of times. Every
//! error names the address and the API and, if there is one, the remedy.
//!
//! A [`Membership`] shares partitions with the other members of a consumer group; what it gets, a [`Consumer`] reads.
//!
//! [`http`] is the client for services that speak HTTP.
//!
//! The client never reads a response beyond the configured frame limit. Within that limit every answer is walked before
//! it is decoded ([`weir_protocol::response::decode`]), so the other end can neither crash the client nor make it allocate
//! without end.

mod acls;
mod address;
mod admin;
mod cluster;
mod config;
mod connection;
mod consumer;
mod consumer_protocol;
mod dialler;
mod eligible_leaders;
mod error;
mod features;
mod group_member;
mod group_offsets;
mod groups;
pub mod http;
mod key_store;
mod log_dirs;
mod login;
mod metadata;
mod offsets;
mod partitioner;
pub mod pem;
mod placement;
mod produce;
mod producer;
mod quorum;
mod quotas;
mod record_time;
mod retry;
mod serial;
mod tls;
mod transactions;
mod troubles;
mod usage;
mod users;
pub mod utf16;
mod versions;
mod visible;
pub mod x509;

pub use address::{Address, InvalidAddress};
pub use admin::{Admin, ConfigChange, ConfigResource, ItemResults, NewTopic, TopicSelector};
pub use cluster::{Client, CoordinatorKind, GroupResults};
pub use config::ClientConfig;
pub use connection::{Connection, PrivateCallError, dial};
pub use consumer::{Consumer, ConsumerConfig, PolledRecords};
pub use dialler::{Dialler, Dialling, Reader, Socket, Writer};
pub use eligible_leaders::EligibleLeaders;
pub use error::ClientError;
pub use features::FeatureChange;
pub use group_member::{GroupEvent, GroupProtocol, MemberConfig, Membership};
pub use group_offsets::{CommittedOffsets, OffsetsWithEpochs};
pub use groups::{GroupDescription, GroupListing, GroupMember, MemberProgress};
pub use key_store::{Store, StoreFault};
pub use log_dirs::{CleaningAnswer, LogDir, ReplicaLog};
pub use login::Login;
pub use metadata::{BrokerMetadata, Metadata, PartitionMetadata, TopicMetadata};
pub use offsets::{Isolation, ListedOffset, OffsetSpec};
pub use partitioner::{murmur2, partition_for_key};
pub use placement::{Election, Reassignment};
pub use producer::{Acks, Delivery, NewRecord, Producer, ProducerConfig, TaggedFields};
pub use retry::{Attempt, RetryListener};
pub use serial::SerialConnection;
pub use tls::{Identity, Offer, SslKeys, TlsConfig, TlsConfigError, Trust, TrustStore, signatures};
pub use transactions::TransactionDescription;
pub use users::{PrivateApiError, ScramUsers};
pub use versions::BrokerVersions;
pub use visible::{Visible, visible};
