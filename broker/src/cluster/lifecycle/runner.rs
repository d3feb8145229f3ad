//! The thread of a broker's lifecycle: asks the core for the next step, carries it out, and tells the core the result.
//!
//! The thread has a runtime of its own, so that a loaded data path cannot delay a heartbeat.

use std::cell::Cell;
use std::pin::pin;
use std::sync::atomic::Ordering;
use std::sync::mpsc::SyncSender;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use uuid::Uuid;
use weir_controller::decide::{ApiError, BrokerHeartbeatRequest, BrokerState, LogState, RegisterBrokerRequest};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerEpoch, Offset};
use weir_quorum::Controller;
use weir_storage::manager::LogManager;

use super::Shared;
use super::life::{Known, Life, Step};
use crate::cluster::cordon::Cordon;
use crate::peers::controller_client::ControllerClient;
use crate::process::{StartError, StartInterrupt};

/// Timeout of one attempt to register.
const REGISTRATION_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);

/// Longest time that a stopping broker waits for its leaderships to move. The remaining ones move when it is found
/// dead. It covers two hand-overs at their limits: another may be running when the stop begins.
const CONTROLLED_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(8);

/// Longest time that a stopping broker waits for any answer of an active controller.
const CONTROLLED_SHUTDOWN_SILENCE: Duration = Duration::from_millis(1_500);

/// Interval of the checks whether a leader is cut off, while no heartbeat is answered.
const CUT_OFF_CHECK_INTERVAL: Duration = Duration::from_millis(50);

pub(super) struct Runner {
    pub(super) life: Life,
    pub(super) registration: RegisterBrokerRequest,
    pub(super) registration_timeout: Duration,
    pub(super) controller: Arc<Controller>,
    pub(super) client: Arc<ControllerClient>,
    pub(super) logs: Arc<LogManager>,
    pub(super) cordon: Cordon,
    pub(super) shared: Arc<Shared>,
    /// Whether this broker is in service, by the answer to the last heartbeat.
    pub(super) serves: Option<bool>,
    pub(super) unanswered_since: Option<Instant>,
    /// Whether this broker leads partitions that it is cut off from.
    pub(super) is_cut_off: Cell<bool>,
    /// Directories that are reported to the controller as failed or not answering.
    pub(super) offline: Vec<Uuid>,
    /// Directories that are reported to the controller as full.
    pub(super) full: Vec<Uuid>,
    /// Whether any directory is left.
    pub(super) has_disks: bool,
}

impl Runner {
    /// Runs until the broker stops. `registered` receives the result of the first registration.
    pub(super) async fn run(mut self, registered: &SyncSender<Result<(), StartError>>, interrupt: &StartInterrupt) {
        let given_up = Instant::now() + self.registration_timeout;
        let first = tokio::select! {
            first = self.register_first(given_up) => first,
            () = interrupt.interrupted() => Err(StartError::Interrupted),
        };
        let go_on = first.is_ok();
        if registered.send(first).is_err() || !go_on {
            return;
        }
        // The broker leads nothing yet that another could have taken over.
        self.shared.presence.on_heard(self.shared.presence.now_ms());
        let (mut is_ready, mut stopping_since) = (false, None);
        loop {
            let now = Instant::now();
            self.notice_absence(now);
            self.check_cut_off();
            self.look_at_metadata(now);
            if !is_ready && self.shared.is_ready.load(Ordering::Acquire) {
                is_ready = true;
                self.life.on_ready(now);
            }
            if stopping_since.is_none() && self.shared.wants_to_stop.load(Ordering::Acquire) {
                stopping_since = Some(now);
                self.life.on_stop_wanted(now);
            }
            if stopping_since.is_some_and(|since| self.gives_up(now, since)) {
                return;
            }
            match self.life.next(now) {
                Step::Stop => return,
                Step::Register => self.register().await,
                Step::Heartbeat(epoch) => self.heartbeat(epoch).await,
                Step::Wait(until) => {
                    // The loop checks again after a notification and after a timeout.
                    let _ = tokio::time::timeout_at(until.into(), self.shared.changed.notified()).await;
                }
            }
        }
    }

    async fn register_first(&mut self, given_up: Instant) -> Result<(), StartError> {
        loop {
            let refusal = match self.try_to_register().await {
                Ok(epoch) => {
                    self.on_registered(epoch);
                    return Ok(());
                }
                Err(refusal) => refusal,
            };
            let hopeless =
                [ErrorCode::InconsistentClusterId, ErrorCode::InvalidRegistration, ErrorCode::UnsupportedVersion];
            let now = Instant::now();
            if refusal.code.is_some_and(|code| hopeless.contains(&code)) || now >= given_up {
                return Err(StartError::Registration(refusal.message));
            }
            self.on_registration_failed(now, &refusal);
            if let Step::Wait(until) = self.life.next(now) {
                tokio::time::sleep_until(until.into()).await;
            }
        }
    }

    async fn register(&mut self) {
        match self.try_to_register().await {
            Ok(epoch) => self.on_registered(epoch),
            Err(refusal) => self.on_registration_failed(Instant::now(), &refusal),
        }
    }

