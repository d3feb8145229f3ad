//! The sealed segments of a log, and their total size.
//!
//! Invariant: `size_bytes` is the sum of the segments' sizes. A sealed segment keeps its size, so only
//! [`SealedSegments::edit`] can change the sum.

use std::ops::{Deref, DerefMut};

use crate::segment::SealedSegment;

/// Sealed segments, ascending by base offset.
#[derive(Debug, Default)]
pub(super) struct SealedSegments {
    segments: Vec<SealedSegment>,
    size_bytes: u64,
}

impl SealedSegments {
    /// The total size of their batches.
    pub(super) fn size_bytes(&self) -> u64 {
        self.size_bytes
    }

    /// Adds or removes segments.
    pub(super) fn edit<T>(&mut self, edit: impl FnOnce(&mut Vec<SealedSegment>) -> T) -> T {
        let result = edit(&mut self.segments);
        debug_assert!(
            self.segments.is_sorted_by(|one, next| one.base_offset() < next.base_offset()),
            "segments are out of order"
        );
        self.size_bytes = self.segments.iter().map(|segment| u64::from(segment.size)).sum();
        result
    }
}

impl From<Vec<SealedSegment>> for SealedSegments {
    fn from(segments: Vec<SealedSegment>) -> Self {
        let mut sealed = Self::default();
        sealed.edit(|none| *none = segments);
        sealed
    }
}

impl Deref for SealedSegments {
    type Target = [SealedSegment];

    fn deref(&self) -> &Self::Target {
        &self.segments
    }
}

impl DerefMut for SealedSegments {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.segments
    }
}
