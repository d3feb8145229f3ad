//! Starts searches within the listener's memory, and reads single records.

use std::time::Duration;

use tokio::sync::OwnedSemaphorePermit;
use tokio::time::timeout;
use weir_admin::log_position::{LogPosition, resolve};
use weir_admin::search::{Bound, Found, MAX_MEMORY_BYTES, Position, Query, Search, SearchError};
use weir_client::{Client, Isolation};
use weir_protocol::ids::TopicPartition;
use weir_services::web::Memory;

use crate::problem::Problem;
use crate::ui::Command;
use crate::visit::Visit;

/// The longest wait for a single record, which may be in the bucket.
const PATIENCE: Duration = Duration::from_secs(30);
/// The longest wait for the start or the end of a log, which only explain an absence.
const BOUND_PATIENCE: Duration = Duration::from_secs(2);

/// A search, whose memory is charged until it is dropped.
pub(super) struct Reading {
    pub(super) search: Search,
    _charge: OwnedSemaphorePermit,
}

impl Reading {
    pub(super) async fn start(
        client: &Client,
        memory: &Memory,
        query: Query,
        position: Option<&Position>,
    ) -> Result<Self, Problem> {
        Ok(Self { _charge: memory.charge(MAX_MEMORY_BYTES)?, search: Search::start(client, query, position).await? })
    }
}

/// The first record of a query. `None` means that there is none, never that its leader is missing.
pub(super) async fn first(visit: &Visit, query: Query) -> Result<Option<Found>, Problem> {
    let mut reading = Reading::start(visit.client(), &visit.memory, query, None).await?;
    let (found, coverage) = (reading.search.page(1, PATIENCE).await?.pop(), reading.search.coverage());
    let is_certain = coverage.is_complete() && coverage.partitions.iter().all(|it| it.unreadable == 0);
    if found.is_none() && !is_certain {
        return Err(Problem::coded(None, format_args!("The record cannot be read now. {coverage}")));
    }
    Ok(found)
}

/// The record that the path names.
#[derive(Clone, Copy)]
pub(super) struct Address<'a> {
    pub(super) topic: &'a str,
    pub(super) partition: i32,
    pub(super) offset: i64,
}

impl<'a> Address<'a> {
    pub(super) fn of(visit: &'a Visit) -> Result<Self, Problem> {
        match (visit.name("partition").parse(), visit.name("offset").parse()) {
            (Ok(partition @ 0..), Ok(offset @ 0..)) if offset < i64::MAX => {
                Ok(Self { topic: visit.name("topic"), partition, offset })
            }
            _ => {
                Err(Problem::not_found("The address of a record ends with two numbers: its partition and its offset."))
            }
        }
    }

    /// The query for this record alone, committed or not.
    pub(super) fn query(self, cut_bytes: u32) -> Query {
        let (partitions, cut_bytes) = (vec![self.partition], Some(cut_bytes));
        let (from, until) = (Bound::Offset(self.offset), Some(Bound::Offset(self.offset + 1)));
        Query { partitions, from, until, uncommitted: true, cut_bytes, ..Query::new(self.topic) }
    }

    pub(super) async fn read(self, visit: &Visit, cut_bytes: u32) -> Result<Found, Problem> {
        match first(visit, self.query(cut_bytes)).await? {
            Some(found) => Ok(found),
            None => Err(self.absence(visit).await),
        }
    }

    /// Tells why the offset has no record, as far as the start and the end of the log show it.
    pub(super) async fn absence(self, visit: &Visit) -> Problem {
        let Self { partition, offset, .. } = self;
        let start = self.locate(visit, LogPosition::Earliest).await;
        let end = self.locate(visit, LogPosition::Latest).await;
        let cause = match (start, end) {
            (Some(start), _) if offset < start => format!("The records before offset {start} are deleted"),
            (_, Some(end)) if offset >= end => format!("It is not written yet: the partition ends at {end}"),
            (Some(_), Some(_)) => "It is the marker of a transaction, or compaction has removed it".to_owned(),
            _ => "It is deleted, is the marker of a transaction, or is not written yet".to_owned(),
        };
        Problem::not_found(format!("Partition {partition} has no record at offset {offset}. {cause}."))
    }

    async fn locate(self, visit: &Visit, position: LogPosition) -> Option<i64> {
        let partitions = [TopicPartition::new(self.topic, self.partition)];
        let asked = resolve(visit.client(), &partitions, position, Isolation::ReadUncommitted);
        let offsets = timeout(BOUND_PATIENCE, asked).await.ok()?.ok()?;
        offsets.into_values().next()
    }

    /// The command that prints it as a line of JSON.
    pub(super) fn command(self) -> Command {
        let command = Command::new("consume").word(self.topic).option("partition", self.partition);
        command.option("from", self.offset).option("max", 1).option("output", "json")
    }
}

impl From<SearchError> for Problem {
    fn from(error: SearchError) -> Self {
        match error {
            SearchError::Invalid(message) => Self::input(message),
            SearchError::Client(error) => error.into(),
            SearchError::Refused(refused) => Self::coded(Some(refused.code), refused),
            SearchError::Unsupported => Self::coded(None, error),
        }
    }
}
