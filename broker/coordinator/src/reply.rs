//! An answer that is ready, or that comes later.

use std::fmt;
use std::future::{Future, IntoFuture, Ready, ready};
use std::pin::Pin;
use std::task::{Context, Poll};

/// The future half of a [`Reply`].
pub type Pending<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// The result of an operation that has been carried out, in the order of the calls. Its answer may have to wait for
/// replication, or for other members. Handlers that can answer in place match on it; others `.await` it.
pub enum Reply<T> {
    /// The answer is ready.
    Ready(T),
    /// The answer is the output of this future.
    Later(Pending<T>),
}

impl<T: Send + 'static> Reply<T> {
    /// Converts the answer.
    pub fn map<U>(self, convert: impl FnOnce(T) -> U + Send + 'static) -> Reply<U> {
        match self {
            Reply::Ready(answer) => Reply::Ready(convert(answer)),
            Reply::Later(pending) => Reply::Later(Box::pin(async move { convert(pending.await) })),
        }
    }
}

impl<T: Send + 'static> IntoFuture for Reply<T> {
    type Output = T;
    type IntoFuture = Awaited<T>;

    fn into_future(self) -> Awaited<T> {
        match self {
            Reply::Ready(answer) => Awaited::Ready(ready(answer)),
            Reply::Later(pending) => Awaited::Later(pending),
        }
    }
}

/// A [`Reply`] as a future. An answer that is ready needs no box.
pub enum Awaited<T> {
    /// See [`Reply::Ready`].
    Ready(Ready<T>),
    /// See [`Reply::Later`].
    Later(Pending<T>),
}

impl<T> Future for Awaited<T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        match self.get_mut() {
            Awaited::Ready(answer) => Pin::new(answer).poll(context),
            Awaited::Later(pending) => pending.as_mut().poll(context),
        }
    }
}

impl<T> fmt::Debug for Awaited<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Awaited").finish_non_exhaustive()
    }
}

impl<T: fmt::Debug> fmt::Debug for Reply<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reply::Ready(answer) => f.debug_tuple("Ready").field(answer).finish(),
            Reply::Later(_) => f.write_str("Later"),
        }
    }
}
