//! The last plan's moves, and the time of the next plan.

use weir_private::balancer::{State, Status};

use super::copying::Copying;
use super::problem::Problem;
use super::proposal::{Move, Need, Proposal};
use super::survey::Survey;
use crate::autoscale::{Now, span};

/// Moves that copy at once. Repairs have as many again, so that they need not wait for the levelling before them.
const MAX_COPYING: usize = 16;
/// Plans in a row that must find an imbalance. A burst is in the averages of four at most.
const LASTING_PLANS: i64 = 10;

/// The last plan.
#[derive(Debug, Default)]
pub(super) struct Agenda {
    waiting: Vec<Move>,
    /// Whether the waiting moves rebuild replicas or relieve disks.
    is_repair: bool,
    /// Whether levelling has begun and not ended. The next plan continues it, however little that gains.
    is_unfinished: bool,
    /// The start of the wait for the next plan.
    since_ms: Option<i64>,
    /// Plans in a row that have found an imbalance.
    uneven_plans: i64,
    state: State,
    reason: String,
    pub(super) problems: Vec<Problem>,
}

impl Agenda {
    /// Pauses, waits or makes a plan.
    pub(super) fn renew(&mut self, now: Now, survey: Survey<'_>, is_moving: bool) {
        if let Some(reason) = survey.watch.pause(now, survey.policy, survey.image, survey.reports) {
            self.drop_plan();
            self.problems.clear();
            self.since_ms.get_or_insert(now.monotonic_ms);
            return self.tell(State::Paused, reason);
        }
        let disturbance = survey.watch.disturbance(survey.image);
        if disturbance.is_some() && !self.is_repair {
            self.drop_plan();
        }
        let was_watching = self.since_ms.is_none() || self.state != State::Idle;
        let left_ms = *self.since_ms.get_or_insert(now.monotonic_ms) + survey.policy.interval_ms - now.monotonic_ms;
        // Reports may be older than a move that has just ended, so levelling waits for a round without moves.
        let may_level = disturbance.is_none() && !is_moving && self.state != State::Moving;
        if left_ms <= 0 {
            self.since_ms = Some(now.monotonic_ms);
            self.plan_repairs(survey);
            if may_level && self.waiting.is_empty() {
                self.plan_levelling(now, survey);
            }
        }
        if let Some(next) = self.waiting.first() {
            self.tell(State::Moving, next.reason.clone());
        } else if is_moving {
            if self.state != State::Moving {
                self.tell(State::Moving, "moves of an earlier plan are under way".to_owned());
            }
        } else if let Some(reason) = disturbance {
            self.tell(State::Paused, reason);
        } else if self.uneven_plans > 0 {
            let left_ms = (LASTING_PLANS - self.uneven_plans) * survey.policy.interval_ms;
            self.tell(State::Watching, format!("the load is uneven; it is levelled if that lasts {}", span(left_ms)));
        } else if left_ms <= 0 && may_level {
            self.tell(State::Idle, "no possible move is worth its cost".to_owned());
        } else if was_watching {
            let left_ms = if left_ms > 0 { left_ms } else { survey.policy.interval_ms };
            self.tell(State::Watching, format!("the next plan is made in {}", span(left_ms)));
        }
    }

    /// Rebuilds lost replicas, or else relieves disks. Both could claim the same room.
    fn plan_repairs(&mut self, survey: Survey<'_>) {
        let rebuild = Proposal::rebuild(survey);
        let relief = Proposal::relieve(survey);
        self.problems = rebuild.problems.into_iter().chain(relief.problems).collect();
        let emptied = survey.watch.emptied.iter().filter(|id| survey.image.takes_replicas(**id));
        self.problems.extend(emptied.copied().map(Problem::Emptied));
        let moves = if rebuild.moves.is_empty() { relief.moves } else { rebuild.moves };
        if self.is_repair || !moves.is_empty() {
            self.drop_plan();
            self.is_repair = !moves.is_empty();
            self.waiting = moves;
        }
    }

    fn plan_levelling(&mut self, now: Now, survey: Survey<'_>) {
        let (proposal, need) = Proposal::level(survey, now.monotonic_ms.unsigned_abs());
        self.problems.extend(proposal.problems);
        self.uneven_plans = if need == Need::None || proposal.moves.is_empty() { 0 } else { self.uneven_plans + 1 };
        if self.is_unfinished || need == Need::Now || self.uneven_plans >= LASTING_PLANS {
            self.waiting = proposal.moves;
            self.is_unfinished = proposal.is_partial && !self.waiting.is_empty();
            self.uneven_plans = 0;
        }
    }

    fn drop_plan(&mut self) {
        self.is_unfinished |= !self.is_repair && !self.waiting.is_empty();
        self.waiting.clear();
        self.uneven_plans = 0;
    }

    fn tell(&mut self, state: State, reason: String) {
        self.state = state;
        self.reason = reason;
    }

    /// The moves that may start beside those that are `copying`, up to `most`.
    pub(super) fn take_moves(&mut self, survey: Survey<'_>, mut copying: Vec<Copying>, most: usize) -> Vec<Move> {
        let most_copying = if self.is_repair { 2 * MAX_COPYING } else { MAX_COPYING };
        let most = most.min(most_copying.saturating_sub(copying.len()));
        self.waiting.retain(|it| it.planned.added().all(|id| survey.takes_replicas(id)));
        let starting = self.waiting.extract_if(.., |it| {
            let claim = it.copying(survey);
            let fits = claim.fits(&copying);
            copying.extend(fits.then_some(claim));
            fits
        });
        starting.take(most).collect()
    }

    /// Waits a whole interval for the next plan, because a broker has started or stopped.
    pub(super) fn restart(&mut self) {
        self.drop_plan();
        self.since_ms = None;
    }

    pub(super) fn is_paused(&self) -> bool {
        self.state == State::Paused
    }

    pub(super) fn status(&self) -> Status {
        Status {
            state: self.state,
            reason: self.reason.clone(),
            waiting_partitions: self.waiting.len(),
            ..Status::default()
        }
    }
}
