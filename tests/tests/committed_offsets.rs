//! Committed offsets are found again by the topic's id, and after the configuration of `__consumer_offsets` has
//! changed. Only a coordinator that its followers still follow calls them stable.

use std::io::Write;
use std::thread;

use bytes::{Buf, Bytes, BytesMut};
use kafka_protocol::messages::FetchRequest;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use tempfile::TempDir;
use uuid::Uuid;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use weir_protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use weir_protocol::messages::{
    ApiKey, Decodable, Encodable, FindCoordinatorRequest, GroupId, OffsetCommitRequest, OffsetCommitResponse,
    OffsetFetchRequest, OffsetFetchResponse, RequestHeader, RequestKind, StrBytes,
};
use weir_tests::cluster::{Cluster, NodeOptions, Roles};
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::wire::{NewTopic, Wire};
use weir_wait::until;

const TOPIC: &str = "committed";
/// First version of OffsetCommit and of OffsetFetch with topic ids.
const BY_ID: i16 = 10;
/// Number of groups: enough that another number of partitions would put some of them elsewhere.
const GROUPS: i64 = 8;

#[test]
fn offsets_are_found_again_whatever_number_of_partitions_is_configured_since() {
    let dir = TempDir::new().expect("a directory");
    let options = WeirOptions::new(dir.path()).expect("free ports");
    let configured = |partitions| options.clone().with_setting(&format!("offsets.topic.num.partitions={partitions}"));
    let weir = Weir::start_ready(configured(3)).expect("the broker starts");
    assert_found_after_restart(weir, configured(7));
}

#[test]
fn groups_have_their_place_in_an_offsets_topic_that_was_made_by_hand() {
    let dir = TempDir::new().expect("a directory");
    let options = WeirOptions::new(dir.path()).expect("free ports");
    let weir = Weir::start_ready(options.clone()).expect("the broker starts");
    let mut wire = Wire::connect(&weir.bootstrap()).expect("connected");
    let by_hand = NewTopic { name: "__consumer_offsets".to_owned(), partitions: 3, configs: &[] };
    wire.create_topics(&[by_hand]).expect("created");
    assert_found_after_restart(weir, options);
}

/// Commits an offset in every group, and checks after a restart that each is found.
fn assert_found_after_restart(weir: Weir, options: WeirOptions) {
    let (mut wire, topic_id) = connect_with_topic(&weir);
    for group in 0..GROUPS {
        assert_eq!(commit(&mut wire, group, &[(topic_id, 0)]), [(topic_id, vec![(0, ErrorCode::None)])]);
    }
    weir.stop().expect("it stops");
    let weir = Weir::start_ready(options).expect("the broker starts again");
    let mut wire = Wire::connect(&weir.bootstrap()).expect("connected");
    for group in 0..GROUPS {
        await_coordinator(&mut wire, group);
        assert_eq!(fetch(&mut wire, group, &[topic_id]), [(topic_id, group, ErrorCode::None)]);
    }
}

#[test]
fn a_group_that_starts_at_the_end_reads_an_added_partition_from_its_beginning_until_its_offset_is_deleted() {
    let dir = TempDir::new().expect("a directory");
    let options = WeirOptions::new(dir.path()).expect("free ports").with_setting("offsets.topic.num.partitions=1");
    let weir = Weir::start_ready(options.clone()).expect("the broker starts");
    let (mut wire, topic_id) = connect_with_topic(&weir);
    let bootstrap = weir.bootstrap();
    let run = |line: &str| {
        let output = weir_tests::weir::command(&bootstrap, line).output().expect("weir runs");
        assert!(output.status.success(), "{output:?}");
    };
    commit(&mut wire, 5, &[(topic_id, 0)]);
    run(&format!("topic alter {TOPIC} --partitions 3"));
    // The members have not noticed the increase, and go on committing.
    commit(&mut wire, 5, &[(topic_id, 0)]);
    weir.stop().expect("it stops");

    let _weir = Weir::start_ready(options).expect("the broker starts again");
    let mut wire = Wire::connect(&bootstrap).expect("connected");
    await_coordinator(&mut wire, 5);
    let mut offsets = || {
        let all = OffsetFetchRequest::default().with_group_id(GroupId(group_id(5))).with_topics(None);
        let answer = wire.call(&all, 7).expect("an answer");
        answer.topics[0].partitions.iter().map(|it| (it.partition_index, it.committed_offset)).collect::<Vec<_>>()
    };
    assert_eq!(offsets(), [(0, 5), (1, 0), (2, 0)]);
    run(&format!("group delete-offsets group-5 --topic {TOPIC}:1,2 --yes"));
    assert_eq!(offsets(), [(0, 5)]);
}

