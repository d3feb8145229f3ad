//! The catalog of one table: it knows the present version, and lets one of several racing commits win.
//!
//! | file | owns |
//! |---|---|
//! | `own` | Weir's catalog: a pointer in the state |
//! | `rest` | a user's catalog, by Iceberg's REST protocol |
//! | `session` | the requests to that catalog, and their login |

mod own;
mod rest;
mod session;

use std::sync::Arc;

use uuid::Uuid;
use weir_table::iceberg::metadata::{Metadata, NewTable};
use weir_table::iceberg::update::Commit;

use self::own::Own;
pub(super) use self::own::forget;
use self::rest::Rest;
use crate::halt::Halt;
use crate::job::Node;
use crate::settings::TableSettings;

/// The largest metadata file. Expiry keeps the snapshots and the earlier schemas far below it.
const MAX_METADATA_BYTES: usize = 16 << 20;

/// One version of a table.
#[derive(Clone)]
pub(crate) struct Loaded {
    /// The URL of its metadata file.
    pub(crate) url: String,
    pub(crate) metadata: Arc<Metadata>,
}

/// The known outcome of a commit.
#[must_use]
pub(crate) enum Committed {
    /// The table has changed.
    Yes,
    /// A requirement has failed, or the table is gone. A proxy may have repeated the request, so the winner can be this very
    /// commit: only the table tells whether its files may be deleted.
    Conflict,
}

/// The outcome of dropping a table.
#[derive(PartialEq, Eq)]
pub(crate) enum Removed {
    WithFiles,
    WithoutFiles,
}

pub(crate) struct Catalog(Kind);

enum Kind {
    Own(Own),
    Rest(Box<Rest>),
}

impl Catalog {
    /// Sends no request yet. `location` is the table's folder, if the table has been made.
    pub(crate) fn open(
        node: &Arc<Node>,
        table: &TableSettings,
        ca_pem: Option<&str>,
        location: Option<&str>,
    ) -> Result<Self, Halt> {
        Ok(Self(match &table.catalog {
            None => Kind::Own(Own::open(node, table, ca_pem, location)?),
            Some(catalog) => Kind::Rest(Box::new(Rest::open(node, table, catalog, ca_pem)?)),
        }))
    }

    /// Whether it is Weir's, so that no other engine writes the table.
    pub(crate) fn is_own(&self) -> bool {
        matches!(self.0, Kind::Own(_))
    }

    /// The present version, if the table exists.
    pub(crate) async fn load(&self) -> Result<Option<Loaded>, Halt> {
        match &self.0 {
            Kind::Own(own) => own.load().await,
            Kind::Rest(rest) => rest.load().await,
        }
    }

    /// Makes the table, or loads the one that another node has just made.
    pub(crate) async fn create(&self, table: NewTable) -> Result<Loaded, Halt> {
        match &self.0 {
            Kind::Own(own) => own.create(table).await?,
            Kind::Rest(rest) => rest.create(table).await?,
        }
        self.load().await?.ok_or_else(|| Halt::wait("the catalog lacks the table that it has made", "see its log"))
    }

    /// Changes the table. After an error the commit may have happened, or may still happen.
    pub(crate) async fn commit(&self, commit: &Commit) -> Result<Committed, Halt> {
        match &self.0 {
            Kind::Own(own) => own.commit(commit).await,
            Kind::Rest(rest) => rest.commit(commit).await,
        }
    }

    /// Does the last step of a commit whose node has died. A writer calls it at its start.
    pub(crate) async fn repair(&self) -> Result<(), Halt> {
        match &self.0 {
            Kind::Own(own) => own.write_hint().await,
            Kind::Rest(_) => Ok(()),
        }
    }

    /// Drops the table. A user's catalog is asked to delete its files.
    pub(crate) async fn remove(&self, table: Uuid) -> Result<Removed, Halt> {
        match &self.0 {
            Kind::Own(own) => own.remove(table).await.map(|()| Removed::WithoutFiles),
            Kind::Rest(rest) => rest.remove().await,
        }
    }
}
