//! Tests of the calls between members: round trips, damaged bytes, and the bytes that released versions send.

use openraft::EntryPayload;
use openraft::raft::{AppendEntriesRequest, TransferLeaderError, TransferLeaderRequest, VoteRequest, VoteResponse};
use openraft::vote::RaftLeaderId;
use weir_controller::hand_over::{Notice, Step};
use weir_protocol::ids::{LeaderEpoch, PartitionIndex};

use super::*;
use crate::disk::entry_batch::log_id;
use crate::disk::snapshot_file::SnapshotId;
use crate::peers::transport::PeerAddress;
use crate::raft::types::{Change, ControllerEndpoint, Entry, LeaderId, Vote};

fn vote(term: u64) -> Vote {
    Vote { leader_id: LeaderId::new(term, RaftNodeId::from((1, 0xa))), committed: true }
}

fn header() -> RequestHeader {
    RequestHeader {
        cluster_id: Some("c".into()),
        sender: RaftNodeId::from((1, 0xa)),
        incarnation: Uuid::from_u128(0xf),
        target: Some(RaftNodeId::from((2, 0xb))),
    }
}

fn responder() -> Responder {
    Responder { id: RaftNodeId::from((2, 0xb)), incarnation: Uuid::from_u128(0xe) }
}

fn leader() -> PeerAddress {
    let endpoint = ControllerEndpoint { listener: "C".into(), host: "h".into(), port: 9093 };
    PeerAddress { id: Some(RaftNodeId::from((1, 0xa))), endpoints: vec![endpoint] }
}

fn append() -> AppendEntries {
    let change = Entry { log_id: log_id(3, 8), payload: EntryPayload::Normal(Change(Bytes::from_static(b"change"))) };
    let blank = Entry { log_id: log_id(3, 9), payload: EntryPayload::Blank };
    AppendEntries(AppendEntriesRequest {
        vote: vote(3),
        prev_log_id: Some(log_id(2, 7)),
        entries: vec![change, blank],
        leader_commit: Some(log_id(2, 7)),
    })
}

/// Checks that a request and its answers survive the round trip, that every truncation of them is refused, and a
/// request with a trailing byte too.
fn check<R: Rpc>(request: &R, answers: &[R::Answer])
where
    R::Answer: PartialEq + std::fmt::Debug,
{
    let bytes = encode_request(&header(), request).unwrap();
    let decode = |mut bytes: Bytes| -> Result<(RequestHeader, R), RpcDecodeError> {
        let header = RequestHeader::decode(&mut bytes)?;
        Ok((header, decode_body::<R>(bytes)?))
    };
    let (read, again) = decode(bytes.clone()).unwrap();
    assert_eq!(read, header());
    // An entry contains the time at which it was encoded, so only the lengths are compared.
    assert_eq!(encode_request(&read, &again).unwrap().len(), bytes.len());
    for end in 0..bytes.len() {
        assert!(decode(bytes.slice(..end)).is_err(), "request cut at {end}");
    }
    let longer = [&bytes[..], &[0]].concat();
    assert!(decode(longer.into()).is_err());
    for answer in answers {
        let bytes = encode_answer::<R>(&responder(), answer);
        let (from, read) = decode_answer::<R>(bytes.clone()).unwrap();
        assert_eq!((from, read.as_ref()), (responder(), Ok(answer)));
        for end in 0..bytes.len() {
            assert!(decode_answer::<R>(bytes.slice(..end)).is_err(), "answer cut at {end}");
        }
    }
}

