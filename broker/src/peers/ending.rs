//! Sockets that fail at an event which their other end does not announce.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, ReadBuf};
use weir_client::{Reader, Socket};

/// Makes `socket` fail with `reason` once `end` has resolved and all that has arrived is read.
pub fn usable_until(socket: Socket, end: BoxFuture<'static, ()>, reason: &'static str) -> Socket {
    Socket { reader: Box::new(Ending { reader: socket.reader, end: Some(end), reason }), ..socket }
}

struct Ending {
    reader: Reader,
    /// `None` once it has resolved.
    end: Option<BoxFuture<'static, ()>>,
    reason: &'static str,
}

impl AsyncRead for Ending {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if let Poll::Ready(read) = Pin::new(&mut self.reader).poll_read(context, buffer) {
            return Poll::Ready(read);
        }
        if let Some(end) = &mut self.end {
            ready!(end.as_mut().poll(context));
            self.end = None;
        }
        Poll::Ready(Err(io::Error::other(self.reason)))
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test]
    async fn a_silent_socket_fails_once_its_end_has_come_and_its_last_answer_is_read() {
        let (ours, mut of_broker) = tokio::io::duplex(8);
        of_broker.write_u8(7).await.unwrap();
        let mut reader =
            Ending { reader: Box::new(ours), end: Some(Box::pin(tokio::task::yield_now())), reason: "gone" };
        assert_eq!(reader.read_u8().await.unwrap(), 7);
        for _ in 0..2 {
            assert_eq!(reader.read_u8().await.unwrap_err().to_string(), "gone");
        }
    }
}
