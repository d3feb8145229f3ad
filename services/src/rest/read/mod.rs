//! Reads without state: the reader names its position. This file answers Redpanda's `GET /topics/T/partitions/P/records`,
//! and `events` streams the same records.

pub(super) mod events;
pub(super) mod fetch;
mod position;

use tokio::time::{Instant, sleep};
use weir_client::{Client, Isolation, OffsetSpec};
use weir_protocol::acl::Operation;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::PartitionIndex;

use super::formats::EVENT_STREAM;
use super::page::View;
use super::topics::Topic;
use super::{Call, input, refusals};
use crate::pool::{PATIENCE, Purpose, RETRY_PAUSE};
use crate::web::{self, Refusal, Request, Response};
use fetch::{Fetch, Fetched, Layout};
use position::Start;

/// The size from which an answer takes no further record, unless the request names one, and the largest.
const DEFAULT_PAGE_BYTES: usize = 1 << 20;
const MAX_PAGE_BYTES: usize = 4 << 20;
/// The header with the offset for the next read. Markers and aborted records may lie before it.
const NEXT_OFFSET: &str = "weir-next-offset";

pub(super) async fn answer(call: &Call<'_>) -> Result<Response, Refusal> {
    let request = call.request;
    if request.accepted().any(|name| name.eq_ignore_ascii_case(EVENT_STREAM)) {
        return events::answer(call).await;
    }
    let (view, isolation) = (View::new(call, call.names.topic)?, isolation(request)?);
    let (start, deadline) = (Start::of(request, OffsetSpec::Earliest)?, Instant::now() + input::timeout(request)?);
    let max_bytes =
        input::number(request, "max_bytes", 1..=usize::MAX)?.unwrap_or(DEFAULT_PAGE_BYTES).min(MAX_PAGE_BYTES);
    refusals::authorise(&*view.caller, Operation::Read, &view.topic)?;
    let lease = call.rest.pool.lease(&*view.caller, Purpose::Read).await?;
    let (client, index) = (lease.client(), call.names.partition.expect("the route has a partition"));
    let topic = Topic::find(client, &view.topic, Some(index)).await?;
    let mut position = start.resolve(client, &topic, &[index], isolation).await?.remove(&index).unwrap_or(0);

    let mut page = view.page(max_bytes)?;
    write!(page, "[");
    let mut first_end = None;
    let mut is_short = false;
    while page.is_empty() || is_short {
        is_short = false;
        let (before, wait) = (position, deadline.saturating_duration_since(Instant::now()));
        let fetched = fetch_patiently(client, &view, (index, position), Fetch { isolation, max_bytes, wait }).await?;
        if !view.caller.is_logged_in() {
            return Err(refusals::logged_out());
        }
        for data in &fetched.partitions {
            position = fetch::fill(&mut page, data, position, &Layout::Array).await?;
            // A client that reads after its write expects that record, even if a follower has yet to learn of the commit.
            let end = match isolation {
                Isolation::ReadCommitted => data.last_stable_offset,
                Isolation::ReadUncommitted => data.high_watermark,
            };
            let end = *first_end.get_or_insert(end);
            is_short = fetched.follower_lags && before < position && position < end && !page.is_full();
        }
        // A reader that goes by the offsets of its records must get past aborted ones even without a timeout.
        if Instant::now() >= if position == before { deadline } else { deadline + PATIENCE } {
            break;
        }
    }
    write!(page, "]");
    lease.give_back();
    let mut response = web::whole(view.formats.media_type, page.finish());
    response.headers_mut().insert(NEXT_OFFSET, position.into());
    Ok(response)
}

/// Fetches from one partition, and follows it to its next leader.
async fn fetch_patiently(
    client: &Client,
    view: &View,
    (index, offset): (PartitionIndex, i64),
    fetch: Fetch,
) -> Result<Fetched, Refusal> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let topic = Topic::find(client, &view.topic, Some(index)).await?;
        let fetched = match topic.partition(index)?.leader {
            Some(leader) => fetch::send(client, leader, fetch.request(&topic, &[(index, offset)]), &view.memory).await,
            None => Err(refusals::of_code(ErrorCode::LeaderNotAvailable, None)),
        };
        match fetched.and_then(|it| it.partitions.iter().try_for_each(|data| fetch::check(data, offset)).map(|()| it)) {
            Err(refusal) if refusals::is_transient(&refusal) && Instant::now() < deadline => {
                client.invalidate(topic.name)
            }
            fetched => return fetched,
        }
        sleep(RETRY_PAUSE).await;
    }
}

fn isolation(request: &Request) -> Result<Isolation, Refusal> {
    let levels = [("read_committed", Isolation::ReadCommitted), ("read_uncommitted", Isolation::ReadUncommitted)];
    Ok(input::choice(request, "isolation", &levels)?.unwrap_or(Isolation::ReadCommitted))
}
