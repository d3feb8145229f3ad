//! Reads the first unfinished records of a queue as a plain consumer, so it takes none.

use std::collections::BTreeSet;

use weir_client::{Admin, ConfigResource, Isolation};
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::Record;

use super::bookmark::Bookmark;
use super::dead_letters::{self, LetterError};
use super::letter::detached;
use super::reader::Reader;
use super::share_offsets::share_offsets;
use crate::setting::{self, settings};
use crate::topics::lookup::partitions_of;

/// The group's key that decides whether records of aborted transactions are jobs.
pub const ISOLATION_KEY: &str = "share.isolation.level";

/// The oldest of them, `max` at most.
pub async fn unfinished(admin: &Admin, queue: &str, max: usize) -> Result<Vec<(TopicPartition, Record)>, LetterError> {
    let settings = settings(admin, &ConfigResource::Group(queue.to_owned())).await?;
    let is_committed = setting::value(&settings, ISOLATION_KEY) == Some("read_committed");
    let isolation = if is_committed { Isolation::ReadCommitted } else { Isolation::ReadUncommitted };
    // The group has no offset in an added partition until a worker comes to it.
    let mut partitions = Vec::new();
    for topic in BTreeSet::from_iter(share_offsets(admin, queue).await?.into_keys().map(|it| it.topic)) {
        partitions.extend(partitions_of(admin, &topic).await?);
    }
    let finished = Bookmark::read(admin, queue).await?;
    let mut reader = Reader::new(admin, isolation, None);
    let mut found = Vec::new();
    for (partition, kept) in dead_letters::kept(admin, &partitions, isolation).await? {
        let mut next = kept.start;
        let mut taken = 0;
        while taken < max {
            next = finished.first_unsettled(&partition, next);
            let Some(record) = reader.first_in(&partition, next..kept.end).await? else { break };
            next = record.offset + 1;
            if !finished.is_settled(&partition, record.offset) {
                found.push((partition.clone(), detached(record)));
                taken += 1;
            }
        }
        found.sort_by_key(|(_, record)| record.timestamp);
        found.truncate(max);
    }
    Ok(found)
}
