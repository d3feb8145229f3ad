//! Weir's own API by which `weir backup verify` and `weir topic skip-lost` have a broker read the bucket
//! ([`weir_private::lost`]).
//!
//! A verification reads and names every topic, so it needs Alter on the cluster. Giving offsets up needs what DeleteRecords
//! needs.

use std::sync::Arc;

use weir_broker::api::private_call::{PrivateCall, refuse_private};
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Resource};
use weir_copies::Copies;
use weir_private::lost::{LostRecords, Task};
use weir_private::{Outcome, Refused};
use weir_protocol::error_code::ErrorCode;

pub(in crate::api) fn handle(call: PrivateCall, copies: Arc<Copies>) -> Dispatch {
    let Some(question) = call.question() else { return refuse_private(&call.connection) };
    Dispatch::Waiting(Box::pin(async move { call.answer::<LostRecords>(answer(&call, &copies, question).await) }))
}

async fn answer(call: &PrivateCall, copies: &Copies, question: LostRecords) -> Outcome<LostRecords> {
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
    copies.backups.get().ok_or_else(no_bucket)?.losses.answer(question).await
}
