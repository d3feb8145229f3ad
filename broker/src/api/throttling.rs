//! Applies quotas to a call (KIP-219; Kafka's `RequestHandlerHelper`).
//!
//! A client that exceeds a quota is answered at once. The answer has the time for which it must wait, and its connection
//! is muted for that time, whether or not its version of the API has the field.
//!
//! | quota | is charged | in debt |
//! |---|---|---|
//! | `producer_byte_rate` | when the request arrives | the request is handled, and the next one waits |
//! | `consumer_byte_rate` | when the answer is made | the answer is empty |
//! | `request_percentage` | after each turn of the connection on its thread | the request is handled, and the next one waits |
//! | `controller_mutation_rate` | by the active controller | topics are refused, or as above at old versions |

use std::marker::PhantomData;
use std::time::{Duration, Instant};

use weir_controller::decide::{ControllerRequest, ControllerResponse, MeteredRequest, Request};
use weir_protocol::answer::Answer;
use weir_protocol::api::ApiKey;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::frame::FRAME_LENGTH_BYTES;
use weir_protocol::messages::RequestKind;
use weir_protocol::quota::QuotaKey;

use super::call::Call;
use super::connection_state::Connection;
use super::limiting::LimitedRead;
use super::table::ListenerKind;
use crate::cluster::administration::Administration;
use crate::metering::limits::Tenancy;
use crate::metering::quota::{ClientAccounts, Quotas};
use crate::net::Response;
use crate::peers::controller_client::answer_to;
use crate::security::{Operation, Resource};

/// A request of type `R`, by itself or inside a [`MeteredRequest`].
pub struct MeteredChange<R> {
    request: ControllerRequest,
    kind: PhantomData<R>,
}

/// First version of AddPartitionsToTxn that only brokers send (KIP-890).
const FIRST_ADD_PARTITIONS_OF_BROKERS: i16 = 4;

impl<N: AsRef<Administration>> Call<N> {
    /// Finds the accounts for a request, before its handler runs, and charges the bytes of a Produce request. Returns
    /// false if a limit closes the connection.
    pub(super) fn meter(&self, request: &RequestKind, frame_bytes: usize, arrived: Instant) -> bool {
        let (quotas, accounts) = (self.quotas(), &self.connection.state.accounts);
        if accounts.is_unused(quotas) || !has_payer(&self.connection) {
            return true;
        }
        if self.is_of_audit_log(request) || self.is_of_usage(request) {
            accounts.clear();
            return true;
        }
        if self.connection.state.is_forwarded() {
            accounts.clear();
        } else {
            self.meter_quotas(request, frame_bytes, arrived);
        }
        self.limit(request, frame_bytes, arrived)
    }

    fn meter_quotas(&self, request: &RequestKind, frame_bytes: usize, arrived: Instant) {
        let (quotas, accounts) = (self.quotas(), &self.connection.state.accounts);
        accounts.update(quotas, (self.principal().name(), self.header.client_id.as_deref().unwrap_or("")), arrived);
        let Some(accounts) = accounts.get() else { return };
        accounts.begin_request(!self.is_time_exempt(request));
        // Otherwise a request that is exempt could follow, and lift the debt from the answer to this one.
        mute_while_in_debt(&self.connection, &accounts, quotas, arrived);
        if let RequestKind::Produce(request) = request {
            let key = QuotaKey::ProducerByteRate;
            let time_ms = accounts.charge(quotas, key, (FRAME_LENGTH_BYTES + frame_bytes) as f64, arrived);
            // The answer may wait for replicas, or there may be none: the requests behind this one must not pass.
            mute(&self.connection, time_ms, arrived);
            self.connection.state.activity.borrow_mut().on_throttle(key, time_ms);
            if request.acks == 0 {
                quotas.note_throttle(key, accounts.account(key), time_ms);
            }
        }
    }

    /// Whether another broker writes its audit events. No client's debt may hold them up.
    fn is_of_audit_log(&self, request: &RequestKind) -> bool {
        let Some(audit_topic) = (*self.node).as_ref().security.audit.topic() else { return false };
        let RequestKind::Produce(request) = request else { return false };
        matches!(&request.topic_data[..], [it] if *it.name.0 == *audit_topic || self.image().topic_id(audit_topic) == Some(it.topic_id))
            && self.allows(Operation::ClusterAction, Resource::Cluster)
    }

