//! The object store and its faults.

use std::collections::BTreeMap;

use bytes::BytesMut;
use rand::RngExt;
use weir_broker::relay::pieces::{self, Piece};
use weir_protocol::crc::crc32c;

use super::TIMEOUT_MS;
use super::world::Surroundings;
use crate::planted::Bug;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    Slow,
    Silent,
    Throttles,
    Loses,
    Corrupts,
}

#[derive(Default)]
pub(super) struct Store {
    pub(super) objects: BTreeMap<u128, Vec<u8>>,
    pub(super) fault: Option<Fault>,
}

/// A running request to the store.
pub(super) struct Pending<T> {
    pub(super) ends_ms: i64,
    /// `None` for a failure.
    pub(super) result: Option<T>,
}

impl Surroundings {
    /// Draws the fate of a request that has this result at a healthy store.
    pub(super) fn request<T>(&mut self, result: Option<T>) -> Pending<T> {
        let (delay_ms, succeeds) = match self.store.fault {
            Some(Fault::Slow) => (self.rng.random_range(400..650), true),
            Some(Fault::Silent) => (TIMEOUT_MS, false),
            Some(Fault::Throttles) => (20, self.rng.random_bool(0.5)),
            _ => (self.rng.random_range(20..150), true),
        };
        Pending { ends_ms: self.now_ms + delay_ms, result: result.filter(|_| succeeds) }
    }

    /// Uploads an object under a new id. An upload that fails leaves its object too.
    pub(super) fn put(&mut self, mut content: Vec<u8>) -> Pending<u128> {
        let object: u128 = self.rng.random();
        if self.store.fault == Some(Fault::Corrupts) {
            let position = self.rng.random_range(0..content.len());
            content[position] ^= 1;
        }
        if self.store.fault != Some(Fault::Loses) {
            self.store.objects.insert(object, content);
        }
        self.request(Some(object))
    }

    /// Sends pieces to another broker, which downloads and assembles them.
    pub(super) fn get(&mut self, sent: &[Piece]) -> Pending<BytesMut> {
        let mut received = pieces::decode(&pieces::encode(sent)).expect("an encoded message decodes");
        let objects = &self.store.objects;
        if self.has(Bug::TrustDownloads) {
            for extent in received.iter_mut().filter_map(|piece| piece.extent.as_mut()) {
                let Some(content) = objects.get(&extent.section.object) else { continue };
                extent.crc = crc32c(&content[extent.start as usize..][..extent.length as usize]);
            }
        }
        let bytes = pieces::assemble(&received, |it| objects.get(&it.section.object)?.get(it.start as usize..));
        self.request(bytes)
    }
}
