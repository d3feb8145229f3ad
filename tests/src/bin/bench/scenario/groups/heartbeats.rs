//! Many stable groups of three members, of each protocol: memory for a group, and CPU for the heartbeats.

use std::io;

use bytes::Bytes;
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::{
    ConsumerGroupHeartbeatRequest, GroupId, HeartbeatRequest, JoinGroupRequest, SyncGroupRequest,
};
use weir_protocol::error_code::ErrorCode;
use weir_tests::member::{self, Member, TOPIC, text, until_served};
use weir_tests::wire::{self, Wire};

use crate::loops::{self, Loop};
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::subject::Subject;

const MEMBERS: usize = 3;
const PARTITIONS: usize = 6;
/// Groups form at once, and no session ends while the others form.
const SETTINGS: [&str; 4] = [
    "group.initial.rebalance.delay.ms=0",
    "group.consumer.assignment.interval.ms=0",
    "group.consumer.session.timeout.ms=1800000",
    "group.consumer.max.session.timeout.ms=1800000",
];
const SESSION_MS: i32 = 1_800_000;
const JOIN: i16 = 7;
const SYNC: i16 = 4;
const HEARTBEAT: i16 = 4;

/// One of the two protocols.
struct Protocol {
    /// Keys of the figures.
    memory: &'static str,
    cpu: &'static str,
    /// The default of Kafka's clients, or of its brokers.
    interval_seconds: u64,
    /// Forms a group over a connection for each member, and returns the members' heartbeats.
    form: fn(&mut [Wire; MEMBERS], &str) -> io::Result<Heartbeats>,
    error_code: fn(Vec<u8>) -> io::Result<i16>,
}

/// The encoded request of each member.
type Heartbeats = Vec<Vec<u8>>;

const PROTOCOLS: [Protocol; 2] = [
    Protocol {
        memory: "groups.classic.memory",
        cpu: "groups.classic.cpu",
        interval_seconds: 3,
        form: form_classic,
        error_code: |answer| Ok(wire::decode::<HeartbeatRequest>(answer, HEARTBEAT)?.1.error_code),
    },
    Protocol {
        memory: "groups.consumer.memory",
        cpu: "groups.consumer.cpu",
        interval_seconds: 5,
        form: form_consumer,
        error_code: |answer| Ok(wire::decode::<ConsumerGroupHeartbeatRequest>(answer, member::HEARTBEAT)?.1.error_code),
    },
];

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let groups = bench.options.groups();
    for protocol in PROTOCOLS {
        let mut subject = Subject::start(measured, bench.work_dir, &SETTINGS)?;
        subject.create_topic(TOPIC, PARTITIONS as u32, &[])?;
        let mut wires = [subject.wire()?, subject.wire()?, subject.wire()?];
        member::coordinator(&mut wires[0], "first")?;
        (protocol.form)(&mut wires, "first")?;
        let before = subject.resident_bytes()?;
        let formed = (0..groups).map(|group| (protocol.form)(&mut wires, &format!("application-{group}")));
        let heartbeats = formed.collect::<io::Result<Vec<_>>>()?.concat();
        // The resident size of a JVM is that of its heap, whatever lies in it.
        if measured == Measured::Weir {
            sheet.add(protocol.memory, measured, (subject.resident_bytes()? - before) / f64::from(groups) / 1024.0);
        }
        let (per_second, seconds) = (heartbeats.len() as u64 / protocol.interval_seconds, bench.options.seconds());
        let check = |answer| match (protocol.error_code)(answer)? {
            0 => Ok(()),
            code => Err(io::Error::other(format!("a heartbeat was refused with error {code}"))),
        };
        for _ in 0..bench.options.repeat() {
            let run = loops::drive_heartbeats(
                (&subject.bootstrap(), subject.pid()),
                &heartbeats,
                (per_second, seconds),
                check,
            )?;
            sheet.add(protocol.cpu, measured, run.cpu_seconds * 100.0 / run.seconds);
            if measured == Measured::Weir {
                let run = loops::run(Loop::Answer { per_second, seconds }, bench.work_dir)?;
                sheet.add(protocol.cpu, Measured::Loop, run.cpu_seconds * 100.0 / run.seconds);
            }
        }
        subject.discard()?;
    }
    if measured == Measured::Weir {
        sheet.note(format!("Heartbeats are those of {groups} groups."));
    }
    Ok(())
}

fn form_consumer([wire, ..]: &mut [Wire; MEMBERS], group: &str) -> io::Result<Vec<Vec<u8>>> {
    let mut members = [(); MEMBERS].map(|()| Member::new(group));
    while members.iter().any(|member| member.owned.len() != PARTITIONS / MEMBERS) {
        members.iter_mut().try_for_each(|member| member.beat(wire))?;
    }
    members.iter().map(|member| Ok(wire::encode(&member.brief, member::HEARTBEAT, 0)?.to_vec())).collect()
}

fn form_classic(wires: &mut [Wire; MEMBERS], group: &str) -> io::Result<Vec<Vec<u8>>> {
    // Version 0 of a subscription to the topic, and bytes of the size of an assignment of two partitions.
    let subscription = [&[0, 0, 0, 0, 0, 1, 0, TOPIC.len() as u8], TOPIC.as_bytes(), &[0xff; 4]].concat();
    let assignment = Bytes::from(vec![0; subscription.len() + 12]);
    let protocol = JoinGroupRequestProtocol::default().with_name(text("range")).with_metadata(subscription.into());
    let group = GroupId(text(group));
    let join = JoinGroupRequest::default()
        .with_group_id(group.clone())
        .with_session_timeout_ms(SESSION_MS)
        .with_rebalance_timeout_ms(SESSION_MS)
        .with_protocol_type(text("consumer"))
        .with_protocols(vec![protocol]);
    let [leader, others @ ..] = wires;
    let mut new_id = |_| {
        let is_refusal = |code: i16| if code == ErrorCode::MemberIdRequired.code() { 0 } else { code };
        until_served(|| leader.call(&join, JOIN).map(|answer| (is_refusal(answer.error_code), answer.member_id)))
    };
    let ids = (0..MEMBERS).map(&mut new_id).collect::<io::Result<Vec<_>>>()?;
    let join_as = |member: usize| join.clone().with_member_id(ids[member].clone());
    let mut joined = leader.call(&join_as(0), JOIN)?;
    others.iter_mut().zip(1..).try_for_each(|(wire, member)| wire.send(&join_as(member), JOIN).map(drop))?;
    while joined.members.len() < MEMBERS {
        joined = until_served(|| leader.call(&join_as(0), JOIN).map(|answer| (answer.error_code, answer)))?;
    }
    others.iter_mut().try_for_each(|wire| wire.read_answer().map(drop))?;

    let give = |id: &_| {
        SyncGroupRequestAssignment::default().with_member_id(Clone::clone(id)).with_assignment(assignment.clone())
    };
    let sync = SyncGroupRequest::default().with_group_id(group.clone()).with_generation_id(joined.generation_id);
    let sync = sync.with_assignments(ids.iter().map(give).collect());
    let heartbeat = HeartbeatRequest::default().with_group_id(group).with_generation_id(joined.generation_id);
    let synced = ids.iter().map(|id| {
        until_served(|| leader.call(&sync.clone().with_member_id(id.clone()), SYNC).map(|it| (it.error_code, ())))?;
        Ok(wire::encode(&heartbeat.clone().with_member_id(id.clone()), HEARTBEAT, 0)?.to_vec())
    });
    synced.collect()
}
