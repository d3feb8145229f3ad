//! Sends each command once, to the first broker that shows a sign of life.

use std::time::Duration;

use futures_util::future::select_ok;
use serde::Serialize;
use serde::de::DeserializeOwned;
use weir_admin::brokers::{self, Unanswered};
use weir_admin::failure::reason;
use weir_client::{Client, ClientConfig, ClientError};
use weir_private::Refused;

use super::{
    Alter, Asked, Changed, Command, Create, Description, EraseAnswer, Excerpt, ExcerptRequest, RedriveAction,
    RedriveAnswer, RedriveOptions, TableListing,
};

/// The least time for a command. The broker may try the target, and waits for the other nodes.
const MIN_TIMEOUT: Duration = Duration::from_secs(60);

/// The reason why a command has failed.
#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    /// The broker has refused it. An unknown delivery has the code RESOURCE_NOT_FOUND, and bad options INVALID_CONFIG.
    #[error(transparent)]
    Refused(Refused),
    /// No broker was reached.
    #[error("{}", reason(.0))]
    Unreached(#[from] ClientError),
    /// The broker has not answered. It may have made the change.
    #[error("the broker has not answered: {0}")]
    Unanswered(Unanswered),
}

/// Creates a delivery. Repeating the command changes nothing.
pub async fn create(client: &Client, create: Create) -> Result<Changed, ApiError> {
    call(client, Command::Create(create)).await
}

/// Returns the warnings that [`create`] would give about the masks.
pub async fn try_masks(client: &Client, create: &Create) -> Result<Vec<String>, ApiError> {
    if create.options.masks().next().is_none() {
        return Ok(Vec::new());
    }
    call(client, Command::TryMasks(create.clone())).await
}

/// Changes options, and makes the caller the owner.
pub async fn alter(client: &Client, alter: Alter) -> Result<Changed, ApiError> {
    call(client, Command::Alter(alter)).await
}

/// Pauses a delivery, and waits until the nodes have stopped.
pub async fn pause(client: &Client, name: &str) -> Result<Changed, ApiError> {
    call(client, Command::Pause { name: name.to_owned() }).await
}

/// Lets a delivery go on that is paused or has stopped.
pub async fn resume(client: &Client, name: &str) -> Result<Changed, ApiError> {
    call(client, Command::Resume { name: name.to_owned() }).await
}

/// Deletes a delivery, and waits until the nodes have stopped. With `purge` its table goes too.
pub async fn delete(client: &Client, name: &str, purge: bool) -> Result<Changed, ApiError> {
    call(client, Command::Delete { name: name.to_owned(), purge }).await
}

/// Starts, previews or stops a redrive of a delivery's dead letters. [`describe`] shows its progress.
pub async fn redrive(
    client: &Client,
    name: &str,
    action: RedriveAction,
    options: RedriveOptions,
) -> Result<RedriveAnswer, ApiError> {
    call(client, Command::Redrive { name: name.to_owned(), action, options }).await
}

/// Starts to erase the rows of these keys from a delivery's table. [`describe`] shows the outcome.
pub async fn erase(client: &Client, name: &str, keys: Vec<String>) -> Result<EraseAnswer, ApiError> {
    call(client, Command::Erase { name: name.to_owned(), keys }).await
}

/// Describes the deliveries whose topics the caller may describe, by name.
pub async fn list(client: &Client) -> Result<Vec<Description>, ApiError> {
    call(client, Command::List).await
}

/// Like [`list`], but Apache Kafka, which closes the connection, has no deliveries.
pub async fn list_unless_kafka(client: &Client) -> Result<Vec<Description>, ApiError> {
    match list(client).await {
        Err(ApiError::Unanswered(Unanswered::Closed)) if !brokers::is_weir(client).await? => Ok(Vec::new()),
        listed => listed,
    }
}

/// Describes one delivery.
pub async fn describe(client: &Client, name: &str) -> Result<Description, ApiError> {
    call(client, Command::Describe { name: name.to_owned() }).await
}

/// Names the tables whose topics the caller may read.
pub async fn table_names(client: &Client) -> Result<Vec<String>, ApiError> {
    call(client, Command::TableNames).await
}

/// Lists the tables whose topics the caller may read: `only` these, or else all.
pub async fn tables(client: &Client, only: Option<Vec<String>>) -> Result<Vec<TableListing>, ApiError> {
    call(client, Command::Tables { only }).await
}

/// Lists the tables of this name, each with the records that it has not committed yet. With `lists_bucket`, the files of a table in
/// a bucket are named too.
pub async fn table(client: &Client, name: &str, lists_bucket: bool) -> Result<Vec<TableListing>, ApiError> {
    call(client, Command::Table { name: name.to_owned(), lists_bucket }).await
}

/// Reads the next records of a topic as Parquet.
pub async fn excerpt(client: &Client, request: ExcerptRequest) -> Result<Excerpt, ApiError> {
    call(client, Command::Excerpt(request)).await
}

pub(super) async fn call<A: Serialize + DeserializeOwned + Send>(
    client: &Client,
    command: Command,
) -> Result<A, ApiError> {
    // A slow command would hold up the other requests of a shared connection.
    let request_timeout = client.config().request_timeout.max(MIN_TIMEOUT);
    let client = &Client::connect(ClientConfig { request_timeout, ..client.config().clone() }).await?;
    let dial = |&broker| Box::pin(async move { client.connection(broker).await.map(|_| broker) });
    let dials: Vec<_> = client.metadata().brokers.keys().map(dial).collect();
    if dials.is_empty() {
        return Err(ApiError::Unanswered(Unanswered::Down));
    }
    let broker = select_ok(dials).await?.0;
    brokers::ask(client, broker, &Asked::from(command)).await.map_err(|cause| match cause {
        Unanswered::Refused(refused) => ApiError::Refused(refused),
        cause => ApiError::Unanswered(cause),
    })
}
