//! The shell around an autoscaler, as the broker has it, and the bugs that are planted there.

use weir_controller::autoscale::{Autoscaler, Fleet, Now, Outcome, Policy, Reports, Stage, Steps};
use weir_controller::decide::ControllerResponse;
use weir_controller::image::MetadataImage;
use weir_protocol::ids::BrokerId;

use super::world::{TICK_MS, World};
use crate::planted::Bug;

/// The shell's least pause between two steps.
const MIN_PAUSE_MS: i64 = 20;
/// Time for which a controller that wakes does not know that it has been replaced.
const IGNORANCE_MS: i64 = 3_000;

/// The scaling of one active controller.
pub(super) struct Driver {
    pub(super) autoscaler: Autoscaler,
    /// The outcome of the call under way, and its time.
    outcome: Option<(i64, Outcome)>,
    /// The offset of the metadata at the last step.
    seen: i64,
}

/// A controller that was frozen and replaced.
pub(super) struct Deposed {
    pub(super) driver: Driver,
    pub(super) image: MetadataImage,
    pub(super) wakes_ms: i64,
}

impl Deposed {
    /// The brokers that it believes to be retired.
    pub(super) fn retired(&self) -> impl Iterator<Item = BrokerId> {
        Fleet::of(&self.image).0.into_iter().filter(|(_, stage)| *stage == Stage::Retired).map(|(id, _)| id)
    }
}

impl Driver {
    pub(super) fn new(now_ms: i64) -> Self {
        Self { autoscaler: Autoscaler::new(now_ms), outcome: None, seen: 0 }
    }

    /// The next steps, if anything has happened.
    fn next(&mut self, now_ms: i64, policy: &Policy, image: &MetadataImage, reports: &Reports) -> Option<Steps> {
        let applied = image.applied().map_or(0, |applied| applied.offset.get());
        let is_due =
            std::mem::replace(&mut self.seen, applied) != applied || now_ms >= self.autoscaler.next_deadline_ms();
        match self.outcome.take_if(|(time_ms, _)| *time_ms <= now_ms) {
            Some((_, outcome)) => self.autoscaler.on_outcome(now_ms, policy, outcome),
            None if !is_due => return None,
            None => {}
        }
        Some(self.autoscaler.next(Now { monotonic_ms: now_ms, wall_ms: now_ms }, policy, image, reports.clone()))
    }
}

impl World {
    /// Lets the active controller take as many steps as fit into a tick.
    pub(super) fn drive(&mut self) -> Result<(), String> {
        for _ in 0..TICK_MS / MIN_PAUSE_MS {
            let mut policy = self.policy.clone();
            match self.bug {
                Some(Bug::ClaimEveryBroker) => policy.first_id = BrokerId(0),
                Some(Bug::IgnoreCeiling) => policy.ceiling += 1,
                _ => {}
            }
            let Some(steps) = self.driver.next(self.now_ms, &policy, &self.metadata.image, &self.reports) else {
                break;
            };
            steps.decisions.iter().for_each(|decision| self.note(decision));
            if let Some(call) = steps.call {
                let answer = steps.permit.map(|permit| self.metadata.decide(permit));
                assert!(answer.is_none_or(|it| it == ControllerResponse::NoteFleet(Ok(()))), "a permit is refused");
                self.driver.outcome = Some(self.call(call)?);
            }
            steps.requests.into_iter().try_for_each(|request| self.submit(request))?;
            match (self.bug, &self.driver.outcome) {
                (Some(Bug::DropFailures), Some((_, Err(_)))) => self.driver.outcome = None,
                (Some(Bug::RestartAfterFailure), Some((_, Err(_)))) => self.driver = Driver::new(self.now_ms),
                _ => {}
            }
            self.spring_trap();
        }
        Ok(())
    }

    /// Lets a controller that has been replaced go on for a moment. The quorum takes none of its requests.
    pub(super) fn drive_deposed(&mut self) -> Result<(), String> {
        // The worst moment to wake is when another broker serves under the id of a retired one.
        let is_reused = |id| self.metadata.fleet.stage(id) == Some(Stage::Serving) && self.metadata.image.is_active(id);
        if let Some(deposed) = self.deposed.as_mut().filter(|it| it.retired().any(is_reused)) {
            deposed.wakes_ms = deposed.wakes_ms.min(self.now_ms);
        }
        let Some(mut deposed) = self.deposed.take_if(|it| it.wakes_ms <= self.now_ms) else { return Ok(()) };
        // It has last heard from its retired brokers that they have no stray logs.
        let reports: Reports = deposed.retired().map(|id| (id, Default::default())).collect();
        let steps = deposed.driver.next(self.now_ms, &self.policy, &deposed.image, &reports);
        if let Some(Steps { call: Some(call), permit, .. }) = steps {
            deposed.driver.outcome = Some(if permit.is_none() || self.bug == Some(Bug::RemoveWithoutPermit) {
                self.call(call)?
            } else {
                (self.now_ms, Err("not permitted".to_owned()))
            });
        }
        self.deposed = (self.now_ms < deposed.wakes_ms + IGNORANCE_MS).then_some(deposed);
        Ok(())
    }
}
