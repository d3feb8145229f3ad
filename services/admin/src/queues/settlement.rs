//! Changes a share partition at its leader, whose live state has what the stored one may still lack.

use weir_client::{Admin, Client, ClientError, CommittedOffsets};
use weir_private::numbers::SETTLEMENT_TAG;
use weir_private::settlement::{Settled, Settlement};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::messages::share_acknowledge_request::{AcknowledgePartition, AcknowledgeTopic};
use weir_protocol::messages::{ApiKey, GroupId, ShareAcknowledgeRequest, StrBytes};
use weir_protocol::share::OPENING_EPOCH;

use super::share_offsets::share_offsets;
use crate::failure::Failed;

/// Applies a settlement in a partition in which the group has a state. `None` if the leader is Kafka.
pub(super) async fn settle(
    client: &Client,
    group: &str,
    partition: &TopicPartition,
    settlement: &Settlement,
) -> Result<Option<Settled>, ClientError> {
    let attempt = |_| async {
        let (leader, _) = client.leader(partition).await?;
        ask(client, leader, group, partition, settlement).await.inspect_err(|_| client.invalidate(&partition.topic))
    };
    client.retry(attempt).await
}

async fn ask(
    client: &Client,
    leader: BrokerId,
    group: &str,
    partition: &TopicPartition,
    settlement: &Settlement,
) -> Result<Option<Settled>, ClientError> {
    let topic_id = client.metadata().topics.get(&partition.topic).and_then(|topic| topic.id).unwrap_or_default();
    let partitions = vec![AcknowledgePartition::default().with_partition_index(partition.partition.get())];
    // Kafka refuses this epoch, and changes nothing.
    let request = ShareAcknowledgeRequest::default()
        .with_group_id(Some(GroupId(StrBytes::from_string(group.to_owned()))))
        .with_member_id(Some(StrBytes::from_static_str("settlement")))
        .with_share_session_epoch(OPENING_EPOCH)
        .with_topics(vec![AcknowledgeTopic::default().with_topic_id(topic_id).with_partitions(partitions)])
        .with_unknown_tagged_field(SETTLEMENT_TAG, settlement.encode());
    let connection = client.connection(leader).await?;
    let response = connection.ask(&request).await?;
    let Some(field) = response.unknown_tagged_fields.get(&SETTLEMENT_TAG) else { return Ok(None) };
    let address = connection.address().clone();
    let api = ApiKey::ShareAcknowledge;
    match ErrorCode::from_code(response.error_code) {
        ErrorCode::None => {
            let missing = |_| ClientError::Missing { address, api, subject: partition.to_string() };
            Settled::decode(field).map(Some).map_err(missing)
        }
        code => {
            let is_of_group = code == ErrorCode::GroupAuthorizationFailed;
            let subject = if is_of_group { format!("group {group}") } else { partition.to_string() };
            let message = response.error_message.map(|message| message.to_string());
            Err(ClientError::Refused { address, api, subject, code, message })
        }
    }
}

/// Finishes all records of a group before `ends`, while its members work on. Later records keep their state.
pub async fn purge(admin: &Admin, group: &str, ends: &CommittedOffsets) -> Result<(), Failed> {
    let failed = |error: ClientError| Failed::new(format!("move the start of group {group}"), error);
    let states = share_offsets(admin, group).await?;
    let start_of = |partition: &TopicPartition| states.get(partition).and_then(|it| it.start_offset);
    let at_leaders = ends.iter().filter(|(partition, _)| start_of(partition).is_some()).map(|(partition, end)| {
        let settlement = Settlement::Purge(*end);
        async move { (partition, settle(admin.client(), group, partition, &settlement).await) }
    });
    let mut rest = ends.clone();
    for (partition, settled) in futures_util::future::join_all(at_leaders).await {
        if settled.map_err(failed)?.is_some() {
            rest.remove(partition);
        }
    }
    if rest.is_empty() {
        return Ok(());
    }
    // Members may have passed an end since the caller has found it.
    rest.iter_mut().for_each(|(partition, end)| *end = start_of(partition).unwrap_or(0).max(*end));
    let answers = admin.force_share_offsets(group, &rest).await.map_err(failed)?;
    answers.into_iter().try_for_each(|(_, answer)| answer).map_err(failed)
}
