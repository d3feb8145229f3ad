//! The tables for SQL. A table that cannot be read does not hide the others.
//!
//! The table of a living delivery is listed even if it does not exist. Its name would otherwise mean the unmasked topic.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use tokio::time::timeout;
use weir_client::host::{Caller, Resource};
use weir_protocol::acl::Operation;
use weir_table::iceberg::inventory::Inventory;
use weir_table::iceberg::metadata::Metadata;
use weir_table::iceberg::snapshot::Change;

use super::catalog::Loaded;
use super::ledger::Ledger;
use super::preview::{Preview, preview};
use super::register::{Identity, MayRead, Registered, table_of};
use super::store::{MAX_REQUESTS, Store};
use crate::api::{Content, FileWithDeletes, TableListing, TableVersion, Uncommitted, withheld_offsets};
use crate::halt::Halt;
use crate::job::{Definition, Node};
use crate::place;
use crate::settings::Target;
use crate::source::query_client;

/// The time for one table's catalog and store.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The time for its uncommitted records.
const PREVIEW_TIMEOUT: Duration = Duration::from_secs(15);
/// The most files that are named for one table.
const MAX_FILES: usize = 50_000;

/// Names the tables whose topics may be read. It asks no catalog and no store, so an absent one delays nothing.
pub(crate) async fn names(node: &Node, may_read: MayRead<'_>) -> Result<Vec<String>, Halt> {
    let mut names: Vec<_> = readable(node, may_read).await?.into_iter().map(|entry| entry.name).collect();
    for table in absent(node, may_read, &[])? {
        if !names.contains(&table.name) {
            names.push(table.name);
        }
    }
    Ok(names)
}

/// Lists the tables whose topics may be read: `only` these, or else all.
pub(crate) async fn listing(
    node: &Arc<Node>,
    may_read: MayRead<'_>,
    only: Option<&[String]>,
) -> Result<Vec<TableListing>, Halt> {
    let mut entries = readable(node, may_read).await?;
    entries.retain(|entry| only.is_none_or(|names| names.contains(&entry.name)));
    let lookups: Vec<_> = entries.into_iter().map(|entry| list(node, entry)).collect();
    let found: Vec<_> = stream::iter(lookups).buffered(MAX_REQUESTS).collect().await;
    let mut tables: Vec<_> = found.into_iter().flatten().collect();
    let absent = absent(node, may_read, &tables)?;
    tables.extend(absent.into_iter().filter(|table| only.is_none_or(|names| names.contains(&table.name))));
    Ok(tables)
}

/// Lists the tables of this name that `caller` may read, each with the records after its last commit.
pub(crate) async fn up_to_now(
    node: &Arc<Node>,
    caller: &dyn Caller,
    name: &str,
    lists_bucket: bool,
) -> Result<Vec<TableListing>, Halt> {
    let may_read = |topic: &str| caller.may(Operation::Read, Resource::Topic(topic));
    let entries = readable(node, &may_read).await?;
    let mut tables = Vec::new();
    for entry in entries {
        if entry.name != name {
            continue;
        }
        let Some(mut found) = committed(node, &entry, lists_bucket).await.transpose() else { continue };
        if let Ok((loaded, version)) = &mut found {
            match timeout(PREVIEW_TIMEOUT, extend(node, caller, &entry, loaded, version)).await {
                Ok(Ok(())) => {}
                Ok(Err(halt)) => version.uncommitted.shortfall = Some(halt.to_string()),
                Err(_) => version.uncommitted.shortfall = Some("the broker has not read them in time".to_owned()),
            }
        }
        tables.push(listed(entry, found.map(|(_, version)| version)));
    }
    let absent = absent(node, &may_read, &tables)?;
    tables.extend(absent.into_iter().filter(|table| table.name == name));
    Ok(tables)
}

/// The tables of living deliveries that are not among those `found`, each with the reason why it cannot be read.
fn absent(node: &Node, may_read: MayRead<'_>, found: &[TableListing]) -> Result<Vec<TableListing>, Halt> {
    let mut tables = Vec::new();
    for definition in Definition::all(&node.state)?.into_iter().filter(|it| may_read(&it.topic)) {
        let Ok(settings) = definition.settings(&*node.host) else { continue };
        let Target::Table(table) = &settings.target else { continue };
        if found.iter().any(|it| it.namespace == table.namespace && it.name == table.name) {
            continue;
        }
        let Definition { name, topic, .. } = definition;
        let version =
            Err(format!("its delivery has not made it yet, or it was dropped: see `weir delivery describe {name}`"));
        tables.push(TableListing { namespace: table.namespace.clone(), name: table.name.clone(), topic, version });
    }
    Ok(tables)
}

/// Adds the files of a preview to `version`. After an error, `version` is unchanged.
async fn extend(
    node: &Arc<Node>,
    caller: &dyn Caller,
    entry: &Registered,
    loaded: &Loaded,
    version: &mut TableVersion,
) -> Result<(), Halt> {
    let withheld = match withheld_offsets(&query_client(caller), &entry.definition.topic).await {
        Err(error) if error.is_unknown_topic() => return Ok(()),
        withheld => withheld?,
    };
    let Some(Preview { schema, change, store, unread, skipped }) = preview(node, caller, entry, loaded).await? else {
        version.uncommitted.shortfall = withheld;
        return Ok(());
    };
    if version.is_mirror {
        let committed = files_with_deletes(&store, &loaded.metadata).await?;
        let foreign = || Halt::wait("another engine has written files of the mirror", "wait for its next commit");
        version.files_with_deletes = Some(changed(committed.ok_or_else(foreign)?, &change));
        version.files = None;
    }
    version.schema = schema;
    version.skipped += skipped;
    let drafts = change.added.iter().filter_map(|file| Some((file.url.clone(), Content(store.draft(&file.url)?))));
    let behind = (unread > 0).then(|| format!("its delivery is far behind, and {unread} offsets were not read"));
    let shortfall = behind.into_iter().chain(withheld).reduce(|one, other| format!("{one}; {other}"));
    version.uncommitted = Uncommitted { files: drafts.collect(), shortfall };
    Ok(())
}

