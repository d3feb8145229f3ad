//! Removes the tables of a deleted delivery. The entry in the register goes last, so a purge that fails can be repeated.

use std::sync::Arc;

use super::catalog::{Removed, forget};
use super::ledger::Ledger;
use super::register::{Identity, MayRead, Registered, catalog_of, refusal, table_of};
use super::store::Store;
use crate::halt::Halt;
use crate::job::{Definition, KeyForms, Node};
use crate::place;

/// Removes the newest table that a deleted delivery of this name was the last to feed, and returns whether there was one.
/// `id` names the delivery that was deleted just now, whose namesakes keep their tables.
pub(crate) async fn purge(
    node: &Arc<Node>,
    name: &str,
    id: Option<uuid::Uuid>,
    may_read: MayRead<'_>,
) -> Result<bool, Halt> {
    node.state.catch_up().await?;
    let living = node.state.get::<Definition>(&Definition::key_of(name))?.map(|living| living.id);
    let is_meant = |it: &Definition| it.name == name && Some(it.id) != living && id.is_none_or(|id| id == it.id);
    let entries = Registered::entries(&node.state)?.into_iter().filter(|it| is_meant(&it.definition));
    let Some(entry) = entries.max_by_key(|it| it.definition.created_ms).filter(|it| may_read(&it.definition.topic))
    else {
        return Ok(false);
    };
    let settings = entry.definition.settings(&*node.host)?;
    let mut marked = Registered { is_purging: true, ..entry.clone() };
    let catalog = match catalog_of(node, &settings) {
        // The cluster has left the place of the files, and another one may own them.
        Err(Halt { cause, .. }) if entry.is_own && table_of(&settings).to.is_none() => {
            tracing::warn!(table = entry.name, cause, "the files of a purged table stay");
            replace(node, &entry, Some(&marked)).await?;
            forget(node, &entry.name).await?;
            return replace(node, &marked, None).await.map(|()| true);
        }
        catalog => catalog?,
    };
    let mut is_dropped = false;
    let mut shares_files = false;
    // A table of Weir's catalog can be removed even if its files are lost.
    if !entry.is_own || entry.identity.is_none() {
        let loaded = catalog.load().await?.filter(|table| match &entry.identity {
            Some(known) => known.uuid == table.metadata.table_uuid,
            None => entry.is_own || Ledger::of(&table.metadata).is_ok_and(|it| it.delivery == entry.definition.id),
        });
        // A catalog has several addresses, and the register an entry for each.
        let feeder = loaded.as_ref().and_then(|it| Ledger::of(&it.metadata).ok()).map(|ledger| ledger.delivery);
        let mut others = Registered::entries(&node.state)?.into_iter().filter(|it| it.key != entry.key);
        if let Some(heir) = others.find(|it| Some(it.definition.id) == feeder) {
            let cause = format!("has passed to the delivery {}", heir.definition.name);
            return Err(refusal(table_of(&settings), &cause, "purge that one first"));
        }
        is_dropped = loaded.is_none();
        shares_files = loaded.as_ref().is_some_and(|it| !it.metadata.may_be_cleaned());
        // A missing table may have been renamed. Its files are deleted only if an earlier purge has found it.
        marked.identity = loaded.as_ref().map(Identity::of).or(entry.identity.clone().filter(|_| entry.is_purging));
    }
    let table = marked.identity.as_ref().map(|identity| identity.uuid);
    marked.identity.take_if(|_| shares_files);
    replace(node, &entry, Some(&marked)).await?;
    let removed = match table.filter(|_| !is_dropped) {
        Some(table) => catalog.remove(table).await?,
        None => Removed::WithoutFiles,
    };
    if let Some(identity) = marked.identity.as_ref().filter(|_| removed == Removed::WithoutFiles) {
        delete_own_files(node, &identity.store(node, &settings)?).await?;
    }
    replace(node, &marked, None).await?;
    Ok(true)
}

/// The folder may hold a user's files too.
async fn delete_own_files(node: &Node, store: &Store) -> Result<(), Halt> {
    if place::is_in_s3_tables(store.folder.url()) {
        return Ok(());
    }
    place::remove_partial_uploads(node, &store.folder).await?;
    for folder in ["data", "metadata"] {
        let names = store.folder.list(folder).await?.into_iter().map(|file| file.name);
        let ours = names.filter(|name| store.birth(name).is_some() || store.metadata_number(name).is_some());
        store.folder.delete(&ours.collect::<Vec<_>>()).await?;
    }
    Ok(())
}

async fn replace(node: &Node, old: &Registered, new: Option<&Registered>) -> Result<(), Halt> {
    let update = node.state.update(|state| {
        if state.get::<Registered>(&old.key)?.as_ref() != Some(old) {
            return Err(Halt::wait("another command has changed the table meanwhile", "see `weir delivery list`"));
        }
        match new {
            Some(new) => state.put(&old.key, new),
            None => state.delete(&old.key),
        }
        if let Some(identity) = old.identity.as_ref().filter(|_| new.is_none_or(|new| new.identity.is_none())) {
            state.delete(KeyForms::key_of_table(identity.uuid));
        }
        Ok(())
    });
    update.await
}
