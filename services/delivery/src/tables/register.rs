//! The tables that deliveries feed or have fed, under `table/CATALOG/NAMESPACE.NAME` in the state.
//!
//! An entry outlives its delivery, and ends with a purge. It ties the table to one topic, whose ACLs guard its rows.

use std::sync::Arc;

use aws_lc_rs::digest::{SHA256, digest};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use serde::{Deserialize, Serialize};
use uuid::Uuid;
use weir_protocol::ordered::Ordered;

use super::catalog::{Catalog, Loaded};
use super::store::Store;
use crate::halt::Halt;
use crate::job::{Definition, Node};
use crate::place::{self, Access};
use crate::settings::{Settings, TableSettings, Target};
use crate::state::State;

const TABLES: &str = "table/";

/// Whether a caller may read a topic.
pub(crate) type MayRead<'a> = &'a (dyn Fn(&str) -> bool + Sync);

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Registered {
    pub(super) key: String,
    pub(crate) namespace: String,
    pub(crate) name: String,
    /// Whether it is in Weir's catalog.
    pub(crate) is_own: bool,
    /// The last delivery that has fed it, with the way to its catalog and its store.
    pub(crate) definition: Definition,
    /// Absent until the table is made.
    pub(super) identity: Option<Identity>,
    /// Whether a purge has begun.
    pub(super) is_purging: bool,
}

/// Tells a table from a later one of the same name.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Identity {
    pub(super) uuid: Uuid,
    location: String,
}

impl Identity {
    pub(super) fn of(table: &Loaded) -> Self {
        Self { uuid: table.metadata.table_uuid, location: table.metadata.location.clone() }
    }

    pub(super) fn store(&self, node: &Node, settings: &Settings) -> Result<Store, Halt> {
        let access = Access { aws: &table_of(settings).aws, ca_pem: settings.ca_pem.as_deref() };
        Ok(Store::new(place::at(node, &self.location, access)?, self.uuid))
    }
}

impl Registered {
    /// The entry with which `definition` follows `earlier`, if it may. `living` are the deliveries that exist.
    pub(super) fn after(
        earlier: Option<Self>,
        definition: &Definition,
        table: &TableSettings,
        living: &[Definition],
    ) -> Result<Self, Halt> {
        let mut next = Self {
            key: key_of(table),
            namespace: table.namespace.clone(),
            name: table.name.clone(),
            is_own: table.catalog.is_none(),
            definition: Definition { start: Default::default(), ..definition.clone() },
            identity: None,
            is_purging: false,
        };
        let Some(Self { definition: last, identity, is_purging, .. }) = earlier else { return Ok(next) };
        if last.id != definition.id {
            if living.iter().any(|other| other.id == last.id) {
                return Err(taken(table, &last));
            }
            if !next.is_own {
                // A user may have dropped that table since. If not, its ledger decides.
                return Ok(next);
            }
            let hashed = |of: &Definition| of.options.0.get("hash").cloned().unwrap_or_default().into_iter().into_set();
            let obstacles = [
                (is_purging, "is partly removed"),
                (last.topic_id != definition.topic_id, OTHER_TOPIC),
                (hashed(&last) != hashed(definition), "was made with another --hash, and a column keeps its type"),
                (
                    last.options.lacks_hash_key()
                        && definition.options.lacks_hash_key()
                        && last.generated_hash_key() != definition.generated_hash_key(),
                    "has hashes with another key than this cluster's, or with none",
                ),
                (
                    ["to", "endpoint"].iter().any(|&it| last.options.0.get(it) != definition.options.0.get(it)),
                    "was made with another --to or --endpoint",
                ),
            ];
            if let Some((_, cause)) = obstacles.iter().find(|obstacle| obstacle.0) {
                let next =
                    format!("{OTHER_NAME}, or remove the table with `weir delivery delete {} --purge`", last.name);
                return Err(refusal(table, cause, &next));
            }
        }
        next.identity = identity;
        Ok(next)
    }

    /// The tables that can be read, as far as this node knows.
    pub(crate) fn all(state: &State) -> Result<Vec<Self>, Halt> {
        Ok(Self::entries(state)?.into_iter().filter(|it| it.identity.is_some() && !it.is_purging).collect())
    }

    pub(super) fn entries(state: &State) -> Result<Vec<Self>, Halt> {
        Ok(state.scan(TABLES)?.into_iter().map(|(_, entry)| entry).collect())
    }

    /// The present version, unless the table was dropped or another has taken its name.
    pub(crate) async fn load(&self, node: &Arc<Node>) -> Result<Option<Loaded>, Halt> {
        let loaded = catalog_of(node, &self.definition.settings(&*node.host)?)?.load().await?;
        Ok(loaded.filter(|table| self.identity.as_ref().is_some_and(|known| known.uuid == table.metadata.table_uuid)))
    }
}

/// The URL of the table's folder, once the table is made.
pub(crate) fn location(state: &State, table: &TableSettings) -> Option<String> {
    Some(state.get::<Registered>(&key_of(table)).ok()??.identity?.location)
}

/// The UUID of the table, once it is made.
pub(crate) fn uuid(state: &State, table: &TableSettings) -> Result<Option<Uuid>, Halt> {
    Ok(state.get::<Registered>(&key_of(table))?.and_then(|entry| entry.identity).map(|identity| identity.uuid))
}

pub(super) fn key_of(table: &TableSettings) -> String {
    // The URL may hold a secret.
    let catalog = table.catalog.as_ref().map_or("own".to_owned(), |catalog| {
        let text = format!("{} {}", catalog.url.expose(), catalog.warehouse.as_deref().unwrap_or_default());
        BASE64_URL_SAFE_NO_PAD.encode(digest(&SHA256, text.as_bytes()))
    });
    format!("{TABLES}{catalog}/{}.{}", table.namespace, table.name)
}

pub(super) fn table_of(settings: &Settings) -> &TableSettings {
    let Target::Table(table) = &settings.target else { unreachable!("the service chooses the room by the target") };
    table
}

pub(super) fn catalog_of(node: &Arc<Node>, settings: &Settings) -> Result<Catalog, Halt> {
    let table = table_of(settings);
    Catalog::open(node, table, settings.ca_pem.as_deref(), location(&node.state, table).as_deref())
}

pub(super) const OTHER_TOPIC: &str = "holds the rows of another topic, or of an earlier one with this name";
pub(super) const OTHER_NAME: &str = "create the delivery with another --table-name";

/// A final halt whose cause continues "the table NAME".
pub(super) fn refusal(table: &TableSettings, cause: &str, next: &str) -> Halt {
    Halt::stop(format_args!("the table {}.{} {cause}", table.namespace, table.name), next)
}

pub(super) fn taken(table: &TableSettings, by: &Definition) -> Halt {
    refusal(table, &format!("is fed by the delivery {}", by.name), OTHER_NAME)
}