    async fn try_to_register(&mut self) -> Result<BrokerEpoch, Refusal> {
        self.registration.log_dirs = self.logs.online_directories();
        let answer = self.client.submit(self.registration.clone());
        let answer = tokio::time::timeout(REGISTRATION_ATTEMPT_TIMEOUT, answer);
        let answer = self.while_looking(answer).await.map_err(|_| Refusal::unanswered("no answer in time"))?;
        answer.map_err(Refusal::unanswered)?.map_err(Refusal::from)
    }

    fn on_registered(&mut self, epoch: BrokerEpoch) {
        tracing::info!(%epoch, "registered with the active controller");
        // The controller now knows what the last stop lost; this process has lost nothing.
        self.registration.log_state = LogState::Intact;
        self.registration.previous_broker_epoch = None;
        self.unanswered_since = None;
        self.shared.set_epoch(epoch);
        self.life.on_registered(Instant::now(), epoch);
    }

    fn on_registration_failed(&mut self, now: Instant, refusal: &Refusal) {
        if self.unanswered_since.replace(self.unanswered_since.unwrap_or(now)).is_none() {
            tracing::warn!(error = %refusal.message, "the broker could not register yet; retrying");
        }
        self.life.on_registration_failed(now);
    }

    async fn heartbeat(&mut self, epoch: BrokerEpoch) {
        let request = BrokerHeartbeatRequest {
            broker: self.shared.broker,
            broker_epoch: epoch,
            current_metadata_offset: self.applied(),
            want_fence: self.life.wants_to_be_fenced() || !self.has_disks,
            want_shut_down: self.life.wants_to_stop(),
            offline_log_dirs: self.offline.clone(),
            cordoned_log_dirs: Some(self.cordon.directories().to_vec()),
            full_log_dirs: self.full.clone(),
        };
        // A process that was away or not heard must first apply the metadata about its leaderships.
        let presence = &self.shared.presence;
        let (was_away, sent_ms) = (presence.was_away() || !presence.is_heard(), presence.now_ms());
        let answer = self.client.submit_for_itself(request, was_away);
        // Half a session, so that one lost heartbeat does not cost the session.
        let answer = tokio::time::timeout(self.shared.session_timeout / 2, answer);
        let answer = self.while_looking(answer).await;
        let now = Instant::now();
        match answer {
            Ok(Ok(answer)) => {
                self.on_heard(now, answer.as_ref());
                let presence = &self.shared.presence;
                if was_away && answer.is_ok() {
                    self.shared.replicas.until_roles_taken().await;
                    presence.on_heard(sent_ms);
                    presence.on_confirmed();
                    tracing::info!(
                        "this process has reached the cluster again and serves the partitions that it now leads"
                    );
                } else if answer.is_ok() && presence.is_heard() {
                    presence.on_heard(sent_ms);
                }
                // An answer that came after the end of the session says nothing about the leaderships; the next
                // heartbeat asks for that.
                self.life.on_heartbeat(now, answer.map_err(|error| error.code));
            }
            Ok(Err(error)) => self.on_unanswered(now, &error.to_string()),
            Err(_) => self.on_unanswered(now, "no answer in time"),
        }
    }

    /// Detects time in which this process did not run, and sends a heartbeat at once.
    fn notice_absence(&mut self, now: Instant) {
        if let Some(away) = self.shared.presence.on_run() {
            let away_ms = away.as_millis();
            tracing::warn!(away_ms, "this process did not run for longer than a session: others may lead by now");
            self.life.on_news(now);
        }
    }

    /// Waits for an answer, and checks meanwhile whether this broker is cut off: clients that wait on its partitions
    /// must not wait as long.
    async fn while_looking<T>(&self, answer: impl Future<Output = T>) -> T {
        let mut answer = pin!(answer);
        loop {
            tokio::select! {
                biased;
                answer = &mut answer => return answer,
                () = tokio::time::sleep(CUT_OFF_CHECK_INTERVAL) => self.check_cut_off(),
            }
        }
    }

    /// Wakes the requests that wait on partitions that are cut off, so that they are refused: nothing else would wake
    /// them.
    fn check_cut_off(&self) {
        let is_heard = self.shared.presence.is_heard();
        let partitions = if is_heard { 0 } else { self.shared.replicas.wake_cut_off() };
        let was_cut_off = self.is_cut_off.replace(partitions > 0);
        if was_cut_off || partitions > 0 {
            self.shared.replicas.on_presence_changed();
        }
        if !was_cut_off && partitions > 0 {
            tracing::warn!(
                partitions,
                "neither the controller nor followers have been reachable for too long: other brokers may lead by now, so client requests are rejected"
            );
        }
    }

