//! `POST /queues/G/acknowledge`. A receipt counts as acknowledged only once its leader has confirmed that.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use hyper::StatusCode;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout_at};
use weir_private::numbers::DETACHED_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::share_acknowledge_request::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch,
};
use weir_protocol::messages::{GroupId, ShareAcknowledgeRequest};
use weir_protocol::share::{AcknowledgeType, CLOSING_EPOCH, OPENING_EPOCH};

use super::receipt::{Origin, Receipt};
use crate::pool::{Lease, PATIENCE, Purpose};
use crate::rest::input::{self, List};
use crate::rest::refusals::{self, NOT_HELD, UNAVAILABLE, of_client};
use crate::rest::{Call, formats};
use crate::web::{self, Body, Refusal, Response};

/// The most receipts of a request, and the most bytes.
pub(super) const MAX_RECEIPTS: usize = 500;
const MAX_BYTES: usize = 128 << 10;

type Receipts = Option<List<String, MAX_RECEIPTS>>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
struct Sent {
    accept: Receipts,
    release: Receipts,
    reject: Receipts,
    renew: Receipts,
}

#[derive(Default, Serialize)]
struct Answer {
    acknowledged: usize,
    failed: Vec<Failure>,
    /// The first failure, which gives the answer its status.
    #[serde(flatten)]
    refusal: Option<Refusal>,
}

#[derive(Serialize)]
struct Failure {
    receipt: String,
    #[serde(flatten)]
    refusal: Refusal,
}

/// A record's delivery, and the way in which it ends.
pub(super) type DeliveryEnd = (Receipt, AcknowledgeType);

pub(in crate::rest) async fn answer(call: &Call<'_>, body: Body) -> Result<Response, Refusal> {
    formats::expect_json(call.request)?;
    let (group, verdicts) = (super::group_id(call)?, parse(&body.read(MAX_BYTES).await?)?);
    let lease = call.rest.pool.lease(&*call.request.caller, Purpose::Brief).await?;
    let failed = settle(&lease, &group, &verdicts).await;
    if failed.iter().all(|(_, refusal)| refusal.error_code != UNAVAILABLE) {
        lease.give_back();
    }
    let answer = Answer {
        acknowledged: verdicts.len() - failed.len(),
        refusal: failed.first().map(|(_, refusal)| refusal.clone()),
        failed: failed
            .into_iter()
            .map(|(receipt, refusal)| Failure { receipt: receipt.to_string(), refusal })
            .collect(),
    };
    let mut response = web::json(formats::JSON, &answer);
    *response.status_mut() = answer.refusal.as_ref().map_or(StatusCode::OK, Refusal::status);
    Ok(response)
}

fn parse(body: &[u8]) -> Result<Vec<DeliveryEnd>, Refusal> {
    use AcknowledgeType::{Accept, Reject, Release, Renew};
    let sent: Sent = input::parse(body, r#"{"accept":["RECEIPT"]}"#)?;
    let (mut verdicts, mut seen) = (Vec::new(), BTreeSet::new());
    for (list, kind) in [(sent.accept, Accept), (sent.release, Release), (sent.reject, Reject), (sent.renew, Renew)] {
        for text in list.into_iter().flat_map(|list| list.0) {
            let refusal = |fault| Refusal::coded(422, format!("{text:.80} {fault}"));
            let receipt = Receipt::parse(&text).ok_or_else(|| refusal("is not a receipt that receive has given"))?;
            if !seen.insert(receipt) {
                return Err(refusal("is named twice: give each receipt one verdict"));
            }
            verdicts.push((receipt, kind));
        }
    }
    if verdicts.len() > MAX_RECEIPTS {
        return Err(Refusal::coded(422, format!("The body has more than {MAX_RECEIPTS} receipts: send fewer")));
    }
    Ok(verdicts)
}

/// Sends verdicts to their leaders, and returns the receipts that were not confirmed.
pub(super) async fn settle(lease: &Lease, group: &GroupId, verdicts: &[DeliveryEnd]) -> Vec<(Receipt, Refusal)> {
    send_all(lease, group, verdicts, OPENING_EPOCH).await
}

/// Ends the locks of records that no caller has seen, which counts as no delivery. If that fails, the locks run out.
pub(super) async fn hand_back(lease: &Lease, group: &GroupId, receipts: Vec<Receipt>) {
    let verdicts: Vec<_> = receipts.into_iter().map(|receipt| (receipt, AcknowledgeType::Release)).collect();
    send_all(lease, group, &verdicts, CLOSING_EPOCH).await;
}

async fn send_all(lease: &Lease, group: &GroupId, verdicts: &[DeliveryEnd], epoch: i32) -> Vec<(Receipt, Refusal)> {
    let mut by_origin = BTreeMap::<Origin, Vec<DeliveryEnd>>::new();
    verdicts.iter().for_each(|verdict| by_origin.entry(verdict.0.origin).or_default().push(*verdict));
    let sender = Sender { lease, group, epoch, deadline: Instant::now() + PATIENCE };
    join_all(by_origin.into_values().map(|verdicts| sender.settle(verdicts))).await.concat()
}

struct Sender<'a> {
    lease: &'a Lease,
    group: &'a GroupId,
    epoch: i32,
    deadline: Instant,
}

