//! The statements that confine DuckDB, check a query and get its result. Each step waits for the answer to the one before.
//!
//! So a program that does not confirm its confinement never sees a query. Each answer is a line with a JSON list of texts.

use std::io;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader, Take};
use tokio::net::unix::pipe::{Receiver, Sender};
use tokio::sync::OwnedSemaphorePermit;
use weir_client::host::SqlSetup;

use super::process::{Pipes, Process};
use super::{Answer, PROGRAM_KEY, QueryError};
use crate::relations::Column;
use crate::syntax::{encoded_text, joined, text};
use crate::views::Views;

/// The oldest release with which the confinement is tested.
const MIN_VERSION: (u32, u32) = (1, 5);
const THREADS: usize = 2;
/// The most output of one process, and the most of its errors that are shown.
const MAX_OUTPUT_BYTES: u64 = 16 << 20;
const MAX_ERROR_BYTES: u64 = 1 << 20;
const MAX_SHOWN_LETTERS: usize = 4000;
/// The memory of a value besides its text. A NULL has only five bytes of output.
const VALUE_BYTES: usize = size_of::<Option<String>>();
/// The table functions that a query may call. Others read files, run text as SQL, or change settings in spite of the lock.
const TABLE_FUNCTIONS: [&str; 7] =
    ["generate_series", "json_each", "json_tree", "pg_timezone_names", "range", "repeat", "unnest"];
/// The line after the last of a list of answers.
const END: &str = "end";

type Values = Vec<Option<String>>;

/// The reason why a dialogue has ended early.
enum Stop {
    /// DuckDB has left. Its errors say why.
    Left,
    /// It has left before it was confined, or has not confirmed that.
    Unconfined,
    Error(QueryError),
}

/// Runs `query` over `views`. The answer has neither remarks nor a time yet.
pub(super) async fn hold(
    setup: &SqlSetup,
    views: Views,
    query: &str,
    turn: OwnedSemaphorePermit,
) -> Result<Answer, QueryError> {
    let Views { script, files, .. } = views;
    let program = setup.program.display();
    let (process, Pipes { input, output, errors }) =
        Process::start(&setup.program, files.in_memory, setup.memory_bytes / 4 * 3, turn).map_err(|error| {
            QueryError::Unavailable(format!("DuckDB cannot be started as {program}: {error}. Correct {PROGRAM_KEY}."))
        })?;
    let used = files.used;
    let talk = async move {
        let mut shell = Shell { input, output: BufReader::new(output.take(MAX_OUTPUT_BYTES)) };
        shell.confine(setup, &used).await?;
        process.limit_memory().map_err(|_| Stop::Unconfined)?;
        shell.check(query).await?;
        // A view that fails must not end the query, which may not need it.
        shell.send(&format!(".bail off\n{script}.bail on\n")).await?;
        shell.result(query, setup.max_rows).await
        // The process is killed here, which ends its errors.
    };
    let (outcome, errors) = tokio::join!(talk, read_errors(errors));
    outcome.map_err(|stop| match stop {
        Stop::Error(error) => error,
        Stop::Left if errors.is_empty() => QueryError::Rejected(
            "DuckDB has ended without a result. The query may need more than console.sql.memory.bytes.".to_owned(),
        ),
        Stop::Left => QueryError::Rejected(errors),
        Stop::Unconfined => {
            let (major, minor) = MIN_VERSION;
            let message = format!(
                "No query is run, because {program} has not confirmed its confinement. {PROGRAM_KEY} must name the program of \
                 DuckDB {major}.{minor} or later.\n{errors}"
            );
            QueryError::Unavailable(message.trim_end().to_owned())
        }
    })
}

struct Shell {
    input: Sender,
    output: BufReader<Take<Receiver>>,
}

