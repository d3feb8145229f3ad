//! A broker's uploads, probes and deletions. A restart loses all of this state.

use std::cell::RefCell;
use std::mem;
use std::rc::Rc;

use bytes::Bytes;
use weir_broker::relay::decide::{Breaker, Direct, Location, Rounds, Sweep};
use weir_broker::relay::pieces::{Extent, Piece, Section};
use weir_protocol::crc::crc32c;

use super::store::{Fault, Pending};
use super::world::Surroundings;
use super::{Checked, INTERVAL_MS, TIMEOUT_MS, require};
use crate::planted::Bug;

const SWEEP_MS: i64 = 4 * (INTERVAL_MS + TIMEOUT_MS);

/// The location of some bytes, which changes when their upload ends.
pub(super) type Deposit = Rc<RefCell<Location>>;
type Round = Vec<(Vec<u8>, Deposit)>;

pub(super) struct Broker {
    pub(super) breaker: Breaker,
    rounds: Rounds,
    sweep: Sweep,
    open: Round,
    uploads: Vec<(Pending<u128>, Round)>,
    last_upload_ms: i64,
    /// The time of its first upload since the store has fallen silent.
    unanswered_ms: Option<i64>,
}

impl Broker {
    pub(super) fn new(min_bytes: usize) -> Self {
        Self {
            breaker: Breaker::default(),
            rounds: Rounds::new(INTERVAL_MS, min_bytes),
            sweep: Sweep::default(),
            open: Vec::new(),
            uploads: Vec::new(),
            last_upload_ms: -INTERVAL_MS,
            unanswered_ms: None,
        }
    }

    pub(super) fn deposit(&mut self, now_ms: i64, bytes: &[u8]) -> Deposit {
        let admitted =
            if self.breaker.is_tripped() { Err(Direct::Failed) } else { self.rounds.admit(now_ms, bytes.len()) };
        let deposit = Rc::new(RefCell::new(admitted.map_or_else(Location::Direct, |()| Location::Uploading)));
        if admitted.is_ok() {
            self.open.push((bytes.to_vec(), deposit.clone()));
        }
        deposit
    }

    pub(super) fn tick(&mut self, around: &mut Surroundings) -> Checked {
        let now_ms = around.now_ms;
        for (upload, round) in self.uploads.extract_if(.., |(upload, _)| upload.ends_ms <= now_ms) {
            self.rounds.on_upload_ended(size_bytes(&round));
            locate(round, upload.result.ok_or(Direct::Failed));
            if upload.result.is_none() && !around.has(Bug::IgnoreFailedUploads) {
                self.breaker.on_failure(now_ms);
            }
        }
        if self.breaker.next_deadline().is_some_and(|due_ms| due_ms <= now_ms) && !around.has(Bug::NeverProbe) {
            self.breaker.on_probe(now_ms, around.request(Some(())).result.is_some());
        }
        if now_ms % SWEEP_MS == 0 && around.request(Some(())).result.is_some() {
            for object in self.sweep.on_listing(around.store.objects.keys().copied().collect()) {
                around.store.objects.remove(&object);
            }
        }
        if around.has(Bug::ForgetListings) {
            self.sweep = Sweep::default();
        }
        if around.store.fault != Some(Fault::Silent) {
            self.unanswered_ms = None;
        }
        match self.rounds.close(now_ms) {
            Some(Ok(_)) => self.upload(around)?,
            Some(Err(reason)) => locate(mem::take(&mut self.open), Err(reason)),
            None => {}
        }
        Ok(())
    }

    fn upload(&mut self, around: &mut Surroundings) -> Checked {
        let now_ms = around.now_ms;
        let round = mem::take(&mut self.open);
        self.uploads.push((around.put(round.iter().flat_map(|(bytes, _)| bytes).copied().collect()), round));
        require(now_ms - mem::replace(&mut self.last_upload_ms, now_ms) >= INTERVAL_MS, "uploads are too frequent")?;
        if around.store.fault != Some(Fault::Silent) {
            return Ok(());
        }
        let silence_ms = now_ms - *self.unanswered_ms.get_or_insert(now_ms);
        require(silence_ms <= TIMEOUT_MS + INTERVAL_MS, "records go on waiting for a silent store")
    }
}

fn size_bytes(round: &Round) -> usize {
    round.iter().map(|(bytes, _)| bytes.len()).sum()
}

/// Gives each deposit of a round its final location.
fn locate(round: Round, object: Result<u128, Direct>) {
    let section = object.map(|object| Section { object, start: 0, length: size_bytes(&round) as u32 });
    let mut start = 0;
    for (bytes, deposit) in round {
        let length = bytes.len() as u32;
        *deposit.borrow_mut() = section.map_or_else(Location::Direct, |section| {
            let extent = Some(Extent { section, start, length, crc: crc32c(&bytes) });
            Location::Stored(Piece { literal: Bytes::new(), extent })
        });
        start += length;
    }
}