impl Sender<'_> {
    /// Settles receipts of one origin.
    async fn settle(&self, mut verdicts: Vec<DeliveryEnd>) -> Vec<(Receipt, Refusal)> {
        verdicts.sort_by_key(|(receipt, _)| receipt.offset);
        let outcomes = match self.send(&verdicts).await {
            // The leader applies all or none, and one lock that has ended must not cost the others.
            Err(refusal) if refusal.error_code == NOT_HELD && verdicts.len() > 1 => {
                join_all(verdicts.chunks(1).map(|one| self.send(one))).await
            }
            outcome => vec![outcome; verdicts.len()],
        };
        verdicts
            .into_iter()
            .zip(outcomes)
            .filter_map(|((receipt, _), outcome)| Some((receipt, outcome.err()?)))
            .collect()
    }

    async fn send(&self, verdicts: &[DeliveryEnd]) -> Result<(), Refusal> {
        let Origin { leader, topic, partition, claim } = verdicts[0].0.origin;
        let batches = verdicts.iter().map(|(Receipt { offset, .. }, kind)| {
            let batch = AcknowledgementBatch::default().with_first_offset(*offset).with_last_offset(*offset);
            batch.with_acknowledge_types(vec![*kind as i8])
        });
        let partition = AcknowledgePartition::default().with_partition_index(partition);
        let partition = partition.with_acknowledgement_batches(batches.collect());
        let mut request = ShareAcknowledgeRequest::default()
            .with_group_id(Some(self.group.clone()))
            .with_member_id(Some(self.lease.member_id()))
            .with_share_session_epoch(self.epoch)
            .with_is_renew_ack(verdicts.iter().any(|(_, kind)| *kind == AcknowledgeType::Renew))
            .with_topics(vec![AcknowledgeTopic::default().with_topic_id(topic).with_partitions(vec![partition])]);
        request.unknown_tagged_fields.insert(DETACHED_TAG, claim.encode());

        let unconfirmed =
            || Refusal::coded(UNAVAILABLE, "The leader has not confirmed it: the record may be delivered again");
        let response = timeout_at(self.deadline, self.lease.client().ask_broker(leader, &request)).await;
        let response = response.map_err(|_| unconfirmed())?.map_err(|error| of_client(&error))?;
        refusals::check(response.error_code, response.error_message.as_deref())?;
        let outcome = response.responses.first().and_then(|topic| topic.partitions.first()).ok_or_else(unconfirmed)?;
        if outcome.error_code == ErrorCode::NotLeaderOrFollower.code() {
            return Err(Refusal::coded(NOT_HELD, "The partition has a new leader: the record may be delivered again"));
        }
        refusals::check(outcome.error_code, outcome.error_message.as_deref())
    }
}
