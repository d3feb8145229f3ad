//! How to reach a cluster: the options of the command line, and the settings of a named context or of a
//! Kafka client.

pub mod backups;
pub mod balancer;
pub mod candidates;
mod config_file;
mod java_options;
mod login;
mod options;
mod own_registry;
mod properties;
mod registry;
mod registry_url;
mod source;
mod tls;

pub use config_file::ConfigFile;
pub use login::{LoginOptions, aws_keys, aws_region};
pub use options::{BOOTSTRAP_VARIABLE, CONTEXT_VARIABLE, ClusterOptions, ConnectionOptions};
pub use properties::Properties;
pub(crate) use registry::{ExpectedCluster, RegistryAccess, RegistryLogin};
pub use registry::{RegistryChoice, RegistryOptions};
pub use registry_url::RegistryUrl;
pub use source::SourceOptions;

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::{Mutex, PoisonError};

use clap::Args;
use serde::{Deserialize, Serialize};
use toml_edit::Value;
use weir_client::{Address, Client, ClientConfig};

use crate::error::CommandError;

/// The broker that is asked if nothing names another.
const DEFAULT_BOOTSTRAP: &str = "127.0.0.1:9092";
/// The group of these options in the help of every command.
pub const HELP_HEADING: &str = "Connection";

/// Where a cluster is and how to talk to it. The names of the fields are those of the keys in the file of contexts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args, Serialize, Deserialize)]
#[serde(default)]
pub struct Connection {
    /// Bootstrap brokers: host:port, with commas between several [env: WEIR_BOOTSTRAP] [default: 127.0.0.1:9092].
    #[arg(long, global = true, help_heading = HELP_HEADING, value_name = "HOST:PORT", alias = "bootstrap-server")]
    pub bootstrap: Option<Bootstrap>,
    /// Encrypt, and trust brokers whose certificate a CA of this PEM file has signed.
    #[arg(long, global = true, help_heading = HELP_HEADING, value_name = "FILE", conflicts_with = "tls_insecure")]
    pub tls_ca: Option<PathBuf>,
    /// Encrypt, and trust any certificate: no protection against an attacker in between.
    #[arg(long, global = true, help_heading = HELP_HEADING)]
    pub tls_insecure: bool,
    /// The client's certificate chain (PEM), for brokers that require one.
    #[arg(long, global = true, help_heading = HELP_HEADING, value_name = "FILE", requires = "tls_key", requires = "tls_ca")]
    pub tls_cert: Option<PathBuf>,
    /// The private key (PEM) of --tls-cert.
    #[arg(long, global = true, help_heading = HELP_HEADING, value_name = "FILE", requires = "tls_cert")]
    pub tls_key: Option<PathBuf>,
    /// Encrypt as the ssl.* keys of this Kafka client file say: JKS, PKCS12 or PEM stores, and their passwords.
    #[arg(long, global = true, help_heading = HELP_HEADING, value_name = "FILE", conflicts_with_all = ["tls_ca", "tls_insecure"])]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_config: Option<PathBuf>,
    #[command(flatten)]
    #[serde(flatten)]
    pub login: LoginOptions,
    #[command(flatten)]
    #[serde(flatten)]
    pub registry: RegistryOptions,
}

/// A bootstrap list with at least one address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Bootstrap(Vec<Address>);

impl FromStr for Bootstrap {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match Address::parse_list(text) {
            Ok(addresses) if addresses.is_empty() => Err("it names no broker: write host:port".to_owned()),
            Ok(addresses) => Ok(Self(addresses)),
            Err(error) => Err(error.to_string()),
        }
    }
}

impl TryFrom<String> for Bootstrap {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Bootstrap> for String {
    fn from(bootstrap: Bootstrap) -> Self {
        bootstrap.to_string()
    }
}

impl fmt::Display for Bootstrap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.iter().map(Address::to_string).collect::<Vec<_>>().join(","))
    }
}

impl Connection {
    /// These settings, with those of `other` where these say nothing. The TLS settings belong together, so all of them come
    /// from one of the two.
    pub fn or(self, other: &Self) -> Self {
        let bootstrap = self.bootstrap.clone().or_else(|| other.bootstrap.clone());
        let registry = self.registry.clone().or(&other.registry);
        let login = self.login.clone().or(&other.login);
        Self { bootstrap, login, registry, ..if self.has_tls() { self } else { other.clone() } }
    }

    /// Drops a registry that `changes` would carry over to brokers that may be another cluster's. Returns whether there was one.
    pub fn forget_registry_for(&mut self, changes: &Self) -> bool {
        let (Some(old), Some(new)) = (&self.bootstrap, &changes.bootstrap) else { return false };
        let none = RegistryOptions::default();
        if changes.registry != none || old.0.iter().any(|broker| new.0.contains(broker)) {
            return false;
        }
        std::mem::take(&mut self.registry) != none
    }

    fn has_tls(&self) -> bool {
        self.tls_ca.is_some() || self.tls_config.is_some() || self.tls_insecure
    }

    /// The brokers to ask first; one on this machine by default.
    pub fn bootstrap(&self) -> Bootstrap {
        let default = || Bootstrap(vec![DEFAULT_BOOTSTRAP.parse().expect("the default is an address")]);
        self.bootstrap.clone().unwrap_or_else(default)
    }

    /// The same settings with relative paths taken from `directory`.
    pub fn with_files_in(mut self, directory: &Path) -> Self {
        for path in
            [&mut self.tls_ca, &mut self.tls_cert, &mut self.tls_key, &mut self.tls_config].into_iter().flatten()
        {
            *path = directory.join(&*path);
        }
        self.login.files().chain(&mut self.registry.registry_config).for_each(|path| *path = directory.join(&*path));
        self
    }

