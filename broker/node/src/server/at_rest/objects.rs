//! Counts the objects of a cluster that are not encrypted. A listing of the bucket tells.
//!
//! A question begins a listing unless one is running. A large bucket takes longer than a client waits, so the answer may
//! be that of the listing before.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use weir_bucket::{Bucket, BucketConfig, BucketError};
use weir_client::one_thread_runtime;

/// The longest wait for a listing.
const PATIENCE: Duration = Duration::from_secs(5);

/// The folders of a cluster that hold records or metadata.
const FOLDERS: [&str; 4] = ["data", "manifests", "backups", "relay"];

/// The number of objects, or the reason why it is unknown.
type Count = Result<usize, String>;

/// The plain objects of one cluster.
pub(super) struct PlainObjects {
    bucket: BucketConfig,
    cluster_id: Arc<str>,
    state: Mutex<State>,
    listed: Condvar,
}

struct State {
    is_listing: bool,
    last: Count,
}

impl PlainObjects {
    pub(super) fn new(bucket: BucketConfig, cluster_id: Arc<str>) -> Arc<Self> {
        let state = State { is_listing: false, last: Err("its listing has not ended yet".to_owned()) };
        Arc::new(Self { bucket, cluster_id, state: Mutex::new(state), listed: Condvar::new() })
    }

    /// Their number. Blocks for at most [`PATIENCE`].
    pub(super) fn count(self: &Arc<Self>) -> Count {
        let mut state = self.state.lock();
        if !state.is_listing {
            let own = Arc::clone(self);
            let list = move || {
                let last = own.list();
                *own.state.lock() = State { is_listing: false, last };
                own.listed.notify_all();
            };
            std::thread::Builder::new().name("weir-list".to_owned()).spawn(list).map_err(|error| error.to_string())?;
            state.is_listing = true;
        }
        self.listed.wait_while_for(&mut state, |state| state.is_listing, PATIENCE);
        state.last.clone()
    }

    fn list(&self) -> Count {
        let runtime = one_thread_runtime();
        let counted = runtime.map_err(|error| error.to_string())?.block_on(async {
            let (bucket, mut count) = (Bucket::open(&self.bucket, None)?, 0);
            for folder in FOLDERS {
                let folder = format!("{}/{folder}", self.cluster_id);
                count += bucket.list_as(&folder, |object| (!object.is_encrypted()).then_some(())).await?.len();
            }
            Ok::<_, BucketError>(count)
        });
        counted.map_err(|error| error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use weir_config::encryption::key_wrap;
    use weir_storage::encryption::MasterKeys;

    use super::*;

    #[tokio::test]
    async fn only_the_plain_objects_of_this_cluster_count() {
        let folder = tempfile::tempdir().unwrap();
        let config = BucketConfig::directory(folder.path().to_owned());
        let keys = |current, others: &[[u8; 32]]| Some(key_wrap(Arc::new(MasterKeys::new(&[current; 32], others))));
        let [plain, encrypted] = [None, keys(1, &[])].map(|keys| Bucket::open(&config, keys).unwrap());
        for (bucket, name) in
            [(&plain, "c/data/1"), (&plain, "c/backups/a/2"), (&plain, "d/data/3"), (&encrypted, "c/data/4")]
        {
            bucket.put(name, vec!["text".into()]).await.unwrap();
        }
        let objects = PlainObjects::new(config.clone(), "c".into());
        assert_eq!(objects.count(), Ok(2));
        plain.delete(&["c/data/1".to_owned()]).await.unwrap();
        assert_eq!(objects.count(), Ok(1));
        plain.put("c/relay/5", vec!["text".into()]).await.unwrap();
        assert_eq!(objects.count(), Ok(2));
        let changed = Bucket::open(&config, keys(2, &[[1; 32]])).unwrap();
        assert_eq!(changed.get("c/data/4").await.unwrap(), "text", "a former master key opens it");
        assert!(Bucket::open(&config, keys(2, &[])).unwrap().get("c/data/4").await.is_err());
    }
}
