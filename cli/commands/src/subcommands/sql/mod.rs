//! `weir sql`: hands over to DuckDB, with the views that `weir_sql` gathers. The file `duckdb` owns the process, and
//! `values` corrects its output.

mod duckdb;
mod values;

use std::convert::Infallible;
use std::ffi::OsString;
use std::io::{self, IsTerminal};
use std::time::Duration;

use clap::Args;
use weir_admin::text::quantity;
use weir_client::Client;
use weir_delivery::settings::Address;
use weir_protocol::clock::now_ms;
use weir_sql::{Extent, Reader, Wanted, gather, has_dash_after_table, syntax};

use crate::admin::deliveries::failed;
use crate::connection::ConnectionOptions;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::remark;
use crate::terminal;
use duckdb::{DuckDb, Output, Scripts};

/// Pause between two listings while a prompt is open.
const REFRESH: Duration = Duration::from_secs(5);

/// Query tables, topics and dead letters with DuckDB.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir sql \"select country, sum(total) from orders group by 1\"",
    "weir sql \"from orders_latest\" -o csv > orders.csv",
    "weir sql \"select count(*) from clicks\" --since 1h",
    "weir sql",
])]
pub(crate) struct Arguments {
    /// The SQL; without it, standard input or a prompt. Each table has the views NAME and NAME_latest, and each topic the view NAME.
    query: Option<String>,
    /// The form of the result.
    #[arg(long, short = 'o', value_enum, default_value_t = Output::Table)]
    output: Output,
    /// Read topics from this long ago, such as 1h, instead of from their beginning.
    #[arg(long, value_name = "DURATION", value_parser = quantity::duration)]
    since: Option<Duration>,
    /// The most records that are read into memory. A larger topic can be read only in part, as newest.NAME.
    #[arg(long, value_name = "SIZE", default_value = "2GiB", value_parser = quantity::size_bytes)]
    max_bytes: u64,
    /// A topic that standard input or the prompt queries. Repeat it for more.
    #[arg(long = "topic", value_name = "NAME", conflicts_with = "query")]
    topics: Vec<String>,
    /// End each table at its last commit, as other engines see it.
    #[arg(long)]
    last_commit: bool,
    /// DuckDB's program.
    #[arg(long, value_name = "PATH", default_value = "duckdb")]
    duckdb: OsString,
    /// The address of the object store from this machine, if not the one that the nodes use.
    #[arg(long, value_name = "URL", value_parser = |url: &str| Address::parse(url).map(|_| url.to_owned()))]
    s3_endpoint: Option<String>,
    #[command(flatten)]
    connection: ConnectionOptions,
}

/// Puts a space before a query that begins with a comment, so that it is not taken for an option.
///
/// With `allow_hyphen_values`, clap would take `-ocsv` and each misspelt option for the query.
pub(crate) fn with_marked_query(mut line: Vec<OsString>) -> Vec<OsString> {
    let is_option = |name: &str| name.len() > 2 && name.chars().all(|it| it.is_ascii_alphanumeric() || it == '-');
    let is_query = |word: &&str| {
        word.starts_with("--") && word.contains(['\n', '\r']) && !word.split_once('=').is_some_and(|it| is_option(it.0))
    };
    let place = match line.get(1).and_then(|word| word.to_str()) {
        Some("--color") => 3,
        Some(word) if word.starts_with("--color=") => 2,
        _ => 1,
    };
    if line.get(place).is_some_and(|command| command == "sql") {
        for word in &mut line {
            if let Some(query) = word.to_str().filter(is_query) {
                *word = format!(" {query}").into();
            }
        }
    }
    line
}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    let Arguments { query, output, since, max_bytes, topics, last_commit, duckdb: program, s3_endpoint, connection } =
        arguments;
    let client = connection.connect().await?;
    let is_prompt = query.is_none() && io::stdin().is_terminal();
    let wanted = Wanted {
        query: query.as_deref(),
        topics: &topics,
        // Only DuckDB reads standard input, so the brokers would have to preview every table, also the unused ones.
        extent: if last_commit || query.is_none() { Extent::LastCommit } else { Extent::Now },
        since_ms: since.map(|since| i64::try_from(since.as_millis()).map_or(0, |ms| (now_ms() - ms).max(0))),
        max_bytes,
    };
    let reader = Reader::User { s3_endpoint: s3_endpoint.as_deref() };
    let views = gather(&client, wanted, reader).await.map_err(|error| failed("list the tables", error))?;
    views.remarks.iter().for_each(|line| remark(&terminal::escaped(line, &[])));

    let scripts = Scripts::new(&views.script)?;
    if is_prompt {
        let refresh = scripts.read_views();
        remark(&format!(
            "`show tables;` lists the views, --topic adds a topic, and Ctrl-D ends\n\
             tables end at their last commit here, and `{refresh}` brings in newer commits"
        ));
    } else if query.is_none() && !last_commit && views.has_tables {
        remark(
            "tables end at their last commit for a script on standard input; pass it as the argument to get newer records too",
        );
    }
    let lacks_topics = query.is_none() && !is_prompt && topics.is_empty();
    let duckdb = DuckDb { program, query, output, is_prompt };
    let status = tokio::select! {
        status = duckdb.run(&scripts) => status?,
        never = refresh(&client, &scripts, reader), if is_prompt => match never {},
    };
    if lacks_topics && status.code() == Some(1) {
        remark("if the script reads a topic without a table, name that topic with --topic");
    }
    if status.code() == Some(1) && duckdb.query.as_deref().is_some_and(has_dash_after_table) {
        remark("a name with a dash needs double quotes, as in: weir sql 'from \"page-views\"'");
    }
    if let (Some(1), Some(hint)) = (status.code(), &views.failure_hint) {
        remark(hint);
    }
    // The outcome may end the process by a signal.
    drop(scripts);
    drop(views);
    duckdb::outcome(status)
}

/// Keeps the script of the tables' views up to date. DuckDB can read only a plain file, so it cannot ask when it needs one.
async fn refresh(client: &Client, scripts: &Scripts, reader: Reader<'_>) -> Infallible {
    let wanted = Wanted { query: None, topics: &[], extent: Extent::LastCommit, since_ms: None, max_bytes: 0 };
    loop {
        tokio::time::sleep(REFRESH).await;
        let script = match gather(client, wanted, reader).await {
            Ok(views) => views.script,
            Err(error) => format!("{};\n", syntax::failure(&format!("cannot list the tables: {error}"))),
        };
        // A remark would garble the prompt, and the next round tries again.
        let _ = scripts.set_views(&script);
    }
}