impl Shell {
    async fn confine(&mut self, setup: &SqlSetup, paths: &[String]) -> Result<(), Stop> {
        // The shell reads lines before it reads SQL. Views with such a path have failed already.
        let paths = paths.iter().filter(|path| !path.contains(char::is_control));
        let settings = [
            format!("threads = {THREADS}"),
            // DuckDB does not count all of its memory.
            format!("memory_limit = '{}B'", setup.memory_bytes / 2),
            "temp_directory = ''".to_owned(),
            "autoinstall_known_extensions = false".to_owned(),
            "autoload_known_extensions = false".to_owned(),
            "allow_community_extensions = false".to_owned(),
            "allow_persistent_secrets = false".to_owned(),
            "enable_logging = false".to_owned(),
            "TimeZone = 'UTC'".to_owned(),
            format!("allowed_paths = [{}]", joined(paths.map(|path| text(path)))),
            "enable_external_access = false".to_owned(),
            "lock_configuration = true".to_owned(),
        ];
        let mut script: String = settings.iter().flat_map(|setting| ["SET ", setting.as_str(), ";\n"]).collect();
        script += "SELECT to_json([version(), current_setting('enable_external_access')::VARCHAR, \
                   current_setting('lock_configuration')::VARCHAR, current_setting('allowed_directories')::VARCHAR]);\n";
        match self.ask(&script).await {
            Ok(values) if is_confined(&values) => Ok(()),
            _ => Err(Stop::Unconfined),
        }
    }

    /// Lets DuckDB's own parser judge the query, without running it.
    async fn check(&mut self, query: &str) -> Result<(), Stop> {
        let tree = format!("json_serialize_sql({})", encoded_text(query));
        let question = format!(
            "SELECT to_json([tree->>'error_type', tree->>'error_message', tree->>'position', \
             json_array_length(tree, 'statements')::VARCHAR] || (SELECT coalesce(list(DISTINCT value->>'$'), []) \
             FROM json_tree({tree}) WHERE suffix(fullkey, '.function.function_name'))) FROM (SELECT {tree} AS tree);\n"
        );
        let values = self.ask(&question).await?;
        objection(query, &values).map_or(Ok(()), |cause| Err(Stop::Error(QueryError::Rejected(cause))))
    }

    async fn result(&mut self, query: &str, max_rows: usize) -> Result<Answer, Stop> {
        let source = format!("query({})", encoded_text(query));
        self.send(&format!(
            "SELECT to_json([column_name, column_type]) FROM (DESCRIBE FROM {source}); SELECT '{END}';\n"
        ))
        .await?;
        let mut columns = Vec::new();
        while let Some(values) = self.next().await? {
            let mut texts = values.into_iter().map(Option::unwrap_or_default);
            columns
                .push(Column { name: texts.next().unwrap_or_default(), type_name: texts.next().unwrap_or_default() });
        }
        let texts = format!("SELECT COLUMNS(*)::VARCHAR FROM {source} LIMIT {}", max_rows + 1);
        self.send(&format!("SELECT to_json(list_value(*COLUMNS(*))) FROM ({texts}); SELECT '{END}';\n")).await?;
        let max_rows = max_rows.min(MAX_OUTPUT_BYTES as usize / VALUE_BYTES / columns.len().max(1));
        let mut rows = Vec::new();
        let is_cut = loop {
            match self.next().await {
                Ok(Some(values)) if rows.len() < max_rows => rows.push(values),
                Ok(row) => break row.is_some(),
                Err(_) if self.output.get_ref().limit() == 0 => break true,
                Err(stop) => return Err(stop),
            }
        };
        Ok(Answer { columns, rows, is_cut, lacks_records: false, remarks: Vec::new(), elapsed: Default::default() })
    }

    /// Sends statements of which only the last has output.
    async fn ask(&mut self, statements: &str) -> Result<Values, Stop> {
        self.send(statements).await?;
        self.next().await?.ok_or(Stop::Left)
    }

    async fn send(&mut self, statements: &str) -> Result<(), Stop> {
        self.input.write_all(statements.as_bytes()).await.map_err(|_| Stop::Left)
    }

