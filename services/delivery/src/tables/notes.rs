//! The remarks of `create` and `alter` about a table.

use std::sync::Arc;

use weir_admin::text::quantity::rough_duration;
use weir_table::iceberg::history::MAX_SNAPSHOTS;

use super::layout;
use super::ledger::Ledger;
use super::register::{catalog_of, table_of};
use crate::job::{Definition, Node};
use crate::settings::{Options, Settings, Start, Target};

/// The most partitions whose offsets a note lists.
const MAX_LISTED: usize = 8;

/// Tells a user who creates a delivery what becomes of a table that exists. The delivery must not have begun.
pub(crate) async fn on_existing(node: &Arc<Node>, definition: &Definition, settings: &Settings) -> Vec<String> {
    let Target::Table(table) = &settings.target else { return Vec::new() };
    let Ok(catalog) = catalog_of(node, settings) else { return Vec::new() };
    let Ok(Some(loaded)) = catalog.load().await else { return Vec::new() };
    let Ok(ledger) = Ledger::of(&loaded.metadata) else { return Vec::new() };
    let name = format!("{}.{}", table.namespace, table.name);
    let mut notes = if ledger.is_vacant() {
        vec![format!(
            "the delivery takes over the empty table {name}: it adds its own columns and those of new fields, and makes \
             required columns optional"
        )]
    } else {
        continuation(&name, &ledger, definition, settings.from)
    };
    notes.extend(layout::overruled(&loaded.metadata, table));
    notes
}

fn continuation(name: &str, ledger: &Ledger, definition: &Definition, from: Start) -> Vec<String> {
    let ends = definition.start.iter().map(|(&at, start)| (at, ledger.position(at).offset, start.offset));
    let listed = ends.clone().take(MAX_LISTED).map(|(at, end, start)| format!("{at}:{}", end.max(start)));
    let more = if definition.start.len() > MAX_LISTED { ", ..." } else { "" };
    let mut notes = vec![format!(
        "the delivery continues the table {name} from partition:offset {}{more}. It reads no earlier record again, so \
         new filters and masks apply only from there: give another --table-name to start anew",
        Vec::from_iter(listed).join(", ")
    )];
    let gap: i64 = ends.map(|(_, end, start)| (start - end).max(0)).sum();
    if gap > 0 {
        let cause = match from {
            Start::Beginning => "the topic no longer has them, and they count as skipped",
            Start::End | Start::At(_) => "--from leaves them out",
        };
        notes.push(format!("the table will lack {gap} offsets after its present end: {cause}"));
    }
    notes
}

/// Warns of a `--keep-snapshots` that the limit on snapshots cuts short.
pub(crate) fn on_snapshots(options: &Options, settings: &Settings) -> Option<String> {
    if !options.has("keep-snapshots") {
        return None;
    }
    let table = table_of(settings);
    let span = table.interval * MAX_SNAPSHOTS as u32;
    (table.keep_snapshots > span).then(|| {
        format!(
            "a table keeps at most {MAX_SNAPSHOTS} snapshots, which span {} or less while records arrive steadily: \
             raise --interval to reach --keep-snapshots {}",
            rough_duration(span),
            rough_duration(table.keep_snapshots)
        )
    })
}
