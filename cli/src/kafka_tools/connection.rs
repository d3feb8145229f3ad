//! `--bootstrap-server` and `--command-config`, which all of Kafka's tools have.
//!
//! A file of client properties becomes the options of Weir's own commands, so that there is one place that connects.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Parser};
use tokio::time::Instant;
use weir_broker::config::properties::{self, Property};
use weir_protocol::client::Client;

use super::ToolError;
use crate::cluster_options::ClusterOptions;
use crate::command_error::CommandError;
use crate::output;

/// `default.api.timeout.ms`: a script that runs beside a starting broker relies on this patience.
const PATIENCE: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(250);

/// Where the cluster is.
#[derive(Debug, Args)]
pub(super) struct Connection {
    /// Brokers to ask first: host:port, with commas between several.
    #[arg(long, short, value_name = "HOST:PORT", alias = "broker-list")]
    pub(super) bootstrap_server: String,
    /// A properties file of a Kafka client: security.protocol and ssl.* are used.
    #[arg(long, value_name = "FILE", aliases = ["producer.config", "consumer.config"])]
    pub(super) command_config: Option<PathBuf>,
}

#[derive(Debug, Parser)]
struct Line {
    #[command(flatten)]
    cluster: ClusterOptions,
}

impl Connection {
    /// The same as options of Weir's own commands.
    pub(super) fn as_options(&self) -> Result<Vec<String>, CommandError> {
        let mut options = vec!["--bootstrap".to_owned(), self.bootstrap_server.clone()];
        if let Some(path) = &self.command_config {
            options.extend(tls_options(path)?);
        }
        Ok(options)
    }

    /// The settings of the file and then these, each as NAME=VALUE, so that the last one of a name counts.
    pub(super) fn settings(&self, typed: &[String]) -> Result<Vec<String>, CommandError> {
        let file = self.command_config.as_deref().map(read).transpose()?.unwrap_or_default();
        let file = file.into_iter().map(|it| format!("{}={}", it.key, it.value.unwrap_or_default()));
        Ok(file.chain(typed.iter().cloned()).collect())
    }

    /// Connects, or fails at once.
    pub(super) async fn connect(&self) -> Result<Client, CommandError> {
        let words = std::iter::once("weir".to_owned()).chain(self.as_options()?);
        let line = Line::try_parse_from(words).map_err(|error| ToolError(error.to_string()))?;
        line.cluster.connect().await
    }

    /// Connects as soon as the cluster answers, within Kafka's patience.
    pub(super) async fn connect_patiently(&self) -> Result<Client, CommandError> {
        self.connect_within(PATIENCE).await
    }

    /// Connects as soon as the cluster answers, and fails if that takes longer than `patience`.
    pub(super) async fn connect_within(&self, patience: Duration) -> Result<Client, CommandError> {
        let deadline = Instant::now() + patience;
        let mut is_told = false;
        loop {
            match self.connect().await {
                Err(error @ CommandError::Client { .. }) if Instant::now() < deadline => {
                    if !std::mem::replace(&mut is_told, true) {
                        output::remark(&format!("{error}; trying again for {patience:?}"));
                    }
                    tokio::time::sleep(PAUSE).await;
                }
                outcome => return outcome,
            }
        }
    }
}

/// The settings in a properties file.
pub(super) fn read(path: &Path) -> Result<Vec<Property>, CommandError> {
    let bytes = std::fs::read(path).map_err(|source| CommandError::File { path: path.to_owned(), source })?;
    let settings = properties::parse(&bytes).map_err(|error| ToolError(format!("{}, {error}", path.display())))?;
    Ok(settings)
}

/// The TLS options that a client's properties mean.
fn tls_options(path: &Path) -> Result<Vec<String>, CommandError> {
    let settings = read(path)?;
    let value = |key: &str| {
        let setting = settings.iter().rfind(|setting| setting.key == key);
        setting.and_then(|setting| setting.value.clone()).filter(|value| !value.is_empty())
    };
    let refused = |why: String| Err(ToolError(format!("{}: {why}", path.display())).into());
    match value("security.protocol").as_deref() {
        None | Some("PLAINTEXT") => Ok(Vec::new()),
        Some("SSL") => Ok(vec!["--tls-config".to_owned(), path.display().to_string()]),
        Some(other) => refused(format!("security.protocol={other} is not supported; PLAINTEXT and SSL are")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(text: &str) -> Result<Vec<String>, String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), text).unwrap();
        tls_options(file.path()).map_err(|error| error.to_string())
    }

    #[test]
    fn properties_of_a_client_become_tls_options() {
        assert_eq!(options("request.timeout.ms=5000"), Ok(vec![]));
        assert_eq!(options("security.protocol=SSL\nssl.truststore.location=/a.jks").unwrap()[0], "--tls-config");
    }

    #[test]
    fn what_cannot_be_done_is_refused_by_name() {
        assert!(options("security.protocol=SASL_SSL").unwrap_err().contains("SASL_SSL is not supported"));
    }
}
