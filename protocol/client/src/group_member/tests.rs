//! Each test takes a classic member through a few answers and looks at the requests and events between them.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::messages::join_group_response::JoinGroupResponseMember;
use weir_protocol::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use weir_protocol::messages::{
    HeartbeatResponse, JoinGroupResponse, OffsetCommitResponse, StrBytes, SyncGroupResponse,
};

use super::classic::ClassicMember;
use super::config::MemberConfig;
use super::state::{Answer, GroupEvent, MemberState, Next, Offsets, Request};
use super::subscription::{Subscription, encode_assignment};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

struct Test {
    member: ClassicMember,
    now: Instant,
}

fn topics(names: &[&str]) -> BTreeSet<Arc<str>> {
    names.iter().map(|&name| Arc::from(name)).collect()
}

fn partitions(indexes: &[i32]) -> BTreeSet<TopicPartition> {
    indexes.iter().map(|&index| TopicPartition::new("t", index)).collect()
}

fn at(offset: i64) -> Offsets {
    Offsets::from([(TopicPartition::new("t", 0), offset)])
}

fn text(text: &'static str) -> StrBytes {
    StrBytes::from_static_str(text)
}

fn joined(leader: &'static str) -> JoinGroupResponse {
    let metadata = Subscription { topics: topics(&["t"]), ..Subscription::default() }.encode();
    let member = |id| JoinGroupResponseMember::default().with_member_id(text(id)).with_metadata(metadata.clone());
    let members = if leader == "me" { vec![member("me"), member("other")] } else { Vec::new() };
    JoinGroupResponse::default()
        .with_generation_id(7)
        .with_protocol_name(Some(text("range")))
        .with_leader(text(leader))
        .with_member_id(text("me"))
        .with_members(members)
}

fn synced(indexes: &[i32]) -> Answer {
    Answer::Sync(SyncGroupResponse::default().with_assignment(encode_assignment(&partitions(indexes))))
}

fn heartbeat(code: ErrorCode) -> Answer {
    Answer::Heartbeat(HeartbeatResponse::default().with_error_code(code.code()))
}

fn committed(code: ErrorCode) -> Answer {
    let partition = OffsetCommitResponsePartition::default().with_error_code(code.code());
    let topic = OffsetCommitResponseTopic::default().with_partitions(vec![partition]);
    Answer::Commit(OffsetCommitResponse::default().with_topics(vec![topic]))
}

impl Test {
    fn new() -> Self {
        let now = Instant::now();
        Self { member: ClassicMember::new("readers", topics(&["t"]), MemberConfig::default(), now), now }
    }

    /// A member that reads partition 0 of topic t.
    fn stable(leader: &'static str) -> Self {
        let mut test = Self::new();
        test.asks_to("join");
        test.answer(Answer::Join(joined(leader)), None);
        if leader == "me" {
            test.asks_to("count");
            test.answer(Answer::Count(BTreeMap::from([(Arc::from("t"), 2)])), None);
        }
        test.asks_to("sync");
        test.answer(synced(&[0]), Some(GroupEvent::Assigned(partitions(&[0]))));
        test
    }

    #[track_caller]
    fn asks(&mut self) -> Request {
        match self.member.next(self.now) {
            Next::Ask(request) => request,
            next => panic!("{next:?}"),
        }
    }

    #[track_caller]
    fn asks_to(&mut self, what: &str) {
        let asked = match self.asks() {
            Request::Join(_) => "join",
            Request::Count(_) => "count",
            Request::Sync(_) => "sync",
            Request::Heartbeat(_) => "heartbeat",
            Request::Commit(_) => "commit",
            Request::Leave(_) => "leave",
            other => panic!("{other:?}"),
        };
        assert_eq!(asked, what);
    }

    #[track_caller]
    fn answer(&mut self, answer: Answer, event: Option<GroupEvent>) {
        assert_eq!(self.member.on_answer(self.now, answer), Ok(event));
    }

    /// Lets the time pass that the member wants to wait.
    #[track_caller]
    fn waits(&mut self) -> Duration {
        match self.member.next(self.now) {
            Next::Wait(until) => {
                let waited = until - self.now;
                self.now = until;
                waited
            }
            next => panic!("{next:?}"),
        }
    }
}

#[test]
fn a_member_gets_an_id_and_joins_with_it() {
    let mut test = Test::new();
    let Request::Join(first) = test.asks() else { panic!() };
    assert_eq!(
        (&*first.member_id, &*first.protocols[0].name, &*first.protocols[1].name),
        ("", "range", "cooperative-sticky")
    );
    let id =
        JoinGroupResponse::default().with_member_id(text("me")).with_error_code(ErrorCode::MemberIdRequired.code());
    test.answer(Answer::Join(id), None);
    let Request::Join(second) = test.asks() else { panic!() };
    assert_eq!(&*second.member_id, "me");
}