/// The files of a mirror after a commit.
fn changed(mut files: Vec<FileWithDeletes>, change: &Change) -> Vec<FileWithDeletes> {
    let mut deletes = HashMap::new();
    for file in &change.added {
        match file.target() {
            Some(target) => drop(deletes.insert(target, file.url.clone())),
            None => files.push(FileWithDeletes { url: file.url.clone(), deletes: Vec::new() }),
        }
    }
    files.retain(|file| !change.removed.contains(&file.url));
    for file in &mut files {
        file.deletes.retain(|url| !change.removed.contains(url));
        file.deletes.extend(deletes.remove(file.url.as_str()));
    }
    files
}

async fn readable(node: &Node, may_read: MayRead<'_>) -> Result<Vec<Registered>, Halt> {
    node.state.catch_up().await?;
    Ok(Registered::all(&node.state)?.into_iter().filter(|entry| may_read(&entry.definition.topic)).collect())
}

/// `None` if the table was dropped.
async fn list(node: &Arc<Node>, entry: Registered) -> Option<TableListing> {
    let version = committed(node, &entry, false).await.transpose()?.map(|(_, version)| version);
    Some(listed(entry, version))
}

fn listed(entry: Registered, version: Result<TableVersion, String>) -> TableListing {
    TableListing { namespace: entry.namespace, name: entry.name, topic: entry.definition.topic, version }
}

async fn committed(
    node: &Arc<Node>,
    entry: &Registered,
    lists_bucket: bool,
) -> Result<Option<(Loaded, TableVersion)>, String> {
    match timeout(TIMEOUT, version(node, entry, lists_bucket)).await {
        Ok(version) => version.map_err(|halt| halt.to_string()),
        Err(_) => Err("its catalog or its store does not answer: try again later".to_owned()),
    }
}

async fn version(
    node: &Arc<Node>,
    entry: &Registered,
    lists_bucket: bool,
) -> Result<Option<(Loaded, TableVersion)>, Halt> {
    let Some(loaded) = entry.load(node).await? else { return Ok(None) };
    let settings = entry.definition.settings(&*node.host)?;
    let store = Identity::of(&loaded).store(node, &settings)?;
    let (endpoint, region) = place::address(node, &store.folder, &table_of(&settings).aws);
    let lists_files = lists_bucket || endpoint.is_none();
    let files = if lists_files { plain_files(&store, &loaded.metadata).await? } else { None };
    let is_mirror = table_of(&settings).is_mirror;
    let has_deletes = is_mirror && lists_files && files.is_none();
    let files_with_deletes = if has_deletes { files_with_deletes(&store, &loaded.metadata).await? } else { None };
    let ledger = Ledger::of(&loaded.metadata).unwrap_or_default();
    let version = TableVersion {
        metadata_url: loaded.url.clone(),
        schema: loaded.metadata.schema().clone(),
        files,
        files_with_deletes,
        is_mirror,
        endpoint,
        region,
        skipped: ledger.skipped.unwrap_or(0),
        repeats_offsets: ledger.repeats_offsets,
        uncommitted: Uncommitted::default(),
    };
    Ok(Some((loaded, version)))
}

/// The live files, if a reader of Parquet gets the table's rows from them.
async fn plain_files(store: &Store, table: &Metadata) -> Result<Option<Vec<String>>, Halt> {
    let mut urls = Vec::new();
    for manifest in store.manifests(table.current_snapshot()).await? {
        if manifest.holds_deletes && manifest.live_files() > 0 || urls.len() + manifest.live_files() > MAX_FILES {
            return Ok(None);
        }
        urls.extend(store.entries(&manifest).await?.into_iter().filter(|it| it.is_live()).map(|it| it.file.url));
    }
    Ok(urls.iter().all(|url| store.is_ours(url)).then_some(urls))
}

/// The live files with their position delete files, if a reader of Parquet gets the table's rows from them.
async fn files_with_deletes(store: &Store, table: &Metadata) -> Result<Option<Vec<FileWithDeletes>>, Halt> {
    let manifests = store.manifests(table.current_snapshot()).await?;
    if manifests.iter().map(|manifest| manifest.live_files()).sum::<usize>() > MAX_FILES {
        return Ok(None);
    }
    let mut inventory = Inventory(Vec::new());
    for manifest in manifests {
        let entries = store.entries(&manifest).await?;
        inventory.0.push((manifest, entries.into()));
    }
    let files = inventory.files().into_iter().map(|live| {
        let deletes: Vec<_> = live.deletes.iter().map(|file| file.url.clone()).collect();
        let is_plain = !live.has_other_deletes && deletes.iter().chain([&live.file.url]).all(|url| store.is_ours(url));
        is_plain.then(|| FileWithDeletes { url: live.file.url.clone(), deletes })
    });
    Ok(files.collect())
}
