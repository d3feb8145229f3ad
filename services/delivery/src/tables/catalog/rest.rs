//! A user's catalog, by Iceberg's REST protocol. It may neither send the node to another address nor hand it credentials.
//!
//! Catalogs differ in two answers: Glue gives a table no location, and Glue and Polaris refuse to delete a table's files.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::json;
use serde_json::value::RawValue;
use tokio::sync::OnceCell;
use weir_bucket::{BucketConfig, TABLES_FOLDER};
use weir_client::http::{Method, Response, StatusCode, Url};
use weir_table::iceberg::metadata::{FORMAT_VERSION, Metadata, NewTable};
use weir_table::iceberg::update::Commit;

use super::session::{Session, is_missing};
use super::{Committed, Loaded, Removed};
use crate::halt::Halt;
use crate::job::Node;
use crate::settings::{CatalogSettings, TableSettings};

/// Joins the levels of a namespace in a path: the unit separator.
const LEVEL_SEPARATOR: &str = "%1F";

pub(super) struct Rest {
    session: Session,
    warehouse: Option<String>,
    namespace: String,
    name: String,
    location: Option<String>,
    /// The table's folder in the cluster's bucket, for a catalog that has no location to give.
    own_location: Option<String>,
    /// The path of the warehouse's namespaces, once the catalog has told it.
    namespaces: OnceCell<String>,
}

#[derive(Deserialize)]
struct Config {
    defaults: Option<Prefix>,
    overrides: Option<Prefix>,
}

#[derive(Deserialize)]
struct Prefix {
    prefix: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct TableAnswer<'a> {
    metadata_location: String,
    #[serde(borrow)]
    metadata: &'a RawValue,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct Creation<'a> {
    name: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    location: Option<&'a str>,
    stage_create: bool,
    #[serde(flatten)]
    table: NewTable,
}

impl Rest {
    pub(super) fn open(
        node: &Node,
        table: &TableSettings,
        catalog: &CatalogSettings,
        ca_pem: Option<&str>,
    ) -> Result<Self, Halt> {
        Ok(Self {
            session: Session::open(node, catalog, &table.aws, ca_pem)?,
            warehouse: catalog.warehouse.clone(),
            namespace: table.namespace.clone(),
            name: table.name.clone(),
            location: table.to.clone(),
            own_location: own_location(node, table),
            namespaces: OnceCell::new(),
        })
    }

    pub(super) async fn load(&self) -> Result<Option<Loaded>, Halt> {
        let answer = self.session.send(Method::GET, self.table_url().await?, None).await?;
        if is_missing(&answer) { Ok(None) } else { self.loaded("load the table", &answer).map(Some) }
    }

    pub(super) async fn create(&self, mut table: NewTable) -> Result<(), Halt> {
        self.create_namespace().await?;
        table.properties.insert("format-version".to_owned(), FORMAT_VERSION.to_string());
        // The catalog writes the metadata files, and would keep them all.
        table.properties.insert("write.metadata.delete-after-commit.enabled".to_owned(), "true".to_owned());
        let mut creation =
            Creation { name: &self.name, location: self.location.as_deref(), stage_create: false, table };
        let url = self.url(&[&self.namespace_path(), "tables"]).await?;
        let mut answer = self.session.send(Method::POST, url.clone(), Some(to_json(&creation))).await?;
        if answer.status == StatusCode::BAD_REQUEST && creation.location.is_none() {
            let Some(own) = &self.own_location else {
                let next = "if the catalog needs a location, as Glue does, delete the delivery and create it with --to";
                return self.made("make the table", &answer).map_err(|halt| Halt::wait(halt.cause, next));
            };
            creation.location = Some(own);
            answer = self.session.send(Method::POST, url, Some(to_json(&creation))).await?;
        }
        self.made("make the table", &answer)
    }