#[test]
fn an_unknown_topic_id_is_refused_alone() {
    let dir = TempDir::new().expect("a directory");
    let weir = Weir::start_ready(WeirOptions::new(dir.path()).expect("free ports")).expect("the broker starts");
    let (mut wire, topic_id) = connect_with_topic(&weir);
    let unknown = Uuid::from_u128(7);
    let partitions = vec![(9, ErrorCode::UnknownTopicOrPartition), (0, ErrorCode::None)];
    assert_eq!(
        commit(&mut wire, 5, &[(unknown, 0), (topic_id, 0), (topic_id, 9)]),
        [(unknown, vec![(0, ErrorCode::UnknownTopicId)]), (topic_id, partitions)]
    );
    assert_eq!(
        fetch(&mut wire, 5, &[unknown, topic_id]),
        [(topic_id, 5, ErrorCode::None), (unknown, -1, ErrorCode::UnknownTopicId)]
    );
}

#[test]
fn a_coordinator_that_may_have_been_replaced_tells_no_stable_offsets() {
    let dir = TempDir::new().expect("a directory");
    // No broker is fenced, no follower lags, and no fetch returns by itself while a request waits.
    let settings = [
        "broker.session.timeout.ms=60000",
        "replica.lag.time.max.ms=60000",
        "replica.fetch.wait.max.ms=20000",
        "min.insync.replicas=2",
        "offsets.topic.num.partitions=1",
    ];
    let mut cluster = Cluster::start(dir.path(), 3, &settings.map(str::to_owned)).expect("the cluster starts");
    let watch = cluster.watch();
    let coordinator = until("a coordinator", || watch.coordinator(&group_id(5)));
    let coordinator = cluster.place_of(coordinator).expect("a node");
    let mut wire = Wire::connect(&cluster.node(coordinator).options().bootstrap()).expect("connected");
    wire.create_topics(&[NewTopic { name: TOPIC.to_owned(), partitions: 1, configs: &[] }]).expect("created");
    let topic_id = wire.topic_id(TOPIC).expect("an id");
    await_coordinator(&mut wire, 5);
    assert_eq!(commit(&mut wire, 5, &[(topic_id, 0)]), [(topic_id, vec![(0, ErrorCode::None)])]);

    let followers = [(coordinator + 1) % 3, (coordinator + 2) % 3];
    cluster.node(followers[0]).freeze().expect("frozen");
    for _ in 0..3 {
        assert_eq!(fetch(&mut wire, 5, &[topic_id]), [(topic_id, 5, ErrorCode::None)], "one alone commits nothing");
    }
    cluster.node(followers[1]).freeze().expect("frozen");
    // The signal takes effect a moment after it is sent.
    let refusal = (0..1_000).map(|_| ask_offsets(&mut wire, 5, &[topic_id]).groups[0].error_code).find(|it| *it != 0);
    assert_eq!(refusal, Some(ErrorCode::NotCoordinator.code()));
    let by_monitor = OffsetFetchRequest::default().with_group_id(GroupId(group_id(5))).with_topics(None);
    assert_eq!(wire.call(&by_monitor, 7).expect("an answer").topics[0].partitions[0].committed_offset, 5);
    followers.into_iter().for_each(|follower| cluster.node(follower).thaw().expect("thawed"));
    await_coordinator(&mut wire, 5);
    assert_eq!(fetch(&mut wire, 5, &[topic_id]), [(topic_id, 5, ErrorCode::None)]);
}

