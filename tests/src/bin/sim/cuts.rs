//! Cut links of the simulated network, each in one direction. Links of clients are never cut.

use crate::message::Address;
use crate::world::BROKERS;

/// Number of places: the controller, and each broker by its id.
const PLACES: usize = BROKERS as usize + 1;

/// Time until which each link is cut, from one place to another.
#[derive(Default)]
pub(crate) struct Cuts([[i64; PLACES]; PLACES]);

impl Cuts {
    pub(crate) fn cut(&mut self, from: Address, to: Address, until_ms: i64) {
        if let (Some(from), Some(to)) = (place(from), place(to)) {
            self.0[from][to] = until_ms;
        }
    }

    pub(crate) fn is_cut(&self, from: Address, to: Address, now_ms: i64) -> bool {
        place(from).zip(place(to)).is_some_and(|(from, to)| now_ms < self.0[from][to])
    }
}

fn place(address: Address) -> Option<usize> {
    match address {
        Address::Controller => Some(0),
        Address::Broker(id) => usize::try_from(id.get()).ok(),
        Address::Client | Address::Member(_) | Address::Producer(_) | Address::Administrator => None,
    }
}
