//! `--bootstrap-server` and `--command-config`, which all of Kafka's tools have.
//!
//! Errors and their hints name these options and the keys of a Kafka client, not the options of `weir`.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::Duration;

use clap::Args;
use tokio::time::Instant;
use weir_client::{Client, ClientConfig, ClientError};
use weir_config::properties::{self, Property};

use super::ToolError;
use crate::connection::{self, Properties};
use crate::error::CommandError;
use crate::input::patience::Patience;
use crate::output;

/// `default.api.timeout.ms`: a script that runs beside a starting broker relies on this patience.
const PATIENCE: Duration = Duration::from_secs(60);
/// `delivery.timeout.ms`: how long a console tool that has begun waits for a cluster that is away.
const PATIENCE_WITH_RECORDS: Duration = Duration::from_secs(120);
const PAUSE: Duration = Duration::from_millis(250);

/// Where the cluster is.
#[derive(Debug, Args)]
pub(super) struct Connection {
    /// Brokers to ask first: host:port, with commas between several.
    #[arg(long, short, value_name = "HOST:PORT", alias = "broker-list")]
    pub(super) bootstrap_server: String,
    /// A properties file of a Kafka client.
    #[arg(long, value_name = "FILE", aliases = ["producer.config", "consumer.config"])]
    pub(super) command_config: Option<PathBuf>,
}

impl Connection {
    /// The properties in the file. It is read once for the process, because it may be a pipe: `<(echo …)`.
    pub(super) fn properties(&self) -> Result<Properties, CommandError> {
        static READ: OnceLock<(PathBuf, Properties)> = OnceLock::new();
        let Some(path) = &self.command_config else { return Ok(Properties::default()) };
        if let Some((_, properties)) = READ.get().filter(|(read, _)| read == path) {
            return Ok(properties.clone());
        }
        let properties = Properties::read(path)?;
        READ.get_or_init(|| (path.clone(), properties.clone()));
        Ok(properties)
    }

    /// The settings of a client with these properties.
    pub(super) fn config(&self, properties: &Properties) -> Result<ClientConfig, CommandError> {
        let wrong = |reason| ToolError(format!("{}: {reason}", bootstrap_option()));
        connection::client_config(self.bootstrap_server.parse().map_err(wrong)?, properties)
    }

    /// Connects, or fails at once.
    pub(super) async fn connect(&self) -> Result<Client, CommandError> {
        self.connect_within(Duration::ZERO).await
    }

    /// Connects as soon as the cluster answers, within Kafka's patience.
    pub(super) async fn connect_patiently(&self) -> Result<Client, CommandError> {
        self.connect_within(self.properties()?.duration("default.api.timeout.ms")?.unwrap_or(PATIENCE)).await
    }

    /// Connects as soon as the cluster answers, and fails if that takes longer than `patience`.
    pub(super) async fn connect_within(&self, patience: Duration) -> Result<Client, CommandError> {
        connect(&self.config(&self.properties()?)?, patience).await
    }

    /// Connects a console tool, whose client also outlasts a broker's restart. `name` is the default of `client.id`, and
    /// `patience_key` names the longest wait at the start.
    pub(super) async fn connect_for_records(
        &self,
        properties: &Properties,
        name: &str,
        patience_key: &str,
    ) -> Result<Client, CommandError> {
        let mut config = self.config(properties)?;
        properties.value("client.id").unwrap_or(name).clone_into(&mut config.client_id);
        let later = properties.duration("delivery.timeout.ms")?.unwrap_or(PATIENCE_WITH_RECORDS);
        connect(&config, properties.duration(patience_key)?.unwrap_or(PATIENCE)).await?;
        connect(&Patience::of(later).adapt(config), Duration::ZERO).await
    }
}

async fn connect(config: &ClientConfig, patience: Duration) -> Result<Client, CommandError> {
    let (started, mut is_told) = (Instant::now(), false);
    loop {
        let error = match connection::connect(config.clone()).await {
            Ok(client) => return Ok(client),
            Err(error) => error,
        };
        let CommandError::Client { source, .. } = &error else { return Err(error) };
        // A cluster that is still starting may be the cause. A wrong password stays wrong.
        if !source.is_retriable() || started.elapsed() >= patience {
            let hint = hint(source);
            return Err(error.with_hint(hint));
        }
        if !std::mem::replace(&mut is_told, true) {
            output::remark(&format!("{error}; trying again for {patience:?}"));
        }
        tokio::time::sleep(PAUSE).await;
    }
}

fn hint(error: &ClientError) -> Option<String> {
    let among_properties = |text: &str| Some(format!("{text}, in the file of --command-config"));
    match error {
        ClientError::NoBroker { attempts } => attempts.iter().find_map(|(_, error)| hint(error)),
        ClientError::RetriesExhausted { last, .. } => hint(last),
        ClientError::Connect { .. } | ClientError::ConnectTimeout { .. } => {
            Some(format!("is a broker running there? Check {}", bootstrap_option()))
        }
        ClientError::Tls { .. } => among_properties("check security.protocol and ssl.truststore.location"),
        ClientError::Login { .. } => among_properties("check sasl.mechanism and the JAAS line"),
        ClientError::Disconnected { .. } => among_properties("a TLS listener needs security.protocol=SSL or SASL_SSL"),
        _ => None,
    }
}

/// The option for the brokers as it was typed.
fn bootstrap_option() -> String {
    let words = std::env::args_os().skip(1).filter_map(|word| word.into_string().ok());
    let mut options = words.filter_map(|word| Some(word.split('=').next()?.to_owned()));
    let is_meant = |word: &String| word == "-b" || word.starts_with("--boot") || word.starts_with("--broker-l");
    options.find(is_meant).unwrap_or_else(|| "--bootstrap-server".to_owned())
}

/// The settings in a properties file.
pub(super) fn read(path: &Path) -> Result<Vec<Property>, CommandError> {
    let bytes = std::fs::read(path).map_err(|source| CommandError::File { path: path.to_owned(), source })?;
    let settings = properties::parse(&bytes).map_err(|error| ToolError(format!("{}, {error}", path.display())))?;
    Ok(settings)
}

/// Says which of these keys are set. They change what Kafka's client does, and have no effect here.
pub(super) fn remark_on(properties: &Properties, keys: &[&str]) {
    let set: Vec<_> = keys.iter().copied().filter(|key| properties.value(key).is_some()).collect();
    if !set.is_empty() {
        output::remark(&format!("these properties have no effect here: {}", set.join(", ")));
    }
}