    fn on_heard(&mut self, now: Instant, answer: Result<&BrokerState, &ApiError>) {
        *self.shared.answered.lock() = Some(now);
        if let Some(since) = self.unanswered_since.take() {
            let silent_ms = now.saturating_duration_since(since).as_millis();
            tracing::info!(silent_ms, "the active controller answers heartbeats again");
        }
        match answer {
            Ok(state) => {
                let serves = !state.is_fenced;
                if self.serves.replace(serves) != Some(serves) {
                    if serves {
                        tracing::info!("this broker is in service")
                    } else {
                        tracing::info!(caught_up = state.is_caught_up, "this broker is not in service")
                    }
                }
            }
            Err(error) => tracing::warn!(%error, "the active controller did not accept a heartbeat"),
        }
    }

    fn on_unanswered(&mut self, now: Instant, error: &str) {
        if self.unanswered_since.is_none() {
            tracing::warn!(error, "a heartbeat was not answered; retrying");
            self.unanswered_since = Some(now);
        }
        self.life.on_heartbeat_lost(now);
    }

    fn look_at_metadata(&mut self, now: Instant) {
        let image = self.controller.image();
        let known = image.broker(self.shared.broker).map(|known| Known {
            epoch: known.epoch,
            incarnation: known.incarnation_id,
            fenced: known.fenced,
        });
        self.life.on_metadata(now, self.applied(), known);
        if self.cordon.look(&image) {
            self.life.on_news(now);
        }
        let registered = image.broker(self.shared.broker);
        let registered = registered.filter(|known| known.incarnation_id == self.registration.incarnation_id);
        self.look_at_directories(now, registered.map_or(&[], |known| &known.log_dirs));
    }

    /// Reports directories to the controller at once that have failed, do not answer or are full, and registers those
    /// that work again. Compares them with the metadata, not with the last answer: an earlier registration or heartbeat
    /// of this process may reach the controller after the last one, and name other directories. A broker that is alone
    /// never checks, because no other could take over.
    fn look_at_directories(&mut self, now: Instant, registered: &[Uuid]) {
        self.look_for_stalls(now);
        let full = self.logs.nearly_full_directories();
        if full != self.full {
            self.full = full;
            self.life.on_news(now);
        }
        let online = self.logs.online_directories();
        let failed = offline_directories(&self.registration.log_dirs, registered, &online);
        if failed != self.offline {
            self.shared.replicas.on_directory_lost();
            self.offline = failed;
            self.has_disks = !online.is_empty();
            if !self.has_disks {
                tracing::error!("no log directory works and answers: this broker requests to be taken out of service");
            }
            self.life.on_news(now);
        }
        if !registered.is_empty() && online.iter().any(|directory| !registered.contains(directory)) {
            self.life.on_directory_back(now);
        }
    }

    /// Looks for disks that do not answer. They block the threads that write to them, whose connections other threads
    /// can serve.
    fn look_for_stalls(&self, now: Instant) {
        let patience = self.shared.session_timeout;
        self.logs.look_for_stalls(now, patience);
        if let Some(network) = self.shared.network.get().and_then(Weak::upgrade) {
            network.look(now);
            if self.logs.has_stalled() {
                network.replace_held(now, patience);
            }
        }
    }

    fn applied(&self) -> Offset {
        self.controller.image().applied().map_or(Offset(-1), |applied| applied.offset)
    }

    /// Whether a stop has waited long enough.
    fn gives_up(&self, now: Instant, since: Instant) -> bool {
        let waited = now.saturating_duration_since(since);
        let silence = self.unanswered_since.map_or(Duration::ZERO, |silent| now.saturating_duration_since(silent));
        let gives_up = waited >= CONTROLLED_SHUTDOWN_TIMEOUT || silence.min(waited) >= CONTROLLED_SHUTDOWN_SILENCE;
        if gives_up {
            let waited_ms = waited.as_millis();
            tracing::warn!(waited_ms, "stopping although leaderships of this broker may not have moved");
        }
        gives_up
    }
}

/// The directories that are not `online`, among those that the controller may consider online: `told` by this process's
/// last registration, and `registered` in the metadata.
fn offline_directories(told: &[Uuid], registered: &[Uuid], online: &[Uuid]) -> Vec<Uuid> {
    let late = registered.iter().filter(|directory| !told.contains(directory));
    told.iter().chain(late).filter(|directory| !online.contains(directory)).copied().collect()
}

/// The reason why a registration failed.
struct Refusal {
    /// The controller's error code, if it answered.
    code: Option<ErrorCode>,
    message: String,
}

impl Refusal {
    fn unanswered(why: impl ToString) -> Self {
        Self { code: None, message: why.to_string() }
    }
}

impl From<ApiError> for Refusal {
    fn from(error: ApiError) -> Self {
        Self { code: Some(error.code), message: error.to_string() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_that_only_a_late_registration_named_is_told_to_be_offline() {
        let [first, second, third] = [1, 2, 3].map(Uuid::from_u128);
        assert_eq!(offline_directories(&[first], &[first, second], &[first]), [second]);
        assert_eq!(offline_directories(&[first, second], &[first, second], &[first]), [second]);
        assert_eq!(offline_directories(&[first, second], &[first], &[first]), [second], "it stays told");
        assert!(offline_directories(&[first], &[first], &[first, third]).is_empty(), "one that is new");
    }
}
