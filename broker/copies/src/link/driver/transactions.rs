//! The check that no transaction of this cluster depends on records that a rewind or a resync drops.

use std::collections::BTreeMap;

use weir_client::{Admin, Client, ClientError};
use weir_coordinator::CONSUMER_OFFSETS;
use weir_private::Refused;
use weir_protocol::ids::{Offset, TopicPartition};

use super::describe::quoted;
use crate::link::refused;

/// The number of offsets, over all groups, that one OffsetFetch asks for.
const MAX_OFFSETS_PER_REQUEST: usize = 10_000;

/// Fails if a transaction is open in one of these partitions: its commit would succeed after its records were dropped.
pub(super) async fn refuse_open_transactions(
    here: &Client,
    ends: &BTreeMap<TopicPartition, Offset>,
) -> Result<(), Refused> {
    if ends.is_empty() {
        return Ok(());
    }
    let admin = Admin::new(here.clone());
    let unfinished = admin.list_transactions(false).await.map_err(unread)?;
    // In the other states the outcome is decided.
    for transaction in unfinished.iter().filter(|it| it.state == "Ongoing") {
        if let Some(partition) = transaction.partitions.iter().find(|it| ends.contains_key(*it)) {
            let id = quoted(&transaction.id);
            return Err(refused(format!(
                "transaction {id} is still open in {partition} here: end it first, or run `weir transaction abort {id}`"
            )));
        }
    }
    if unfinished.iter().flat_map(|it| &it.partitions).any(|it| *it.topic == *CONSUMER_OFFSETS.name) {
        refuse_pending_offsets(&admin, ends).await?;
    }
    Ok(())
}

/// Fails if a transaction has offsets for one of these partitions: its commit would make the group skip the source's records.
async fn refuse_pending_offsets(admin: &Admin, ends: &BTreeMap<TopicPartition, Offset>) -> Result<(), Refused> {
    let listed = admin.list_groups().await.map_err(unread)?;
    let names = Vec::from_iter(listed.keys().map(String::as_str).filter(|name| !name.starts_with("__")));
    let partitions = ends.keys().cloned().collect();
    for some in names.chunks(MAX_OFFSETS_PER_REQUEST.div_ceil(ends.len())) {
        for (name, is_pending) in admin.have_pending_offsets(some, &partitions).await {
            if is_pending.map_err(unread)? {
                return Err(refused(format!(
                    "an open transaction here has offsets of group {} in these topics: end it first, or find it with \
                     `weir transaction list` and abort it",
                    quoted(&name)
                )));
            }
        }
    }
    Ok(())
}

fn unread(error: ClientError) -> Refused {
    refused(format!("this cluster does not report its open transactions ({error}): see `weir health`"))
}