    /// Makes only the missing levels, since the user may have the right to make tables and not namespaces.
    async fn create_namespace(&self) -> Result<(), Halt> {
        let levels: Vec<_> = self.namespace.split('.').collect();
        let mut existing = levels.len();
        while existing > 0 {
            let url = self.url(&[&levels[..existing].join(LEVEL_SEPARATOR)]).await?;
            if self.session.send(Method::GET, url, None).await?.status != StatusCode::NOT_FOUND {
                break;
            }
            existing -= 1;
        }
        for depth in existing + 1..=levels.len() {
            let body = json!({"namespace": levels[..depth], "properties": {}});
            let answer = self.session.send(Method::POST, self.url(&[]).await?, Some(to_json(&body))).await?;
            self.made("make the namespace", &answer)?;
        }
        Ok(())
    }

    fn namespace_path(&self) -> String {
        self.namespace.replace('.', LEVEL_SEPARATOR)
    }

    pub(super) async fn commit(&self, commit: &Commit) -> Result<Committed, Halt> {
        let answer = self.session.send(Method::POST, self.table_url().await?, Some(to_json(commit))).await?;
        if answer.status == StatusCode::CONFLICT || is_missing(&answer) {
            return Ok(Committed::Conflict);
        }
        self.loaded("commit", &answer).map(|_| Committed::Yes)
    }

    pub(super) async fn remove(&self) -> Result<Removed, Halt> {
        let url = self.table_url().await?;
        let mut purging = url.clone();
        purging.set_query(Some("purgeRequested=true"));
        let mut answer = self.session.send(Method::DELETE, purging, None).await?;
        let mut removed = Removed::WithFiles;
        if matches!(answer.status, StatusCode::BAD_REQUEST | StatusCode::FORBIDDEN) {
            (answer, removed) = (self.session.send(Method::DELETE, url, None).await?, Removed::WithoutFiles);
        }
        if !is_missing(&answer) {
            self.session.check("drop the table", &answer)?;
        }
        Ok(removed)
    }

    /// Fails unless the catalog has made something, or has it already.
    fn made(&self, task: &str, answer: &Response) -> Result<(), Halt> {
        if answer.status == StatusCode::CONFLICT { Ok(()) } else { self.session.check(task, answer) }
    }

    fn loaded(&self, task: &str, answer: &Response) -> Result<Loaded, Halt> {
        let table: TableAnswer<'_> = self.session.read(task, answer)?;
        let metadata = Metadata::parse(table.metadata.get().as_bytes()).map_err(|cause| {
            let cause = format!("Weir cannot write {}.{}: {}", self.namespace, self.name, self.session.quote(&cause));
            Halt::wait(cause, "create a delivery with another --table-name")
        })?;
        Ok(Loaded { url: table.metadata_location, metadata: Arc::new(metadata) })
    }

    async fn table_url(&self) -> Result<Url, Halt> {
        self.url(&[&self.namespace_path(), "tables", &self.name]).await
    }

    /// The address of `path` below the namespaces. The settings allow only names that need no escape.
    async fn url(&self, path: &[&str]) -> Result<Url, Halt> {
        let namespaces = self.namespaces.get_or_try_init(|| self.find_namespaces()).await?;
        Ok(self.session.url(&[&[namespaces.as_str()], path].concat().join("/")))
    }

    async fn find_namespaces(&self) -> Result<String, Halt> {
        let mut url = self.session.url("config");
        if let Some(warehouse) = &self.warehouse {
            url.query_pairs_mut().append_pair("warehouse", warehouse);
        }
        let answer = self.session.send(Method::GET, url, None).await?;
        let Config { defaults, overrides } = self.session.read("give its settings", &answer)?;
        // It comes escaped, and may have several segments.
        let prefix = overrides.into_iter().chain(defaults).find_map(|it| it.prefix).unwrap_or_default();
        Ok(prefix.split('/').filter(|it| !it.is_empty()).chain(["namespaces"]).collect::<Vec<_>>().join("/"))
    }
}

/// `None` without a bucket, or if the delivery reaches another store.
fn own_location(node: &Node, table: &TableSettings) -> Option<String> {
    let bucket = node.bucket.as_ref().filter(|it| !matches!(it, BucketConfig::Directory(_)))?;
    let url = format!("{}/{TABLES_FOLDER}/{}.{}", bucket.url().trim_end_matches('/'), table.namespace, table.name);
    table.aws.endpoint.is_none().then_some(url)
}

fn to_json(body: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(body).expect("all keys are strings")
}
