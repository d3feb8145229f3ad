//! A broker with 100,000 ACLs and with quotas that are never reached, in turn with one that has neither: the memory of
//! the ACLs, the time of one decision, and the CPU time of producing and consuming.

use std::io::{self, Write};

use kafka_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{AlterClientQuotasRequest, CreateAclsRequest, MetadataRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use weir_protocol::acl::{Operation, PatternType, Permission, ResourceType};
use weir_tests::wire::encode;

use crate::load::{self, PARTITIONS, VALUE_BYTES, Work};
use crate::memory;
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::subject::Subject;

const ACLS: usize = 100_000;
const ACLS_PER_REQUEST: usize = 1000;
/// Topics in each Metadata request that times decisions, and the number of these requests.
const TOPICS: usize = 100;
const REQUESTS: usize = 20_000;
const AUTHORISER: [&str; 2] = [
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    // No ACL concerns the cluster or a group.
    "allow.everyone.if.no.acl.found=true",
];

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let mut open = Subject::start(measured, bench.work_dir, &[])?;
    let mut guarded = Subject::start(measured, bench.work_dir, &AUTHORISER)?;
    let before = guarded.resident_bytes()?;
    create_acls(&guarded)?;
    sheet.add("acls.memory", measured, (guarded.resident_bytes()? - before) / 1e6);
    set_quotas(&guarded)?;
    let bytes = bench.options.throughput_bytes() / VALUE_BYTES as u64 * VALUE_BYTES as u64;
    for round in 0..bench.options.repeat() {
        let extra_seconds = time_metadata(&mut guarded)? - time_metadata(&mut open)?;
        sheet.add("acls.decision", measured, extra_seconds * 1e6 / (TOPICS * REQUESTS) as f64);
        for (subject, side) in [(&mut open, "off"), (&mut guarded, "on")] {
            let topic = format!("team-{round}-data");
            subject.create_topic(&topic, PARTITIONS, &[])?;
            memory::make_ready(bytes);
            let produce = Work::Produce { topic: topic.clone(), partitions: PARTITIONS, batch_bytes: 16 << 10, bytes };
            sheet.add(
                &format!("acls.{side}.produce"),
                measured,
                load::run(&subject.load(produce))?.cpu_seconds_per_gb(),
            );
            let consume = Work::Consume { topic, partitions: PARTITIONS, bytes, passes: 5 };
            sheet.add(
                &format!("acls.{side}.consume"),
                measured,
                load::run(&subject.load(consume))?.cpu_seconds_per_gb(),
            );
        }
    }
    open.discard()?;
    guarded.discard()
}

/// Each of many teams has a prefix and a topic. The benchmark's own client has one ACL among them.
fn create_acls(subject: &Subject) -> io::Result<()> {
    let acl = |number: usize| {
        let (pattern, name, user) = match (number, number / 2) {
            (0, _) => (PatternType::Prefixed, "team-".to_owned(), "ANONYMOUS".to_owned()),
            (_, team) if number.is_multiple_of(2) => {
                (PatternType::Prefixed, format!("team-{team}-"), format!("service-{team}"))
            }
            (_, team) => (PatternType::Literal, format!("team-{team}-orders"), format!("service-{team}")),
        };
        AclCreation::default()
            .with_resource_type(ResourceType::Topic.code())
            .with_resource_name(StrBytes::from_string(name))
            .with_resource_pattern_type(pattern.code())
            .with_principal(StrBytes::from_string(format!("User:{user}")))
            .with_host("*".into())
            .with_operation(Operation::All.code())
            .with_permission_type(Permission::Allow.code())
    };
    let mut wire = subject.wire()?;
    for first in (0..ACLS).step_by(ACLS_PER_REQUEST) {
        let request = CreateAclsRequest::default().with_creations((first..first + ACLS_PER_REQUEST).map(acl).collect());
        if let Some(refused) = wire.call(&request, 3)?.results.iter().find(|result| result.error_code != 0) {
            return Err(io::Error::other(format!("CreateAcls: {refused:?}")));
        }
    }
    Ok(())
}

fn set_quotas(subject: &Subject) -> io::Result<()> {
    let quotas = [("producer_byte_rate", 1e12), ("consumer_byte_rate", 1e12), ("request_percentage", 1e6)];
    let entry = EntryData::default()
        .with_entity(vec![EntityData::default().with_entity_type("user".into()).with_entity_name(None)])
        .with_ops(quotas.map(|(key, value)| OpData::default().with_key(key.into()).with_value(value)).into());
    let response = subject.wire()?.call(&AlterClientQuotasRequest::default().with_entries(vec![entry]), 1)?;
    match response.entries.iter().find(|entry| entry.error_code != 0) {
        Some(refused) => Err(io::Error::other(format!("AlterClientQuotas: {refused:?}"))),
        None => Ok(()),
    }
}

/// The broker's CPU time for requests that need one decision for each topic, and little else.
fn time_metadata(subject: &mut Subject) -> io::Result<f64> {
    let name = |team| TopicName(StrBytes::from_string(format!("team-{}-orders", team * 499)));
    let topics = (0..TOPICS).map(|team| MetadataRequestTopic::default().with_name(Some(name(team))));
    let request = MetadataRequest::default().with_topics(Some(topics.collect())).with_allow_auto_topic_creation(false);
    let (frame, mut wire, before) = (encode(&request, 9, 0)?, subject.wire()?, subject.cpu_seconds()?);
    for _ in 0..REQUESTS {
        wire.stream().write_all(&frame)?;
        wire.read_answer()?;
    }
    Ok(subject.cpu_seconds()? - before)
}
