//! Moves bundles into the place, and files out of bundles. Each step may be repeated, also by several nodes at once.

use futures_util::future::try_join_all;
use weir_bucket::BucketError;

use super::bundle::{Bundle, File};
use super::ledger::{Intent, Ledger};
use crate::Folder;
use crate::halt::Halt;
use crate::job::{Definition, Node};
use crate::state::Transaction;

/// Engines skip a folder of such a name, and the objects in it have no extension.
const STAGED: &str = "_staged";
const LEDGER_KEY: &str = "files/ledger";
const MAX_PARALLEL_UPLOADS: usize = 8;

/// Whether the delivery's progress covers files that are not in their place yet.
pub(crate) fn has_unpublished(state: &Transaction<'_>, definition: &Definition) -> Result<bool, Halt> {
    Ok(state.get::<Ledger>(&definition.key(LEDGER_KEY))?.is_some_and(|ledger| ledger.has_intents()))
}

pub(super) struct Stage<'a> {
    node: &'a Node,
    definition: &'a Definition,
    place: Folder,
    /// Deliveries may share a place, so each has a folder of its own.
    staged: Folder,
}

impl<'a> Stage<'a> {
    pub(super) fn new(node: &'a Node, definition: &'a Definition, place: Folder) -> Result<Self, Halt> {
        Ok(Self { node, definition, staged: place.below(&format!("{STAGED}/{}", definition.id))?, place })
    }

    /// The ledger as far as this node has read the state.
    pub(super) fn ledger(&self) -> Result<Ledger, Halt> {
        Ok(self.node.state.get(&self.definition.key(LEDGER_KEY))?.unwrap_or_default())
    }

    /// Changes the ledger, together with the other writes of `decide`.
    pub(super) async fn update<R>(
        &self,
        decide: impl Fn(&mut Ledger, &mut Transaction<'_>) -> Result<R, Halt>,
    ) -> Result<R, Halt> {
        let key = self.definition.key(LEDGER_KEY);
        let update = self.node.state.update(|transaction| {
            let before: Ledger = transaction.get(&key)?.unwrap_or_default();
            let mut ledger = before.clone();
            let outcome = decide(&mut ledger, transaction)?;
            if ledger != before {
                transaction.put(&key, &ledger);
            }
            Ok(outcome)
        });
        update.await
    }

    pub(super) async fn put(&self, name: &str, bundle: &Bundle) -> Result<(), Halt> {
        Ok(self.staged.put_joined(name, bundle.pieces.clone()).await?)
    }

    pub(super) async fn publish(&self, files: &[File]) -> Result<(), Halt> {
        for files in files.chunks(MAX_PARALLEL_UPLOADS) {
            try_join_all(files.iter().map(|file| self.place.put(&file.name, file.content.clone()))).await?;
        }
        Ok(())
    }

    pub(super) async fn settle(&self, bundle: &str) -> Result<(), Halt> {
        self.update(|ledger, _| {
            ledger.settle(bundle);
            Ok(())
        })
        .await
    }

    pub(super) async fn remove(&self, bundle: &str) -> Result<(), Halt> {
        Ok(self.staged.delete(&[bundle.to_owned()]).await?)
    }

    /// Publishes the bundles that deposed runs have committed, and deletes their other ones.
    pub(super) async fn tidy(&self) -> Result<(), Halt> {
        let listed = self.staged.list("").await?;
        let ledger = self.update(|ledger, _| Ok(ledger.clone())).await?;
        let abandoned: Vec<_> = listed.into_iter().map(|it| it.name).filter(|name| ledger.is_abandoned(name)).collect();
        self.staged.delete(&abandoned).await?;
        for (bundle, intent) in ledger.orphans() {
            self.publish_again(bundle, intent).await?;
            self.settle(bundle).await?;
            self.remove(bundle).await?;
        }
        Ok(())
    }

    async fn publish_again(&self, bundle: &str, intent: &Intent) -> Result<(), Halt> {
        let fingerprint = intent.fingerprint;
        let files = match self.staged.get(bundle, fingerprint.size_bytes).await {
            Ok(object) => self.node.compute(move || Bundle::unpack(object, fingerprint)).await,
            Err(BucketError::Missing { .. } | BucketError::Damaged { .. }) => None,
            Err(error) => return Err(error.into()),
        };
        if let Some(files) = files {
            return self.publish(&files).await;
        }
        if !self.update(|ledger, _| Ok(ledger.miss(bundle, self.definition.revision))).await? {
            return Ok(());
        }
        let (url, records, name) = (self.staged.url_of(bundle), intent.records, &self.definition.name);
        Err(Halt::stop(
            format!("{url} is missing or damaged, so up to {records} records may be in no file"),
            format!(
                "bring it back, and check that all nodes share the place; `weir delivery resume {name}` continues with \
                 or without it"
            ),
        ))
    }
}
