//! Tests of a fetcher against a leader that the test plays over a socket.

use bytes::{Buf, Bytes, BytesMut};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use uuid::Uuid;
use weir_config::Settings;
use weir_controller::record::TopicRecord;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex};
use weir_protocol::messages::api_versions_response::ApiVersion;
use weir_protocol::messages::fetch_response::{FetchableTopicResponse, PartitionData};
use weir_protocol::messages::{ApiKey, ApiVersionsResponse, Encodable, HeaderVersion};
use weir_protocol::request::RequestHeader;
use weir_protocol::response;

use super::*;
use crate::partition::tests::world::*;
use crate::peers::brokers::tests::peers_of;
use crate::replication::ReplicaSettings;

/// The version of every Fetch request in these tests.
const FETCH: i16 = FIRST_VERSION;
const OTHER_TOPIC: Uuid = Uuid::from_u128(8_000);

/// The leader's end of a connection.
struct Leader(TcpStream);

impl Leader {
    /// Accepts a connection and announces support for Fetch.
    async fn accept(listener: &TcpListener) -> Self {
        let mut leader = Self(listener.accept().await.unwrap().0);
        leader.greet().await;
        leader
    }

    async fn greet(&mut self) {
        let asked = self.request().await.expect("the dialler is there");
        assert_eq!(asked.api_key, ApiKey::ApiVersions);
        let fetch =
            ApiVersion::default().with_api_key(ApiKey::Fetch as i16).with_min_version(4).with_max_version(FETCH);
        let versions = ApiVersionsResponse::default().with_api_keys(vec![fetch]);
        self.0.write_all(&answer(&asked, &versions)).await.unwrap();
    }

    /// The next request's header; `None` if the follower has closed the connection.
    async fn request(&mut self) -> Option<RequestHeader> {
        let length = self.0.read_u32().await.ok()?;
        let mut frame = BytesMut::zeroed(length as usize);
        self.0.read_exact(&mut frame).await.ok()?;
        let api_key = ApiKey::try_from(frame.get_i16()).unwrap();
        Some(RequestHeader { api_key, api_version: frame.get_i16(), correlation_id: frame.get_i32(), client_id: None })
    }
}

fn answer<M: Encodable + HeaderVersion>(asked: &RequestHeader, message: &M) -> Bytes {
    response::encode_message(asked, message).unwrap()
}

/// A response with three records of the partition that broker 1 leads.
fn records() -> FetchResponse {
    let partition = PartitionData::default()
        .with_partition_index(INDEX.get())
        .with_high_watermark(3)
        .with_last_stable_offset(3)
        .with_log_start_offset(0)
        .with_records(Some(batch(3, None).into()));
    let topic = FetchableTopicResponse::default().with_topic_id(TOPIC).with_partitions(vec![partition]);
    FetchResponse::default().with_session_id(7).with_responses(vec![topic])
}

struct Bench {
    world: World,
    listener: TcpListener,
    commands: mpsc::UnboundedSender<Command>,
    fetcher: Fetcher,
}

impl Bench {
    /// Sets up broker 2 to fetch from broker 1.
    async fn new() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut world = World::new();
        let other = TopicRecord { name: "other".into(), topic_id: OTHER_TOPIC };
        world.apply(&[other.into(), partition_record(OTHER_TOPIC, &[1, 2, 3]).into()]);
        let peers = Arc::new(peers_of(world.image.clone(), listener.local_addr().unwrap().port()));
        let image = Arc::new(world.image.clone());
        let shared = Shared {
            settings: ReplicaSettings::new(&Settings::default()),
            local: world.broker(2).table.local().clone(),
            image: Arc::new(move || image.clone()),
            peers,
            tasks: std::sync::mpsc::channel().0,
            metrics: Arc::default(),
            lost_leaders: Arc::default(),
            relay: Arc::default(),
        };
        let (commands, received) = mpsc::unbounded_channel();
        let fetcher = Fetcher::new(BrokerId(1), Lane::InSync, shared, received);
        Self { world, listener, commands, fetcher }
    }

    fn follow(world: &World, commands: &mpsc::UnboundedSender<Command>, topic: Uuid) {
        let partition = world.broker(2).table.get(topic, PartitionIndex(0)).unwrap();
        let state = FollowerState::new(&partition.registration());
        assert!(commands.send(Command::Follow(partition, state)).is_ok());
    }
}

#[tokio::test]
async fn an_answer_that_is_arriving_is_taken_in_although_a_partition_is_added() {
    let Bench { world, listener, commands, fetcher } = Bench::new().await;
    Bench::follow(&world, &commands, TOPIC);
    let lead = async {
        let mut leader = Leader::accept(&listener).await;
        let asked = leader.request().await.expect("a fetch");
        let frame = answer(&asked, &records());
        let (begun, rest) = frame.split_at(frame.len() / 2);
        leader.0.write_all(begun).await.unwrap();
        Bench::follow(&world, &commands, OTHER_TOPIC);
        // Long enough for the fetcher to give the request up, if it did so wrongly.
        tokio::time::sleep(GIVE_UP_AFTER * 5).await;
        leader.0.write_all(rest).await.unwrap();
        leader.request().await.expect("the next fetch, over the same connection");
    };
    tokio::select! {
        () = fetcher.run() => unreachable!("its command channel is still open"),
        () = lead => {}
    }
    assert_eq!(world.log_end(2), 3);
}

#[tokio::test]
async fn a_request_that_waits_at_the_leader_is_given_up_for_a_partition_that_is_added() {
    let Bench { world, listener, commands, fetcher } = Bench::new().await;
    Bench::follow(&world, &commands, TOPIC);
    let lead = async {
        let mut leader = Leader::accept(&listener).await;
        leader.request().await.expect("a fetch");
        Bench::follow(&world, &commands, OTHER_TOPIC);
        assert!(leader.request().await.is_none(), "the fetcher closes the connection");
        Leader::accept(&listener).await.request().await.expect("a fetch of both");
    };
    tokio::select! {
        () = fetcher.run() => unreachable!("its command channel is still open"),
        () = lead => {}
    }
}

#[tokio::test]
async fn a_dial_goes_on_while_partitions_are_added() {
    let Bench { world, listener, commands, fetcher } = Bench::new().await;
    Bench::follow(&world, &commands, TOPIC);
    let lead = async {
        let stream = listener.accept().await.unwrap().0;
        let mut byte = [0];
        // The fetcher has sent ApiVersions and waits for the answer.
        stream.peek(&mut byte).await.unwrap();
        Bench::follow(&world, &commands, OTHER_TOPIC);
        tokio::time::sleep(GIVE_UP_AFTER * 5).await;
        let mut leader = Leader(stream);
        leader.greet().await;
        leader.request().await.expect("a fetch of both");
    };
    tokio::select! {
        () = fetcher.run() => unreachable!("its command channel is still open"),
        () = lead => {}
    }
}

#[tokio::test]
async fn a_limit_of_zero_still_asks_for_records_and_a_full_disk_asks_for_none() {
    let mut fetcher = Bench::new().await.fetcher;
    fetcher.shared.settings.max_partition_bytes = 0;
    for (takes_records, limit) in [(true, 0), (false, NO_RECORDS)] {
        let next = NextFetch {
            current_leader_epoch: LeaderEpoch(0),
            fetch_offset: Offset(0),
            last_fetched_epoch: LeaderEpoch::NONE,
            log_start_offset: Offset(0),
            takes_records,
        };
        let request = fetcher.request(vec![((TOPIC, INDEX), next)]);
        assert_eq!(request.topics[0].partitions[0].partition_max_bytes, limit);
    }
}