    /// Whether `request_percentage` ignores a request: those of other nodes, and Produce without an answer.
    fn is_time_exempt(&self, request: &RequestKind) -> bool {
        let is_of_nodes = match request {
            // The members of the quorum begin their connections with ApiVersions, and cannot wait for a second.
            _ if self.listener_kind == ListenerKind::Controller => return true,
            RequestKind::Produce(request) => return request.acks == 0,
            RequestKind::Fetch(request) => request.replica_id.0 >= 0 || request.replica_state.replica_id.0 >= 0,
            RequestKind::OffsetForLeaderEpoch(request) => request.replica_id.0 >= 0,
            RequestKind::AddPartitionsToTxn(_) => self.header.api_version >= FIRST_ADD_PARTITIONS_OF_BROKERS,
            RequestKind::WriteTxnMarkers(_) => true,
            _ => false,
        };
        is_of_nodes && self.allows(Operation::ClusterAction, Resource::Cluster)
    }

    /// Encodes an answer with the longest time that a quota makes the client wait, and mutes the connection for it.
    pub(super) fn throttled<M: Answer>(&self, message: &M, encode: impl FnOnce(&M) -> Response) -> Response {
        let wait_ms = match (self.connection.state.accounts.get(), self.tenancy()) {
            (Some(accounts), _) => {
                let own = (self.header.api_key == ApiKey::Produce).then_some(QuotaKey::ProducerByteRate);
                self.wait_ms(&accounts, own, Instant::now())
            }
            // A forwarded request has no quotas here, but its partitions have limits.
            (None, Some(tenancy)) if self.connection.state.is_forwarded() => tenancy.throttle_time_ms(Instant::now()),
            (None, _) => return encode(message),
        };
        // A handler sets only the time that the controller or a leader has answered.
        match wait_ms.max(message.throttle_time_ms()) {
            0 => encode(message),
            time_ms => {
                let mut message = message.clone();
                message.set_throttle_time_ms(time_ms);
                muting(encode(&message), time_ms)
            }
        }
    }

    /// The most bytes of records that the quotas and limits allow a consumer's fetch.
    pub(super) fn max_fetch_bytes(&self) -> Option<usize> {
        let of_quota = self.connection.state.accounts.get()?.max_fetch_bytes(self.quotas());
        of_quota.into_iter().chain(self.tenancy().map(Tenancy::max_fetch_bytes)).min()
    }

    /// Makes the answer to a consumer's fetch from its throttle time: with `records`, or `empty` while its quota of bytes
    /// is in debt. An answer with records is sent whatever its size, so that no batch is too large for a quota.
    /// `accounts` are those that the request had when it arrived, and `limited` tells what the limits of serverless mode
    /// have made of the read.
    pub(super) fn throttled_fetch(
        &self,
        accounts: Option<&ClientAccounts>,
        limited: LimitedRead,
        records: impl FnOnce(i32) -> Response,
        empty: impl FnOnce(i32) -> Response,
    ) -> Response {
        let Some(accounts) = accounts else { return records(0) };
        let (quotas, key, now) = (self.quotas(), QuotaKey::ConsumerByteRate, Instant::now());
        let is_in_debt = accounts.throttle_time_ms(quotas, key, now) > 0;
        let is_withheld = self.withholds(limited, now);
        let time_ms = self.wait_ms(accounts, is_in_debt.then_some(key), now);
        if is_in_debt || is_withheld {
            return muting(empty(time_ms), time_ms);
        }
        let response = records(time_ms);
        accounts.charge(quotas, key, response.len() as f64, now);
        muting(response, time_ms)
    }

    /// The time that a ShareFetch must wait if its quota or limit of bytes is in debt. It then acquires nothing: records
    /// that are locked must be sent.
    pub(super) fn fetch_debt_ms(&self, accounts: Option<&ClientAccounts>) -> Option<i32> {
        let (accounts, key, now) = (accounts?, QuotaKey::ConsumerByteRate, Instant::now());
        let is_in_debt = accounts.throttle_time_ms(self.quotas(), key, now) > 0;
        let is_withheld = self.withholds(LimitedRead { has_records: true, partition_debt: None }, now);
        (is_in_debt || is_withheld).then(|| self.wait_ms(accounts, is_in_debt.then_some(key), now))
    }

    /// Charges the answer to a ShareFetch.
    pub(super) fn charge_fetch(&self, accounts: Option<&ClientAccounts>, response: &Response) {
        if let Some(accounts) = accounts {
            accounts.charge(self.quotas(), QuotaKey::ConsumerByteRate, response.len() as f64, Instant::now());
        }
    }

