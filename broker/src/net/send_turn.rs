//! The bytes that one connection sends before the others on its thread have their turn.
//!
//! Records from the bucket are in memory, and copying one answer to its socket takes as long as many small requests. So a
//! large answer in memory is sent in the slices of [`weir_os::budget`], and new requests are received between them. So is
//! the answer to a replica that catches up.

use std::pin::pin;
use std::task::Context;
use std::time::{Duration, Instant};

use weir_os::budget::{Kind, SLICE_BYTES};

/// The longest turn.
const MAX_BYTES: usize = 1024 * 1024;

/// The turns of one connection.
#[derive(Debug, Default)]
pub(super) struct SendTurn {
    /// Whether the latest response is background work.
    pub(super) is_background: bool,
    is_slice: bool,
    /// The end of the last turn, if that was a slice.
    left: Option<Instant>,
}

impl SendTurn {
    /// Returns the bytes of a turn that begins with `memory_bytes` unsent.
    pub(super) fn begin(&mut self, memory_bytes: usize) -> u64 {
        let absence = self.left.take().map_or(Duration::ZERO, |left| left.elapsed());
        self.is_slice = self.is_background || memory_bytes > SLICE_BYTES;
        let bytes = if self.is_slice { Kind::Bucket.bytes_after(absence).min(MAX_BYTES) } else { MAX_BYTES };
        bytes as u64
    }

    /// Ends a turn whose bytes are used up, and has the task polled again.
    pub(super) fn end(&mut self, context: &mut Context<'_>) {
        if self.is_slice {
            self.left = Some(Instant::now());
            // Unlike a plain wake-up, this makes the runtime poll its sockets first.
            let _ = pin!(tokio::task::yield_now()).poll(context);
        } else {
            context.waker().wake_by_ref();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::io::Write;
    use std::task::Poll;

    use super::*;

    #[test]
    fn background_work_is_sent_in_slices_also_from_files() {
        assert_eq!(SendTurn { is_background: true, ..SendTurn::default() }.begin(0), SLICE_BYTES as u64);
    }

    #[tokio::test]
    async fn a_request_that_arrives_during_a_slice_is_received_before_the_next() {
        let (mut client, server) = std::os::unix::net::UnixStream::pair().unwrap();
        server.set_nonblocking(true).unwrap();
        let server = tokio::net::UnixStream::from_std(server).unwrap();
        let receiver = tokio::spawn(async move { server.readable().await });
        let mut turn = SendTurn::default();
        assert_eq!(turn.begin(SLICE_BYTES), MAX_BYTES as u64);
        let mut slices = 0;
        let sender = poll_fn(move |context| {
            if receiver.is_finished() {
                return Poll::Ready(slices);
            }
            turn.begin(MAX_BYTES);
            slices += 1;
            client.write_all(b"request").unwrap();
            turn.end(context);
            Poll::Pending
        });
        assert_eq!(tokio::spawn(sender).await.unwrap(), 1);
    }
}
