//! The remarks of `create` and `alter` about a table.

use weir_admin::text::quantity::rough_duration;
use weir_table::iceberg::history::MAX_SNAPSHOTS;

use super::register::table_of;
use crate::settings::{Options, Settings};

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