    /// Returns the next answer, or `None` at [`END`].
    async fn next(&mut self) -> Result<Option<Values>, Stop> {
        let mut line = Vec::new();
        self.output.read_until(b'\n', &mut line).await.map_err(|_| Stop::Left)?;
        match line.strip_suffix(b"\n").ok_or(Stop::Left)? {
            end if end == END.as_bytes() => Ok(None),
            answer => serde_json::from_slice(answer).map(Some).map_err(|_| Stop::Left),
        }
    }
}

fn is_confined(values: &[Option<String>]) -> bool {
    let texts: Vec<_> = values.iter().map(|value| value.as_deref().unwrap_or_default()).collect();
    let [version, "false", "true", "[]"] = texts[..] else { return false };
    let mut numbers = version.trim_start_matches('v').split('.').map(|number| number.parse::<u32>().ok());
    numbers.next().flatten().zip(numbers.next().flatten()).is_some_and(|version| version >= MIN_VERSION)
}

/// The reason why a query is not run, from the answer of the parser.
fn objection(query: &str, values: &[Option<String>]) -> Option<String> {
    let only_reads = "The console runs one statement that reads, such as SELECT, DESCRIBE or SUMMARIZE, and PIVOT only with IN. \
                      `weir sql` runs all others.";
    let [error, message, position, statements, functions @ ..] = values else { return Some(only_reads.to_owned()) };
    if error.as_deref() == Some("parser") {
        let position = position.as_deref().and_then(|position| position.parse().ok());
        let line = position.map(|position| query.chars().take(position).filter(|letter| *letter == '\n').count() + 1);
        let place = line.map(|line| format!(" in line {line}")).unwrap_or_default();
        return Some(format!("Parser Error: {}{place}", message.as_deref().unwrap_or_default()));
    }
    if error.is_some() || statements.as_deref() != Some("1") {
        return Some(only_reads.to_owned());
    }
    let mut names = functions.iter().map(|name| name.as_deref().unwrap_or_default());
    let name = names.find(|name| !TABLE_FUNCTIONS.contains(name))?;
    Some(format!(
        "The table function {name:.100} is not allowed in the console, which reads only tables and topics. Allowed are {}.",
        TABLE_FUNCTIONS.join(", ")
    ))
}

/// Reads to the end, so that DuckDB never waits for the pipe. Leaves out the lines that quote our own statements.
async fn read_errors(mut errors: Receiver) -> String {
    let mut bytes = Vec::new();
    let read: io::Result<u64> = async {
        (&mut errors).take(MAX_ERROR_BYTES).read_to_end(&mut bytes).await?;
        tokio::io::copy(&mut errors, &mut tokio::io::sink()).await
    }
    .await;
    let all = read.map_or_else(|error| error.to_string(), |_| String::from_utf8_lossy(&bytes).into_owned());
    let lines = all.lines().take_while(|line| *line != "Stack Trace:");
    let shown: Vec<_> = lines.filter(|line| !line.starts_with("LINE ") && !matches!(line.trim(), "" | "^")).collect();
    shown.join("\n").chars().take(MAX_SHOWN_LETTERS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_recent_release_with_all_settings_counts_as_confined() {
        let confirms =
            |texts: &[&str]| is_confined(&texts.iter().map(|text| Some(text.to_string())).collect::<Values>());
        assert!(confirms(&["v1.5.0", "false", "true", "[]"]) && confirms(&["v2.0.1", "false", "true", "[]"]));
        assert!(!confirms(&["v1.4.9", "false", "true", "[]"]) && !confirms(&["other", "false", "true", "[]"]));
        assert!(!confirms(&["v1.5.0", "true", "true", "[]"]) && !confirms(&["v1.5.0", "false", "false", "[]"]));
        assert!(!confirms(&["v1.5.0", "false", "true", "[/tmp]"]) && !confirms(&[]));
    }
}
