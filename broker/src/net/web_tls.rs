//! TLS on the web listener. A connection fails when its client's certificate is revoked, also in the middle of an answer.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use weir_client::host::Secured;

use super::tls_config::TlsServerConfig;

/// Makes the handshake of a new connection.
pub fn accept(tls: &Arc<TlsServerConfig>, stream: TcpStream) -> BoxFuture<'_, io::Result<Secured>> {
    Box::pin(async move {
        let peer = stream.peer_addr()?;
        let (stream, certificate) = tls.accept(stream).await?;
        let Some(certificate) = certificate else {
            return Ok(Secured { stream: Box::new(stream), certificate_name: None });
        };
        let certificate_name = Some(certificate.name.clone());
        Ok(Secured { stream: Box::new(Revocable::new(stream, certificate.revocation(peer))), certificate_name })
    })
}

struct Revocable<S> {
    stream: S,
    /// `None` once it has resolved.
    revocation: Option<BoxFuture<'static, ()>>,
}

impl<S: Unpin> Revocable<S> {
    fn new(stream: S, revocation: impl Future<Output = ()> + Send + 'static) -> Self {
        Self { stream, revocation: Some(Box::pin(revocation)) }
    }

    fn usable(&mut self, context: &mut Context<'_>) -> io::Result<Pin<&mut S>> {
        self.revocation.take_if(|revocation| revocation.as_mut().poll(context).is_ready());
        if self.revocation.is_none() {
            return Err(io::Error::other("the client's certificate is not valid any more"));
        }
        Ok(Pin::new(&mut self.stream))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Revocable<S> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.get_mut().usable(context)?.poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Revocable<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.get_mut().usable(context)?.poll_write(context, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.get_mut().usable(context)?.poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(context)
    }
}