/// The test plays the follower. Its first fetch after the roll call may have left before it, so only the second counts.
#[test]
fn a_follower_whose_partitions_rest_confirms_its_coordinator_with_two_fetches() {
    const OFFSETS: &str = "__consumer_offsets";
    const FETCH: i16 = 13;
    let dir = TempDir::new().expect("a directory");
    let settings = [
        "broker.session.timeout.ms=60000",
        "replica.lag.time.max.ms=60000",
        "offsets.commit.timeout.ms=30000",
        "min.insync.replicas=1",
        "offsets.topic.num.partitions=1",
        "offsets.topic.replication.factor=2",
    ];
    let roles = [Roles::Controller, Roles::Broker, Roles::Broker];
    let nodes = NodeOptions::of(dir.path(), &roles, &settings.map(str::to_owned)).expect("free ports");
    let cluster = Cluster::of(nodes).expect("the cluster starts");
    let watch = cluster.watch();
    let coordinator = until("a coordinator", || watch.coordinator(&group_id(5)));
    let place = cluster.place_of(coordinator).expect("a node");
    let (leader, follower) = (&cluster.nodes()[place], &cluster.nodes()[3 - place]);
    let connect = || Wire::connect(&leader.options().bootstrap()).expect("connected");
    let (mut wire, mut played) = (connect(), connect());
    wire.create_topics(&[NewTopic { name: TOPIC.to_owned(), partitions: 1, configs: &[] }]).expect("created");
    let topic_id = wire.topic_id(TOPIC).expect("an id");
    await_coordinator(&mut wire, 5);
    assert_eq!(commit(&mut wire, 5, &[(topic_id, 0)]), [(topic_id, vec![(0, ErrorCode::None)])]);
    let leader_epoch = watch.partitions(OFFSETS).expect("its state")[0].leader_epoch;
    follower.freeze().expect("frozen");

    let end = played.fetch(OFFSETS, 0, 0, 1).expect("an answer").high_watermark;
    let partition = FetchPartition::default().with_current_leader_epoch(leader_epoch).with_fetch_offset(end);
    let topic = FetchTopic::default().with_topic_id(played.topic_id(OFFSETS).expect("an id"));
    let mut request = FetchRequest::default().with_replica_id(follower.options().id.into()).with_max_wait_ms(30_000);
    (request.session_epoch, request.topics) = (0, vec![topic.with_partitions(vec![partition])]);
    let mut fetch_twice = || {
        for _ in 0..2 {
            let answer = played.call(&request, FETCH).expect("an answer");
            let of_partitions = answer.responses.iter().flat_map(|topic| &topic.partitions).map(|it| it.error_code);
            assert_eq!(of_partitions.chain([answer.error_code]).find(|code| *code != 0), None);
            (request.session_id, request.session_epoch) = (answer.session_id, request.session_epoch + 1);
            request.topics.clear();
        }
    };
    let watched = || leader.metric("weir_purgatory_watched").expect("a metric");
    for _ in 0..3 {
        fetch_twice();
        let before = watched();
        thread::scope(|scope| {
            let asking = scope.spawn(|| fetch(&mut wire, 5, &[topic_id]));
            // The request waits for its roll call.
            until("a roll call", || watched() > before || asking.is_finished());
            fetch_twice();
            assert_eq!(asking.join().expect("an answer"), [(topic_id, 5, ErrorCode::None)]);
        });
    }
}

fn connect_with_topic(weir: &Weir) -> (Wire, Uuid) {
    let mut wire = Wire::connect(&weir.bootstrap()).expect("connected");
    let topic = NewTopic { name: TOPIC.to_owned(), partitions: 1, configs: &[] };
    wire.create_topics(&[topic]).expect("created");
    let topic_id = wire.topic_id(TOPIC).expect("an id");
    for group in 0..GROUPS {
        await_coordinator(&mut wire, group);
    }
    (wire, topic_id)
}

fn group_id(group: i64) -> StrBytes {
    StrBytes::from_string(format!("group-{group}"))
}

