//! The slots of all partitions of a topic. They are made when they are first used, and never move or go: the topic may be
//! deleted, and created again with another number of partitions.

use std::sync::OnceLock;

use parking_lot::Mutex;

use super::slot::Slot;
use crate::CoordinatorShard;

/// Block `n` holds 2ⁿ slots, from partition 2ⁿ - 1 on.
pub(super) struct Slots<S: CoordinatorShard>([OnceLock<Block<S>>; i32::BITS as usize]);

type Block<S> = Box<[Mutex<Slot<S>>]>;

impl<S: CoordinatorShard> Slots<S> {
    pub(super) fn new() -> Self {
        Self(std::array::from_fn(|_| OnceLock::new()))
    }

    /// The slot of a partition. One that was not made yet is made if the partition `exists`.
    pub(super) fn get(&self, index: usize, exists: impl FnOnce() -> bool) -> Option<&Mutex<Slot<S>>> {
        let number = (index + 1).ilog2() as usize;
        let (block, len) = (self.0.get(number)?, 1_usize << number);
        let make = || block.get_or_init(|| (0..len).map(|_| Mutex::new(Slot::Absent)).collect());
        block.get().or_else(|| exists().then(make))?.get(index + 1 - len)
    }
}
