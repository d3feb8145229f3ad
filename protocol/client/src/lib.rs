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
//! A [`ShareConsumer`] is a member of a share group, and takes single records.
//!
//! [`http`] is the client for services that speak HTTP. [`host`] is what a client inside a node gets from that node,
//! and [`validator`] is what the node gets from it. [`naming`] tells the subjects of a topic's schemas.
//! [`compacted_topic`] follows a topic in which a service keeps its state.
//!
//! Calls that are not made for each record return boxed futures. The body of an `async fn` is compiled again in every crate
//! that awaits it, and that of a boxed future only here.
//!
//! The client never reads a response beyond the configured frame limit. Within that limit every answer is walked before
//! it is decoded ([`weir_protocol::response::decode`]), so the other end can neither crash the client nor make it allocate
//! without end.

mod address;
mod admin;
mod cluster;
pub mod compacted_topic;
mod connection;
mod consumer;
mod error;
mod group_member;
pub mod host;
pub mod http;
pub mod naming;
mod producer;
mod runtime;
mod share_consumer;
pub mod timestamp;
mod tls;
pub mod validator;

pub use address::{Address, InvalidAddress};
pub use admin::eligible_leaders::EligibleLeaders;
pub use admin::features::FeatureChange;
pub use admin::group_offsets::{CommittedOffset, CommittedOffsets, WholeOffsets};
pub use admin::groups::{GroupDescription, GroupListing, GroupMember, MemberProgress};
pub use admin::log_dirs::{CleaningAnswer, LogDir, ReplicaLog};
pub use admin::placement::{Election, Reassignment};
pub use admin::share_groups::{ShareOffsets, ShareProgress};
pub use admin::streams_groups::{StreamsDetails, StreamsMember, Subtopology};
pub use admin::transactions::TransactionDescription;
pub use admin::users::{PrivateApiError, ScramUsers};
pub use admin::{Admin, ConfigChange, ConfigResource, ItemResults, NewTopic, TOPIC_CONFIG_SOURCE, TopicSelector};
pub use cluster::metadata::{BrokerMetadata, Metadata, PartitionMetadata, TopicMetadata};
pub use cluster::offsets::{Isolation, ListedOffset, OffsetSpec};
pub use cluster::{Client, CoordinatorKind, GroupResults};
pub use connection::access::{Access, LoginAccess, NodeCredentials, TlsAccess};
pub use connection::config::ClientConfig;
pub use connection::dialler::{Dialler, Dialling, Reader, Socket, Writer};
pub use connection::iam::{AwsKeySource, AwsKeys};
pub use connection::login::Login;
pub use connection::retry::{Attempt, RetryListener};
pub use connection::serial::SerialConnection;
pub use connection::versions::BrokerVersions;
pub use connection::{Connection, PrivateCallError, dial};
pub use consumer::batch_fetch::{EpochCheck, FetchBounds, FetchPosition, FetchedBatches, epoch_before};
pub use consumer::visible::{Visible, visible};
pub use consumer::{Consumer, ConsumerConfig, PolledRecords};
pub use error::ClientError;
pub use group_member::{GroupEvent, GroupProtocol, MemberConfig, Membership};
pub use producer::conditional::AppendOutcome;
pub use producer::partitioner::{murmur2, partition_for_key};
pub use producer::transaction::{GroupTopic, NotedOffsets, TRANSACTION_TIMEOUT_MS, Transaction};
pub use producer::{Acks, Delivery, NewRecord, Producer, ProducerConfig, TaggedFields};
pub use runtime::one_thread_runtime;
pub use share_consumer::{Acknowledged, AcquiredRecords, ShareConfig, ShareConsumer, SharePoll, ShareRecord};
pub use tls::key_store::{Store, StoreFault};
pub use tls::pem;
pub use tls::x509;
pub use tls::{EmbeddedKeys, Identity, Offer, SslKeys, TlsConfig, TlsConfigError, Trust, TrustStore, signatures};
