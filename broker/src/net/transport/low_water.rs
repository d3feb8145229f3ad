//! Lets a connection sleep until much of a large request has arrived (`SO_RCVLOWAT`).
//!
//! A client that writes a request in many small pieces would wake the thread for each: librdkafka over TLS does so for
//! every record. The mark is never above the bytes that the request lacks, so it delays no request. The kernel checks a
//! new mark against the bytes that have arrived already, and reports the end of a stream whatever the mark.
//!
//! With Nagle's algorithm, such a client holds a piece back until the one before is acknowledged, and the kernel delays
//! that by 40 ms in the hope of an answer. So the beginning of a request is acknowledged at once (`TCP_QUICKACK`).

use std::ffi::c_int;
use std::io;
use std::sync::LazyLock;

use tokio::net::TcpStream;

/// Fewer missing bytes are not worth a system call.
const MIN_MARK_BYTES: usize = 4 * 1024;
/// Well below the kernel's first receive buffer, which a higher mark would enlarge.
const MAX_MARK_BYTES: usize = 32 * 1024;

static IS_SUPPORTED: LazyLock<bool> = LazyLock::new(weir_os::has_low_water);

/// A socket's mark; `None` is the kernel's default of one byte.
#[derive(Debug, Default)]
pub(super) struct LowWater(Option<u16>);

impl LowWater {
    /// Call this before each wait for input, with the number of bytes that are certain to come next.
    pub(super) fn wait_for(&mut self, stream: &TcpStream, missing_bytes: usize) -> io::Result<()> {
        if missing_bytes > 0 {
            weir_os::acknowledge_at_once(stream);
        }
        let mark = (missing_bytes >= MIN_MARK_BYTES).then(|| missing_bytes.min(MAX_MARK_BYTES) as u16);
        if mark == self.0 || !*IS_SUPPORTED {
            return Ok(());
        }
        match weir_os::set_low_water(stream, mark.map_or(1, c_int::from)) {
            Ok(()) => self.0 = mark,
            // A kernel without the option wakes the thread as before.
            Err(_) if self.0.is_none() => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    use super::*;

    fn is_readable(stream: &TcpStream) -> bool {
        use rustix::event::{PollFd, PollFlags, Timespec, poll};
        poll(&mut [PollFd::new(stream, PollFlags::IN)], Some(&Timespec::default())) == Ok(1)
    }

    async fn connected() -> (TcpStream, TcpStream, LowWater) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        (client, listener.accept().await.unwrap().0, LowWater::default())
    }

    #[tokio::test]
    async fn acknowledgements_are_delayed_only_between_requests() {
        let (_client, stream, mut low_water) = connected().await;
        rustix::net::sockopt::set_tcp_quickack(&stream, false).unwrap();
        for (missing_bytes, is_quick) in [(0, false), (1, true)] {
            low_water.wait_for(&stream, missing_bytes).unwrap();
            assert_eq!(rustix::net::sockopt::tcp_quickack(&stream), Ok(is_quick));
        }
    }

    #[tokio::test]
    async fn bytes_below_the_mark_wake_nobody_until_it_is_lowered() {
        let (mut client, stream, mut low_water) = connected().await;
        low_water.wait_for(&stream, 10_000).unwrap();
        client.write_all(&[0; 5000]).await.unwrap();
        assert!(!is_readable(&stream));
        low_water.wait_for(&stream, 5000).unwrap();
        stream.readable().await.unwrap();
    }
}
