//! Weir's own API behind `weir backup` and `weir cluster resume-deletions` ([`weir_copies::backup`]).
//!
//! A question names topics, so it needs DescribeConfigs on the cluster. Every other request needs Alter.

use std::sync::Arc;

use weir_broker::api::private_call::{PrivateCall, refuse_private};
use weir_broker::net::Dispatch;
use weir_broker::security::Operation;
use weir_controller::decide::HoldDeletionsRequest;
use weir_copies::Copies;
use weir_private::backups::{BackupAnswer, BackupRequest};
use weir_private::{Outcome, Refused};
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;

pub(in crate::api) fn handle(call: PrivateCall, copies: Arc<Copies>) -> Dispatch {
    let Some(request) = call.question() else { return refuse_private(&call.connection) };
    Dispatch::Waiting(Box::pin(async move { call.answer::<BackupRequest>(answer(&call, &copies, request).await) }))
}

async fn answer(call: &PrivateCall, copies: &Copies, request: BackupRequest) -> Outcome<BackupRequest> {
    let is_question = request.is_question();
    call.authorise(if is_question { Operation::DescribeConfigs } else { Operation::Alter })?;
    let answer = match request {
        BackupRequest::ResumeDeletions { dry_run } => resume_deletions(call, dry_run).await?,
        request => with_bucket(call, copies, request).await?,
    };
    let change = match answer {
        BackupAnswer::Created { .. } => Some("made a backup"),
        BackupAnswer::Reclaim(Some(_)) => Some("reclaimed the bucket"),
        BackupAnswer::Hold(Some(_)) => Some("ended the hold on deletions"),
        _ => None,
    };
    if let Some(change) = change.filter(|_| !is_question) {
        call.access().note_change(|| change.to_owned());
    }
    Ok(answer)
}

async fn resume_deletions(call: &PrivateCall, dry_run: bool) -> Outcome<BackupRequest> {
    let hold = if dry_run {
        call.node.image().deletion_hold(now_ms())
    } else {
        call.node.submit(HoldDeletionsRequest::End { now_ms: now_ms() }).await?
    };
    Ok(BackupAnswer::Hold(hold.map(|hold| hold.until_ms)))
}

/// Answers on the thread of the bucket, to which the store's connections belong.
async fn with_bucket(call: &PrivateCall, copies: &Copies, request: BackupRequest) -> Outcome<BackupRequest> {
    let refused = |message| Refused { code: ErrorCode::InvalidRequest, message };
    let (Some(backups), Some(tiering)) = (copies.backups.get().cloned(), call.broker.durability.tiering()) else {
        return Err(refused(format!("broker {} has no bucket: set bucket.url on every broker", call.node.id())));
    };
    let answered = tiering.runtime().spawn(async move {
        match request {
            BackupRequest::Create { ticket } => backups.create(ticket).await,
            BackupRequest::Reclaim { dry_run } => backups.reclaim(dry_run).await.map(BackupAnswer::Reclaim),
            _ => backups.list().await,
        }
    });
    answered.await.map_err(|_| ErrorCode::BrokerNotAvailable)?.map_err(refused)
}
