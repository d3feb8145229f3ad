//! Weir's own API about the size of the bucket ([`weir_private::bucket_usage`]).

use std::time::Duration;

use tokio::time::timeout;
use weir_broker::api::private_call::{PrivateCall, refuse_private};
use weir_broker::net::Dispatch;
use weir_broker::security::Operation;
use weir_private::bucket_usage::{ShowBucketUsage, Usage};
use weir_private::{Outcome, Refused};
use weir_protocol::error_code::ErrorCode;

/// The longest time for a listing, which is within a client's timeout.
const LISTING_TIME: Duration = Duration::from_secs(10);

pub(in crate::api) fn handle(call: PrivateCall) -> Dispatch {
    let Some(ShowBucketUsage { lists }) = call.question() else { return refuse_private(&call.connection) };
    Dispatch::Waiting(Box::pin(async move { call.answer::<ShowBucketUsage>(answer(&call, lists).await) }))
}

async fn answer(call: &PrivateCall, lists: bool) -> Outcome<ShowBucketUsage> {
    call.authorise(Operation::Describe)?;
    let tiering = call.broker.durability.tiering();
    let tiering =
        tiering.ok_or_else(|| Refused::new(ErrorCode::InvalidConfig, "the cluster has no bucket: set bucket.url"))?;
    let mut space = tiering.swept_space();
    if lists {
        let own = tiering.clone();
        match tiering.runtime().spawn(async move { timeout(LISTING_TIME, own.present_space()).await }).await {
            Ok(Ok(listed)) => {
                space = Some(listed.map_err(|error| Refused::new(ErrorCode::KafkaStorageError, error))?);
            }
            _ if space.is_some() => {}
            _ => {
                let message = "the bucket cannot be listed in time, and no sweep has measured it yet";
                return Err(Refused::new(ErrorCode::RequestTimedOut, message));
            }
        }
    }
    Ok(Usage { url: tiering.store.bucket().url().to_owned(), space })
}
