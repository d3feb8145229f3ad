//! Ends a connection when its login or its certificate stops being valid.
//!
//! The wait for that event is a task of its own on the connection's thread, so that no request polls it.

use std::sync::Arc;

use tokio::task::{AbortHandle, spawn_local};

use super::connection_use::ConnectionUse;

/// The task that waits. It ends when this is dropped.
#[derive(Debug)]
pub(super) struct RevocationWatch(AbortHandle);

impl RevocationWatch {
    pub(super) fn start(usage: Arc<ConnectionUse>, revocation: impl Future<Output = ()> + 'static) -> Self {
        let task = spawn_local(async move {
            revocation.await;
            usage.revoke();
        });
        Self(task.abort_handle())
    }
}

impl Drop for RevocationWatch {
    fn drop(&mut self) {
        self.0.abort();
    }
}
