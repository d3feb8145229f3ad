//! Why a command failed, in a sentence, and what to do next. Decides the exit codes, and the texts of errors that most
//! commands can meet.
//!
//! Every other error is a [`Failure`]: it is defined beside the code that it comes from, with its own hint.
//!
//! A reader may close the output before its end (`weir consume t | head -1`): that is no failure, and nothing is printed.

mod of_admin;
pub mod refusal;

use std::io;
use std::path::PathBuf;
use std::process::ExitCode;

use weir_admin::brokers::Unanswered;
use weir_admin::failure::Failed;
pub use weir_admin::failure::reason;
use weir_admin::log_position::PositionError;
use weir_client::{Address, ClientError};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::ApiKey;

use crate::terminal::{self, secrets};

/// The exit code for wrong usage, the same as clap's.
pub const USAGE: u8 = 2;
/// The exit code of a check that was made, and not passed.
const ANSWER_IS_NO: u8 = 3;

/// Why a command failed.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    /// The arguments contradict each other.
    #[error("{0}")]
    Usage(String),
    /// The broker could not start or run.
    #[error("{0}")]
    Serve(String),
    /// A request to the cluster failed.
    #[error("cannot {doing}: {}", reason(.source))]
    Client {
        /// The operation that failed, to follow "cannot".
        doing: String,
        /// The cause.
        source: Box<ClientError>,
    },
    /// A file cannot be read.
    #[error("cannot read {}: {source}", .path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// An error that is defined elsewhere.
    #[error("{0}")]
    Failed(Box<dyn Failure>),
    /// Standard output failed.
    #[error("cannot write the output: {0}")]
    Output(io::Error),
    /// The system refused what the async runtime needs.
    #[error("cannot start: {0}")]
    Runtime(io::Error),
    /// The output has told the failure already: only the exit code is left.
    #[error("see the output")]
    Told,
    /// The output has told that a check was not passed.
    #[error("see the output")]
    AnswerIsNo,
    /// Several parts of a command failed.
    #[error("{} of them failed", .0.len())]
    Several(Vec<CommandError>),
}

/// An error that says why a command failed, and what to do next.
pub trait Failure: std::error::Error + Send {
    /// A remedy, if there is one.
    fn hint(&self) -> Option<String> {
        None
    }
}

impl<F: Failure + 'static> From<F> for CommandError {
    fn from(failure: F) -> Self {
        Self::Failed(Box::new(failure))
    }
}

impl From<Failed> for CommandError {
    fn from(Failed { doing, source }: Failed) -> Self {
        Self::Client { doing, source }
    }
}

impl From<PositionError> for CommandError {
    fn from(error: PositionError) -> Self {
        match error {
            PositionError::Failed(failed) => failed.into(),
            PositionError::OutOfRange { .. } => NoSuchOffset(error).into(),
        }
    }
}

#[derive(Debug, thiserror::Error)]
#[error(transparent)]
struct NoSuchOffset(PositionError);

impl Failure for NoSuchOffset {
    fn hint(&self) -> Option<String> {
        Some("--partition chooses partitions that hold it".to_owned())
    }
}

#[derive(Debug, thiserror::Error)]
#[error("cannot {doing}: {source}")]
struct NoAnswer {
    doing: String,
    source: Unanswered,
}

impl Failure for NoAnswer {}

/// An error with another hint than its own.
#[derive(Debug, thiserror::Error)]
#[error("{error}")]
struct Hinted {
    error: CommandError,
    hint: String,
}

impl Failure for Hinted {
    fn hint(&self) -> Option<String> {
        Some(self.hint.clone())
    }
}

impl CommandError {
    /// Replaces the hint, if `hint` is one. An authorisation error keeps its own hint, which names the missing right.
    pub fn with_hint(self, hint: Option<String>) -> Self {
        let is_denied = matches!(&self, Self::Client { source, .. } if source.code().is_some_and(refusal::is_denial));
        match hint.filter(|_| !is_denied) {
            Some(hint) => Hinted { error: self, hint }.into(),
            None => self,
        }
    }

    /// `doing` failed because of `source`.
    pub fn client(doing: impl Into<String>, source: ClientError) -> Self {
        Self::Client { doing: doing.into(), source: Box::new(source) }
    }

    /// The same for one of Weir's own requests. `hint` chooses the remedy.
    pub(crate) fn unanswered(
        doing: impl Into<String>,
        source: Unanswered,
        hint: fn(&Unanswered) -> Option<&'static str>,
    ) -> Self {
        let hint = hint(&source).map(str::to_owned);
        Self::from(NoAnswer { doing: doing.into(), source }).with_hint(hint)
    }

