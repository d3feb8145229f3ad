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
    /// A properties file of a Kafka client: security.protocol, ssl.* and sasl.* are used.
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
            options.extend(security_options(path)?);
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
                Err(error) if is_worth_waiting(&error) && Instant::now() < deadline => {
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

/// Whether a cluster that is still starting may be the cause. A wrong password stays wrong.
fn is_worth_waiting(error: &CommandError) -> bool {
    matches!(error, CommandError::Client { source, .. } if source.is_retriable())
}

/// The settings in a properties file.
pub(super) fn read(path: &Path) -> Result<Vec<Property>, CommandError> {
    let bytes = std::fs::read(path).map_err(|source| CommandError::File { path: path.to_owned(), source })?;
    let settings = properties::parse(&bytes).map_err(|error| ToolError(format!("{}, {error}", path.display())))?;
    Ok(settings)
}

/// The options for TLS and the login that a client's properties mean.
fn security_options(path: &Path) -> Result<Vec<String>, CommandError> {
    let protocol = read(path)?.into_iter().rfind(|setting| setting.key == "security.protocol").and_then(|it| it.value);
    let options: &[&str] = match &*protocol.unwrap_or_default().trim().to_ascii_uppercase() {
        "" | "PLAINTEXT" => &[],
        "SSL" => &["--tls-config"],
        "SASL_PLAINTEXT" => &["--sasl-config"],
        "SASL_SSL" => &["--tls-config", "--sasl-config"],
        other => {
            let known = "PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL";
            return Err(ToolError(format!("{}: security.protocol={other} is none of {known}", path.display())).into());
        }
    };
    Ok(options.iter().flat_map(|option| [(*option).to_owned(), path.display().to_string()]).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The options without their values.
    fn options(text: &str) -> Result<Vec<String>, String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), text).unwrap();
        Ok(security_options(file.path()).map_err(|error| error.to_string())?.into_iter().step_by(2).collect())
    }

    #[test]
    fn the_protocol_of_a_client_says_which_of_its_keys_count() {
        assert_eq!(options("request.timeout.ms=5000"), Ok(vec![]));
        assert_eq!(options("security.protocol=SSL\nsasl.mechanism=PLAIN").unwrap(), ["--tls-config"]);
        assert_eq!(options("security.protocol=sasl_ssl ").unwrap(), ["--tls-config", "--sasl-config"]);
        assert!(options("security.protocol=TLS").unwrap_err().contains("TLS is none of"));
    }
}
