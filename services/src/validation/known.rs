//! The registry as this node has it, for threads that must not wait, and the two ways to learn more.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use ahash::HashMap;
use hyper::StatusCode;
use parking_lot::{Mutex, RwLock};
use tokio::time::{Instant, timeout};
use weir_client::validator::NoVerdict;
use weir_schema::frame::SchemaId;
use weir_schema::frame::bare::{Choice, NoVersion, Versions};
use weir_schema::{BadPayload, Schema};

use super::check::{Fault, Key, Schemas};
use crate::registry::Registry;

/// The longest time that a batch waits for the registry's topic.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(3);
/// The time for which a failure to catch up answers further batches too. Else the waits of all batches that a producer has
/// in flight would add up.
const FAILURE_LIFETIME: Duration = Duration::from_secs(1);
/// The most schemas at hand. At this number all are forgotten.
const MAX_AT_HAND: usize = 50_000;
/// The most subjects for records without an id whose versions are kept. At this number all are forgotten.
const MAX_BARE_SUBJECTS: usize = 1000;

/// A parsed schema, or the fault of every record that names it.
pub(super) type Loaded = Result<Arc<Schema>, Fault>;
/// The same for the subject of records without an id.
pub(super) type LoadedVersions = Result<Arc<Versions>, Fault>;

pub(super) struct Known {
    registry: Arc<Registry>,
    /// A registry that has read only a part of its topic may have schemas that were deleted long ago.
    has_caught_up: AtomicBool,
    last_failure: Mutex<Option<(Instant, NoVerdict)>>,
    /// Parsed schemas, each with the only revision in which it counts. The registry owns their memory.
    at_hand: RwLock<HashMap<Key, (u64, Weak<Schema>)>>,
    /// The versions for records without an id, each with the only revision in which they count.
    bare: RwLock<HashMap<String, (u64, Arc<Versions>)>>,
}

impl Known {
    pub(super) fn new(registry: Arc<Registry>) -> Self {
        Self {
            registry,
            has_caught_up: AtomicBool::new(false),
            last_failure: Mutex::default(),
            at_hand: RwLock::default(),
            bare: RwLock::default(),
        }
    }

    /// Differs after each change of the answers; `None` until the first catching up.
    pub(super) fn revision(&self) -> Option<u64> {
        self.has_caught_up.load(Ordering::Acquire).then(|| self.registry.revision())
    }

    /// Learns all that was registered before the call, on any node.
    pub(super) async fn catch_up(&self) -> Result<(), NoVerdict> {
        if let Some((_, failure)) = self.last_failure.lock().as_ref().filter(|(at, _)| at.elapsed() < FAILURE_LIFETIME)
        {
            return Err(failure.clone());
        }
        let failure = match timeout(CATCH_UP_TIMEOUT, self.registry.catch_up()).await {
            Ok(Ok(())) => {
                self.has_caught_up.store(true, Ordering::Release);
                return Ok(());
            }
            Ok(Err(refusal)) => NoVerdict(refusal.message),
            Err(_) => NoVerdict("the topic _schemas cannot be read in time; see `weir health`".to_owned()),
        };
        *self.last_failure.lock() = Some((Instant::now(), failure.clone()));
        Err(failure)
    }

    /// Parses a schema, and keeps it at hand.
    pub(super) async fn load(&self, key: &Key) -> Result<Loaded, NoVerdict> {
        let (revision, id) = (self.registry.revision(), key.1);
        match self.registry.parsed(id, &key.0).await {
            Ok(schema) => {
                let mut at_hand = self.at_hand.write();
                if at_hand.len() >= MAX_AT_HAND {
                    at_hand.clear();
                }
                at_hand.insert(key.clone(), (revision, Arc::downgrade(&schema)));
                Ok(Ok(schema))
            }
            Err(refusal) if refusal.status() == StatusCode::NOT_FOUND => Ok(Err(Fault::NotRegistered(id))),
            Err(refusal) if refusal.status() == StatusCode::UNPROCESSABLE_ENTITY => {
                Ok(Err(Fault::Payload(id, BadPayload("the registry cannot parse that schema".to_owned()))))
            }
            Err(refusal) => Err(NoVerdict(refusal.message)),
        }
    }

    /// Parses the versions for records without an id unless they are at hand, and keeps them so.
    pub(super) async fn load_versions(&self, subject: &str) -> Result<LoadedVersions, NoVerdict> {
        if let Ok(versions) = self.versions(subject) {
            return Ok(Ok(versions));
        }
        let revision = self.registry.revision();
        let versions = match self.registry.applied_bare_versions(&Choice::parse(subject)).await {
            Ok(versions) => Arc::new(versions),
            Err(refusal) if refusal.status().is_server_error() => return Err(NoVerdict(refusal.message)),
            Err(refusal) => return Ok(Err(Fault::NoVersion(NoVersion(refusal.message)))),
        };
        let mut bare = self.bare.write();
        if bare.len() >= MAX_BARE_SUBJECTS {
            bare.clear();
        }
        bare.insert(subject.to_owned(), (revision, versions.clone()));
        Ok(Ok(versions))
    }
}

impl Schemas for Known {
    fn has(&self, subject: &str, id: SchemaId) -> bool {
        self.has_caught_up.load(Ordering::Acquire) && self.registry.has(subject, id)
    }

    fn parsed(&self, key: &Key) -> Loaded {
        let at_hand = self.at_hand.read();
        let current = at_hand.get(key).filter(|(revision, _)| Some(*revision) == self.revision());
        current.and_then(|(_, schema)| schema.upgrade()).ok_or(Fault::Unchecked(key.1))
    }

    fn versions(&self, bare_subject: &str) -> LoadedVersions {
        let bare = self.bare.read();
        let current = bare.get(bare_subject).filter(|(revision, _)| Some(*revision) == self.revision());
        current.map(|(_, versions)| versions.clone()).ok_or(Fault::Deferred)
    }
}
