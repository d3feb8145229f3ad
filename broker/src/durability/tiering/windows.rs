//! Aligned ranges of objects, from which the loader takes small parts, pages and manifests. Pure: time is an argument.
//!
//! Slow partitions have a few bytes each in the same objects. So the second request for a small range of a window reads the
//! whole window, and the others need no request. A reader that is alone in an object reads only its own bytes.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Instant;

use ahash::AHashMap;
use bytes::Bytes;
use tokio::sync::OnceCell;
use weir_protocol::bucket::Extent;

/// The distance between windows. S3 sends this much in a tenth of the time that it takes for the first byte.
const WINDOW_BYTES: u32 = 512 << 10;

/// The largest range that is taken from a window. Windows overlap by this, so that each such range is within one.
pub(super) const SMALL_BYTES: u32 = 64 << 10;

/// The memory of an entry beside its bytes, roughly.
const ENTRY_BYTES: u64 = 256;

/// The bytes of a window, which end early with their object. `None` if they could not be read: a damaged block must cost only
/// the ranges in it, so each is then read by itself.
pub(super) type Content = Arc<OnceCell<Option<Bytes>>>;

struct Window {
    /// The range that was asked for first.
    first: Extent,
    content: Option<Content>,
    cost: u64,
}

pub(super) struct Windows {
    capacity: u64,
    size: u64,
    windows: AHashMap<Extent, Window>,
    /// The oldest first.
    order: VecDeque<(Instant, Extent)>,
}

impl Windows {
    /// Takes an eighth of a cache of `cache_bytes`, or nothing if that would hold only a few windows.
    pub(super) fn within(cache_bytes: u64) -> Self {
        let capacity = Some(cache_bytes / 8).filter(|share| *share >= 4 * u64::from(WINDOW_BYTES)).unwrap_or(0);
        Self { capacity, size: 0, windows: AHashMap::new(), order: VecDeque::new() }
    }

    pub(super) fn capacity(&self) -> u64 {
        self.capacity
    }

    pub(super) fn size(&self) -> u64 {
        self.size
    }

    /// The window from which to take `at`, and its content. `None` if `at` is read by itself.
    pub(super) fn share(&mut self, at: Extent, now: Instant) -> Option<(Extent, Content)> {
        if at.length > SMALL_BYTES || self.capacity == 0 {
            return None;
        }
        let range =
            Extent { position: at.position - at.position % WINDOW_BYTES, length: WINDOW_BYTES + SMALL_BYTES, ..at };
        let Some(window) = self.windows.get_mut(&range) else {
            self.windows.insert(range, Window { first: at, content: None, cost: 0 });
            self.order.push_back((now, range));
            self.resize(range, 0);
            return None;
        };
        if let Some(content) = &window.content {
            return Some((range, content.clone()));
        }
        if window.first == at {
            return None;
        }
        let content = window.content.insert(Content::default()).clone();
        self.resize(range, range.length as usize);
        Some((range, content))
    }

    /// Notes the size of a window's content, and drops the oldest windows that no longer fit.
    pub(super) fn resize(&mut self, range: Extent, bytes: usize) {
        if let Some(window) = self.windows.get_mut(&range) {
            self.size -= window.cost;
            window.cost = bytes as u64 + ENTRY_BYTES;
            self.size += window.cost;
        }
        while self.size > self.capacity {
            self.drop_oldest();
        }
    }

    /// Drops the windows that were begun before `since`.
    pub(super) fn forget_before(&mut self, since: Instant) {
        while self.order.front().is_some_and(|(begun, _)| *begun < since) {
            self.drop_oldest();
        }
    }

    fn drop_oldest(&mut self) {
        let oldest = self.order.pop_front().and_then(|(_, range)| self.windows.remove(&range));
        self.size -= oldest.map_or(0, |window| window.cost);
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::bucket::ObjectId;

    use super::*;

    fn range(object: u64, position: u32, length: u32) -> Extent {
        Extent { object: ObjectId { sweep: 0, random: object }, position, length }
    }

    #[test]
    fn only_a_second_small_range_reads_its_window() {
        let mut windows = Windows::within(256 << 20);
        let mut share = |at| windows.share(at, Instant::now());
        assert!(share(range(0, 10, 5)).is_none());
        assert!(share(range(0, 10, 5)).is_none());
        assert!(share(range(0, 15, SMALL_BYTES + 1)).is_none());
        assert!(share(range(0, WINDOW_BYTES, 5)).is_none());
        let last = range(0, WINDOW_BYTES - 1, SMALL_BYTES);
        let (window, content) = share(last).unwrap();
        assert!(window.position == 0 && window.range().end >= last.range().end);
        assert!(Arc::ptr_eq(&content, &share(range(0, 10, 5)).unwrap().1));
    }

    #[test]
    fn windows_stay_within_their_share_of_the_cache() {
        let mut windows = Windows::within(16 << 20);
        for object in 0..100 {
            windows.share(range(object, 0, 5), Instant::now());
            assert!(windows.share(range(object, 5, 5), Instant::now()).is_some());
            assert!(windows.size() <= 2 << 20);
        }
    }
}