#[test]
fn every_call_survives_the_round_trip_and_no_cut_of_one_is_a_call() {
    check(
        &append(),
        &[
            AppendAnswer::Accepted,
            AppendAnswer::AcceptedUpTo(Some(log_id(3, 8))),
            AppendAnswer::Conflict,
            AppendAnswer::HigherVote(vote(4)),
        ],
    );
    let request = || VoteRequest::new(vote(3), Some(log_id(2, 7)));
    let answer = || VoteResponse { vote: vote(3), last_log_id: None, vote_granted: true };
    check(&RequestVote::with(request()), &[answer()]);
    check(&PreVote::with(request()), &[answer()]);
    let transfer = TransferLeaderRequest::new(vote(3), RaftNodeId::from((2, 0xb)), Some(log_id(2, 7)));
    check(
        &TransferLeader(transfer),
        &[
            Ok(()),
            Err(TransferLeaderError::VoteChanged { expected: vote(3), actual: vote(4) }),
            Err(TransferLeaderError::LogNotFlushed { expected: Some(log_id(2, 7)), actual: None }),
        ],
    );
    let id = SnapshotId { end_offset: 42, epoch: 3 };
    let chunk = SnapshotChunk { vote: vote(3), id, size: 9, position: 4, bytes: Bytes::from_static(b"part") };
    check(&chunk, &[SnapshotChunkAnswer { vote: vote(3), next_position: 8 }]);
    let known = ProbeAnswer {
        cluster_id: Some("c".into()),
        blank: false,
        may_vote: true,
        configured: "1,2,3".into(),
        leader: Some(leader()),
    };
    let blank = ProbeAnswer { cluster_id: None, blank: true, leader: None, ..known.clone() };
    check(&Probe, &[known, blank]);
    let denied = JoinAnswer::Denied("no".into());
    let answers = [JoinAnswer::Joined, JoinAnswer::Pending, JoinAnswer::NotLeader(Some(leader())), denied];
    check(&Join { endpoints: leader().endpoints, to_vote: true }, &answers);
    let supported = [("group.version".into(), (0, 1)), ("metadata.version".into(), (7, 27))];
    check(&Features, &[supported.into(), [].into()]);
    for step in [Step::Finish, Step::Drain, Step::Resume, Step::Settle, Step::End] {
        check(&hand_over(step), &[true, false]);
    }
}

fn hand_over(step: Step) -> HandOver {
    let notice = Notice { topic_id: Uuid::from_u128(9), partition: PartitionIndex(4), leader_epoch: LeaderEpoch(5) };
    HandOver { step, notices: vec![notice] }
}

fn node_bytes(id: u8, directory: u8) -> Vec<u8> {
    [&[0, 0, 0, id][..], &[0; 15], &[directory]].concat()
}

fn int64(value: u8) -> Vec<u8> {
    u64::from(value).to_be_bytes().to_vec()
}

/// The bytes of `vote(term)`.
fn vote_bytes(term: u8) -> Vec<u8> {
    [&int64(term)[..], &node_bytes(1, 0xa), &[1]].concat()
}

fn log_id_bytes(term: u8, index: u8) -> Vec<u8> {
    [&[1][..], &int64(term), &int64(index)].concat()
}

const NO_LOG_ID: [u8; 17] = [0; 17];

/// The endpoints of `leader()`.
const ENDPOINTS: &[u8] = b"\0\0\0\x01\0\0\0\x01C\0\0\0\x01h\x23\x85";

/// Checks the bytes of a request: `header()`, then `body`.
#[track_caller]
fn check_request_bytes<R: Rpc>(request: &R, body: &[&[u8]]) {
    let header_bytes = [&b"\0\0\0\0\0\x01c"[..], &node_bytes(1, 0xa), &[0; 15], &[0xf, 1], &node_bytes(2, 0xb)];
    assert_eq!(encode_request(&header(), request).unwrap(), [header_bytes.concat(), body.concat()].concat());
}

/// Checks the bytes of an answer: `responder()`, then `body`.
#[track_caller]
fn check_answer_bytes<R: Rpc>(answer: R::Answer, body: &[&[u8]]) {
    let golden = [&[0, 0, 0, 0][..], &node_bytes(2, 0xb), &[0; 15], &[0xe], &body.concat()].concat();
    assert_eq!(encode_answer::<R>(&responder(), &answer), golden);
}

