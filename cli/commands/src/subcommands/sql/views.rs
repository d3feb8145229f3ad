//! The script that defines the views NAME and NAME_latest. Each statement has its own line, so it fails alone.
//!
//! Within a partition, the newest row of a key has the highest offset. Between partitions, the later timestamp decides.
//! So NAME_latest is wrong for a table whose topic was created again, because offsets then repeat.

use weir_delivery::api::TableListing;
use weir_delivery::settings::NAMESPACE;
use weir_table::types::names::{KEY, OFFSET, PARTITION, TIMESTAMP, TOMBSTONE};

use super::scan::Scan;
use super::syntax;
use crate::admin::deliveries::{identifier, sql_name};

const LATEST: &str = "_latest";

#[derive(Default)]
pub(super) struct Views {
    pub(super) script: String,
    /// A sentence for each table that cannot be read. Its views fail with the same.
    pub(super) problems: Vec<String>,
}

impl Views {
    pub(super) fn of(tables: &[TableListing], s3_endpoint: Option<&str>) -> Self {
        let mut views = Self::default();
        for (index, TableListing { namespace, name, version, .. }) in tables.iter().enumerate() {
            let count = |name: &str| tables.iter().filter(|it| it.namespace == *namespace && it.name == name).count();
            let scan = match version {
                _ if count(name) > 1 => Err("two catalogs have a table of this name: attach one in DuckDB".to_owned()),
                Ok(version) => Scan::of(version, s3_endpoint),
                Err(cause) => Err(cause.clone()),
            };
            let view = sql_name(namespace, name);
            let (all, newest) = match scan {
                Ok(Scan { query, secret }) => {
                    views
                        .script
                        .extend(secret.map(|secret| format!("CREATE OR REPLACE SECRET weir_{index} ({secret});\n")));
                    (query, newest_rows(&view))
                }
                Err(cause) => {
                    let problem = format!("cannot read table {name}: {cause}");
                    let failure = syntax::failure(&problem);
                    views.problems.push(problem);
                    (failure.clone(), failure)
                }
            };
            if namespace != NAMESPACE {
                views.script += &format!("CREATE SCHEMA IF NOT EXISTS {};\n", identifier(namespace));
            }
            views.script += &format!("CREATE OR REPLACE VIEW {view} AS {all};\n");
            let latest = format!("{name}{LATEST}");
            if count(&latest) == 0 {
                views.script += &format!("CREATE OR REPLACE VIEW {} AS {newest};\n", sql_name(namespace, &latest));
            }
        }
        views
    }
}

/// Offsets order a partition, whatever the producers' clocks say. Only the time can order a key that has moved.
fn newest_rows(view: &str) -> String {
    format!(
        "FROM (FROM {view} WHERE {KEY} IS NOT NULL \
         QUALIFY row_number() OVER (PARTITION BY {KEY}, {PARTITION} ORDER BY {OFFSET} DESC) = 1) \
         QUALIFY row_number() OVER (PARTITION BY {KEY} ORDER BY {TIMESTAMP} DESC NULLS LAST, {PARTITION} DESC) = 1 \
         AND {TOMBSTONE} IS NOT TRUE"
    )
}

/// Whether a view of the table stands in the query as a whole word. A needless yes costs only time.
pub(super) fn is_named_in(query: &str, table: &str) -> bool {
    let query = query.to_ascii_lowercase();
    let is_of_word = |letter: char| letter.is_alphanumeric() || letter == '_';
    query.match_indices(table).any(|(start, _)| {
        let after = &query[start + table.len()..];
        !query[..start].ends_with(is_of_word) && !after.strip_prefix(LATEST).unwrap_or(after).starts_with(is_of_word)
    })
}
