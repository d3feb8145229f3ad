//! The offsets at which a table ends, its totals, and its latest rollback and erasure, as its catalog tells them.

use std::sync::Arc;

use super::ledger::Ledger;
use super::register::{OTHER_NAME, catalog_of, refusal, table_of};
use crate::halt::Halt;
use crate::job::{Definition, Node, Progress};
use crate::position::Positions;
use crate::settings::Settings;

/// Adds the commits that no node has reported yet to the delivery's counts.
pub(crate) async fn store_totals(node: &Arc<Node>, definition: &Definition, settings: &Settings) -> Result<(), Halt> {
    let ledger = catalog_of(node, settings)?.load().await?.and_then(|loaded| Ledger::of(&loaded.metadata).ok());
    let Some((series, totals)) = ledger.filter(|it| it.delivery == definition.id).and_then(|it| it.totals) else {
        return Ok(());
    };
    let mut news = Progress::default();
    news.table_totals.raise(series, totals);
    node.state.update(|transaction| news.store(transaction, definition)).await
}

/// The extent of a target, and the changes that no delivery has made.
#[derive(Default)]
pub(crate) struct Contents {
    /// The ends of its records. Empty if a table has nothing of the delivery's topic.
    pub(crate) positions: Positions,
    /// See [`Ledger::rollback`].
    pub(crate) rollback: Option<(i64, i64)>,
    /// The start time of its latest erasure.
    pub(crate) erasure_ms: Option<i64>,
}

pub(crate) async fn contents(node: &Arc<Node>, definition: &Definition, settings: &Settings) -> Result<Contents, Halt> {
    let Some(loaded) = catalog_of(node, settings)?.load().await? else { return Ok(Contents::default()) };
    let ledger =
        Ledger::of(&loaded.metadata).map_err(|cause| refusal(table_of(settings), &cause.to_string(), OTHER_NAME))?;
    Ok(Contents {
        rollback: ledger.rollback,
        erasure_ms: ledger.erasure_ms(),
        positions: if ledger.topic_id == definition.topic_id { ledger.positions } else { Positions::new() },
    })
}