#[test]
fn the_leader_assigns_for_all_and_a_follower_for_none() {
    let mut test = Test::new();
    test.answer(Answer::Join(joined("me")), None);
    assert_eq!(test.asks(), Request::Count(topics(&["t"])));
    test.answer(Answer::Count(BTreeMap::from([(Arc::from("t"), 3)])), None);
    let Request::Sync(request) = test.asks() else { panic!() };
    let expected = [("me", &[0, 1][..]), ("other", &[2][..])];
    let assignments: Vec<_> = request.assignments.iter().map(|it| (&*it.member_id, it.assignment.clone())).collect();
    assert_eq!(assignments, expected.map(|(id, indexes)| (id, encode_assignment(&partitions(indexes)))));

    let mut test = Test::new();
    test.answer(Answer::Join(joined("other")), None);
    let Request::Sync(request) = test.asks() else { panic!() };
    assert_eq!((request.generation_id, request.assignments.len()), (7, 0));
}

#[test]
fn a_rebalance_waits_for_the_application_and_its_last_commit() {
    let mut test = Test::stable("other");
    assert_eq!(test.waits(), Duration::from_secs(3));
    test.asks_to("heartbeat");
    test.answer(heartbeat(ErrorCode::RebalanceInProgress), Some(GroupEvent::Rebalancing));
    assert_eq!(test.waits(), Duration::from_secs(3), "it keeps its place while the application finishes");
    test.asks_to("heartbeat");
    test.answer(heartbeat(ErrorCode::RebalanceInProgress), None);
    test.member.release(at(5));
    let Request::Commit(commit) = test.asks() else { panic!() };
    assert_eq!((commit.generation_id_or_member_epoch, &*commit.member_id), (7, "me"));
    assert_eq!(commit.topics[0].partitions[0].committed_offset, 5);
    test.answer(committed(ErrorCode::None), None);
    test.asks_to("join");
}

#[test]
fn a_member_that_was_removed_joins_anew_and_commits_nothing() {
    let mut test = Test::stable("other");
    test.waits();
    test.asks_to("heartbeat");
    test.answer(heartbeat(ErrorCode::UnknownMemberId), Some(GroupEvent::Lost));
    test.member.commit(at(5));
    test.waits();
    let Request::Join(request) = test.asks() else { panic!() };
    assert_eq!(&*request.member_id, "");
}

#[test]
fn a_refused_commit_means_that_the_partitions_are_lost() {
    let mut test = Test::stable("other");
    test.member.commit(at(5));
    test.asks_to("commit");
    test.answer(committed(ErrorCode::IllegalGeneration), Some(GroupEvent::Lost));
    test.waits();
    let Request::Join(request) = test.asks() else { panic!() };
    assert_eq!(&*request.member_id, "me", "the id is still good");
}

#[test]
fn other_topics_begin_a_rebalance() {
    let mut test = Test::stable("other");
    test.member.subscribe(topics(&["t"]));
    test.waits();
    test.member.subscribe(topics(&["t", "u"]));
    assert_eq!(test.member.next(test.now), Next::Tell(GroupEvent::Rebalancing));
}

#[test]
fn the_leader_rejoins_when_a_topic_gets_partitions() {
    let mut test = Test::stable("me");
    let counted = |count| Answer::Count(BTreeMap::from([(Arc::from("t"), count)]));
    for event in [None, Some(GroupEvent::Rebalancing)] {
        loop {
            match test.member.next(test.now) {
                Next::Wait(until) => test.now = until,
                Next::Ask(Request::Heartbeat(_)) => test.answer(heartbeat(ErrorCode::None), None),
                next => break assert_eq!(next, Next::Ask(Request::Count(topics(&["t"])))),
            }
        }
        test.answer(counted(if event.is_none() { 2 } else { 3 }), event);
    }
}

#[test]
fn a_member_commits_before_it_leaves() {
    let mut test = Test::stable("other");
    assert!(test.member.leave(at(9)));
    test.asks_to("commit");
    assert!(!test.member.leave(at(9)), "the commit is on its way");
    test.answer(committed(ErrorCode::None), None);
    test.asks_to("leave");
    test.answer(Answer::Leave, Some(GroupEvent::Left));
    let mut stranger = Test::new();
    stranger.member.leave(at(9));
    assert_eq!(stranger.member.next(stranger.now), Next::Tell(GroupEvent::Left));
}

#[test]
fn what_does_not_pass_by_itself_is_an_error() {
    let refused = |code: ErrorCode| Answer::Join(JoinGroupResponse::default().with_error_code(code.code()));
    let mut test = Test::new();
    let now = test.now;
    for code in [ErrorCode::GroupAuthorizationFailed, ErrorCode::InconsistentGroupProtocol] {
        assert_eq!(test.member.on_answer(now, refused(code)), Err(code));
    }
    let unknown = joined("other").with_protocol_name(Some(text("sticky")));
    assert_eq!(test.member.on_answer(now, Answer::Join(unknown)), Err(ErrorCode::InconsistentGroupProtocol));
}
