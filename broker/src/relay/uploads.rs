//! Gathers batches in the open round, and uploads each round as one object: the shell around [`Rounds`].

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::{Notify, SetOnce};
use tokio::time::{Instant, timeout_at};
use weir_protocol::crc::crc32c;
use weir_protocol::ids::BrokerId;
use weir_storage::hold_point;

use super::Relay;
use super::decide::{Direct, Location, Rounds};
use super::downloads::Content;
use super::pieces::{Extent, Piece, Section};

/// The origin of deposited batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DepositOrigin {
    /// The leader's log. Fetches tell the readers of the section.
    Log,
    /// A request that the leader has yet to append. The section is announced to its readers.
    Staged,
    /// A request at a stand-in. The section is announced too, and kept: as a follower, the stand-in gets the same extents.
    Forwarded,
}

/// The open round.
pub(super) struct Uploads {
    open: Mutex<Open>,
    deadline_moved: Notify,
}

struct Open {
    rounds: Rounds,
    /// By their readers.
    sections: BTreeMap<Vec<BrokerId>, OpenSection>,
}

#[derive(Default)]
struct OpenSection {
    batches: Vec<Bytes>,
    length: u32,
    is_announced: bool,
    forwarded: Content,
    fate: Arc<Fate>,
}

/// The outcomes of a section's upload and downloads. Each is set once, by one task.
#[derive(Default)]
struct Fate {
    stored: SetOnce<Result<Section, Direct>>,
    /// Whether each reader has downloaded it. Set only for an announced section.
    loaded: BTreeMap<BrokerId, SetOnce<bool>>,
}

/// The receipt for bytes in a round.
pub(crate) struct Deposit {
    fate: Arc<Fate>,
    start: u32,
    length: u32,
    crc: u32,
}

impl Deposit {
    pub(super) fn location(&self) -> Location {
        match self.fate.stored.get() {
            None => Location::Uploading,
            Some(Ok(section)) => Location::Stored(Piece { literal: Bytes::new(), extent: Some(self.extent(*section)) }),
            Some(Err(reason)) => Location::Direct(*reason),
        }
    }

    /// Waits until `reader` has downloaded these forwarded bytes.
    pub(super) async fn loaded_by(&self, reader: BrokerId) -> Result<Extent, Direct> {
        let section = (*self.fate.stored.wait().await)?;
        let is_loaded = *self.fate.loaded.get(&reader).ok_or(Direct::Failed)?.wait().await;
        if is_loaded { Ok(self.extent(section)) } else { Err(Direct::Failed) }
    }

    /// Waits until all readers have tried to download these staged bytes. A reader that has failed fetches them directly.
    pub(crate) async fn delivered(&self, deadline: Instant) -> Result<Extent, Direct> {
        let section = timeout_at(deadline, self.fate.stored.wait()).await.map_or(Err(Direct::Late), |it| *it)?;
        for is_loaded in self.fate.loaded.values() {
            timeout_at(deadline, is_loaded.wait()).await.map_err(|_| Direct::Late)?;
        }
        Ok(self.extent(section))
    }

    fn extent(&self, section: Section) -> Extent {
        Extent { section, start: self.start, length: self.length, crc: self.crc }
    }
}

impl Uploads {
    pub(super) fn new(rounds: Rounds) -> Self {
        Self { open: Mutex::new(Open { rounds, sections: BTreeMap::new() }), deadline_moved: Notify::new() }
    }
}

impl Relay {
    /// Adds batches to the open round.
    pub(crate) fn deposit(
        self: &Arc<Self>,
        origin: DepositOrigin,
        readers: Vec<BrokerId>,
        batches: Bytes,
    ) -> Result<Deposit, Direct> {
        if !self.is_uploading() {
            return Err(Direct::Failed);
        }
        // A connection's answers keep their order. If one waited for a round, the errors of a hand-over before and behind it would
        // arrive further apart than the producer's backoff, and a producer without idempotence would retry out of order.
        if self.parts.local.has_recent_hand_over() {
            return Err(Direct::Behind);
        }
        let crc = crc32c(&batches);
        let mut open = self.uploads.open.lock();
        let deadline = open.rounds.next_deadline();
        open.rounds.admit(self.now_ms(), batches.len())?;
        let section = open.sections.entry(readers).or_insert_with_key(|readers| {
            let loaded = readers.iter().map(|reader| (*reader, SetOnce::new())).collect();
            OpenSection { fate: Arc::new(Fate { stored: SetOnce::new(), loaded }), ..OpenSection::default() }
        });
        let deposit = Deposit { fate: section.fate.clone(), start: section.length, length: batches.len() as u32, crc };
        section.length += deposit.length;
        section.is_announced |= origin != DepositOrigin::Log;
        if origin == DepositOrigin::Forwarded {
            section.forwarded.0.push((deposit.start, batches.clone()));
        }
        section.batches.push(batches);
        if open.rounds.next_deadline() != deadline {
            self.close_if_due(&mut open);
            self.uploads.deadline_moved.notify_one();
        }
        Ok(deposit)
    }

    fn close_if_due(self: &Arc<Self>, open: &mut Open) {
        let Some(closed) = open.rounds.close(self.now_ms()) else { return };
        let sections: Vec<_> = std::mem::take(&mut open.sections).into_values().collect();
        match closed {
            Ok(bytes) => drop(self.runtime.spawn(self.clone().upload(sections, bytes))),
            Err(reason) => give_up(&sections, reason),
        }
    }

    async fn upload(self: Arc<Self>, sections: Vec<OpenSection>, bytes: usize) {
        debug_assert_eq!(sections.iter().map(|it| it.length as usize).sum::<usize>(), bytes, "an object is its round");
        hold_point::reach("relay-before-upload");
        let object = self.put(sections.iter().flat_map(|section| section.batches.iter().cloned()).collect()).await;
        hold_point::reach("relay-after-upload");
        self.uploads.open.lock().rounds.on_upload_ended(bytes);
        let Some(object) = object else { return give_up(&sections, Direct::Failed) };
        let mut start = 0;
        for OpenSection { batches, length, is_announced, forwarded, fate } in sections {
            debug_assert_eq!(
                batches.iter().map(Bytes::len).sum::<usize>(),
                length as usize,
                "a section is its batches"
            );
            // A staged request must copy its frame if that is still shared when it is appended.
            drop(batches);
            let section = Section { object, start, length };
            start += length;
            let _ = fate.stored.set(Ok(section));
            if !forwarded.0.is_empty() {
                self.keep(section, forwarded);
            }
            if is_announced {
                for reader in fate.loaded.keys() {
                    tokio::spawn(self.clone().announce(section, *reader, fate.clone()));
                }
            }
        }
    }

    async fn announce(self: Arc<Self>, section: Section, reader: BrokerId, fate: Arc<Fate>) {
        let is_loaded = self.ask_to_load(reader, section).await;
        let _ = fate.loaded[&reader].set(is_loaded);
    }
}

fn give_up(sections: &[OpenSection], reason: Direct) {
    for section in sections {
        let _ = section.fate.stored.set(Err(reason));
    }
}

/// Closes each round at its time.
pub(super) async fn run(relay: Arc<Relay>) {
    loop {
        let deadline = {
            let mut open = relay.uploads.open.lock();
            relay.close_if_due(&mut open);
            open.rounds.next_deadline()
        };
        tokio::select! {
            () = relay.until(deadline) => {}
            () = relay.uploads.deadline_moved.notified() => {}
        }
    }
}
