//! The tables for `weir sql`. A table that cannot be read does not hide the others.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use weir_table::iceberg::inventory::Inventory;
use weir_table::iceberg::metadata::Metadata;

use super::register::{Identity, MayRead, Registered, table_of};
use super::store::{MAX_REQUESTS, Store};
use crate::api::{FileWithDeletes, TableListing, TableVersion};
use crate::halt::Halt;
use crate::job::Node;
use crate::place;

/// The time for one table's catalog and store.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The most files that are named for one table.
const MAX_FILES: usize = 50_000;

/// Names the tables whose topics may be read. It asks no catalog and no store, so an absent one delays nothing.
pub(crate) async fn names(node: &Node, may_read: MayRead<'_>) -> Result<Vec<String>, Halt> {
    Ok(readable(node, may_read).await?.into_iter().map(|entry| entry.name).collect())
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
    Ok(found.into_iter().flatten().collect())
}

async fn readable(node: &Node, may_read: MayRead<'_>) -> Result<Vec<Registered>, Halt> {
    node.state.catch_up().await?;
    Ok(Registered::all(&node.state)?.into_iter().filter(|entry| may_read(&entry.definition.topic)).collect())
}

/// `None` if the table was dropped.
async fn list(node: &Arc<Node>, entry: Registered) -> Option<TableListing> {
    let version = match tokio::time::timeout(TIMEOUT, version(node, &entry)).await {
        Ok(version) => version.transpose()?.map_err(|halt| halt.to_string()),
        Err(_) => Err("its catalog or its store does not answer: try again later".to_owned()),
    };
    Some(TableListing { namespace: entry.namespace, name: entry.name, topic: entry.definition.topic, version })
}

async fn version(node: &Arc<Node>, entry: &Registered) -> Result<Option<TableVersion>, Halt> {
    let Some(loaded) = entry.load(node).await? else { return Ok(None) };
    let settings = entry.definition.settings(&*node.host)?;
    let store = Identity::of(&loaded).store(node, &settings)?;
    let is_in_s3 = store.folder.url().starts_with("s3:");
    let (endpoint, region) = is_in_s3.then(|| place::s3_address(node, &table_of(&settings).aws)).unzip();
    let files = if !is_in_s3 { plain_files(&store, &loaded.metadata).await? } else { None };
    let is_mirror = table_of(&settings).is_mirror;
    let has_deletes = is_mirror && !is_in_s3 && files.is_none();
    let files_with_deletes = if has_deletes { files_with_deletes(&store, &loaded.metadata).await? } else { None };
    Ok(Some(TableVersion {
        metadata_url: loaded.url,
        schema: loaded.metadata.schema().clone(),
        files,
        files_with_deletes,
        is_mirror,
        endpoint,
        region,
    }))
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
