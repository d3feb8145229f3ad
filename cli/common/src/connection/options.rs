//! The options of every command that talks to a cluster: which one, how to reach it, and how to print the answer.

use clap::Args;
use weir_client::{Client, ClientConfig};

use super::{Bootstrap, ConfigFile, Connection, HELP_HEADING, RegistryChoice, RegistryOptions, candidates, variable};
use crate::error::CommandError;
use crate::output::Format;

/// The variable that names brokers, as `--bootstrap` does.
pub const BOOTSTRAP_VARIABLE: &str = "WEIR_BOOTSTRAP";
/// The variable that names a context, as `--context` does.
pub const CONTEXT_VARIABLE: &str = "WEIR_CONTEXT";
/// The variable that names a schema registry, as `--registry` does.
const REGISTRY_VARIABLE: &str = "WEIR_REGISTRY";

/// The options of every command that talks to a cluster.
#[derive(Debug, Args)]
pub struct ClusterOptions {
    #[command(flatten)]
    connection: ConnectionOptions,
    /// Tables for people or JSON for programs.
    #[arg(long, short = 'o', global = true, value_enum, default_value_t = Format::Table, display_order = 1000)]
    pub output: Format,
}

/// The cluster that a command talks to.
#[derive(Debug, Args)]
pub struct ConnectionOptions {
    /// The named cluster to talk to, see `weir context` [env: WEIR_CONTEXT].
    #[arg(long, global = true, help_heading = HELP_HEADING, value_name = "NAME", add = candidates::contexts())]
    context: Option<String>,
    #[command(flatten)]
    typed: Connection,
}

impl ClusterOptions {
    /// Connects to the cluster.
    pub async fn connect(&self) -> Result<Client, CommandError> {
        self.connection.connect().await
    }

    /// The settings of a client of the cluster.
    pub fn client_config(&self) -> Result<ClientConfig, CommandError> {
        self.connection.resolve()?.client_config()
    }

    /// The schema registry, for a command that talks to brokers too.
    pub fn registry(&self) -> Result<RegistryChoice, CommandError> {
        self.connection.registry()
    }

    /// The schema registry, for a command that needs no broker otherwise. Unless the command line names a cluster, its login and
    /// TLS options can only be meant for the registry, wherever that runs.
    pub fn registry_alone(&self) -> Result<RegistryChoice, CommandError> {
        let typed = &self.connection.typed;
        if self.names_cluster() || typed.login.sasl_config.is_some() {
            self.registry()
        } else {
            self.connection.registry_with(typed)
        }
    }

    /// Whether an option names a cluster.
    pub fn names_cluster(&self) -> bool {
        self.connection.context.is_some() || self.connection.typed.bootstrap.is_some()
    }

    /// Connects with settings that `adapt` has changed.
    pub async fn connect_with(&self, adapt: impl FnOnce(ClientConfig) -> ClientConfig) -> Result<Client, CommandError> {
        self.connection.resolve()?.connect_with(adapt).await
    }
}

impl ConnectionOptions {
    /// The options `--context NAME`, or none.
    pub fn of_context(name: Option<String>) -> Self {
        Self { context: name, typed: Connection::default() }
    }

    /// Connects to the cluster.
    pub async fn connect(&self) -> Result<Client, CommandError> {
        self.resolve()?.connect_with(|config| config).await
    }

    /// The registry that the options name, or else the environment, or else the cluster's own.
    pub fn registry(&self) -> Result<RegistryChoice, CommandError> {
        self.registry_with(&Connection::default())
    }

    fn registry_with(&self, for_others: &Connection) -> Result<RegistryChoice, CommandError> {
        let (address, context) = self.address_and_context()?;
        let brokers_of_context = context.bootstrap();
        let mut cluster = Box::new(self.over(address, context));
        // A registry that was named together with other brokers is not used. Its id would not tell: a restore keeps the cluster's.
        if brokers_of_context != cluster.bootstrap() {
            cluster.registry = RegistryOptions::default();
        }
        let mut chosen = self.typed.registry.clone();
        let mut is_doubtful = false;
        if chosen == RegistryOptions::default()
            && self.context.is_none()
            && let Some(text) = variable(REGISTRY_VARIABLE)
        {
            let wrong = |error| CommandError::Usage(format!("{REGISTRY_VARIABLE} is wrong: {error}"));
            let url = text.parse().map_err(wrong)?;
            match bootstrap_variable().ok().flatten() {
                Some(brokers) if brokers != cluster.bootstrap() => {}
                Some(_) => chosen.registry = Some(url),
                None => {
                    chosen.registry = Some(url);
                    is_doubtful = cluster.bootstrap() != Connection::default().bootstrap();
                }
            }
        }
        Ok(match cluster.registry_access(chosen, for_others)? {
            Some(access) if is_doubtful => RegistryChoice::Doubtful(access, cluster),
            Some(access) => RegistryChoice::Named(access),
            None => RegistryChoice::Own(cluster),
        })
    }

    /// The settings of the cluster that the options name, or else the environment, or else the current context.
    ///
    /// An address without a context stands alone: it gets neither a context's TLS files nor its login. The registry in the
    /// result is the context's, because only that one is tied to the cluster.
    pub fn resolve(&self) -> Result<Connection, CommandError> {
        let (bootstrap, named) = self.address_and_context()?;
        Ok(self.over(bootstrap, named))
    }

    /// The settings of a context, with the options that replace them.
    fn over(&self, bootstrap: Option<Bootstrap>, named: Connection) -> Connection {
        let chosen =
            Connection { bootstrap, login: self.typed.login.clone().or_variable(), ..self.typed.clone() }.or(&named);
        Connection { bootstrap: Some(chosen.bootstrap()), registry: named.registry, ..chosen }
    }

    /// The address that an option or a variable names, and the settings of the context that applies.
    fn address_and_context(&self) -> Result<(Option<Bootstrap>, Connection), CommandError> {
        let (bootstrap, context) = match (&self.typed.bootstrap, &self.context) {
            (None, None) => (bootstrap_variable()?, variable(CONTEXT_VARIABLE)),
            (bootstrap, context) => (bootstrap.clone(), context.clone()),
        };
        let named = match (&bootstrap, context) {
            (_, Some(name)) => ConfigFile::read()?.context(&name)?.clone(),
            (Some(_), None) => Connection::default(),
            (None, None) => ConfigFile::read()?.current_context()?,
        };
        Ok((bootstrap, named))
    }
}

fn bootstrap_variable() -> Result<Option<Bootstrap>, CommandError> {
    let parse = |text: String| text.parse();
    let wrong = |error: String| CommandError::Usage(format!("{BOOTSTRAP_VARIABLE} is wrong: {error}"));
    variable(BOOTSTRAP_VARIABLE).map(parse).transpose().map_err(wrong)
}
