//! A blocking connection that sends one request at a time and waits for its answer, or sends any bytes and reads the
//! reply.
//!
//! It shares no code with the broker or its client, so that neither is measured or tested through the other.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::thread;
use std::time::{Duration, Instant};

use bytes::{Buf, Bytes, BytesMut};
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::produce_response::PartitionProduceResponse;
use kafka_protocol::messages::{
    ApiVersionsRequest, BrokerId, CreateTopicsRequest, FetchRequest, IncrementalAlterConfigsRequest, MetadataRequest,
    MetadataResponse, ProduceRequest, RequestHeader, ResponseHeader, TopicName,
};
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Request, StrBytes};
use uuid::Uuid;
use weir_wait::PATIENCE;

/// Versions that both Weir and Apache Kafka answer.
const METADATA: i16 = 9;
pub(crate) const METADATA_WITH_IDS: i16 = 12;
/// The newest version of Produce that names topics; [`Wire::produce`] uses it.
pub const PRODUCE: i16 = 12;
/// The newest version of Fetch that names topics; [`Wire::fetch`] uses it.
pub const FETCH: i16 = 12;
const CREATE_TOPICS: i16 = 5;
const INCREMENTAL_ALTER_CONFIGS: i16 = 1;
/// The resource types of the configs of a topic, of brokers and of a subscription to the metrics of clients.
const TOPIC_RESOURCE: i8 = 2;
const BROKER_RESOURCE: i8 = 4;
const CLIENT_METRICS_RESOURCE: i8 = 16;
/// The operations on a config.
const SET: i8 = 0;
const DELETE: i8 = 1;
const API_VERSIONS: i16 = 0;
/// How often the metadata is asked for while waiting for it to change.
const POLL: Duration = Duration::from_millis(1);

/// One topic to create.
#[derive(Debug, Clone)]
pub struct NewTopic<'a> {
    /// Its name.
    pub name: String,
    /// How many partitions.
    pub partitions: u32,
    /// Configs of the topic.
    pub configs: &'a [(&'a str, &'a str)],
}

/// A connection to one broker.
#[derive(Debug)]
pub struct Wire {
    stream: TcpStream,
    correlation_id: i32,
    client_id: Option<&'static str>,
}

impl Wire {
    /// Connects to `bootstrap`, one numeric `host:port`.
    pub fn connect(bootstrap: &str) -> io::Result<Wire> {
        Wire::connect_within(bootstrap, PATIENCE)
    }

