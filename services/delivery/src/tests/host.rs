//! A node without a broker, a registry or a socket.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, watch};
use weir_bucket::BucketConfig;
use weir_client::ClientConfig;
use weir_client::host::{Caller, CopyStage, DeliveryHost, DeliverySettings, Hold, Identity, Owner, Resource};
use weir_client::http::Proxies;
use weir_protocol::acl::Operation;
use weir_protocol::ids::{BrokerId, TopicId};
use weir_schema::Schema;
use weir_schema::frame::SchemaId;

use super::{Folder, Work, World};
use crate::halt::Halt;
use crate::job::{Definition, Found, Job, Node, SchemaError, Schemas, Subjects};
use crate::memory::Memory;
use crate::state::follow_in_memory;

/// The directory that the bucket seems to be. It is never created.
const BUCKET: &str = "/weir-model";

/// Starts a node that knows nothing yet, and runs `work` in a job there.
pub(super) async fn run<T>(
    world: Arc<World>,
    definition: Definition,
    partitions: BTreeSet<i32>,
    work: Work<T>,
) -> Result<T, Halt> {
    let (state, keeper) = follow_in_memory(world.clone());
    let node = Node {
        host: Arc::new(Host),
        state,
        memory: Memory::new(64 << 20),
        query_turns: Semaphore::new(0),
        bucket: Some(BucketConfig::directory(BUCKET.into())),
        open_bucket: Folder { world: world.clone(), url: format!("file://{BUCKET}") }.into(),
        schemas: Arc::new(Host),
        computer: Handle::current(),
    };
    let (_end, is_ending) = watch::channel(false);
    let job = async {
        let job = Job::open(Arc::new(node), definition, partitions, Arc::default(), is_ending).await?;
        work(world, Arc::new(job)).await
    };
    tokio::select! {
        biased;
        outcome = job => outcome,
        () = keeper => unreachable!("the job has the state"),
    }
}

struct Host;

impl DeliveryHost for Host {
    fn restores(&self) -> u64 {
        0
    }

    fn default_folder(&self) -> Option<PathBuf> {
        None
    }

    fn act_for(&self, _: &Owner) -> Arc<dyn Caller> {
        Arc::new(Self)
    }

    fn node_id(&self) -> BrokerId {
        unreachable!()
    }

    fn cluster_id(&self) -> Arc<str> {
        unreachable!()
    }

    fn settings(&self) -> &DeliverySettings {
        unreachable!()
    }

    fn proxies(&self) -> Result<Proxies, String> {
        unreachable!()
    }

    fn identity(&self) -> Identity {
        unreachable!()
    }

    fn copied_at_ms(&self) -> Option<i64> {
        unreachable!()
    }

    fn is_restored_from(&self, _: TopicId, _: TopicId) -> bool {
        unreachable!()
    }

    fn copy_stage(&self, _: TopicId) -> Option<CopyStage> {
        unreachable!()
    }

    fn own_client(&self) -> ClientConfig {
        unreachable!()
    }

    fn has_state_topic(&self) -> bool {
        unreachable!()
    }

    fn until_state_topic(&self) -> BoxFuture<'_, ()> {
        unreachable!()
    }

    fn create_state_topic(&self) -> BoxFuture<'_, Result<(), String>> {
        unreachable!()
    }

    fn owner(&self, _: &dyn Caller) -> Owner {
        unreachable!()
    }

    fn seal(&self, _: &[u8], _: &str) -> Result<String, String> {
        unreachable!()
    }

    fn open(&self, _: &str, _: &str) -> Result<Vec<u8>, String> {
        unreachable!()
    }

    fn hold(&self, _: Vec<Hold>) {
        unreachable!()
    }
}

impl Caller for Host {
    fn client(&self) -> ClientConfig {
        ClientConfig::new(Vec::new())
    }

    fn name(&self) -> &str {
        unreachable!()
    }

    fn address(&self) -> SocketAddr {
        unreachable!()
    }

    fn is_logged_in(&self) -> bool {
        unreachable!()
    }

    fn may(&self, _: Operation, _: Resource<'_>) -> bool {
        unreachable!()
    }

    fn authorise(&self, _: Operation, _: Resource<'_>) -> bool {
        unreachable!()
    }

    fn note_change(&self, _: &str) {
        unreachable!()
    }
}

impl Schemas for Host {
    fn latest<'a>(&'a self, _: &'a dyn Caller, _: &'a str) -> BoxFuture<'a, Result<Arc<Schema>, SchemaError>> {
        ready(Err(SchemaError::Unknown(String::new()))).boxed()
    }

    fn find<'a>(
        &'a self,
        _: &'a dyn Caller,
        _: SchemaId,
        _: &'a Subjects,
        _: bool,
    ) -> BoxFuture<'a, Result<Found, SchemaError>> {
        unreachable!()
    }

    fn of_topic<'a>(
        &'a self,
        _: &'a dyn Caller,
        _: &'a Subjects,
    ) -> BoxFuture<'a, Result<Vec<Arc<Schema>>, SchemaError>> {
        unreachable!()
    }
}
