//! Lets the thread that decodes wait for requests, which the command's runtime makes. So heartbeats and renewals of locks
//! go on meanwhile.

use std::io;
use std::sync::{Arc, mpsc};

use tokio::runtime::Handle;

use crate::error::CommandError;
use crate::registry::Registry;

#[derive(Debug)]
pub(super) struct Requests {
    pub(super) registry: Arc<Registry>,
    runtime: Handle,
}

impl Requests {
    /// Must be called on the command's runtime.
    pub(super) fn new(registry: Registry) -> Self {
        Self { registry: registry.into(), runtime: Handle::current() }
    }

    /// Blocks until `request` has ended.
    pub(super) fn wait<T: Send + 'static>(
        &self,
        request: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, CommandError> {
        let (sender, answer) = mpsc::channel();
        self.runtime.spawn(async move { sender.send(request.await).is_ok() });
        answer.recv().map_err(|_| CommandError::Runtime(io::Error::other("the command is ending")))
    }
}