    /// The keys in the file of contexts, and their values.
    pub fn settings(&self) -> impl Iterator<Item = (&'static str, Option<Value>)> {
        let path = |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string().into());
        let own = [
            ("bootstrap", self.bootstrap.as_ref().map(|it| it.to_string().into())),
            ("tls_ca", path(&self.tls_ca)),
            ("tls_insecure", self.tls_insecure.then(|| true.into())),
            ("tls_cert", path(&self.tls_cert)),
            ("tls_key", path(&self.tls_key)),
            ("tls_config", path(&self.tls_config)),
            ("registry", self.registry.registry.as_ref().map(|it| it.to_string().into())),
            ("registry_config", path(&self.registry.registry_config)),
        ];
        own.into_iter().chain(self.login.settings())
    }

    /// Connects to the cluster, with settings that `adapt` has changed.
    pub(crate) async fn connect_with(
        &self,
        adapt: impl FnOnce(ClientConfig) -> ClientConfig,
    ) -> Result<Client, CommandError> {
        connect(adapt(self.client_config()?)).await
    }

    /// The settings of a client of the cluster.
    pub(crate) fn client_config(&self) -> Result<ClientConfig, CommandError> {
        let mut config = ClientConfig::new(self.bootstrap().0);
        config.tls = self.tls()?;
        config.login = self.login.login()?;
        Ok(config)
    }
}

/// The settings of a Kafka client with these properties. `security.protocol` says which `ssl.*` and `sasl.*` keys count.
pub fn client_config(bootstrap: Bootstrap, properties: &Properties) -> Result<ClientConfig, CommandError> {
    let (has_sasl, has_tls) = security_protocol(properties)?;
    let mut config = ClientConfig::new(bootstrap.0);
    config.tls = has_tls.then(|| tls::of_properties(properties)).transpose()?;
    config.login = if has_sasl {
        Some(login::of_properties(properties)?)
    } else {
        LoginOptions::default().or_variable().login()?
    };
    if let Some(id) = properties.value("client.id") {
        id.clone_into(&mut config.client_id);
    }
    config.request_timeout = properties.duration("request.timeout.ms")?.unwrap_or(config.request_timeout);
    Ok(config)
}

/// Whether a Kafka client with these properties logs in, and whether it encrypts.
fn security_protocol(properties: &Properties) -> Result<(bool, bool), CommandError> {
    let protocols = [
        ("PLAINTEXT", (false, false)),
        ("SSL", (false, true)),
        ("SASL_PLAINTEXT", (true, false)),
        ("SASL_SSL", (true, true)),
    ];
    Ok(properties.choice("security.protocol", &protocols)?.unwrap_or_default())
}

/// Connects to the cluster.
pub async fn connect(config: ClientConfig) -> Result<Client, CommandError> {
    crate::error::refusal::remember(&config);
    let error = match Client::connect(config.clone()).await {
        Ok(client) => {
            crate::input::confirm::note_place(|| crate::input::confirm::cluster_name(&client));
            return Ok(client);
        }
        Err(error) => error,
    };
    Err(login::missing(&config, &error).await.unwrap_or_else(|| CommandError::client("reach the cluster", error)))
}

/// Reads a file. The bytes of a pipe are kept, because the clients of the cluster and of its registry both need them.
fn read(path: &Path) -> Result<Vec<u8>, CommandError> {
    static PIPES: Mutex<BTreeMap<PathBuf, Vec<u8>>> = Mutex::new(BTreeMap::new());
    let mut pipes = PIPES.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(bytes) = pipes.get(path) {
        return Ok(bytes.clone());
    }
    let bytes = std::fs::read(path).map_err(|source| CommandError::File { path: path.to_owned(), source })?;
    if !path.is_file() {
        pipes.insert(path.to_owned(), bytes.clone());
    }
    Ok(bytes)
}

/// The value of an environment variable that is set to something.
pub fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bootstrap_list_has_at_least_one_address() {
        let parse = |text: &str| text.parse::<Bootstrap>();
        assert_eq!(parse("a:1, b:2").unwrap().0, [Address::new("a", 1), Address::new("b", 2)]);
        assert!(parse(",").unwrap_err().contains("no broker"));
        assert!(parse("localhost").unwrap_err().contains("host:port"));
    }

    #[test]
    fn the_protocol_of_a_client_says_which_of_its_keys_count() {
        let config = |text: &str| {
            let login = "sasl.mechanism=PLAIN\nsasl.username=a\nsasl.password=b\nclient.id=app";
            client_config("a:1".parse().unwrap(), &Properties::of_text(&format!("{login}\n{text}")))
        };
        assert!(config("ssl.truststore.location=/nowhere").is_ok_and(|it| it.tls.is_none() && it.client_id == "app"));
        assert!(config("security.protocol=sasl_plaintext ").is_ok_and(|it| it.tls.is_none() && it.login.is_some()));
        let error = |text| config(text).unwrap_err().to_string();
        assert!(error("security.protocol=SSL\nssl.truststore.location=/nowhere").contains("/nowhere"));
        assert!(error("security.protocol=TLS").ends_with("SASL_SSL, not TLS"));
    }

    #[test]
    fn the_tls_settings_come_from_one_source() {
        let context = Connection {
            bootstrap: Some("a:1".parse().unwrap()),
            tls_ca: Some("ca".into()),
            tls_cert: Some("cert".into()),
            tls_key: Some("key".into()),
            ..Connection::default()
        };
        assert_eq!(Connection::default().or(&context), context);
        let typed = Connection { tls_insecure: true, ..Connection::default() };
        assert_eq!(typed.clone().or(&context), Connection { bootstrap: context.bootstrap, ..typed });
    }
}
