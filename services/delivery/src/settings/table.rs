//! The options of `--table`.

use std::time::Duration;

use weir_table::iceberg::Term;
use weir_table::mask::{Mask, Rule};
use weir_table::types::Declared;

use super::records::MAX_NAME_BYTES;
use super::values::{DAY_SECONDS, Values, seconds, word};
use super::{Address, Aws, Flag, Kind, Secret, Section, Takes, access};

/// The namespace of a table whose name has none.
pub const NAMESPACE: &str = "weir";
const TABLE: &[Kind] = &[Kind::Table];

pub(super) const SECTION: Section = Section {
    heading: "Tables",
    flags: &[
        Flag::new(
            "table-name",
            Takes::One("[NS.]NAME"),
            TABLE,
            "The table; by default the delivery's name, with _ for . and -",
        )
        .fixed(),
        Flag::new("upsert", Takes::Nothing, TABLE, "Keep only the current row of each key, and apply deletes").fixed(),
        Flag::new(
            "partition-by",
            Takes::One("SPEC"),
            TABLE,
            "hour, day, month or year of the record's time, none, or columns such as day(created_at),country",
        )
        .or("day")
        .fixed(),
        Flag::new("columns", Takes::Choice(&["auto", "json", "schema", "bytes"]), TABLE, "The source of the columns")
            .or("auto")
            .fixed(),
        Flag::new(
            "column",
            Takes::Many("PATH=TYPE"),
            &[Kind::Table, Kind::Files],
            "The type of a field's column, such as total=double or details=json; also for Parquet; may be repeated",
        ),
        Flag::new("keep-snapshots", Takes::One("DURATION"), TABLE, "Keep old snapshots and their files this long")
            .or("1h"),
        Flag::new("keep-rows", Takes::One("DURATION"), TABLE, "Remove rows whose _timestamp is older than this"),
        Flag::new("catalog", Takes::Address, TABLE, "Commit to this REST catalog instead of Weir's").fixed(),
        Flag::new("warehouse", Takes::One("NAME"), TABLE, "The warehouse in that catalog").fixed(),
        Flag::new("oauth-client", Takes::One("ID"), TABLE, "Log in to the catalog as this OAuth client"),
        Flag::new("oauth-secret-file", Takes::Secret, TABLE, "The secret of that client"),
        Flag::new("oauth-url", Takes::Address, TABLE, "The token endpoint, if not the catalog's").steering(),
        Flag::new("oauth-scope", Takes::One("SCOPE"), TABLE, "The scope to request; by default catalog"),
    ],
};

/// The settings of a table.
#[derive(Clone)]
pub struct TableSettings {
    /// The namespace: levels of letters, digits, `_` and `-`, joined by dots.
    /// In Weir's own catalog it is always [`NAMESPACE`].
    pub namespace: String,
    /// The table's name, of the same signs and in lower case.
    pub name: String,
    /// Whether it keeps only the current row of each key.
    pub is_mirror: bool,
    /// The time between commits.
    pub interval: Duration,
    /// The partitions, if the user has chosen them.
    pub partition_by: Option<Vec<Term>>,
    /// The source of the columns.
    pub columns: Columns,
    /// The types that the user has chosen for columns.
    pub declared: Declared,
    /// The age at which a snapshot expires.
    pub keep_snapshots: Duration,
    /// The age at which a row is removed.
    pub keep_rows: Option<Duration>,
    /// The place, if not the default.
    pub to: Option<String>,
    /// The access to the store, and the keys for a catalog that takes SigV4.
    pub aws: Aws,
    /// The user's catalog, if not Weir's.
    pub catalog: Option<CatalogSettings>,
}

/// The source of a table's columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Columns {
    /// A record's schema, else its JSON, else its bytes.
    Auto,
    /// Plain JSON.
    Json,
    /// The registry's schema.
    Schema,
    /// Key and value stay bytes.
    Bytes,
}

/// A REST catalog of the user's.
#[derive(Clone)]
pub struct CatalogSettings {
    /// Its address, without a slash at the end.
    pub url: Address,
    /// The warehouse to ask for.
    pub warehouse: Option<String>,
    /// The login, if it needs one.
    pub login: Option<CatalogLogin>,
}

/// The login to a catalog.
#[derive(Clone)]
pub enum CatalogLogin {
    /// A bearer token.
    Token(Secret),
    /// OAuth's client credentials.
    OAuth(OAuth),
    /// Signatures for this service of AWS.
    SigV4(String),
}

/// OAuth's client credentials.
#[derive(Clone)]
pub struct OAuth {
    /// The client's id.
    pub client: String,
    /// The client's secret.
    pub secret: Secret,
    /// The token endpoint, if not the catalog's.
    pub url: Option<Address>,
    /// The scope to ask for.
    pub scope: String,
}