#[test]
fn the_numbers_of_the_calls_never_change() {
    let kinds = [
        AppendEntries::KIND,
        RequestVote::KIND,
        PreVote::KIND,
        SnapshotChunk::KIND,
        TransferLeader::KIND,
        Probe::KIND,
        Join::KIND,
        Features::KIND,
        HandOver::KIND,
    ];
    assert_eq!(kinds.map(|kind| kind as i16), [0, 1, 2, 3, 4, 5, 6, 7, 8]);
}

#[test]
fn the_bytes_of_a_vote_never_change() {
    let mut request = VoteRequest::new(vote(3), Some(log_id(2, 7)));
    check_request_bytes(&RequestVote::with(request.clone()), &[&vote_bytes(3), &log_id_bytes(2, 7), &[0]]);
    check_request_bytes(&PreVote::with(request.clone()), &[&vote_bytes(3), &log_id_bytes(2, 7), &[0]]);
    request.leadership_transfer_from = Some(vote(2));
    check_request_bytes(&RequestVote::with(request), &[&vote_bytes(3), &log_id_bytes(2, 7), &[1]]);
    let granted = VoteResponse { vote: vote(3), last_log_id: None, vote_granted: true };
    check_answer_bytes::<RequestVote>(granted, &[&vote_bytes(3), &NO_LOG_ID, &[1]]);
}

/// The bytes of the entries themselves are pinned in `entry_batch`.
#[test]
fn the_bytes_of_an_append_never_change() {
    let heartbeat = AppendEntriesRequest { entries: Vec::new(), leader_commit: Some(log_id(2, 5)), ..append().0 };
    let body = [&vote_bytes(3)[..], &log_id_bytes(2, 7), &log_id_bytes(2, 5), &[0; 4]];
    check_request_bytes(&AppendEntries(heartbeat), &body);
    check_answer_bytes::<AppendEntries>(AppendAnswer::Accepted, &[&[0]]);
    check_answer_bytes::<AppendEntries>(AppendAnswer::Conflict, &[&[2]]);
    check_answer_bytes::<AppendEntries>(AppendAnswer::HigherVote(vote(4)), &[&[3], &vote_bytes(4)]);
}

#[test]
fn the_bytes_of_a_hand_over_never_change() {
    let request = TransferLeaderRequest::new(vote(3), RaftNodeId::from((2, 0xb)), Some(log_id(2, 7)));
    check_request_bytes(&TransferLeader(request), &[&vote_bytes(3), &node_bytes(2, 0xb), &log_id_bytes(2, 7)]);
    check_answer_bytes::<TransferLeader>(Ok(()), &[&[0]]);
    let changed = TransferLeaderError::VoteChanged { expected: vote(3), actual: vote(4) };
    check_answer_bytes::<TransferLeader>(Err(changed), &[&[1], &vote_bytes(3), &vote_bytes(4)]);
    let behind = TransferLeaderError::LogNotFlushed { expected: Some(log_id(2, 7)), actual: None };
    check_answer_bytes::<TransferLeader>(Err(behind), &[&[2], &log_id_bytes(2, 7), &NO_LOG_ID]);
}

#[test]
fn the_bytes_of_a_part_of_a_snapshot_never_change() {
    let id = SnapshotId { end_offset: 42, epoch: 3 };
    let chunk = SnapshotChunk { vote: vote(3), id, size: 9, position: 4, bytes: Bytes::from_static(b"part") };
    check_request_bytes(&chunk, &[&vote_bytes(3), &int64(42), &int64(3), &int64(9), &int64(4), b"\0\0\0\x04part"]);
    let answer = SnapshotChunkAnswer { vote: vote(3), next_position: 8 };
    check_answer_bytes::<SnapshotChunk>(answer, &[&vote_bytes(3), &int64(8)]);
}

