//! One query of a console user, in a DuckDB process of its own.
//!
//! | file | owns |
//! |---|---|
//! | `process` | the process: its environment, its limits, its pipes and its end |
//! | `dialogue` | the statements that confine DuckDB, check the query and get its result |
//!
//! | a query cannot | because |
//! |---|---|
//! | read another file, reach the network, load an extension | DuckDB has external access off but for the files of the views, and confirms that first |
//! | write a file, change a setting | the settings are locked; the query is one SELECT without table functions that have effects; the kernel allows no file to grow |
//! | run a dot command or a shell | DuckDB's shell gets the query only as a hexadecimal literal |
//! | see the node's credentials | the process has an empty environment, and inherits only its files in memory |
//! | take the node's memory or time | the kernel limits its memory; it has a low priority, and is killed at the deadline or with the node |

mod dialogue;
mod process;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout};
use weir_client::Client;
use weir_client::host::{Caller, SqlSetup};
use weir_delivery::api::ApiError;
use weir_delivery::service::Deliveries;
use weir_table::types::names::OFFSET;

use crate::files::{Files, Reader};
use crate::gather::{Extent, Wanted, gather};
use crate::relations::{Column, relations};
use crate::syntax::{error, identifier, joined};
use crate::views::Views;
use crate::words::Words;

/// The setting that names the program.
pub const PROGRAM_KEY: &str = "console.sql.duckdb";
/// The longest query.
const MAX_QUERY_BYTES: usize = 64 << 10;

/// The result of a query.
pub struct Answer {
    /// Its columns, also if it has no row.
    pub columns: Vec<Column>,
    /// Each value as DuckDB casts it to text; `None` is NULL.
    pub rows: Vec<Vec<Option<String>>>,
    /// Whether there were more rows than the limits of rows and bytes allow.
    pub is_cut: bool,
    /// Whether the query has seen only a part of a topic or table.
    pub lacks_records: bool,
    /// The ranges of topics, and the records or values that the views lack.
    pub remarks: Vec<String>,
    /// The time from the query's turn to its last row.
    pub elapsed: Duration,
}

/// The reason why a query has no result. It is shown to the user.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    /// No program is named.
    #[error("SQL is off on this node: set {} to the path of DuckDB, and restart the node.", PROGRAM_KEY)]
    Off,
    /// It has not got its turn in time.
    #[error("Other queries keep this node busy: try again, or raise console.sql.max.queries.")]
    Busy,
    /// The query is wrong, forbidden or too large.
    #[error("{0}")]
    Rejected(String),
    /// It was stopped after this time.
    #[error("The query was stopped after {0:?}: narrow it, raise console.sql.timeout.ms, or use “weir sql”.")]
    TimedOut(Duration),
    /// DuckDB or a broker cannot be used.
    #[error("{0}")]
    Unavailable(String),
}

impl From<ApiError> for QueryError {
    fn from(error: ApiError) -> Self {
        Self::Unavailable(format!("The tables and topics cannot be listed: {error}."))
    }
}

/// Runs the queries of one node. It has no process, thread or memory between them.
pub struct Engine {
    setup: SqlSetup,
    deliveries: Arc<Deliveries>,
    turns: Arc<Semaphore>,
}

impl Engine {
    /// Starts nothing.
    pub fn new(setup: SqlSetup, deliveries: Arc<Deliveries>) -> Self {
        Self { turns: Arc::new(Semaphore::new(setup.max_queries)), setup, deliveries }
    }

    /// Runs one statement that reads. `client` acts for `caller`. Dropping the future kills the process.
    ///
    /// The process also ends with the thread that has started it, so that must be a worker of a runtime.
    pub async fn run(&self, client: &Client, caller: &dyn Caller, query: &str) -> Result<Answer, QueryError> {
        if !weir_os::CAN_CONFINE {
            let reason = "SQL in the console needs a node on Linux, which can confine DuckDB: use “weir sql”.";
            return Err(QueryError::Unavailable(reason.to_owned()));
        }
        if query.len() > MAX_QUERY_BYTES || query.contains('\0') {
            return Err(QueryError::Rejected(format!(
                "A query has {MAX_QUERY_BYTES} bytes at most, and no NUL character."
            )));
        }
        let limit = self.setup.timeout;
        let turn = timeout(limit, self.turns.clone().acquire_owned()).await.map_err(|_| QueryError::Busy)?;
        let work = self.answer(client, caller, query, turn.expect("the semaphore is never closed"));
        timeout(limit, Box::pin(work)).await.map_err(|_| QueryError::TimedOut(limit))?
    }

    async fn answer(
        &self,
        client: &Client,
        caller: &dyn Caller,
        query: &str,
        turn: OwnedSemaphorePermit,
    ) -> Result<Answer, QueryError> {
        let began = Instant::now();
        let max_bytes = self.setup.memory_bytes / 4;
        let wanted = Wanted { query: Some(query), topics: &[], extent: Extent::Now, since_ms: None, max_bytes };
        let mut views = gather(client, wanted, Reader::Confined { deliveries: &self.deliveries, caller }).await?;
        let words = Words::of(query);
        if views.script.is_empty() && words.is_listing() {
            views = unread_views(client, caller).await?;
            if words.names("all") {
                views
                    .remarks
                    .push("SHOW reads no records, so it may omit columns: DESCRIBE NAME lists them".to_owned());
            }
        }
        let mut remarks = std::mem::take(&mut views.remarks);
        let (lacks_records, failure_hint) = (views.lacks_records, views.failure_hint.take());
        match dialogue::hold(&self.setup, views, query, turn).await {
            Ok(answer) => Ok(Answer { lacks_records, remarks, elapsed: began.elapsed(), ..answer }),
            // A remark often tells why a name or a column is unknown.
            Err(QueryError::Rejected(cause)) => {
                remarks.extend(failure_hint.filter(|_| cause.contains("does not exist")));
                let cause = Vec::from_iter(cause.lines().filter(|line| !suggests_system_table(line))).join("\n");
                let news = remarks.iter().filter(|remark| !cause.contains(remark.as_str()));
                Err(QueryError::Rejected(news.fold(cause.clone(), |all, remark| format!("{all}\n{remark}"))))
            }
            Err(error) => Err(error),
        }
    }
}

/// DuckDB knows only the topics that a query names correctly, so it suggests its own tables for a mistyped one.
fn suggests_system_table(line: &str) -> bool {
    let prefixes = ["pg_", "pragma_", "sqlite_", "duckdb_", "information_schema.", "system."];
    line.strip_prefix("Did you mean \"").is_some_and(|name| prefixes.iter().any(|it| name.starts_with(it)))
}

/// A view without rows for each name, so that `SHOW TABLES` lists it.
async fn unread_views(client: &Client, caller: &dyn Caller) -> Result<Views, ApiError> {
    let mut views = Views::new(Files::new(true, 0));
    for relation in relations(client, caller).await? {
        let known =
            joined(relation.columns.iter().map(|it| format!("NULL::{} AS {}", it.type_name, identifier(&it.name))));
        // A view needs a column, and every table has this one. The shell reads lines before it reads SQL.
        let is_unusable = known.is_empty() || known.contains(char::is_control);
        let columns = if is_unusable { format!("NULL::BIGINT AS {OFFSET}") } else { known };
        views.add_view(&[relation.name], &format!("SELECT {columns} WHERE {}", error("SHOW reads no records")));
    }
    Ok(views)
}
