//! The sessions of brokers with the active controller.
//!
//! Owns, for each registered broker, the time it was last heard from and its deadline. Owns also the count of open
//! connections of each broker process, whether or not this node is the active controller. It follows the image: a
//! broker's deadline counts from when the image shows the broker unfenced until the image shows it fenced.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use uuid::Uuid;
use weir_protocol::ids::{BrokerEpoch, BrokerId};

use super::probe::{DialOutcome, Probe};
use crate::image::{BrokerRegistration, MetadataImage};

/// Number of times in a session timeout that a controller looks at its own clock, to find out whether it was paused.
const CLOCK_CHECKS_A_SESSION: u32 = 4;

/// Divisor of the session timeout: the broker of the former active controller has at least a third of a session to be
/// heard from.
const FORMER_CONTROLLERS_PART: u32 = 3;

/// Actions that are due.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Actions {
    /// Listeners to dial; each outcome goes to [`Liveness::on_dialled`].
    pub dials: Vec<Dial>,
    /// Brokers to fence, all of them in one change.
    pub fence: Vec<Fencing>,
    /// Time for which this controller was paused. Every broker has a full session again.
    pub held_up: Option<Duration>,
}

/// A dial to a broker's listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Dial {
    /// The broker.
    pub broker: BrokerId,
    /// Number that tells this dial from earlier ones.
    pub number: u64,
}

/// A broker to fence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fencing {
    /// The broker.
    pub broker: BrokerId,
    /// The epoch of the registration to fence.
    pub epoch: BrokerEpoch,
    /// The reason.
    pub reason: FencingReason,
}

/// Reason for fencing a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FencingReason {
    /// Its connection closed, and its listener refuses connections.
    Dead,
    /// Time since it was last heard from; `None` if this controller has never heard from it.
    Silent(Option<Duration>),
}

#[derive(Debug)]
struct Session {
    epoch: BrokerEpoch,
    incarnation: Uuid,
    /// Whether the image shows the broker unfenced; the deadline counts only then.
    serves: bool,
    /// Time of the last heartbeat or registration that this controller answered in this term.
    heard: Option<Instant>,
    deadline: Instant,
    probe: Probe,
}

/// Sessions of the brokers with the active controller.
#[derive(Debug)]
pub struct Liveness {
    session_timeout: Duration,
    /// Open connections of each broker process; counted while another node is the active controller, too.
    connections: BTreeMap<(BrokerId, Uuid), usize>,
    /// Empty while this node is not the active controller.
    sessions: BTreeMap<BrokerId, Session>,
    is_active: bool,
    /// The last other active controller, and when it was last heard from in that role.
    former: Option<(BrokerId, Instant)>,
    last_poll: Instant,
    dials: u64,
}

impl Liveness {
    /// `session_timeout` is `broker.session.timeout.ms`.
    pub fn new(now: Instant, session_timeout: Duration) -> Self {
        Self {
            session_timeout,
            connections: BTreeMap::new(),
            sessions: BTreeMap::new(),
            is_active: false,
            former: None,
            last_poll: now,
            dials: 0,
        }
    }

    /// Starts a session for every broker: this node is now the active controller, in a new term.
    pub fn on_active(&mut self, now: Instant, image: &MetadataImage) {
        self.is_active = true;
        self.last_poll = now;
        self.sessions.clear();
        self.follow(now, image);
        if let Some((former, heard)) = self.former.take()
            && let Some(session) = self.sessions.get_mut(&former)
        {
            let at_least = now + self.session_timeout / FORMER_CONTROLLERS_PART;
            session.deadline = at_least.max(heard + self.session_timeout).min(session.deadline);
        }
        let connections = &self.connections;
        for (broker, session) in self.sessions.iter_mut().filter(|(_, session)| session.serves) {
            if !connections.contains_key(&(*broker, session.incarnation)) {
                session.probe = Probe::begin(now);
            }
        }
    }

    /// Notes that another node, which may be a broker too, was heard from as the active controller.
    pub fn on_controller_heard(&mut self, now: Instant, controller: BrokerId) {
        self.former = Some((controller, now));
    }

    /// Drops all sessions: this node is no longer the active controller.
    pub fn on_inactive(&mut self) {
        self.is_active = false;
        self.sessions.clear();
    }

    /// Brings the sessions in line with changed metadata.
    pub fn follow(&mut self, now: Instant, image: &MetadataImage) {
        if !self.is_active {
            return;
        }
        if !self.sessions.values().any(|session| session.serves) {
            // No deadline counted, so the clock was not looked at.
            self.last_poll = now;
        }
        self.sessions.retain(|broker, session| image.broker(*broker).is_some_and(|known| known.epoch == session.epoch));
        for broker in image.brokers() {
            let fresh = || Session::begin(now, broker, self.session_timeout);
            let session = self.sessions.entry(broker.id).or_insert_with(fresh);
            if broker.fenced {
                session.probe = Probe::Quiet;
            } else if !session.serves {
                session.deadline = now + self.session_timeout;
            }
            session.serves = !broker.fenced;
        }
    }

    /// Extends a broker's session: its heartbeat or registration was answered.
    pub fn on_heard(&mut self, now: Instant, broker: BrokerId, epoch: BrokerEpoch) {
        if let Some(session) = self.sessions.get_mut(&broker).filter(|session| session.epoch == epoch) {
            session.heard = Some(now);
            session.deadline = now + self.session_timeout;
            session.probe = Probe::Quiet;
        }
    }

