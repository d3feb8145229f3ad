//! Weir's own API by which `weir backup verify` and `weir topic skip-lost` have a broker read the bucket
//! ([`weir_private::lost`]).
//!
//! A verification reads and names every topic, so it needs Alter on the cluster. Giving offsets up needs what DeleteRecords
//! needs.

use weir_private::lost::{LostRecords, Task};
use weir_private::{Outcome, Refused};
use weir_protocol::error_code::ErrorCode;

use crate::api::private_call::{PrivateCall, refuse_private};
use crate::net::Dispatch;
use crate::security::{Operation, Resource};

pub(in crate::api) fn handle(call: PrivateCall) -> Dispatch {
    let Some(question) = call.question() else { return refuse_private(&call.connection) };
    Dispatch::Waiting(Box::pin(async move { call.answer::<LostRecords>(answer(&call, question).await) }))
}

async fn answer(call: &PrivateCall, question: LostRecords) -> Outcome<LostRecords> {
    match &question.task {
        Task::Verify { .. } => call.authorise(Operation::Alter)?,
        Task::Repair { topic } | Task::Supply { topic, .. } | Task::Skip { topic, .. } => {
            // Nobody may delete from the brokers' own topics, whose lost copies must be skipped too.
            if !(call.access().is_topic_of_brokers(topic) && call.allows(Operation::Alter, Resource::Cluster)) {
                call.authorise_on(Operation::Delete, Resource::Topic(topic))?;
            }
        }
    }
    let no_bucket = || Refused::new(ErrorCode::InvalidRequest, "the broker has no bucket.url");
    call.broker.durability.backups().ok_or_else(no_bucket)?.losses.answer(question).await
}
