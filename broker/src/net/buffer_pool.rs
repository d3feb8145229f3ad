//! Keeps large receive buffers per thread for the next large frame, so that a stream of batches neither maps, faults
//! nor zeroes fresh memory.
//!
//! Bounded by [`MAX_POOLED_BYTES`] per thread and [`MAX_POOLED_BUFFER_BYTES`] per buffer; what exceeds either is freed.
//! Last in, first out, so that the next buffer is probably still in the CPU's caches.

use std::cell::RefCell;

use bytes::BytesMut;

/// Buffers below this size are left to the allocator.
pub(super) const MIN_POOLED_BUFFER_BYTES: usize = 8 * 1024;
/// The largest buffer kept.
pub(super) const MAX_POOLED_BUFFER_BYTES: usize = 2 * 1024 * 1024;
/// The most bytes that a thread keeps in all.
pub(super) const MAX_POOLED_BYTES: usize = 3 * 1024 * 1024;

thread_local! {
    static POOL: RefCell<Pool> = const { RefCell::new(Pool { buffers: Vec::new(), bytes: 0 }) };
}

struct Pool {
    buffers: Vec<BytesMut>,
    bytes: usize,
}

/// An empty buffer for at least `capacity` bytes, and at most a few times as many.
pub(super) fn take(capacity: usize) -> BytesMut {
    let pooled = POOL.with_borrow_mut(|pool| {
        let fits = |buffer: &BytesMut| buffer.capacity() >= capacity && buffer.capacity() / 4 <= capacity;
        let index = pool.buffers.iter().rposition(fits)?;
        let buffer = pool.buffers.remove(index);
        pool.bytes -= buffer.capacity();
        Some(buffer)
    });
    pooled.unwrap_or_else(|| BytesMut::with_capacity(capacity.max(MIN_POOLED_BUFFER_BYTES).next_power_of_two()))
}

/// Keeps the buffer for [`take`] if its size allows. The caller must own the allocation alone.
pub(super) fn give_back(mut buffer: BytesMut) {
    buffer.clear();
    // Reclaims the room that was advanced over: otherwise remainders of large allocations would fill the pool.
    let _ = buffer.try_reclaim(buffer.capacity() + 1);
    // Other sizes are not from `take`. They would pile up, and leave no room for the buffers that are used again.
    if !buffer.capacity().is_power_of_two()
        || !(MIN_POOLED_BUFFER_BYTES..=MAX_POOLED_BUFFER_BYTES).contains(&buffer.capacity())
    {
        return;
    }
    // The thread may be ending, with its pool gone; the buffer is then simply freed.
    let _ = POOL.try_with(|pool| {
        let mut pool = pool.borrow_mut();
        if pool.bytes + buffer.capacity() <= MAX_POOLED_BYTES {
            pool.bytes += buffer.capacity();
            pool.buffers.push(buffer);
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_big_buffer_returns_and_a_small_foreign_or_huge_one_does_not() {
        let buffer = take(100_000);
        let address = buffer.as_ptr();
        give_back(buffer);
        assert_eq!(take(90_000).as_ptr(), address);
        for capacity in [128, 10_000, 2 * MAX_POOLED_BUFFER_BYTES] {
            give_back(BytesMut::with_capacity(capacity));
        }
        POOL.with_borrow(|pool| assert!(pool.buffers.is_empty() && pool.bytes == 0));
    }

    #[test]
    fn a_buffer_that_was_sent_from_the_front_returns_whole() {
        let mut buffer = take(100_000);
        let capacity = buffer.capacity();
        buffer.resize(90_000, 0);
        bytes::Buf::advance(&mut buffer, 80_000);
        give_back(buffer);
        assert_eq!(take(100_000).capacity(), capacity);
        POOL.with_borrow(|pool| assert!(pool.buffers.is_empty()));
    }

    #[test]
    fn a_thread_keeps_no_more_than_its_bound() {
        for buffer in (0..10).map(|_| BytesMut::with_capacity(1 << 20)).collect::<Vec<_>>() {
            give_back(buffer);
        }
        POOL.with_borrow(|pool| assert_eq!((pool.buffers.len(), pool.bytes), (3, 3 << 20)));
    }

    #[test]
    fn a_small_frame_never_takes_a_buffer_many_times_its_size() {
        give_back(BytesMut::with_capacity(1 << 20));
        assert!(take(16 * 1024).capacity() < 1 << 18);
    }
}