    /// Notes that a broker process opened a connection for its heartbeats.
    pub fn on_session_opened(&mut self, broker: BrokerId, incarnation: Uuid) {
        *self.connections.entry((broker, incarnation)).or_default() += 1;
        if let Some(session) = self.session_of(broker, incarnation) {
            session.probe = Probe::Quiet;
        }
    }

    /// Notes that such a connection closed.
    pub fn on_session_closed(&mut self, now: Instant, broker: BrokerId, incarnation: Uuid) {
        let Some(open) = self.connections.get_mut(&(broker, incarnation)) else { return };
        *open -= 1;
        if *open > 0 {
            return;
        }
        self.connections.remove(&(broker, incarnation));
        if let Some(session) = self.session_of(broker, incarnation).filter(|session| session.serves) {
            session.probe = Probe::begin(now);
        }
    }

    fn session_of(&mut self, broker: BrokerId, incarnation: Uuid) -> Option<&mut Session> {
        self.sessions.get_mut(&broker).filter(|session| session.incarnation == incarnation)
    }

    /// Takes the outcome of a dial.
    pub fn on_dialled(&mut self, now: Instant, dial: Dial, outcome: &DialOutcome) {
        if let Some(session) = self.sessions.get_mut(&dial.broker) {
            session.probe.on_dialled(now, dial.number, outcome);
        }
    }

    /// Returns whether the process `incarnation` may not register as `broker` yet, because another process with that id
    /// is connected and heard from.
    ///
    /// A process that comes `on_other_disks` is another node. It must also wait while the other process is unfenced, or
    /// was only heard from by the former controller, until that one is dead or past its deadline: registering the
    /// newcomer would give up data that only the other node has (Kafka: `hasValidSession`).
    pub fn is_earlier_session_open(
        &self,
        now: Instant,
        broker: BrokerId,
        incarnation: Uuid,
        on_other_disks: bool,
    ) -> bool {
        let Some(session) = self.sessions.get(&broker).filter(|session| session.incarnation != incarnation) else {
            return false;
        };
        let is_heard = session.heard.is_some_and(|heard| now.saturating_duration_since(heard) < self.session_timeout);
        let is_connected = self.connections.contains_key(&(broker, session.incarnation));
        let has_a_session = session.serves || session.heard.is_none();
        let may_live = has_a_session && session.probe != Probe::Dead && now < session.deadline;
        (is_connected && is_heard) || (on_other_disks && may_live)
    }

    /// Gives every broker a full session and postpones all dials and fencings: this controller can neither hear from
    /// brokers nor fence them now.
    pub fn restart_all_sessions(&mut self, now: Instant) {
        self.extend_all_sessions(now);
        for session in self.sessions.values_mut() {
            session.probe.put_off(now);
        }
    }

    fn extend_all_sessions(&mut self, now: Instant) {
        self.last_poll = now;
        for session in self.sessions.values_mut() {
            session.deadline = session.deadline.max(now + self.session_timeout);
        }
    }

    /// Returns the actions that are due. A broker to fence is named again a quarter of a session later, unless the
    /// image shows it fenced by then.
    pub fn poll(&mut self, now: Instant) -> Actions {
        debug_assert!(self.is_active || self.sessions.is_empty(), "an inactive controller would fence brokers");
        debug_assert!(
            self.sessions.values().all(|session| session.serves || session.probe == Probe::Quiet),
            "a fenced broker is probed"
        );
        let mut actions = Actions::default();
        let late = now.saturating_duration_since(self.last_poll + self.clock_check());
        self.last_poll = now;
        if self.waits() && late >= self.session_timeout / 2 {
            self.extend_all_sessions(now);
            actions.held_up = Some(late);
        }
        let clock_check = self.clock_check();
        for (broker, session) in self.sessions.iter_mut().filter(|(_, session)| session.serves) {
            let reason = if session.probe == Probe::Dead {
                FencingReason::Dead
            } else if session.deadline <= now {
                FencingReason::Silent(session.heard.map(|heard| now.saturating_duration_since(heard)))
            } else {
                let number = self.dials + 1;
                if session.probe.take_due(now, number) {
                    self.dials = number;
                    actions.dials.push(Dial { broker: *broker, number });
                }
                continue;
            };
            actions.fence.push(Fencing { broker: *broker, epoch: session.epoch, reason });
            session.probe = Probe::Quiet;
            session.deadline = now + clock_check;
        }
        actions
    }

    /// Time of the next [`Liveness::poll`]; `None` while no broker is unfenced.
    pub fn next_deadline(&self, now: Instant) -> Option<Instant> {
        let serving = self.sessions.values().filter(|session| session.serves);
        let due = serving.flat_map(|session| [Some(session.deadline), session.probe.deadline(now)]).flatten();
        due.min().map(|due| due.min(self.last_poll + self.clock_check()))
    }

    fn waits(&self) -> bool {
        self.sessions.values().any(|session| session.serves)
    }

    fn clock_check(&self) -> Duration {
        self.session_timeout / CLOCK_CHECKS_A_SESSION
    }
}

impl Session {
    fn begin(now: Instant, broker: &BrokerRegistration, session_timeout: Duration) -> Self {
        Self {
            epoch: broker.epoch,
            incarnation: broker.incarnation_id,
            serves: false,
            heard: None,
            deadline: now + session_timeout,
            probe: Probe::Quiet,
        }
    }
}
