//! `weir console`: the address of the console, as a link that signs the caller in; and the end of all sessions.

use clap::Args;
use serde_json::json;
use weir_admin::brokers::{self, Unanswered};
use weir_client::Client;
use weir_private::sign_in::{Answer, SignIn};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;

use crate::connection::ClusterOptions;
use crate::error::{CommandError, Failure};
use crate::input::help::examples;
use crate::output::{self, Format};

/// Print the address of the console. With a login, it is a link that signs you in: once, and within a minute.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir console", "weir console --end-sessions"])]
pub(crate) struct Arguments {
    /// Sign every user out of the console instead, on all nodes.
    #[arg(long)]
    end_sessions: bool,
    #[command(flatten)]
    cluster: ClusterOptions,
}

#[derive(Debug, thiserror::Error)]
enum ConsoleError {
    #[error("cannot {doing} at broker {broker}: {cause}")]
    Unanswered { doing: &'static str, broker: BrokerId, cause: Unanswered },
    #[error("no broker has answered the question: `weir health` shows their state")]
    NoAnswer,
}

impl Failure for ConsoleError {}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    let (client, format) = (arguments.cluster.connect().await?, arguments.cluster.output);
    let (question, doing) = if arguments.end_sessions {
        (SignIn::EndSessions, "end the sessions")
    } else {
        (SignIn::Link, "open the console")
    };
    match ask_in_turn(&client, &question, doing).await? {
        Answer::Link { url, user } if format == Format::Json => {
            output::print_json(&json!({ "url": url, "user": user }))
        }
        Answer::Link { url, user } => {
            if let Some(user) = user {
                output::remark(&format!("this link signs you in as {user}: once, and within a minute"));
            }
            output::print(&url)
        }
        Answer::Ended => output::done(format, "ended all sessions of the console"),
        Answer::Redeemed(_) => Err(ConsoleError::NoAnswer.into()),
    }
}

/// Passes over brokers that are down or have no console.
async fn ask_in_turn(client: &Client, question: &SignIn, doing: &'static str) -> Result<Answer, CommandError> {
    let metadata = client.refresh(Some(&[]), false).await.map_err(|error| CommandError::client(doing, error))?;
    let mut first_failure = None;
    for &broker in metadata.brokers.keys() {
        match brokers::ask(client, broker, question).await {
            Ok(answer) => return Ok(answer),
            Err(cause) if cause.code().is_none_or(|code| code == ErrorCode::ListenerNotFound) => {
                first_failure.get_or_insert(ConsoleError::Unanswered { doing, broker, cause });
            }
            Err(cause) => return Err(ConsoleError::Unanswered { doing, broker, cause }.into()),
        }
    }
    Err(first_failure.unwrap_or(ConsoleError::NoAnswer).into())
}
