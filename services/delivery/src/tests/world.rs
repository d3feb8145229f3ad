//! All that the nodes of the model share: the topic, the log of the state, the objects, and chance.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::task::Poll;

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use weir_protocol::clock::now_ms;
use weir_protocol::records::{Record, TimestampType};
use weir_table::entry::Entry;

use super::{Delivered, PARTITIONS};
use crate::position::{Position, Positions};
use crate::source::Chunk;

pub(crate) struct World(Mutex<Shared>);

pub(crate) struct Shared {
    pub(crate) random: fastrand::Rng,
    /// The log of the state.
    pub(crate) log: Vec<Record>,
    /// By URL.
    pub(super) objects: BTreeMap<String, Bytes>,
    /// The requests whose callers have given up, and that the store will still carry out.
    pub(super) late: Vec<Write>,
    pub(super) is_faulty: bool,
    pub(super) has_paused: bool,
    pub(super) has_deleted: bool,
    /// The end of each partition of the topic.
    ends: [i64; PARTITIONS],
    /// The time of all records.
    timestamp_ms: i64,
}

/// A request that changes the store.
pub(super) enum Write {
    Put { url: String, content: Bytes },
    Delete { urls: Vec<String> },
}

/// The ways in which a caller gets no answer.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Failure {
    LostRequest,
    LostAnswer,
    LateRequest,
}

impl World {
    pub(super) fn new(random: fastrand::Rng) -> Self {
        Self(Mutex::new(Shared {
            random,
            log: Vec::new(),
            objects: BTreeMap::new(),
            late: Vec::new(),
            is_faulty: false,
            has_paused: false,
            has_deleted: false,
            ends: [0; PARTITIONS],
            timestamp_ms: now_ms(),
        }))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Shared> {
        self.0.lock()
    }

    /// Ends the step of the calling task.
    pub(crate) async fn pause(&self) {
        let mut has_paused = false;
        let pause = poll_fn(|context| {
            if std::mem::replace(&mut has_paused, true) {
                return Poll::Ready(());
            }
            self.lock().has_paused = true;
            context.waker().wake_by_ref();
            Poll::Pending
        });
        pause.await;
    }

    /// Pauses before a request, and returns its failure.
    pub(crate) async fn request(&self) -> Option<Failure> {
        self.pause().await;
        let mut shared = self.lock();
        if !shared.is_faulty {
            return None;
        }
        [Failure::LostRequest, Failure::LostAnswer, Failure::LateRequest].get(shared.random.usize(..150)).copied()
    }

    pub(super) fn land_late_request(&self) {
        let shared = &mut *self.lock();
        if !shared.late.is_empty() {
            let write = shared.late.swap_remove(shared.random.usize(..shared.late.len()));
            shared.apply(write);
        }
    }

    pub(super) fn produce(&self) {
        let shared = &mut *self.lock();
        shared.ends[shared.random.usize(..PARTITIONS)] += shared.random.i64(1..4);
    }

    pub(super) fn produced(&self) -> Delivered {
        let ends = self.lock().ends;
        (0..).zip(ends).flat_map(|(partition, end)| (0..end).map(move |offset| (partition, offset))).collect()
    }

    /// Reads some records of some partitions, and moves `positions` behind them. Two readers seldom stop at the same offset.
    pub(crate) async fn read(&self, positions: &mut Positions) -> Vec<Chunk> {
        self.pause().await;
        let mut shared = self.lock();
        let mut chunks = Vec::new();
        for (&partition, position) in positions {
            let from = position.offset;
            let end = shared.ends[partition as usize].min(from + shared.random.i64(0..6));
            if end > from {
                *position = Position { offset: end, epoch: None };
                let entries = (from..end).map(|offset| shared.entry(offset)).collect();
                chunks.push(Chunk { from, entries, ..Chunk::empty(partition, *position) });
            }
        }
        chunks
    }
}

impl Shared {
    pub(super) fn apply(&mut self, write: Write) {
        match write {
            Write::Put { url, content } => {
                let is_kept = self.objects.get(&url).is_none_or(|stored| *stored == content);
                assert!(is_kept || url.ends_with("version-hint.text"), "{url} has changed");
                self.objects.insert(url, content);
            }
            Write::Delete { urls } => {
                for url in urls {
                    self.has_deleted |= self.objects.remove(&url).is_some();
                }
            }
        }
    }

    /// Later records have other fields, so that nodes also race to add columns.
    fn entry(&self, offset: i64) -> Entry {
        let value = Some(format!(r#"{{"field{}":1}}"#, offset / 20).into());
        let record = Record { offset, timestamp: self.timestamp_ms, key: None, value, headers: Vec::new() };
        Entry::new(record, TimestampType::CreateTime)
    }
}
