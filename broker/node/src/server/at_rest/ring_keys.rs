//! Compares a node's master keys with the ring keys in its bucket, and wraps those under the current master key.
//!
//! An upload wraps them too, but a cluster may upload nothing while its master key is changed. Without this step it would
//! lose every object together with the former key.

use std::io;
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use parking_lot::Mutex;
use weir_broker::process::StartError;
use weir_bucket::{Bucket, BucketConfig, BucketError, KeyWrap, Retries, RingKeys};
use weir_client::one_thread_runtime;
use weir_config::BrokerConfig;
use weir_copies::backup::is_taken_over;
use weir_protocol::backoff::Backoff;
use weir_storage::identity::{Owner, inspect};

use crate::server::data_dirs::holds_data;

/// The longest time for which a first start waits for the store. A store that is away stops no start.
pub(super) const PATIENCE: Duration = Duration::from_secs(2);

/// Delay before the keys are wrapped again after a failure. It doubles each time.
const FIRST_RETRY: Duration = Duration::from_secs(1);
const MAX_RETRY: Duration = Duration::from_secs(60);

/// Refuses a node on empty directories if its bucket is encrypted, and its master keys are missing or do not open it; and
/// one that is about to encrypt its directories under such a key. Any other is judged by its directories alone, so that no
/// trouble with the bucket keeps it from serving them.
pub(super) fn check_first_key(config: &BrokerConfig, patience: Duration) -> Result<(), StartError> {
    let Some(settings) = &config.bucket else { return Ok(()) };
    let owner = Owner { node_id: config.node_id, cluster_id: None, boot_id: None };
    let is_plain = |dir: &Path| inspect(dir, &owner).is_ok_and(|meta| meta.is_some_and(|it| it.ring_key.is_none()));
    if !config.directories().iter().all(|dir| !holds_data(dir) || (config.is_encrypted() && is_plain(dir))) {
        return Ok(());
    }
    let (bucket, keys, (sender, answer)) = (settings.bucket.clone(), config.key_wrap()?, mpsc::channel());
    let ask = move |runtime: &tokio::runtime::Runtime| {
        let count = async { Bucket::open_with(&bucket, keys, Retries::Quick)?.ring_keys().await };
        let _ = sender.send(runtime.block_on(count));
    };
    spawn(ask).map_err(StartError::Thread)?;
    match answer.recv_timeout(patience) {
        Ok(Err(error @ BucketError::WrongKey { .. })) => Err(StartError::Bucket(error)),
        Ok(Ok(RingKeys { total: 1.., .. })) if !config.is_encrypted() => Err(StartError::BucketNeedsKey),
        _ => Ok(()),
    }
}

/// The work of wrapping the bucket's ring keys under the current master key. It ends with its success, or when this is
/// dropped.
pub(super) struct Wrapping {
    /// The reason why the work is not done.
    obstacle: Arc<Mutex<Option<String>>>,
    _stop: mpsc::Sender<()>,
}

/// The cluster of a node, as its bucket knows it.
pub(super) struct Tenant {
    pub(super) cluster_id: Arc<str>,
    /// Returns its present generation.
    pub(super) generation: Box<dyn Fn() -> u64 + Send>,
}

impl Wrapping {
    pub(super) fn start(bucket: BucketConfig, keys: Arc<dyn KeyWrap>, tenant: Tenant) -> io::Result<Self> {
        let obstacle = Arc::new(Mutex::new(Some("the store has not answered yet".to_owned())));
        let (noted, (stop, stopped)) = (Arc::clone(&obstacle), mpsc::channel());
        spawn(move |runtime| {
            let mut backoff = Backoff::new(FIRST_RETRY, MAX_RETRY);
            while let Err(reason) = runtime.block_on(wrap(&bucket, &keys, &tenant)) {
                if noted.lock().replace(reason.clone()).as_ref() != Some(&reason) {
                    tracing::warn!(%reason, "cannot wrap the bucket's keys under the current master key; it is retried");
                }
                if stopped.recv_timeout(backoff.next_pause()) != Err(mpsc::RecvTimeoutError::Timeout) {
                    return;
                }
            }
            *noted.lock() = None;
            tracing::info!(master_key = %keys.master_ids()[0], "this master key opens the bucket");
        })?;
        Ok(Self { obstacle, _stop: stop })
    }

    /// The reason why the bucket may still need another master key than the current one, if there is one.
    pub(super) fn obstacle(&self) -> Option<String> {
        self.obstacle.lock().clone()
    }
}