    /// The same as [`Self::connect`], with a limit on the time for connecting and for each answer.
    pub fn connect_within(bootstrap: &str, patience: Duration) -> io::Result<Wire> {
        let address: SocketAddr = bootstrap.parse().map_err(io::Error::other)?;
        let stream = TcpStream::connect_timeout(&address, patience)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(patience))?;
        Ok(Wire { stream, correlation_id: 0, client_id: None })
    }

    /// Gives its requests another `client.id` than the usual one.
    pub fn with_client_id(self, client_id: Option<&'static str>) -> Wire {
        Wire { client_id, ..self }
    }

    /// The socket, for tests that send bytes that are no request.
    pub fn stream(&mut self) -> &mut TcpStream {
        &mut self.stream
    }

    /// Sends a request and waits for its answer.
    pub fn call<R: Request>(&mut self, request: &R, version: i16) -> io::Result<R::Response> {
        let correlation_id = self.send(request, version)?;
        let (answered, response) = decode::<R>(self.read_answer()?, version)?;
        if answered != correlation_id {
            return Err(io::Error::other("an answer to another request"));
        }
        Ok(response)
    }

    /// Sends a request and returns its correlation id.
    pub fn send<R: Request>(&mut self, request: &R, version: i16) -> io::Result<i32> {
        self.correlation_id += 1;
        self.stream.write_all(&encode_as(self.client_id, request, version, self.correlation_id)?)?;
        Ok(self.correlation_id)
    }

    /// The next answer, without its length. `UnexpectedEof` where the broker has closed the connection.
    pub fn read_answer(&mut self) -> io::Result<Vec<u8>> {
        read_frame(&mut self.stream)
    }

    /// Sends ApiVersions, the first request of every client.
    pub fn api_versions(&mut self) -> io::Result<()> {
        self.call(&ApiVersionsRequest::default(), API_VERSIONS).map(drop)
    }

    /// Metadata of every topic.
    pub fn metadata(&mut self) -> io::Result<MetadataResponse> {
        self.call(&MetadataRequest::default().with_topics(None), METADATA)
    }

    /// Creates topics; returns once the broker has answered that they are created.
    pub fn create_topics(&mut self, topics: &[NewTopic<'_>]) -> io::Result<()> {
        let topics = topics.iter().map(|topic| {
            let configs = topic.configs.iter().map(|(name, value)| {
                CreatableTopicConfig::default()
                    .with_name(StrBytes::from_string((*name).to_owned()))
                    .with_value(Some(StrBytes::from_string((*value).to_owned())))
            });
            CreatableTopic::default()
                .with_name(topic_name(&topic.name))
                .with_num_partitions(i32::try_from(topic.partitions).unwrap_or(i32::MAX))
                .with_replication_factor(1)
                .with_configs(configs.collect())
        });
        let timeout_ms = i32::try_from(PATIENCE.as_millis()).unwrap_or(i32::MAX);
        let request = CreateTopicsRequest::default().with_topics(topics.collect()).with_timeout_ms(timeout_ms);
        let response = self.call(&request, CREATE_TOPICS)?;
        match response.topics.iter().find(|topic| topic.error_code != 0) {
            None => Ok(()),
            Some(topic) => Err(io::Error::other(format!(
                "topic {} was not created: error {} {}",
                topic.name.as_str(),
                topic.error_code,
                topic.error_message.as_ref().map_or("", |message| message.as_str())
            ))),
        }
    }

    /// Sets one config of a topic.
    pub fn set_topic_config(&mut self, topic: &str, name: &str, value: &str) -> io::Result<()> {
        self.set_config((TOPIC_RESOURCE, topic), name, Some(value))
    }

    /// Sets one config of all brokers.
    pub fn set_cluster_config(&mut self, name: &str, value: &str) -> io::Result<()> {
        self.set_config((BROKER_RESOURCE, ""), name, Some(value))
    }

    /// Sets one config of a subscription to the metrics of clients, or deletes it.
    pub fn set_subscription(&mut self, subscription: &str, name: &str, value: Option<&str>) -> io::Result<()> {
        self.set_config((CLIENT_METRICS_RESOURCE, subscription), name, value)
    }

    fn set_config(&mut self, (resource_type, of): (i8, &str), name: &str, value: Option<&str>) -> io::Result<()> {
        let config = AlterableConfig::default()
            .with_name(StrBytes::from_string(name.to_owned()))
            .with_config_operation(if value.is_some() { SET } else { DELETE })
            .with_value(value.map(|value| StrBytes::from_string(value.to_owned())));
        let resource = AlterConfigsResource::default()
            .with_resource_type(resource_type)
            .with_resource_name(StrBytes::from_string(of.to_owned()))
            .with_configs(vec![config]);
        let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        let response = self.call(&request, INCREMENTAL_ALTER_CONFIGS)?;
        match response.responses.first() {
            Some(answer) if answer.error_code == 0 => Ok(()),
            answer => Err(io::Error::other(format!("{name} of \"{of}\" was not set: {answer:?}"))),
        }
    }

    /// The id of a topic.
    pub fn topic_id(&mut self, name: &str) -> io::Result<Uuid> {
        let topic = MetadataRequestTopic::default().with_name(Some(topic_name(name)));
        let request = MetadataRequest::default().with_topics(Some(vec![topic]));
        let response = self.call(&request, METADATA_WITH_IDS)?;
        let topic = response.topics.first().filter(|topic| topic.error_code == 0);
        topic.map(|topic| topic.topic_id).ok_or_else(|| io::Error::other(format!("there is no topic {name}")))
    }

    /// Appends `records` with `acks=all`, and returns the partition's answer.
    pub fn produce(&mut self, topic: &str, partition: i32, records: Bytes) -> io::Result<PartitionProduceResponse> {
        let mut response = self.call(&produce_request(topic, partition, records), PRODUCE)?;
        response.responses.pop().and_then(|mut topic| topic.partition_responses.pop()).ok_or_else(|| no_answer(topic))
    }

    /// Reads from `offset` on without waiting for more records, and returns the partition's answer.
    pub fn fetch(&mut self, topic: &str, partition: i32, offset: i64, max_bytes: i32) -> io::Result<PartitionData> {
        let mut response = self.call(&fetch_request(topic, partition, offset, max_bytes), FETCH)?;
        response.responses.pop().and_then(|mut topic| topic.partitions.pop()).ok_or_else(|| no_answer(topic))
    }

    /// Waits until `partitions` partitions, of topics whose names start with `prefix`, have a leader.
    pub fn wait_for_leaders(&mut self, prefix: &str, partitions: u32) -> io::Result<()> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let led = leaders(&self.metadata()?, prefix);
            if led >= partitions as usize {
                return Ok(());
            }
            if Instant::now() > deadline {
                return Err(io::Error::other(format!("only {led} of {partitions} partitions have a leader")));
            }
            thread::sleep(POLL);
        }
    }
}