pub(super) fn declared(values: &Values<'_>) -> Result<Declared, String> {
    let declared = Declared::parse(values.all("column")).map_err(|cause| format!("--column: {cause}"))?;
    if !declared.is_empty() && values.text("columns") == Some("bytes") {
        return Err("--columns bytes makes no column for a field: leave it out, or leave out --column".to_owned());
    }
    Ok(declared)
}

/// Refuses a type that can never hold the hashes of its field.
pub(super) fn check_hashed(declared: &Declared, mask: &Mask, is_mirror: bool) -> Result<(), String> {
    let is_hashed = |path: &&str| {
        let roots = [mask.value()].into_iter().chain(is_mirror.then(|| mask.value().field("after")));
        roots.map(|root| path.split('.').fold(root, Rule::field)).any(|rule| *rule == Rule::Hash)
    };
    declared.paths_without_text().find(is_hashed).map_or(Ok(()), |path| {
        Err(format!("--hash makes {path} a string, which its --column cannot hold: leave out that --column"))
    })
}

impl TableSettings {
    pub(super) fn read(values: &Values<'_>, delivery: &str) -> Result<Self, String> {
        let catalog = CatalogSettings::read(values)?;
        let given = values.optional("table-name", |text| {
            let (namespace, name) = text.rsplit_once('.').unwrap_or((NAMESPACE, text));
            if namespace != NAMESPACE && catalog.is_none() {
                return Err(format!("Weir's catalog has only the namespace {NAMESPACE}: write a name without a dot"));
            }
            let part = word(MAX_NAME_BYTES, "_-");
            if namespace.len() > MAX_NAME_BYTES {
                return Err(format!("keep the namespace within {MAX_NAME_BYTES} bytes"));
            }
            namespace.split('.').try_for_each(|level| part(level).map(drop))?;
            Ok((namespace.to_owned(), part(name)?))
        })?;
        let (namespace, name) = given.unwrap_or_else(|| (NAMESPACE.to_owned(), delivery.replace(['.', '-'], "_")));
        if catalog.is_none() {
            values.need(&["endpoint", "region", "access-key-id"], "to")?;
        }
        values.at_most_one(&["upsert", "partition-by"])?;
        let is_mirror = values.0.has("upsert");
        if is_mirror && values.0.has("keep-rows") {
            return Err(
                "--keep-rows would remove current rows from a mirror: leave out --keep-rows or --upsert".to_owned()
            );
        }
        let is_of_key = |path: &&String| matches!(path.split('.').next(), Some("key" | "_key"));
        if let Some(path) = values.all("omit").iter().find(is_of_key).filter(|_| is_mirror) {
            return Err(format!(
                "--omit {path} would merge the rows of different keys: with --upsert, use --hash {path}"
            ));
        }
        Ok(Self {
            namespace,
            // SQL engines ignore case, and some find no table with a capital.
            name: name.to_ascii_lowercase(),
            is_mirror,
            interval: access::interval(values)?,
            partition_by: values.optional("partition-by", Term::parse_all)?.filter(|_| values.0.has("partition-by")),
            columns: values.choice("columns", &[Columns::Auto, Columns::Json, Columns::Schema, Columns::Bytes])?,
            declared: declared(values)?,
            keep_snapshots: values.get("keep-snapshots", seconds(1..=365 * DAY_SECONDS))?,
            keep_rows: values.optional("keep-rows", seconds(3600..=36_500 * DAY_SECONDS))?,
            to: access::to(values)?,
            aws: Aws::read(values)?,
            catalog,
        })
    }
}

impl CatalogSettings {
    fn read(values: &Values<'_>) -> Result<Option<Self>, String> {
        values.need(&["warehouse", "bearer-token-file", "oauth-client", "sigv4"], "catalog")?;
        values.at_most_one(&["bearer-token-file", "oauth-client", "sigv4"])?;
        values.need(&["oauth-secret-file", "oauth-url", "oauth-scope"], "oauth-client")?;
        values.need(&["oauth-client"], "oauth-secret-file")?;
        let Some(url) = values.optional("catalog", Address::parse_base)? else { return Ok(None) };
        let login = if let Some(client) = values.string("oauth-client") {
            Some(CatalogLogin::OAuth(OAuth {
                client,
                secret: values.get("oauth-secret-file", Secret::parse)?,
                url: values.optional("oauth-url", Address::parse)?,
                scope: values.text("oauth-scope").unwrap_or("catalog").to_owned(),
            }))
        } else if let Some(service) = values.optional("sigv4", access::aws_name)? {
            Some(CatalogLogin::SigV4(service))
        } else {
            values.secret("bearer-token-file")?.map(CatalogLogin::Token)
        };
        Ok(Some(Self { url, warehouse: values.string("warehouse"), login }))
    }
}
