//! The script that defines the views. Each statement has its own line, so it fails alone.

use weir_delivery::api::TableListing;
use weir_delivery::settings::NAMESPACE;

use crate::empties;
use crate::files::Files;
use crate::gaps::Gaps;
use crate::latest::newest_rows;
use crate::scan::Scan;
use crate::syntax::{self, IS_DEFINING, identifier, sql_name};
use crate::words::{LATEST, Words};

/// The views of one run of DuckDB. Their files in memory last as long as this value.
pub struct Views {
    /// The statements.
    pub script: String,
    /// A line for each range of a topic, and for each lack of records or values. It may contain names that producers have chosen.
    pub remarks: Vec<String>,
    /// A line to show only if the query fails, since DuckDB may know a name that the brokers do not.
    pub failure_hint: Option<String>,
    /// Whether any view is a table's.
    pub has_tables: bool,
    /// Whether a limit or a failure has kept records out of a view. A remark tells which.
    pub(crate) lacks_records: bool,
    /// Whether a view stands only for its error.
    has_failure: bool,
    pub(crate) files: Files,
}

impl Views {
    pub(crate) fn new(files: Files) -> Self {
        Self {
            script: String::new(),
            remarks: Vec::new(),
            failure_hint: None,
            has_tables: false,
            lacks_records: false,
            has_failure: false,
            files,
        }
    }

    /// Defines NAME and NAME_latest for each table. `words` are those of the query, if it is known.
    pub(crate) fn add_tables(&mut self, tables: &[TableListing], words: Option<&Words>, s3_endpoint: Option<&str>) {
        self.has_tables |= !tables.is_empty();
        for (index, TableListing { namespace, name, version, .. }) in tables.iter().enumerate() {
            let count = |name: &str| tables.iter().filter(|it| it.namespace == *namespace && it.name == name).count();
            let scan = match version {
                _ if count(name) > 1 => Err("two catalogs have a table of this name: attach one in DuckDB".to_owned()),
                Ok(version) => Scan::of(version, s3_endpoint, &mut self.files).map(|scan| (scan, version)),
                Err(cause) => Err(cause.clone()),
            };
            let columns = version.as_ref().map_or(&[][..], |version| &version.schema.fields[..]);
            let mut gaps = Gaps::of(name, if scan.is_ok() { columns } else { &[] }, words);
            gaps.warn_of_whole_objects(columns);
            self.remarks.append(&mut gaps.warnings);
            let latest = format!("{name}{LATEST}");
            let (all, newest) = match scan {
                Ok((Scan { query, secret }, version)) => {
                    self.script.extend(secret.map(|it| format!("CREATE OR REPLACE SECRET weir_{index} ({it});\n")));
                    let query = empties::restored(query, columns);
                    self.remarks.extend(empties::warning(name, &version.schema, words));
                    if let Some(cause) = &version.uncommitted.shortfall {
                        self.remarks.push(format!("table {name} may lack its newest records: {cause}"));
                        self.lacks_records = true;
                    }
                    if version.skipped > 0 {
                        let noun = if version.skipped == 1 { "offset" } else { "offsets" };
                        self.remarks.push(format!(
                            "table {name} lacks at least {} {noun} that its topic deleted before delivery",
                            version.skipped
                        ));
                        self.lacks_records = true;
                    }
                    if version.repeats_offsets && !version.is_mirror && words.is_none_or(|it| it.names(&latest)) {
                        self.remarks.push(format!(
                            "{latest} chooses rows by timestamp: offsets repeat, because the topic was recreated or truncated"
                        ));
                    }
                    // The guards come last, so that a row that was replaced does not fail the newest rows.
                    let rows = if gaps.is_empty() { sql_name(namespace, name) } else { format!("({query})") };
                    let newest = if version.is_mirror {
                        format!("FROM {rows}")
                    } else {
                        newest_rows(&rows, columns, version.repeats_offsets)
                    };
                    (query, newest)
                }
                Err(cause) => {
                    let failure = self.fail(format!("cannot read table {name}: {cause}"));
                    (failure.clone(), failure)
                }
            };
            if namespace != NAMESPACE {
                self.add_schema(namespace);
            }
            self.add_table_view(namespace, name, all, &gaps);
            if count(&latest) == 0 {
                self.add_table_view(namespace, &latest, newest, &gaps);
            }
        }
    }

    fn add_table_view(&mut self, namespace: &str, name: &str, query: String, gaps: &Gaps<'_>) {
        self.script += &format!("CREATE OR REPLACE VIEW {} AS {};\n", sql_name(namespace, name), gaps.guarded(query));
    }

    /// Defines a view under a name of one or two parts, unless the user's start script has taken it.
    pub(crate) fn add_view(&mut self, name: &[String], query: &str) {
        if let [schema, _] = name {
            self.add_schema(schema);
        }
        let name: Vec<_> = name.iter().map(|part| identifier(part)).collect();
        self.script += &format!("CREATE VIEW IF NOT EXISTS {} AS {query};\n", name.join("."));
    }

    /// Remarks on a problem, and returns a query that fails with it.
    pub(crate) fn fail(&mut self, problem: String) -> String {
        let failure = self.failure(&problem);
        self.remarks.push(problem);
        failure
    }

    /// Returns a query that fails with a problem.
    pub(crate) fn failure(&mut self, problem: &str) -> String {
        self.has_failure = true;
        syntax::failure(problem)
    }

    /// Completes the script, after the last view.
    pub(crate) fn finished(mut self) -> Self {
        if self.has_failure {
            self.script = format!("SET VARIABLE {IS_DEFINING} = true;\n{}RESET VARIABLE {IS_DEFINING};\n", self.script);
        }
        self
    }

    fn add_schema(&mut self, name: &str) {
        self.script += &format!("CREATE SCHEMA IF NOT EXISTS {};\n", identifier(name));
    }
}