/// The request that [`Wire::produce`] sends.
pub fn produce_request(topic: &str, partition: i32, records: Bytes) -> ProduceRequest {
    let partition = PartitionProduceData::default().with_index(partition).with_records(Some(records));
    let topic = TopicProduceData::default().with_name(topic_name(topic)).with_partition_data(vec![partition]);
    ProduceRequest::default().with_acks(-1).with_timeout_ms(30_000).with_topic_data(vec![topic])
}

/// The request that [`Wire::fetch`] sends.
pub fn fetch_request(topic: &str, partition: i32, offset: i64, max_bytes: i32) -> FetchRequest {
    let partition = FetchPartition::default()
        .with_partition(partition)
        .with_fetch_offset(offset)
        .with_partition_max_bytes(max_bytes);
    let topic = FetchTopic::default().with_topic(topic_name(topic)).with_partitions(vec![partition]);
    FetchRequest::default()
        .with_replica_id(BrokerId(-1))
        .with_max_bytes(max_bytes)
        .with_session_epoch(-1)
        .with_topics(vec![topic])
}

/// A topic's name as requests have it.
pub fn topic_name(name: &str) -> TopicName {
    TopicName(StrBytes::from_string(name.to_owned()))
}

fn no_answer(topic: &str) -> io::Error {
    io::Error::other(format!("the answer does not mention topic {topic}"))
}

/// A request as it goes over the socket, its length in front.
pub fn encode<R: Request>(request: &R, version: i16, correlation_id: i32) -> io::Result<BytesMut> {
    encode_as(None, request, version, correlation_id)
}

fn encode_as<R: Request>(
    client_id: Option<&'static str>,
    request: &R,
    version: i16,
    correlation_id: i32,
) -> io::Result<BytesMut> {
    let header = RequestHeader::default()
        .with_request_api_key(R::KEY)
        .with_request_api_version(version)
        .with_correlation_id(correlation_id)
        .with_client_id(Some(StrBytes::from_static_str(client_id.unwrap_or("weir-tests"))));
    let mut frame = BytesMut::zeroed(4);
    header.encode(&mut frame, R::header_version(version)).map_err(io::Error::other)?;
    request.encode(&mut frame, version).map_err(io::Error::other)?;
    let length = u32::try_from(frame.len() - 4).map_err(io::Error::other)?;
    frame[..4].copy_from_slice(&length.to_be_bytes());
    Ok(frame)
}

/// The correlation id and the response in an answer to a request of this type.
pub fn decode<R: Request>(answer: Vec<u8>, version: i16) -> io::Result<(i32, R::Response)> {
    let mut answer = Bytes::from(answer);
    let header = ResponseHeader::decode(&mut answer, R::Response::header_version(version)).map_err(io::Error::other)?;
    let response = R::Response::decode(&mut answer, version).map_err(io::Error::other)?;
    if answer.has_remaining() {
        return Err(io::Error::other("bytes after the answer"));
    }
    Ok((header.correlation_id, response))
}

/// Reads one frame, and gives it without its length.
pub fn read_frame(stream: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut frame = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut frame)?;
    Ok(frame)
}

/// How many partitions, of topics whose names start with `prefix`, have a leader.
fn leaders(metadata: &MetadataResponse, prefix: &str) -> usize {
    let named = |name: &TopicName| name.as_str().starts_with(prefix);
    let topics = metadata.topics.iter().filter(|topic| topic.error_code == 0 && topic.name.as_ref().is_some_and(named));
    let partitions = topics.flat_map(|topic| &topic.partitions);
    partitions.filter(|partition| partition.error_code == 0 && partition.leader_id.0 >= 0).count()
}

/// Waits for the first metadata answer that names a broker.
pub fn wait_for_metadata(bootstrap: &str, patience: Duration) -> io::Result<()> {
    let deadline = Instant::now() + patience;
    loop {
        match Wire::connect(bootstrap).and_then(|mut wire| wire.metadata()) {
            Ok(metadata) if !metadata.brokers.is_empty() => return Ok(()),
            outcome if Instant::now() > deadline => {
                return Err(io::Error::other(format!("no metadata from {bootstrap}: {outcome:?}")));
            }
            _ => thread::sleep(POLL),
        }
    }
}
