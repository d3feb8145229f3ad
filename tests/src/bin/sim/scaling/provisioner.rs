//! A modelled provisioner. While it is unwell, its calls fail, hang, land late or only pretend, and its lists lie.
//!
//! It keeps three promises, against whose breach the cluster has no defence. A removal hits only the instance that it
//! names. No call lands more than [`MAX_LATE_MS`] late. A removal that it has confirmed does not land afterwards.

use rand::RngExt;
use rand::rngs::SmallRng;
use weir_controller::autoscale::{Instance, Outcome, ProvisionerCall};
use weir_protocol::ids::BrokerId;

use super::brokers::Brokers;
use super::metadata::Metadata;
use super::rules;
use super::world::FIRST_ID;

/// The shell's time limit of a call.
const CALL_TIMEOUT_MS: i64 = 30_000;
const MAX_LATE_MS: i64 = 55_000;

/// The way in which calls go wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Illness {
    Fails,
    Hangs,
    /// A call fails, and lands later all the same.
    LandsLate,
    /// A call succeeds, and does nothing.
    Pretends,
    /// A new broker never comes into service.
    HalfStarts,
    StartsTooMany,
    /// A list lacks instances.
    Hides,
    /// A list has instances that do not exist, and the operator's brokers.
    Invents,
    /// A list is an old one.
    Repeats,
}

#[derive(Default)]
pub(super) struct Provisioner {
    /// Its illnesses, each with its share of the calls and its end.
    pub(super) illnesses: Vec<(Illness, f64, i64)>,
    /// A planted bug.
    pub(super) ignores_handles: bool,
    /// Calls that have yet to land, with their times.
    pending: Vec<(i64, ProvisionerCall)>,
    old_list: Vec<Instance>,
}

impl Illness {
    pub(super) const ALL: [Self; 9] = [
        Self::Fails,
        Self::Hangs,
        Self::LandsLate,
        Self::Pretends,
        Self::HalfStarts,
        Self::StartsTooMany,
        Self::Hides,
        Self::Invents,
        Self::Repeats,
    ];
}

impl Provisioner {
    /// Takes a call. Returns its outcome, with the time at which the caller gets it. [`Provisioner::land`] must follow.
    pub(super) fn call(
        &mut self,
        now_ms: i64,
        call: ProvisionerCall,
        brokers: &mut Brokers,
        rng: &mut SmallRng,
    ) -> (i64, Outcome) {
        self.illnesses.retain(|(.., until_ms)| *until_ms > now_ms);
        let ills: Vec<_> = self.illnesses.iter().filter(|it| rng.random_bool(it.1)).map(|it| it.0).collect();
        let has = |illness| ills.contains(&illness);
        if has(Illness::Hangs) || has(Illness::LandsLate) {
            self.pending.push((now_ms + rng.random_range(0..MAX_LATE_MS), call));
            return (now_ms + if has(Illness::Hangs) { CALL_TIMEOUT_MS } else { 0 }, Err("no answer".to_owned()));
        }
        if has(Illness::Fails) {
            return (now_ms, Err("refused".to_owned()));
        }
        let answer_ms = now_ms + rng.random_range(-2_000..1_000).max(0);
        match &call {
            ProvisionerCall::List => return (answer_ms, Ok(self.list(&ills, brokers, rng))),
            _ if has(Illness::Pretends) && !self.pending.iter().any(|(_, it)| *it == call) => {
                return (answer_ms, Ok(Vec::new()));
            }
            ProvisionerCall::Start(id, zone) if has(Illness::HalfStarts) && !brokers.machines.contains_key(id) => {
                brokers.machine(*id, zone.clone()).is_broken = true;
            }
            ProvisionerCall::Start(id, zone) if has(Illness::StartsTooMany) => {
                let other = BrokerId(id.get() + rng.random_range(1..4));
                self.pending.push((now_ms, ProvisionerCall::Start(other, zone.clone())));
            }
            _ => {}
        }
        self.pending.push((now_ms, call));
        (answer_ms, Ok(Vec::new()))
    }

    fn list(&mut self, ills: &[Illness], brokers: &Brokers, rng: &mut SmallRng) -> Vec<Instance> {
        if ills.contains(&Illness::Repeats) {
            return self.old_list.clone();
        }
        let instance =
            |broker, serial: u64| Instance { broker, handle: serial.to_string(), is_outdated: false, is_running: true };
        let invents = ills.contains(&Illness::Invents);
        let own = brokers.machines.iter().filter(|(id, it)| !it.is_operators || (invents && **id < FIRST_ID));
        let mut list: Vec<_> = own.map(|(id, machine)| instance(*id, machine.serial)).collect();
        if invents {
            list.push(instance(BrokerId(FIRST_ID.get() + rng.random_range(0..20)), 0));
        }
        if ills.contains(&Illness::Hides) {
            list.retain(|_| rng.random_bool(0.3));
        }
        if rng.random_bool(0.3) {
            self.old_list.clone_from(&list);
        }
        list
    }

    pub(super) fn is_idle(&self) -> bool {
        self.pending.is_empty()
    }

    /// Carries out the calls whose time has come.
    pub(super) fn land(
        &mut self,
        now_ms: i64,
        brokers: &mut Brokers,
        metadata: &Metadata,
        rng: &mut SmallRng,
    ) -> Result<(), String> {
        for (_, call) in self.pending.extract_if(.., |(time_ms, _)| *time_ms <= now_ms) {
            match call {
                ProvisionerCall::List | ProvisionerCall::Restart(_) => {}
                ProvisionerCall::Start(id, zone) => {
                    brokers.machine(id, zone).runs_from_ms.get_or_insert(now_ms + rng.random_range(1..3_000));
                }
                ProvisionerCall::Remove(Instance { broker, handle, .. }) => {
                    let machine = brokers.machines.get(&broker);
                    if machine.is_some_and(|it| self.ignores_handles || it.serial.to_string() == handle) {
                        rules::may_release(metadata, broker)?;
                        brokers.machines.remove(&broker);
                    }
                }
            }
        }
        Ok(())
    }
}