    /// Joins the results of two steps, the second of which was taken although the first may have failed.
    pub fn both(first: Result<(), CommandError>, second: Result<(), CommandError>) -> Result<(), CommandError> {
        Self::all([first, second].into_iter().filter_map(Result::err).collect())
    }

    /// Joins the failures of a command that goes on after a failure.
    pub fn all(failures: Vec<CommandError>) -> Result<(), CommandError> {
        let each = |failure| match failure {
            Self::Several(failures) => failures,
            failure => vec![failure],
        };
        let mut failures: Vec<_> = failures.into_iter().flat_map(each).collect();
        match failures.len() {
            0 => Ok(()),
            1 => Err(failures.remove(0)),
            _ => Err(Self::Several(failures)),
        }
    }

    /// The same for the failures of requests.
    pub fn all_of(failures: Vec<impl Into<Self>>) -> Result<(), CommandError> {
        Self::all(failures.into_iter().map(Into::into).collect())
    }

    /// Prints the error to standard error, and returns the exit code.
    pub fn report(&self) -> ExitCode {
        match self {
            Self::Output(error) if error.kind() == io::ErrorKind::BrokenPipe => return ExitCode::SUCCESS,
            Self::AnswerIsNo => return ExitCode::from(ANSWER_IS_NO),
            Self::Told => {}
            Self::Several(failures) => failures.iter().for_each(Self::print),
            _ => self.print(),
        }
        match self {
            Self::Usage(_) => ExitCode::from(USAGE),
            _ => ExitCode::FAILURE,
        }
    }

    fn print(&self) {
        use io::Write;
        let text = terminal::escaped_lines(&secrets::hidden(&self.explained()));
        // A closed standard error is no failure.
        let _ = writeln!(io::stderr(), "{} {text}", terminal::error_word("weir:"));
    }

    /// The text of each failure, with its hint on the next line.
    pub fn explained(&self) -> String {
        match (self, self.hint()) {
            (Self::Several(failures), _) => Vec::from_iter(failures.iter().map(Self::explained)).join("\n"),
            (_, Some(hint)) => format!("{self}\n  {hint}"),
            (_, None) => self.to_string(),
        }
    }

    pub fn hint(&self) -> Option<String> {
        match self {
            Self::Failed(failure) => failure.hint(),
            Self::Client { source, .. } => client_hint(source),
            _ => None,
        }
    }
}

pub(crate) fn client_hint(error: &ClientError) -> Option<String> {
    match error {
        ClientError::ToldAddress { broker, working, .. } => Some(advertised_listeners(*broker, working.as_ref())),
        ClientError::NoBroker { attempts } => attempts.iter().find_map(|(_, error)| client_hint(error)),
        ClientError::RetriesExhausted { last, .. } => client_hint(last),
        ClientError::Refused { api, subject, code, .. } => {
            refusal::hint(*code, *api, subject).or_else(|| fixed_hint(error).map(str::to_owned))
        }
        _ => fixed_hint(error).map(str::to_owned),
    }
}

/// How to correct the address that a broker tells its clients.
fn advertised_listeners(broker: BrokerId, working: Option<&Address>) -> String {
    let example = working.map_or_else(String::new, |address| format!(", such as PLAINTEXT://{address}"));
    format!(
        "set `advertised.listeners` of broker {broker} to an address that works from here{example}\n  \
         (a container takes it from WEIR_ADVERTISED_LISTENERS or KAFKA_ADVERTISED_LISTENERS)"
    )
}