#[test]
fn the_bytes_of_probes_joins_and_features_never_change() {
    let leader_bytes = [&[1][..], &node_bytes(1, 0xa), ENDPOINTS].concat();
    check_request_bytes(&Probe, &[]);
    let (cluster_id, configured) = (Some("c".into()), "1,2".into());
    let known = ProbeAnswer { cluster_id, blank: false, may_vote: true, configured, leader: Some(leader()) };
    check_answer_bytes::<Probe>(known, &[b"\0\0\0\x01c", &[0, 1], b"\0\0\0\x031,2", &leader_bytes]);

    check_request_bytes(&Join { endpoints: leader().endpoints, to_vote: true }, &[ENDPOINTS, &[1]]);
    check_answer_bytes::<Join>(JoinAnswer::Joined, &[&[0]]);
    check_answer_bytes::<Join>(JoinAnswer::Pending, &[&[1]]);
    check_answer_bytes::<Join>(JoinAnswer::NotLeader(Some(leader())), &[&[2], &leader_bytes]);
    check_answer_bytes::<Join>(JoinAnswer::Denied("no".into()), &[&[3], b"\0\0\0\x02no"]);

    check_request_bytes(&Features, &[]);
    check_answer_bytes::<Features>([("f".into(), (7, 27))].into(), &[&[0, 0, 0, 1], b"\0\0\0\x01f", &[0, 7, 0, 27]]);

    let notice = [&[0; 15][..], &[9], &[0, 0, 0, 4], &[0, 0, 0, 5]].concat();
    check_request_bytes(&hand_over(Step::Settle), &[&[3], &[0, 0, 0, 1], &notice]);
}

#[test]
fn every_refusal_survives_the_round_trip() {
    for refusal in [
        PeerRefusal::Unreadable("a".into()),
        PeerRefusal::ForeignCluster("b".into()),
        PeerRefusal::NotThisNode("c".into()),
        PeerRefusal::SecondIncarnation("d".into()),
        PeerRefusal::Unavailable("e".into()),
    ] {
        let bytes = encode_refusal(&responder(), &refusal);
        assert_eq!(decode_answer::<Probe>(bytes).unwrap(), (responder(), Err(refusal)));
    }
}

#[test]
fn a_flipped_byte_never_panics_and_never_passes_for_an_entry() {
    let bytes = encode_request(&header(), &append()).unwrap();
    for at in 0..bytes.len() {
        for flip in [1, 0x80, 0xff] {
            let mut damaged = bytes.to_vec();
            damaged[at] ^= flip;
            let mut damaged = Bytes::from(damaged);
            let Ok(_) = RequestHeader::decode(&mut damaged) else { continue };
            if let Ok(AppendEntries(read)) = decode_body::<AppendEntries>(damaged) {
                for (read, sent) in read.entries.iter().zip(append().0.entries) {
                    assert_eq!(read.payload, sent.payload, "byte {at}");
                }
            }
        }
    }
}

#[test]
fn entries_that_do_not_follow_one_another_are_refused() {
    let mut request = append();
    request.0.entries.swap(0, 1);
    let bytes = encode_request(&header(), &request).unwrap();
    let mut body = bytes;
    RequestHeader::decode(&mut body).unwrap();
    assert!(matches!(decode_body::<AppendEntries>(body), Err(RpcDecodeError::Entry(_))));
}

#[test]
fn a_conflict_before_the_first_entry_is_no_answer() {
    let mut request = append();
    assert!(matches!(request.result(AppendAnswer::Conflict), Ok(Err(_))));
    request.0.prev_log_id = None;
    assert!(request.result(AppendAnswer::Conflict).is_err());
}

#[test]
fn a_transfer_overrides_only_the_lease_of_the_leader_that_began_it() {
    let leader = |term| Vote { committed: true, ..vote(term) };
    let request = VoteRequest { leadership_transfer_from: Some(leader(2)), ..VoteRequest::new(vote(3), None) };
    let from = |own| RequestVote::with(request.clone()).for_voter(own).leadership_transfer_from;
    assert_eq!([1, 2, 3].map(|term| from(leader(term))), [None, Some(leader(2)), None]);
    assert_eq!(RequestVote::with(VoteRequest::new(vote(3), None)).for_voter(leader(2)).leadership_transfer_from, None);
}