/// Waits until the group's offsets are loaded: until then requests for them are refused.
fn await_coordinator(wire: &mut Wire, group: i64) {
    until(&format!("the coordinator of group {group}"), || {
        let found = wire.call(&FindCoordinatorRequest::default().with_key(group_id(group)), 3).expect("an answer");
        found.error_code == 0 && ask_offsets(wire, group, &[]).groups[0].error_code == 0
    });
}

/// Commits the number of the group as its offset of each partition; returns the error codes by topic and partition.
fn commit(wire: &mut Wire, group: i64, partitions: &[(Uuid, i32)]) -> Vec<(Uuid, Vec<(i32, ErrorCode)>)> {
    let mut topics = Vec::<OffsetCommitRequestTopic>::new();
    for (topic_id, index) in partitions {
        let partition =
            OffsetCommitRequestPartition::default().with_partition_index(*index).with_committed_offset(group);
        match topics.iter_mut().find(|topic| topic.topic_id == *topic_id) {
            Some(topic) => topic.partitions.push(partition),
            None => topics
                .push(OffsetCommitRequestTopic::default().with_topic_id(*topic_id).with_partitions(vec![partition])),
        }
    }
    let request = OffsetCommitRequest::default()
        .with_group_id(GroupId(group_id(group)))
        .with_generation_id_or_member_epoch(-1)
        .with_topics(topics);
    let mut answer = call(wire, ApiKey::OffsetCommit, &RequestKind::OffsetCommit(request));
    let response = OffsetCommitResponse::decode(&mut answer, BY_ID).expect("an answer that is understood");
    let code = |code| ErrorCode::from_code(code);
    let topics = response.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter();
        (topic.topic_id, partitions.map(|partition| (partition.partition_index, code(partition.error_code))).collect())
    });
    topics.collect()
}

/// The offset that the group has committed for the first partition of each topic.
fn fetch(wire: &mut Wire, group: i64, topics: &[Uuid]) -> Vec<(Uuid, i64, ErrorCode)> {
    let response = ask_offsets(wire, group, topics);
    let found = response.groups[0].topics.iter().map(|topic| {
        let partition = &topic.partitions[0];
        (topic.topic_id, partition.committed_offset, ErrorCode::from_code(partition.error_code))
    });
    found.collect()
}

fn ask_offsets(wire: &mut Wire, group: i64, topics: &[Uuid]) -> OffsetFetchResponse {
    let topic = |id: &Uuid| OffsetFetchRequestTopics::default().with_topic_id(*id).with_partition_indexes(vec![0]);
    let asked = OffsetFetchRequestGroup::default()
        .with_group_id(GroupId(group_id(group)))
        .with_member_epoch(-1)
        .with_topics(Some(topics.iter().map(topic).collect()));
    let request = OffsetFetchRequest::default().with_groups(vec![asked]).with_require_stable(true);
    let mut answer = call(wire, ApiKey::OffsetFetch, &RequestKind::OffsetFetch(request));
    OffsetFetchResponse::decode(&mut answer, BY_ID).expect("an answer that is understood")
}

/// Sends a request at a version that the codec crate cannot encode, and returns the body of the answer.
fn call(wire: &mut Wire, key: ApiKey, request: &RequestKind) -> Bytes {
    let header = RequestHeader::default()
        .with_request_api_key(key as i16)
        .with_request_api_version(BY_ID)
        .with_client_id(Some(StrBytes::from_static_str("weir-tests")));
    let mut frame = BytesMut::zeroed(4);
    header.encode(&mut frame, key.request_header_version(BY_ID)).expect("encodes");
    request.encode(&mut frame, BY_ID).expect("encodes");
    let length = frame.len() as u32 - 4;
    frame[..4].copy_from_slice(&length.to_be_bytes());
    wire.stream().write_all(&frame).expect("sent");
    let mut answer = Bytes::from(wire.read_answer().expect("an answer"));
    // The correlation id, and no tagged fields.
    answer.advance(5);
    answer
}
