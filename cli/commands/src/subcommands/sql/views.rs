//! The script that defines the views NAME and NAME_latest. Each statement has its own line, so it fails alone.

use weir_delivery::api::TableListing;
use weir_delivery::settings::NAMESPACE;

use super::latest::newest_rows;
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
                Ok(version) => Scan::of(version, s3_endpoint).map(|scan| (scan, version)),
                Err(cause) => Err(cause.clone()),
            };
            let view = sql_name(namespace, name);
            let (all, newest) = match scan {
                Ok((Scan { query, secret }, version)) => {
                    views
                        .script
                        .extend(secret.map(|secret| format!("CREATE OR REPLACE SECRET weir_{index} ({secret});\n")));
                    (
                        query,
                        if version.is_mirror {
                            format!("FROM {view}")
                        } else {
                            newest_rows(&view, &version.schema.fields)
                        },
                    )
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

/// Whether a view of the table stands in the query as a whole word. A needless yes costs only time.
pub(super) fn is_named_in(query: &str, table: &str) -> bool {
    let query = query.to_ascii_lowercase();
    let is_of_word = |letter: char| letter.is_alphanumeric() || letter == '_';
    !table.is_empty()
        && query.match_indices(table).any(|(start, _)| {
            let after = &query[start + table.len()..];
            !query[..start].ends_with(is_of_word)
                && !after.strip_prefix(LATEST).unwrap_or(after).starts_with(is_of_word)
        })
}
