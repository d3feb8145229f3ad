//! Fences dead and silent brokers, and logs changes of the brokers' registrations.
//!
//! Owns the submission of the fencings. All that are due share a proposal, so that every leadership of a failed zone
//! moves in one change.

use std::collections::VecDeque;
use std::sync::Arc;

use tokio::sync::oneshot;
use weir_controller::decide::{ControllerRequest, ControllerResponse, FenceBrokerRequest};
use weir_controller::image::MetadataImage;
use weir_controller::liveness::{Fencing, FencingReason};
use weir_controller::record::MetadataRecord;
use weir_protocol::ids::BrokerId;

use super::broker_watch::BrokerWatch;
use super::{ActiveController, Submission};

/// Dials and fences the brokers that are due.
pub(super) async fn fence_due_brokers(active: &mut ActiveController, watch: &Arc<BrokerWatch>) {
    // Heartbeats that arrived while this node was busy count.
    active.serve_waiting().await;
    if active.lost_quorum() || active.disk_space.is_short() {
        // No heartbeat can be answered now, so the silence of a broker does not count.
        return watch.restart_all_sessions();
    }
    let fencings = watch.act(&active.publication.image());
    if fencings.is_empty() {
        return;
    }
    fencings.iter().for_each(explain);
    let mut answers = Vec::new();
    let submissions = fencings.iter().map(|fencing| {
        let (answer, answered) = oneshot::channel();
        answers.push((fencing.broker, answered));
        let request = FenceBrokerRequest { broker: fencing.broker, broker_epoch: fencing.epoch };
        Submission { request: request.into(), answer }
    });
    let submissions = submissions.collect::<VecDeque<_>>();
    active.serve(submissions).await;
    for (broker, answered) in answers {
        match answered.await {
            Ok(Ok(ControllerResponse::FenceBroker(Ok(())))) => {}
            Ok(Ok(other)) => tracing::info!(%broker, ?other, "the broker was not fenced"),
            Ok(Err(error)) => tracing::warn!(%broker, %error, "the broker could not be fenced"),
            Err(_) => tracing::error!(%broker, "the request to fence the broker was dropped without an answer"),
        }
    }
}

fn explain(fencing: &Fencing) {
    let broker = fencing.broker;
    match fencing.reason {
        FencingReason::Dead => {
            tracing::warn!(%broker, "fencing a dead broker: its connection closed and its listener refuses connections");
        }
        FencingReason::Silent(Some(silent)) => {
            tracing::warn!(%broker, silent_ms = silent.as_millis(), "fencing a silent broker: its session timed out");
        }
        FencingReason::Silent(None) => {
            tracing::warn!(%broker, "fencing a broker that has sent no heartbeat since this node became the active controller");
        }
    }
}

/// Passes the registrations and heartbeats of a batch to the watch, once its decisions hold.
pub(super) fn notify_watch<'a>(
    watch: &BrokerWatch,
    image: &MetadataImage,
    records: &[MetadataRecord],
    decided: impl Iterator<Item = (&'a ControllerRequest, &'a ControllerResponse)>,
) {
    if records.iter().any(is_of_brokers) {
        watch.follow(image);
        log_broker_changes(records);
    }
    for (request, response) in decided {
        match (request, response) {
            (ControllerRequest::BrokerHeartbeat(request), ControllerResponse::BrokerHeartbeat(Ok(_))) => {
                watch.on_heard(request.broker, request.broker_epoch);
            }
            (ControllerRequest::RegisterBroker(request), ControllerResponse::RegisterBroker(Ok(epoch))) => {
                watch.on_heard(request.broker, *epoch);
            }
            _ => {}
        }
    }
}

pub(super) fn is_of_brokers(record: &MetadataRecord) -> bool {
    matches!(
        record,
        MetadataRecord::RegisterBroker(_)
            | MetadataRecord::UnregisterBroker(_)
            | MetadataRecord::BrokerRegistrationChange(_)
    )
}

/// Logs one line for each broker that came or went. Over the whole batch, `moved` counts the partitions that got
/// another leader and `leaderless` those that lost theirs.
fn log_broker_changes(records: &[MetadataRecord]) {
    let changes = records.iter().filter_map(|record| match record {
        MetadataRecord::PartitionChange(change) => change.leader,
        _ => None,
    });
    let (leaderless, moved): (Vec<BrokerId>, Vec<BrokerId>) = changes.partition(|leader| *leader == BrokerId::NONE);
    let (moved, leaderless) = (moved.len(), leaderless.len());
    for record in records {
        match record {
            MetadataRecord::RegisterBroker(record) => {
                let rack = record.rack.as_deref().unwrap_or("none");
                let (broker, epoch) = (record.broker, record.broker_epoch);
                tracing::info!(%broker, %epoch, rack, fenced = record.fenced, "a broker registered");
            }
            MetadataRecord::UnregisterBroker(record) => {
                tracing::info!(broker = %record.broker, moved, leaderless, "a broker was unregistered");
            }
            MetadataRecord::BrokerRegistrationChange(record) => {
                let broker = record.broker;
                match record.fenced {
                    Some(true) if leaderless > 0 => {
                        tracing::warn!(%broker, moved, leaderless, "a broker is out of service, and partitions have no leader: `weir topic describe` names the brokers that can lead them");
                    }
                    Some(true) => tracing::info!(%broker, moved, "a broker is out of service"),
                    Some(false) => tracing::info!(%broker, elected = moved, "a broker is in service"),
                    None if record.in_controlled_shutdown => {
                        tracing::info!(%broker, moved, "a broker wants to stop: its leaderships move");
                    }
                    None if !record.log_dirs.is_empty() => {
                        tracing::warn!(%broker, moved, leaderless, "a broker lost log directories");
                    }
                    None => {}
                }
            }
            _ => {}
        }
    }
}
