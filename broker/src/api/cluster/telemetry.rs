//! GetTelemetrySubscriptions (71) and PushTelemetry (72): the metrics of clients (KIP-714). Neither needs a right, as in
//! Kafka. [`crate::metering::telemetry`] has the rules.

use std::sync::atomic::Ordering;
use std::time::Instant;

use uuid::Uuid;
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::{
    GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse, PushTelemetryRequest, PushTelemetryResponse,
};
use weir_storage::identity::random_uuid;

use crate::api::call::Call;
use crate::api::wire::text;
use crate::metering::telemetry::{Client, Instance, Push, Wanted};
use crate::net::Dispatch;

/// The codecs that a client may use, the preferred one first.
const CODECS: [Codec; 4] = [Codec::Zstd, Codec::Lz4, Codec::Gzip, Codec::Snappy];

/// The ids that Kafka reserves.
const RESERVED_IDS: [Uuid; 2] = [Uuid::nil(), Uuid::from_u128(1)];

pub(in crate::api) fn subscriptions(call: Call, request: GetTelemetrySubscriptionsRequest) -> Dispatch {
    let id = if request.client_instance_id.is_nil() { random_uuid() } else { request.client_instance_id };
    let wanted = call.node.telemetry.subscriptions.wanted(&call.image(), &client(&call, id));
    let response = GetTelemetrySubscriptionsResponse::default();
    if let Err(code) = with_instance(&call, id, &wanted, |instance| instance.on_get(Instant::now())) {
        return call.ready(&response.with_error_code(code.code()));
    }
    let response = response
        .with_client_instance_id(id)
        .with_subscription_id(wanted.subscription_id)
        .with_accepted_compression_types(CODECS.map(|codec| codec.id().cast_signed()).into())
        .with_push_interval_ms(wanted.interval.as_millis().try_into().unwrap_or(i32::MAX))
        .with_telemetry_max_bytes(call.node.telemetry.max_bytes.try_into().unwrap_or(i32::MAX))
        // Kafka asks for deltas. Prometheus needs totals, and these survive a lost push or a change of broker.
        .with_delta_temporality(false)
        .with_requested_metrics(wanted.prefixes.into_iter().map(text).collect());
    call.ready(&response)
}

pub(in crate::api) fn push(call: Call, request: PushTelemetryRequest) -> Dispatch {
    call.node.telemetry.pushes.fetch_add(1, Ordering::Relaxed);
    match admit(&call, request) {
        Ok(Some(push)) => call.later(async move |call| answer(&call, take_in(&call, push).await)),
        outcome => call.ready(&answer(&call, outcome.map(drop))),
    }
}

/// Checks a push in Kafka's order. Returns `None` if no subscription asks the client for metrics.
fn admit(call: &Call, request: PushTelemetryRequest) -> Result<Option<Push>, ErrorCode> {
    let id = request.client_instance_id;
    if RESERVED_IDS.contains(&id) {
        return Err(ErrorCode::InvalidRequest);
    }
    let client = client(call, id);
    let wanted = call.node.telemetry.subscriptions.wanted(&call.image(), &client);
    let codec = with_instance(call, id, &wanted, |instance| {
        instance.on_push(Instant::now(), request.subscription_id, request.compression_type, request.terminating)
    })?;
    if request.metrics.len() > call.node.telemetry.max_bytes {
        return Err(ErrorCode::TelemetryTooLarge);
    }
    let is_wanted = !wanted.prefixes.is_empty();
    Ok(is_wanted.then_some(Push { client, wanted, codec, payload: request.metrics }))
}

async fn take_in(call: &Call, push: Push) -> Result<(), ErrorCode> {
    let report = call.node.telemetry.read(push).await?;
    // A later request may have ended the instance meanwhile, and the end of the connection would then leave the report.
    if call.connection.state.telemetry.borrow().is_some() {
        call.node.telemetry.reports.insert(call.connection.id, report, Instant::now());
    }
    Ok(())
}

fn answer(call: &Call, outcome: Result<(), ErrorCode>) -> PushTelemetryResponse {
    call.node.telemetry.refused_pushes.fetch_add(outcome.is_err().into(), Ordering::Relaxed);
    PushTelemetryResponse::default().with_error_code(outcome.err().map_or(0, ErrorCode::code))
}

fn client(call: &Call, instance_id: Uuid) -> Client {
    let software = call.connection.state.client_software.get();
    Client {
        instance_id,
        client_id: call.header.client_id.as_deref().map(str::to_owned),
        software_name: software.map_or("unknown", |it| &it.name).to_owned(),
        software_version: software.map_or("unknown", |it| &it.version).to_owned(),
        address: call.connection.peer_address,
        user: call.principal().name().to_owned(),
    }
}

/// Runs `act` on the connection's instance. Another id or subscription begins a new one, which is kept only if it is asked
/// for metrics.
fn with_instance<T>(call: &Call, id: Uuid, wanted: &Wanted, act: impl FnOnce(&mut Instance) -> T) -> T {
    let mut kept = call.connection.state.telemetry.borrow_mut();
    if kept.take_if(|instance| !instance.is_of(id, wanted)).is_some() {
        call.node.telemetry.reports.remove(call.connection.id);
    }
    if wanted.prefixes.is_empty() {
        return act(&mut Instance::new(id, wanted));
    }
    act(kept.get_or_insert_with(|| Box::new(Instance::new(id, wanted))))
}