fn fixed_hint(error: &ClientError) -> Option<&'static str> {
    match error {
        ClientError::Connect { source, .. } if source.kind() == io::ErrorKind::ConnectionRefused => Some(
            "is a broker running? `weir serve` starts one; --bootstrap host:port (or WEIR_BOOTSTRAP) names another",
        ),
        ClientError::Connect { .. } | ClientError::ConnectTimeout { .. } => {
            Some("check the address: --bootstrap host:port, or WEIR_BOOTSTRAP")
        }
        ClientError::CorruptRecords { .. } => Some(
            "`weir health` names damage that a broker has found, and `weir log verify` checks the files on its host",
        ),
        ClientError::Tls { .. } => Some("--tls-ca FILE names the CA that signed the broker's certificate"),
        ClientError::Login { .. } => {
            Some("check --user, --password-file and --mechanism, or the token; `weir context show` shows those in use")
        }
        // The broker has answered ApiVersions on this connection, so TLS is not the cause.
        ClientError::Disconnected { api: ApiKey::Metadata, .. } => Some(
            "the broker's log says why it closed; in serverless mode, `weir cluster usage` names a limit that is reached",
        ),
        ClientError::Disconnected { .. } => {
            Some("if this is a TLS listener, say --tls-ca FILE; if not, the broker's log says why it closed")
        }
        ClientError::Refused { api: ApiKey::DeleteRecords, code: ErrorCode::PolicyViolation, .. } => {
            Some("records are deleted only from topics whose cleanup.policy includes delete")
        }
        ClientError::Refused { api: ApiKey::DeleteRecords, code: ErrorCode::InvalidRequest, .. } => {
            Some("a topic that a link copies is read-only: trim it at the source, or see `weir link list`")
        }
        ClientError::Refused { code, .. } => match code {
            ErrorCode::TopicAlreadyExists => Some("--if-not-exists treats an existing topic as success"),
            ErrorCode::InvalidReplicationFactor => Some("`weir cluster describe` lists the brokers"),
            ErrorCode::InvalidConfig => Some("`weir config get` lists names and values, with --all also the defaults"),
            ErrorCode::MessageTooLarge => {
                Some("`weir topic alter NAME --set max.message.bytes=BYTES` allows larger ones")
            }
            ErrorCode::OffsetOutOfRange => {
                Some("the records there were deleted, or never written; --from earliest begins at what is kept")
            }
            ErrorCode::EligibleLeadersNotAvailable => Some(
                "start a broker that has a replica of it; if all are lost for good, `weir partition move \
                 TOPIC-PARTITION=BROKER` gives it an empty one, which can then be elected",
            ),
            ErrorCode::LogDirNotFound => Some("`weir cluster dirs` lists each broker's directories"),
            ErrorCode::ReplicaNotAvailable => {
                Some("the broker has no replica of it; one that comes there will be made in that directory")
            }
            _ => None,
        },
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use weir_client::Address;

    use super::*;
    use std::sync::Arc;

    #[test]
    fn a_refused_connection_says_how_to_start_a_broker() {
        let address = Address::new("127.0.0.1", 9092);
        let source = Arc::new(io::Error::from(io::ErrorKind::ConnectionRefused));
        let connect = Arc::new(ClientError::Connect { address: address.clone(), source });
        let error = CommandError::client("list topics", ClientError::NoBroker { attempts: vec![(address, connect)] });
        assert_eq!(error.to_string(), "cannot list topics: no connection to 127.0.0.1:9092: connection refused");
        assert!(error.hint().unwrap().contains("`weir serve`"));
    }

    #[test]
    fn a_refusal_is_in_the_brokers_words_with_the_name_of_the_code() {
        let refused = |code: ErrorCode, message: Option<&str>| {
            let (address, subject) = (Address::new("b", 1), "t".to_owned());
            let message = message.map(str::to_owned);
            reason(&ClientError::Refused { address, api: ApiKey::CreateTopics, subject, code, message })
        };
        let code = ErrorCode::InvalidPartitions;
        assert_eq!(refused(code, Some("No.")), "No. (INVALID_PARTITIONS)");
        assert_eq!(refused(code, None), format!("{} (INVALID_PARTITIONS)", code.message()));
        let stopping = "the broker is stopping, or another takes over from it (NOT_COORDINATOR)";
        assert_eq!(refused(ErrorCode::NotCoordinator, None), stopping);
    }

    #[test]
    fn no_failure_of_a_step_hides_those_of_another() {
        let failed = |text: &str| CommandError::Usage(text.to_owned());
        let two = || CommandError::all(vec![failed("a"), failed("b")]);
        let told = |outcome: Result<(), CommandError>| match outcome {
            Ok(()) => Vec::new(),
            Err(CommandError::Several(failures)) => failures.iter().map(ToString::to_string).collect(),
            Err(failure) => vec![failure.to_string()],
        };
        assert_eq!(told(CommandError::both(two(), Err(failed("c")))), ["a", "b", "c"]);
        assert_eq!(told(CommandError::both(Err(failed("a")), Ok(()))), ["a"]);
        assert_eq!(told(CommandError::both(Ok(()), two())), ["a", "b"]);
        assert!(CommandError::both(Ok(()), Ok(())).is_ok());
    }
}
