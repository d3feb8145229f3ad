//! A leader confirms a follower's fetch session as a whole, but only for the partitions that the follower still follows.
//!
//! A leader without a controller shows which: it serves only the partitions whose follower it has just heard.

use std::time::{Duration, Instant};

use kafka_protocol::messages::FetchRequest;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use tempfile::TempDir;
use uuid::Uuid;
use weir_protocol::error_code::ErrorCode;
use weir_tests::cluster::{Cluster, NodeOptions, PartitionState, Roles};
use weir_tests::weir;
use weir_tests::wire::Wire;
use weir_wait::{matching, until};

const TOPIC: &str = "idle";
/// The first version with topic ids.
const VERSION: i16 = 13;
const LEADER: i32 = 2;
const FOLLOWER: i32 = 3;
/// A little less than the time for which a leader without a controller serves after a follower's fetch.
const HEARD_FOR: Duration = Duration::from_millis(700);

/// The test in the place of the follower.
struct Follower {
    wire: Wire,
    topic_id: Uuid,
    session: (i32, i32),
}

impl Follower {
    /// Sends the session's next request, which names some partitions with their leader epochs.
    fn fetch(&mut self, named: impl IntoIterator<Item = (i32, i32)>, forgotten: &[i32]) {
        let partition =
            |(index, epoch)| FetchPartition::default().with_partition(index).with_current_leader_epoch(epoch);
        let named = FetchTopic::default().with_partitions(named.into_iter().map(partition).collect());
        let forgotten = ForgottenTopic::default().with_partitions(forgotten.to_vec());
        let request = FetchRequest::default()
            .with_replica_id(FOLLOWER.into())
            .with_session_id(self.session.0)
            .with_session_epoch(self.session.1)
            .with_topics(vec![named.with_topic_id(self.topic_id)])
            .with_forgotten_topics_data(vec![forgotten.with_topic_id(self.topic_id)]);
        let answer = self.wire.call(&request, VERSION).unwrap();
        assert_eq!(answer.error_code, 0);
        self.session = (answer.session_id, self.session.1 + 1);
    }
}

#[test]
fn an_empty_fetch_confirms_all_partitions_but_those_that_the_follower_has_left() {
    let dir = TempDir::new().unwrap();
    let nodes = NodeOptions::of(dir.path(), &[Roles::Controller, Roles::Broker, Roles::Broker], &[]).unwrap();
    let mut cluster = Cluster::of(nodes).unwrap();
    // Enough for a rest of three seconds.
    let create = format!("topic create {TOPIC} -p 600 -r 2 --if-not-exists");
    until("the topic", || matching(weir::command(&cluster.bootstrap(), &create).output()?, |it| it.status.success()));
    let address = cluster.node(1).options().bootstrap();
    let mut consumer = Wire::connect(&address).unwrap();
    let led: Vec<PartitionState> = until("a leader with followers in sync", || {
        cluster.watch().return_leaders(TOPIC, weir_wait::PATIENCE)?;
        let all = cluster.watch_from(1).partitions(TOPIC)?;
        let led = all.into_iter().filter(|it| it.leader == LEADER && it.in_sync.len() == 2);
        matching(Vec::from_iter(led), |led| led.len() == 300)
    });
    let topic_id = consumer.topic_id(TOPIC).unwrap();
    cluster.node(0).kill().unwrap();
    cluster.node(2).kill().unwrap();

    let mut is_cut_off = |it: &PartitionState| {
        consumer.fetch(TOPIC, it.partition, 0, 1).unwrap().error_code == ErrorCode::NotLeaderOrFollower.code()
    };
    let (kept, forgotten, replaced) = (&led[0], &led[1], &led[2]);
    let mut follower = Follower { wire: Wire::connect(&address).unwrap(), topic_id, session: (0, 0) };
    follower.fetch(led.iter().map(|it| (it.partition, it.leader_epoch)), &[]);
    follower.fetch([], &[]);

    until("silence", || is_cut_off(kept));
    let sent_at = Instant::now();
    follower.fetch([], &[]);
    assert!(!is_cut_off(kept) || sent_at.elapsed() > HEARD_FOR);

    until("silence", || is_cut_off(forgotten));
    follower.fetch([], &[forgotten.partition]);
    follower.fetch([], &[]);
    assert!(is_cut_off(forgotten));

    until("silence", || is_cut_off(replaced));
    follower.fetch([(replaced.partition, replaced.leader_epoch + 1)], &[]);
    follower.fetch([], &[]);
    assert!(is_cut_off(replaced));
}
