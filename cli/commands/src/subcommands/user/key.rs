//! `weir user key`: access keys, with which the clients of Amazon MSK log in. Only Weir has them.

use clap::{Args, Subcommand};
use serde_json::json;
use weir_admin::access::users::{access_keys, create_access_key, delete_access_key, user_name};
use weir_admin::text::timestamp;
use weir_client::{Admin, Client, PrivateApiError};
use weir_private::accounts::AccessKeyListing;
use weir_protocol::error_code::ErrorCode;

use crate::error::{CommandError, Failure};
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::losses;
use crate::output::deletions::Deletions;
use crate::output::{self, Format, words};

/// Issue, list and delete access keys for AWS_MSK_IAM.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir user key create alice", "weir user key list"])]
pub(super) struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Issue a key, and print it once, as variables of the environment.
    #[command(after_help = examples!["weir user key create alice"])]
    Create {
        /// The user that the key logs in as. It needs no password.
        #[arg(value_parser = user_name)]
        name: String,
    },
    /// List the keys, without their secrets.
    #[command(alias = "ls", after_help = examples!["weir user key list"])]
    List {
        /// Only the keys of this user.
        #[arg(value_parser = user_name)]
        name: Option<String>,
    },
    /// Delete keys.
    #[command(alias = "rm", after_help = examples!["weir user key delete WEIR2B7QX4NZ6KD3M5TA"])]
    Delete {
        /// Their ids.
        #[arg(required = true, value_name = "ID")]
        ids: Vec<String>,
        /// Succeed if a key does not exist.
        #[arg(long)]
        if_exists: bool,
        #[command(flatten)]
        confirmation: Confirmation,
    },
}

#[derive(Debug, thiserror::Error)]
#[error("cannot {doing}: {source}")]
struct Unanswered {
    doing: String,
    source: PrivateApiError,
}

impl Failure for Unanswered {
    fn hint(&self) -> Option<String> {
        matches!(self.source, PrivateApiError::Closed)
            .then(|| "Apache Kafka does so: only Weir has access keys".to_owned())
    }
}

pub(super) async fn run(client: &Client, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    match &arguments.action {
        Action::Create { name } => create(client, name, format).await,
        Action::List { name } => {
            let mut keys = access_keys(client).await.map_err(|error| failed("list the access keys", error))?;
            keys.retain(|key| name.as_ref().is_none_or(|name| *name == key.user));
            let row = |key: &AccessKeyListing| [key.id.clone(), key.user.clone(), timestamp::format(key.created_ms)];
            match format {
                Format::Json => output::print_json(&keys),
                Format::Table => {
                    output::print(&output::table(["ID", "USER", "CREATED"].map(words), keys.iter().map(row)))
                }
            }
        }
        Action::Delete { ids, if_exists, confirmation } => {
            let deletion = format!("delete the access key {}", ids.join(", "));
            losses::ask(&Admin::new(client.clone()), *confirmation, (&deletion, &[]), false).await?;
            let mut deletions = Deletions::of("access key");
            for id in ids {
                match delete_access_key(client, id).await {
                    Ok(()) => deletions.deleted(id.clone()),
                    Err(error) if *if_exists && is_absent(&error) => deletions.absent(id.clone()),
                    Err(error) => deletions.failed(failed(&format!("delete the access key {id}"), error)),
                }
            }
            deletions.report(format)
        }
    }
}

async fn create(client: &Client, name: &str, format: Format) -> Result<(), CommandError> {
    let (key, secret) = create_access_key(client, name).await.map_err(|error| failed("create an access key", error))?;
    let (id, secret) = (key.id, String::from_utf8_lossy(secret.expose()));
    if format == Format::Json {
        return output::print_json(&json!({ "id": id, "user": key.user, "secret": secret }));
    }
    output::remark(&format!("created an access key for {name}; its secret is shown only now"));
    output::print(&format!("AWS_ACCESS_KEY_ID={id}\nAWS_SECRET_ACCESS_KEY={secret}"))
}

/// All keys; none of a cluster that has no such thing.
pub(super) async fn all(client: &Client) -> Result<Vec<AccessKeyListing>, CommandError> {
    let answer = match access_keys(client).await {
        // A broker that stops closes the connection too. Then another answers, or none is reached.
        Err(PrivateApiError::Closed) => access_keys(client).await,
        answer => answer,
    };
    match answer {
        Err(PrivateApiError::Closed) => Ok(Vec::new()),
        answer => answer.map_err(|error| failed("list the access keys", error)),
    }
}

fn is_absent(error: &PrivateApiError) -> bool {
    matches!(error, PrivateApiError::Client(error) if error.code() == Some(ErrorCode::ResourceNotFound))
}

pub(super) fn failed(doing: &str, error: PrivateApiError) -> CommandError {
    match error {
        PrivateApiError::Client(error) => CommandError::client(doing, error),
        source => Unanswered { doing: doing.to_owned(), source }.into(),
    }
}
