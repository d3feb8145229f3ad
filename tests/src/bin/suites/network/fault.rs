//! Faults that the suite causes in the network between the nodes, and then mends.

use std::fmt;
use std::io;
use std::thread;
use std::time::Duration;

use rand::RngExt;
use rand::rngs::StdRng;

use weir_tests::network::Network;

/// How long a fault lasts: from shorter than a broker's session to several of them.
const LASTS_MS: std::ops::Range<u64> = 800..5_000;
/// Rate of a slow link: a fraction of the load that its node has to send to its followers.
const NARROW_BITS_PER_SECOND: u64 = 1_000_000;
/// How often a flapping link goes down and comes up, and how long each state lasts at most.
const FLAPS: u32 = 8;
const FLAP_MAX_MS: u64 = 600;

/// Kinds of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// The cable is out: the link is down, and the node sees it.
    CableOut,
    /// Everything from and to the node is silently dropped.
    Swallowed,
    /// Nothing passes between the node and the others; clients reach them all.
    CutOff,
    /// The node hears the others, and they do not hear it.
    Mute,
    /// The others hear the node, and it does not hear them.
    Deaf,
    /// Two nodes do not hear each other; the third hears both.
    Quarrel,
    /// The node can send only a fraction of its load.
    Narrow,
    /// The link goes down and comes up again and again.
    Flap,
}

impl Kind {
    const ALL: [Kind; 8] = [
        Kind::CableOut,
        Kind::CutOff,
        Kind::Mute,
        Kind::Swallowed,
        Kind::Deaf,
        Kind::Quarrel,
        Kind::Narrow,
        Kind::Flap,
    ];
    /// How many kinds there are.
    pub(crate) const COUNT: usize = Self::ALL.len();
}

/// A fault of one node's link.
#[derive(Clone, Debug)]
pub(crate) struct Fault {
    kind: Kind,
    /// Whether the fault strikes the active controller; otherwise it strikes `drawn`.
    strikes_controller: bool,
    drawn: usize,
    lasts: Duration,
    /// How long each state of a flapping link lasts.
    flaps: Vec<Duration>,
}

impl Fault {
    /// Draws the fault with this number: the kinds take turns, the rest is random.
    pub(crate) fn draw(number: usize, random: &mut StdRng, nodes: usize) -> Fault {
        Fault {
            kind: Kind::ALL[number % Kind::COUNT],
            strikes_controller: random.random(),
            drawn: random.random_range(0..nodes),
            lasts: Duration::from_millis(random.random_range(LASTS_MS)),
            flaps: (0..2 * FLAPS).map(|_| Duration::from_millis(random.random_range(0..FLAP_MAX_MS))).collect(),
        }
    }

    /// A fault of this kind, of this node and duration.
    pub(crate) fn of(kind: Kind, drawn: usize, lasts: Duration) -> Fault {
        Fault { kind, strikes_controller: false, drawn, lasts, flaps: Vec::new() }
    }

    /// The place of the struck node while `controller` is the active one.
    pub(crate) fn victim(&self, controller: usize) -> usize {
        if self.strikes_controller { controller } else { self.drawn }
    }

    /// Causes the fault and mends it.
    pub(crate) fn strike(&self, network: &Network, victim: usize) -> io::Result<()> {
        if self.kind == Kind::Flap {
            for (index, lasts) in self.flaps.iter().enumerate() {
                network.set_cable(victim, index % 2 == 1)?;
                thread::sleep(*lasts);
            }
            return Ok(());
        }
        self.set(network, victim, true)?;
        thread::sleep(self.lasts);
        self.set(network, victim, false)
    }

    fn set(&self, network: &Network, victim: usize, begins: bool) -> io::Result<()> {
        let others = || (0..network.hosts().len()).filter(|other| *other != victim);
        let mut lost = Vec::new();
        match self.kind {
            Kind::CableOut | Kind::Flap => return network.set_cable(victim, !begins),
            Kind::Swallowed => return network.set_port(victim, !begins),
            Kind::Narrow => return network.set_rate(victim, begins.then_some(NARROW_BITS_PER_SECOND)),
            Kind::CutOff => lost.extend(others().flat_map(|other| [(victim, other), (other, victim)])),
            Kind::Mute => lost.extend(others().map(|other| (victim, other))),
            Kind::Deaf => lost.extend(others().map(|other| (other, victim))),
            Kind::Quarrel => lost.extend(others().take(1).flat_map(|other| [(victim, other), (other, victim)])),
        }
        lost.into_iter().try_for_each(|(from, to)| network.set_route(from, to, !begins))
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            Kind::Flap => write!(f, "{:?} for {:?}", self.kind, self.flaps.iter().sum::<Duration>()),
            kind => write!(f, "{kind:?} for {:?}", self.lasts),
        }
    }
}
