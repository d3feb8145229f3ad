//! The requests whose instructions are counted. Each answer is checked, because a refusal would be cheap.

use std::io;
use std::time::{SystemTime, UNIX_EPOCH};

use kafka_protocol::messages::InitProducerIdRequest;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_tests::member::{self, Member, TOPIC, until_served};
use weir_tests::wire::{NewTopic, Wire};

type Request = fn(&mut Client) -> io::Result<()>;

/// The requests in the order in which they are counted: a fetch reads what was produced.
pub(super) const REQUESTS: [(&str, Request); 3] =
    [("produce", Client::produce), ("fetch", Client::fetch), ("heartbeat", Client::heartbeat)];

const GROUP: &str = "counted";
const INIT_PRODUCER_ID: i16 = 4;
const RECORDS_PER_BATCH: i32 = 10;
const VALUE: [u8; 100] = [b'v'; 100];
const FETCH_MAX_BYTES: i32 = 1 << 20;

/// An idempotent producer and a member of a group, on one connection to a topic of one partition.
pub(super) struct Client {
    wire: Wire,
    member: Member,
    producer_id: i64,
    timestamp_ms: i64,
    /// The number of records so far, which is the next sequence number and the next offset.
    produced: i32,
}

impl Client {
    pub(super) fn connect(bootstrap: &str) -> io::Result<Client> {
        let mut wire = Wire::connect(bootstrap)?;
        wire.create_topics(&[NewTopic { name: TOPIC.to_owned(), partitions: 1, configs: &[] }])?;
        wire.wait_for_leaders(TOPIC, 1)?;
        let request = InitProducerIdRequest::default().with_transactional_id(None);
        let producer = until_served(|| wire.call(&request, INIT_PRODUCER_ID).map(|it| (it.error_code, it)))?;
        member::coordinator(&mut wire, GROUP)?;
        let timestamp_ms = SystemTime::now().duration_since(UNIX_EPOCH).map_err(io::Error::other)?.as_millis() as i64;
        Ok(Client { wire, member: Member::new(GROUP), producer_id: producer.producer_id.0, timestamp_ms, produced: 0 })
    }

    /// Appends one batch with `acks=all`.
    fn produce(&mut self) -> io::Result<()> {
        let mut batch = BatchBuilder::new(Codec::None).producer(self.producer_id, 0, self.produced);
        for _ in 0..RECORDS_PER_BATCH {
            batch.append(self.timestamp_ms, None, Some(&VALUE), &[]).map_err(io::Error::other)?;
        }
        let answer = self.wire.produce(TOPIC, 0, batch.build().map_err(io::Error::other)?.freeze())?;
        if answer.error_code != 0 || answer.base_offset != i64::from(self.produced) {
            return Err(io::Error::other(format!("a batch was not appended: {answer:?}")));
        }
        self.produced += RECORDS_PER_BATCH;
        Ok(())
    }

    /// Reads the last batch, as a consumer does that keeps up.
    fn fetch(&mut self) -> io::Result<()> {
        let answer = self.wire.fetch(TOPIC, 0, i64::from(self.produced - RECORDS_PER_BATCH), FETCH_MAX_BYTES)?;
        if answer.records.as_ref().is_none_or(|records| records.is_empty()) {
            return Err(io::Error::other(format!("a fetch read nothing: {answer:?}")));
        }
        Ok(())
    }

    /// Sends a ConsumerGroupHeartbeat. The first joins the group, and the others tell nothing new.
    pub(super) fn heartbeat(&mut self) -> io::Result<()> {
        self.member.beat(&mut self.wire)
    }
}
