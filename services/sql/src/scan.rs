//! The query that reads one table.
//!
//! Listed files are read as plain Parquet, which needs no extension, and so are their position deletes. Any other table goes to `iceberg_scan`.

use weir_delivery::api::{FileWithDeletes, TableVersion};
use weir_table::types::{Field, Type};

use crate::files::{Files, is_in_bucket};
use crate::secret::secret;
use crate::syntax::{identifier, joined, text, type_of};

/// The way to a table's rows.
pub(crate) struct Scan {
    pub(crate) query: String,
    /// The parameters of DuckDB's secret, for a table in a bucket. They name the variables with the keys, not the keys.
    pub(crate) secret: Option<String>,
}

impl Scan {
    /// The error says why the reader cannot read the table from this machine.
    pub(crate) fn of(table: &TableVersion, s3_endpoint: Option<&str>, files: &mut Files) -> Result<Self, String> {
        let columns = &table.schema.fields;
        let uncommitted: Vec<_> = table.uncommitted.files.keys().cloned().collect();
        let query = match (&table.files, &table.files_with_deletes) {
            (Some(committed), _) => listed(&[&committed[..], &uncommitted[..]].concat(), columns, files)?,
            (None, Some(all)) => live_rows(all, columns, files)?,
            (None, None) if files.is_confined => {
                return Err(
                    "another engine has written its files, or they are too many for the console: use `weir sql`"
                        .to_owned(),
                );
            }
            (None, None) => {
                let committed = format!("FROM iceberg_scan({})", text(files.path(&table.metadata_url)?));
                if uncommitted.is_empty() {
                    committed
                } else {
                    let names = joined(columns.iter().map(|column| identifier(&column.name)));
                    format!(
                        "SELECT {names} FROM ({committed} UNION ALL BY NAME {})",
                        listed(&uncommitted, columns, files)?
                    )
                }
            }
        };
        let needs_secret = is_in_bucket(&table.metadata_url) && !files.is_confined;
        let secret = needs_secret.then(|| secret(table, s3_endpoint)).transpose()?;
        Ok(Self { query: one_line(query)?, secret: secret.map(one_line).transpose()? })
    }
}

/// The rows of these files.
pub(crate) fn listed(urls: &[String], columns: &[Field], files: &mut Files) -> Result<String, String> {
    if urls.is_empty() {
        return one_line(no_rows(columns));
    }
    one_line(named(columns, &parquet(&files.list(urls.iter())?, columns)))
}

/// DuckDB's shell reads lines before it reads SQL, and a line can be a command.
fn one_line(sql: String) -> Result<String, String> {
    if sql.contains(char::is_control) {
        return Err("the name of a column or a file has a control character: rename it".to_owned());
    }
    Ok(sql)
}

fn no_rows(columns: &[Field]) -> String {
    let columns = columns.iter().map(|column| format!("NULL::{} AS {}", type_of(column), identifier(&column.name)));
    format!("SELECT {} LIMIT 0", joined(columns))
}

/// With `schema`, DuckDB finds each column by its field id, widens it, and fills in nulls for what an old file lacks.
/// The columns are named by their ids, so that none hides one of DuckDB's own.
fn parquet(paths: &str, columns: &[Field]) -> String {
    let entry =
        |it: &Field| format!("{0}: {{name: 'c{0}', type: {1}, default_value: NULL}}", it.id, text(&type_of(it)));
    let schema = joined(columns.iter().map(entry));
    format!("FROM read_parquet([{paths}], schema = MAP {{{schema}}}, hive_partitioning = false)")
}

/// The rows that no delete file names.
fn live_rows(all: &[FileWithDeletes], columns: &[Field], files: &mut Files) -> Result<String, String> {
    let (whole, others): (Vec<_>, Vec<_>) = all.iter().partition(|file| file.deletes.is_empty());
    let read = |some: &[&FileWithDeletes], files: &mut Files| {
        files.list(some.iter().map(|it| &it.url)).map(|paths| parquet(&paths, columns))
    };
    let mut parts = Vec::new();
    if !whole.is_empty() {
        parts.push(read(&whole, files)?);
    }
    if !others.is_empty() {
        let targets =
            others.iter().enumerate().flat_map(|(index, it)| it.deletes.iter().map(move |_| index.to_string()));
        // In an anti join, DuckDB would take the data files for the smaller side, and hold all their rows in memory.
        parts.push(format!(
            "{} WHERE (file_index::BIGINT << 40) + file_row_number NOT IN \
             (SELECT ([{}][file_index::BIGINT + 1]::BIGINT << 40) + pos FROM read_parquet([{}], hive_partitioning = false))",
            read(&others, files)?,
            joined(targets),
            files.list(others.iter().flat_map(|file| &file.deletes))?
        ));
    }
    if parts.is_empty() {
        return Ok(no_rows(columns));
    }
    Ok(named(columns, &parts.join(" UNION ALL ")))
}

/// Gives the columns of [`parquet`] their names.
///
/// DuckDB 2.0 pushes the choice of a struct's field into `read_parquet`, and fails with an internal error if an old file
/// lacks that field. It pushes nothing through `coalesce`, which changes no value.
fn named(columns: &[Field], rows: &str) -> String {
    let values = columns.iter().map(|column| match column.kind {
        Type::Struct(_) => format!("coalesce(c{}, NULL) AS {}", column.id, identifier(&column.name)),
        _ => format!("c{} AS {}", column.id, identifier(&column.name)),
    });
    format!("SELECT {} FROM ({rows})", joined(values))
}

#[cfg(test)]
mod tests {
    use weir_table::types::{Primitive, Schema};

    use super::*;

    fn query(column: &str, files: Option<Vec<String>>) -> Result<String, String> {
        let fields = vec![Field::optional(1, column, Type::Primitive(Primitive::Long))];
        let (metadata_url, schema) = ("file:///dev/null".to_owned(), Schema { fields, ..Schema::default() });
        Scan::of(
            &TableVersion {
                metadata_url,
                schema,
                files,
                files_with_deletes: None,
                is_mirror: false,
                endpoint: None,
                region: None,
                skipped: 0,
                repeats_offsets: false,
                uncommitted: Default::default(),
            },
            None,
            &mut Files::new(false, 0),
        )
        .map(|it| it.query)
    }

    #[test]
    fn a_name_that_another_engine_has_given_stays_a_name() {
        assert_eq!(query("a\"'", Some(Vec::new())).unwrap(), r#"SELECT NULL::BIGINT AS "a""'" LIMIT 0"#);
        assert!(query("a\"'", Some(vec!["/dev/null".to_owned()])).unwrap().starts_with(r#"SELECT c1 AS "a""'" FROM"#));
        assert!(query("a\n.print", Some(Vec::new())).is_err());
    }

    #[test]
    fn a_table_without_a_list_of_files_is_read_as_iceberg() {
        assert_eq!(query("a", None).unwrap(), "FROM iceberg_scan('/dev/null')");
    }
}
