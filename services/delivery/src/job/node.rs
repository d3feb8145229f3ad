//! The parts that all jobs of a node share.

use std::panic::resume_unwind;
use std::sync::{Arc, OnceLock};

use tokio::runtime::Handle;
use tokio::sync::{Semaphore, SemaphorePermit};
use weir_admin::failure::reason;
use weir_admin::setting;
use weir_bucket::{BucketConfig, CloudConfig, S3Config};
use weir_client::host::DeliveryHost;
use weir_client::http::Proxies;
use weir_client::{Admin, Client};

use super::Schemas;
use crate::Folder;
use crate::halt::Halt;
use crate::memory::Memory;
use crate::state::State;

/// A node on which deliveries are in use.
pub struct Node {
    pub(crate) host: Arc<dyn DeliveryHost>,
    pub(crate) state: State,
    pub(crate) memory: Memory,
    /// Has [`Self::MAX_QUERY_READS`] permits.
    pub(crate) query_turns: Semaphore,
    pub(crate) bucket: Option<BucketConfig>,
    /// The bucket once it is open. It keeps its credentials, and notices a directory that is no longer mounted.
    pub(crate) open_bucket: OnceLock<Folder>,
    pub(crate) schemas: Arc<dyn Schemas>,
    /// The runtime whose blocking threads have a low priority.
    pub(crate) computer: Handle,
}

impl Node {
    /// The most previews and excerpts that run at once. Each takes a share of the deliveries' memory.
    pub(crate) const MAX_QUERY_READS: usize = 4;

    /// Waits until a query may read records, in the order of the calls.
    pub(crate) async fn query_turn(&self) -> SemaphorePermit<'_> {
        self.query_turns.acquire().await.expect("the semaphore is never closed")
    }

    /// The node's bucket if that is in S3.
    pub(crate) fn s3_bucket(&self) -> Option<&S3Config> {
        if let BucketConfig::S3(config) = self.original_bucket()? { Some(config) } else { None }
    }

    /// The node's bucket if that is at Azure or Google.
    pub(crate) fn cloud_bucket(&self) -> Option<&CloudConfig> {
        if let BucketConfig::Cloud(config) = self.original_bucket()? { Some(config) } else { None }
    }

    /// The node's bucket, without the overlay of a read-only restore.
    fn original_bucket(&self) -> Option<&BucketConfig> {
        match self.bucket.as_ref()? {
            BucketConfig::ReadOnly { bucket, .. } => Some(bucket),
            bucket => Some(bucket),
        }
    }

    pub(crate) fn proxies(&self) -> Result<Proxies, Halt> {
        self.host.proxies().map_err(|cause| Halt::wait(cause, "correct that key, and restart the node"))
    }

    pub(crate) async fn is_compacted(&self, topic: &str) -> Result<bool, Halt> {
        let admin = Admin::new(Client::new(self.host.own_client()));
        setting::is_compacted(&admin, topic).await.map_err(|error| {
            let cause = format!("the settings of topic {topic} cannot be read ({})", reason(&error.source));
            Halt::wait(cause, "see `weir health`")
        })
    }

    /// Kills a debug build whose variable `WEIR_KILL_AT` is `name`, for the tests of exactly once.
    pub(crate) fn step(&self, name: &str) {
        if cfg!(debug_assertions) && std::env::var("WEIR_KILL_AT").is_ok_and(|step| step == name) {
            let _ = rustix::process::kill_process(rustix::process::getpid(), rustix::process::Signal::KILL);
        }
    }

    /// Runs `work` on one of a few threads of low priority, after earlier work. A panic is passed on to the caller.
    ///
    /// Its long loops call [`weir_os::budget::give_way`].
    /// Brief work that must not wait belongs on the caller's thread, whose stack is as large.
    pub(crate) async fn compute<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        match self.computer.spawn_blocking(work).await.map_err(|error| error.try_into_panic()) {
            Ok(done) => done,
            Err(Ok(panic)) => resume_unwind(panic),
            // The threads are stopping, and drop the caller too.
            Err(Err(_)) => std::future::pending().await,
        }
    }
}
