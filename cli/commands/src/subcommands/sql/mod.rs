//! `weir sql`: hands over to DuckDB, with views of the deliveries' tables. A node lists the files, and sends no row.
//!
//! | file | owns |
//! |---|---|
//! | `syntax` | texts, paths and Iceberg's types in DuckDB's SQL |
//! | `scan` | the query that reads one table, and the access to its files |
//! | `key`, `latest` | the form in which keys are compared; the query of the newest row of each key |
//! | `views` | the script that defines all views |
//! | `gaps` | the warnings about columns that lack values |
//! | `duckdb` | the process |

mod duckdb;
mod gaps;
mod key;
mod latest;
mod scan;
mod syntax;
mod views;

use std::convert::Infallible;
use std::ffi::OsString;
use std::io::{self, IsTerminal};
use std::time::Duration;

use clap::Args;
use weir_client::Client;
use weir_delivery::api::{self, ApiError, TableListing};
use weir_delivery::settings::Address;

use crate::admin::deliveries::failed;
use crate::connection::ConnectionOptions;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::remark;
use duckdb::{DuckDb, Output, Scripts};
use views::Views;

/// Pause between two listings while a prompt is open.
const REFRESH: Duration = Duration::from_secs(5);

/// Query the tables of deliveries with DuckDB.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir sql \"select country, sum(total) from orders group by 1\"",
    "weir sql \"from orders_latest\" -o csv > orders.csv",
    "weir sql",
])]
pub(crate) struct Arguments {
    /// The SQL; without it, standard input or a prompt. Each table has the views NAME and NAME_latest.
    query: Option<String>,
    /// The form of the result.
    #[arg(long, short = 'o', value_enum, default_value_t = Output::Table)]
    output: Output,
    /// DuckDB's program.
    #[arg(long, value_name = "PATH", default_value = "duckdb")]
    duckdb: OsString,
    /// The address of S3 from this machine, if not the one that the nodes use.
    #[arg(long, value_name = "URL", value_parser = |url: &str| Address::parse(url).map(|_| url.to_owned()))]
    s3_endpoint: Option<String>,
    #[command(flatten)]
    connection: ConnectionOptions,
}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    let Arguments { query, output, duckdb: program, s3_endpoint, connection } = arguments;
    let client = connection.connect().await?;
    let tables = tables_for(&client, query.as_deref()).await.map_err(|error| failed("list the tables", error))?;
    if tables.is_empty() {
        remark("there is no table that you may read; `weir delivery create TOPIC --table` makes one");
    }
    let views = Views::of(&tables, s3_endpoint.as_deref());
    views.problems.iter().chain(&gaps::warnings(&tables, query.as_deref())).for_each(|problem| remark(problem));

    let is_prompt = query.is_none() && io::stdin().is_terminal();
    let scripts = Scripts::new(&views.script, is_prompt)?;
    if is_prompt {
        let refresh = syntax::text(&scripts.views().to_string_lossy());
        remark(&format!("`show tables;` lists the views, and Ctrl-D ends\n`.read {refresh}` brings in newer rows"));
    }
    let duckdb = DuckDb { program, query, output, is_prompt };
    let status = tokio::select! {
        status = duckdb.run(&scripts) => status?,
        never = refresh(&client, &scripts, s3_endpoint.as_deref()), if is_prompt => match never {},
    };
    // The outcome may end the process by a signal.
    drop(scripts);
    duckdb::outcome(status)
}

/// Lists the tables that a query may mean, since DuckDB opens files for each view that is defined. A query that names
/// none, such as `show tables`, gets all.
async fn tables_for(client: &Client, query: Option<&str>) -> Result<Vec<TableListing>, ApiError> {
    let Some(query) = query else { return api::tables(client, None).await };
    let mut names = api::table_names(client).await?;
    names.retain(|name| views::is_named_in(query, name));
    api::tables(client, Some(names).filter(|names| !names.is_empty())).await
}

/// Keeps the script of the views up to date. DuckDB can read only a plain file, so it cannot ask when it needs one.
async fn refresh(client: &Client, scripts: &Scripts, s3_endpoint: Option<&str>) -> Infallible {
    loop {
        tokio::time::sleep(REFRESH).await;
        let script = match api::tables(client, None).await {
            Ok(tables) => Views::of(&tables, s3_endpoint).script,
            Err(error) => format!("{};\n", syntax::failure(&format!("cannot list the tables: {error}"))),
        };
        // A remark would garble the prompt, and the next round tries again.
        let _ = scripts.set_views(&script);
    }
}
