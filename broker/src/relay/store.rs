//! The relay's uploads and downloads. Each has a timeout, is counted, and trips the breaker if it fails.
//!
//! An object is `CLUSTER/relay/ID`. It holds bare batches, in the bucket's versioned blocks and under its cipher.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use weir_bucket::BucketError;
use weir_controller::decide::common_bucket;

use super::Relay;
use super::pieces::Section;
use crate::durability::tiering::is_lost;

impl Relay {
    pub(super) fn folder(&self) -> String {
        format!("{}/relay", self.parts.node.controller.cluster_id())
    }

    pub(super) fn name(&self, object: u128) -> String {
        format!("{}/{object:032x}", self.folder())
    }

    /// Stores a new object, and returns its id.
    pub(super) async fn put(&self, content: Vec<Bytes>) -> Option<u128> {
        self.has_uploaded.store(true, Ordering::Relaxed);
        let object = uuid::Uuid::new_v4().as_u128();
        let bytes = content.iter().map(|section| section.len() as u64).sum();
        let stored = self.in_time(self.parts.bucket.put(&self.name(object), content)).await;
        self.parts.tiering.figures.puts.count(stored.map(|()| bytes));
        self.report.puts.count(stored.map(|()| bytes));
        stored.map(|()| object)
    }

    pub(super) async fn get(&self, section: Section) -> Option<Bytes> {
        let range = u64::from(section.start)..u64::from(section.start) + u64::from(section.length);
        let content = self.in_time(self.parts.bucket.get_range(&self.name(section.object), range)).await;
        let bytes = content.as_ref().map(|content| content.len() as u64);
        self.parts.tiering.figures.gets.count(bytes);
        self.report.gets.count(bytes);
        content
    }

    async fn in_time<T>(&self, request: impl Future<Output = Result<T, BucketError>>) -> Option<T> {
        match tokio::time::timeout(self.timeout, request).await {
            Ok(Ok(answer)) => return Some(answer),
            // Its own message would advise a restore.
            Ok(Err(error)) if is_lost(&error) => self.on_failure(self.cause_of_loss().to_owned()),
            Ok(Err(error)) => self.on_failure(error.to_string()),
            Err(_) => self.on_failure(format!("no answer within {} ms", self.timeout.as_millis())),
        }
        None
    }

    fn cause_of_loss(&self) -> &'static str {
        if self.parts.tiering.store.is_own() && common_bucket(&self.parts.node.image()).is_ok() {
            "the store has lost or corrupted an object"
        } else {
            "an object is missing, and this broker may have another bucket than its writer"
        }
    }

    pub(super) fn on_failure(&self, cause: String) {
        let mut breaker = self.breaker.lock();
        if !breaker.is_tripped() {
            tracing::warn!(cause, "the bucket has failed: relayed records cross zones directly until it works again");
        }
        breaker.on_failure(self.now_ms());
        *self.report.last_failure.lock() = cause;
        self.tripped.notify_one();
    }
}