async fn wrap(bucket: &BucketConfig, keys: &Arc<dyn KeyWrap>, tenant: &Tenant) -> Result<(), String> {
    let bucket = Bucket::open(bucket, Some(Arc::clone(keys))).map_err(|error| error.to_string())?;
    if is_taken_over(&bucket, &tenant.cluster_id, (tenant.generation)()).await.map_err(|error| error.to_string())? {
        // It may lack this node's master key.
        return Err("the bucket belongs to another cluster with this id, such as a restored one".to_owned());
    }
    match bucket.refresh_keys().await.map_err(|error| error.to_string())? {
        RingKeys { unreadable: 0, .. } => Ok(()),
        RingKeys { unreadable, total, .. } => {
            Err(format!("the node's master keys do not open {unreadable} of the bucket's {total} ring keys"))
        }
    }
}

/// Runs `work` on a thread and a runtime of its own.
fn spawn(work: impl FnOnce(&tokio::runtime::Runtime) + Send + 'static) -> io::Result<()> {
    let run = move || match one_thread_runtime() {
        Ok(runtime) => work(&runtime),
        Err(error) => tracing::error!(%error, "cannot look at the keys in the bucket"),
    };
    std::thread::Builder::new().name("weir-key".to_owned()).spawn(run).map(drop)
}

#[cfg(test)]
mod tests {
    use base64::prelude::{BASE64_STANDARD, Engine};
    use weir_config::Settings;

    use weir_storage::identity::DirectoryIdentity;

    use super::*;

    /// A node in `home` with these master keys, each named by one byte.
    fn node(home: &Path, keys: &[u8]) -> BrokerConfig {
        let keys: Vec<_> = keys.iter().map(|key| BASE64_STANDARD.encode([*key; 32])).collect();
        let mut pairs = vec![format!("log.dirs={}/data", home.display()), format!("bucket.url={}/b", home.display())];
        pairs.extend((!keys.is_empty()).then(|| format!("encryption.key={}", keys.join(","))));
        BrokerConfig::new(Settings::load(None, std::iter::empty(), &pairs).unwrap().0).unwrap()
    }

    fn bucket_of(node: &BrokerConfig) -> Bucket {
        Bucket::open(&node.bucket.as_ref().unwrap().bucket, node.key_wrap().unwrap()).unwrap()
    }

    fn tenant() -> Tenant {
        Tenant { cluster_id: "c".into(), generation: Box::new(|| 1) }
    }

    #[tokio::test]
    async fn a_former_cluster_does_not_wrap_the_keys_of_the_restored_one() {
        let home = tempfile::tempdir().unwrap();
        bucket_of(&node(home.path(), &[1])).put("c/generations/2", Vec::new()).await.unwrap();
        let changed = node(home.path(), &[2, 1]);
        let keys = changed.key_wrap().unwrap().unwrap();
        assert!(wrap(&changed.bucket.unwrap().bucket, &keys, &tenant()).await.unwrap_err().contains("restored"));
        assert!(bucket_of(&node(home.path(), &[2])).ring_keys().await.is_err());
    }

    #[tokio::test]
    async fn the_former_master_key_can_go_though_nothing_was_uploaded_under_the_new_one() {
        let home = tempfile::tempdir().unwrap();
        bucket_of(&node(home.path(), &[1])).put("c/data/1", vec!["text".into()]).await.unwrap();
        let changed = node(home.path(), &[2, 1]);
        let keys = changed.key_wrap().unwrap().unwrap();
        let wrapping = Wrapping::start(changed.bucket.unwrap().bucket, keys, tenant()).unwrap();
        weir_wait::until("no obstacle", || weir_wait::matching(wrapping.obstacle(), Option::is_none));
        assert_eq!(bucket_of(&node(home.path(), &[2])).get("c/data/1").await.unwrap(), "text");
    }

    #[tokio::test]
    async fn a_node_that_is_new_or_gets_its_first_key_needs_one_that_opens_its_bucket() {
        let home = tempfile::tempdir().unwrap();
        let check = |keys: &[u8]| check_first_key(&node(home.path(), keys), Duration::from_secs(60));
        check(&[]).unwrap();
        bucket_of(&node(home.path(), &[1])).put("c/data/1", vec!["text".into()]).await.unwrap();
        check(&[2, 1]).unwrap();
        assert!(matches!(check(&[]), Err(StartError::BucketNeedsKey)));
        assert!(matches!(check(&[2]), Err(StartError::Bucket(BucketError::WrongKey { .. }))));

        let owner = Owner { node_id: node(home.path(), &[]).node_id, cluster_id: None, boot_id: None };
        drop(DirectoryIdentity::open(&home.path().join("data"), &owner, uuid::Uuid::new_v4()).unwrap());
        check(&[]).expect("the others get their keys first");
        check(&[1]).unwrap();
        assert!(matches!(check(&[2]), Err(StartError::Bucket(BucketError::WrongKey { .. }))));
    }
}