    /// A change of topics as it is submitted: with its client, if a quota or a limit applies to it.
    pub fn metered<R: Request>(&self, request: R, is_strict: bool) -> MeteredChange<R> {
        MeteredChange { request: self.with_payer(request.into(), is_strict), kind: PhantomData }
    }

    fn with_payer(&self, request: ControllerRequest, is_strict: bool) -> ControllerRequest {
        let accounts = self.connection.state.accounts.get();
        let limits = self.cluster_limits();
        let Some(payer) =
            accounts.filter(|it| limits.is_some() || it.account(QuotaKey::ControllerMutationRate).is_some())
        else {
            return request;
        };
        let (user, client_id) = ((*payer.user).into(), (*payer.client_id).into());
        MeteredRequest { user, client_id, is_strict, request: Box::new(request), allowance: None, limits }.into()
    }

    /// Submits a change that [`Call::metered`] has made. Returns its outcome, and the time for which the client must wait.
    pub async fn submit_metered<R: Request>(&self, change: MeteredChange<R>) -> (Result<R::Answer, ErrorCode>, i32) {
        let (outcome, wait_ms) = self.submit_with_payer(change.request).await;
        (outcome.and_then(|response| answer_to::<R>(response).map_err(|error| error.error_code())), wait_ms)
    }

    async fn submit_with_payer(&self, request: ControllerRequest) -> (Result<ControllerResponse, ErrorCode>, i32) {
        match (*self.node).as_ref().submit(request).await {
            Ok(ControllerResponse::Metered(metered)) => {
                let (key, accounts) = (QuotaKey::ControllerMutationRate, self.connection.state.accounts.get());
                let account = accounts.as_ref().and_then(|accounts| accounts.account(key));
                match &metered.refused_by {
                    Some(limit) => self.note_limit(limit),
                    None => {
                        self.quotas().note_throttle(key, account, metered.throttle_time_ms);
                        self.connection.state.activity.borrow_mut().on_throttle(key, metered.throttle_time_ms);
                    }
                }
                (Ok(*metered.response), metered.throttle_time_ms)
            }
            outcome => (outcome, 0),
        }
    }

    /// The longer wait of `request_percentage` and the API's `own` quota. It is counted for that quota. A limit may ask for
    /// a longer one.
    fn wait_ms(&self, accounts: &ClientAccounts, own: Option<QuotaKey>, now: Instant) -> i32 {
        let wait = |key| (accounts.throttle_time_ms(self.quotas(), key, now), key);
        let of_time = wait(QuotaKey::RequestPercentage);
        let (time_ms, key) = own.map_or(of_time, |key| wait(key).max(of_time));
        self.quotas().note_throttle(key, accounts.account(key), time_ms);
        self.connection.state.activity.borrow_mut().on_throttle(key, time_ms);
        time_ms.max(self.tenancy().map_or(0, |tenancy| tenancy.throttle_time_ms(now)))
    }

    fn quotas(&self) -> &Quotas {
        &(*self.node).as_ref().quotas
    }
}

/// Applies `request_percentage` to a request that becomes no call: a private one, or one of an unknown version.
pub(super) fn meter_without_call(connection: &Connection, quotas: &Quotas, arrived: Instant) {
    if connection.state.accounts.is_unused(quotas) || !has_payer(connection) {
        return;
    }
    connection.state.accounts.update(quotas, (connection.state.session.principal().name(), ""), arrived);
    if let Some(accounts) = connection.state.accounts.get() {
        accounts.begin_request(true);
        mute_while_in_debt(connection, &accounts, quotas, arrived);
    }
}

/// Whether there is a user whose quotas pay. A client has none before its login, and the node itself has none.
fn has_payer(connection: &Connection) -> bool {
    !connection.state.session.awaits_login() && !connection.state.session.is_node()
}

fn mute_while_in_debt(connection: &Connection, accounts: &ClientAccounts, quotas: &Quotas, now: Instant) {
    mute(connection, accounts.throttle_time_ms(quotas, QuotaKey::RequestPercentage, now), now);
}

fn mute(connection: &Connection, time_ms: i32, now: Instant) {
    if time_ms > 0 {
        connection.mute_until(now + duration(time_ms));
    }
}

fn muting(response: Response, throttle_time_ms: i32) -> Response {
    response.then_mute(duration(throttle_time_ms))
}

fn duration(throttle_time_ms: i32) -> Duration {
    Duration::from_millis(throttle_time_ms.max(0) as u64)
}
