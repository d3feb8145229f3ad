//! `weir context`: named clusters, so that a name stands for addresses, TLS files and a login.

use std::env;

use clap::{Args, Subcommand};
use serde::Serialize;
use toml_edit::Value;

use crate::connection::{BOOTSTRAP_VARIABLE, CONTEXT_VARIABLE, ConfigFile, Connection, ConnectionOptions, candidates};
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format, words};

/// Name clusters, and choose the one that commands talk to.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir context set prod --bootstrap kafka.example:9093 --tls-ca ca.pem",
    "weir context use prod",
    "weir topic list --context prod",
])]
pub(crate) struct Arguments {
    /// Tables for people or JSON for programs.
    #[arg(long, short = 'o', global = true, value_enum, default_value_t = Format::Table, display_order = 1000)]
    output: Format,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the named clusters.
    #[command(alias = "ls", after_help = examples!["weir context list"])]
    List,
    /// Make a named cluster the one that commands talk to.
    #[command(after_help = examples!["weir context use prod"])]
    Use(Named),
    /// Name a cluster, or change the settings of a named one; those that are not given stay.
    #[command(after_help = examples![
        "weir context set local --bootstrap localhost:9092",
        "weir context set prod --bootstrap kafka.example:9093 --tls-ca ca.pem",
    ])]
    Set {
        /// Its name.
        #[arg(add = candidates::contexts())]
        name: String,
        #[command(flatten)]
        connection: Box<Connection>,
    },
    /// Remove a named cluster.
    #[command(aliases = ["rm", "delete"], after_help = examples!["weir context remove prod"])]
    Remove(Named),
    /// Show the settings of a named cluster, or of the one that commands talk to now.
    #[command(after_help = examples!["weir context show"])]
    Show {
        /// Its name.
        #[arg(add = candidates::contexts())]
        name: Option<String>,
    },
}

#[derive(Debug, Args)]
struct Named {
    /// Its name.
    #[arg(add = candidates::contexts())]
    name: String,
}

/// A named cluster in the output.
#[derive(Debug, Serialize)]
struct Shown<'a> {
    name: &'a str,
    current: bool,
    #[serde(flatten)]
    connection: &'a Connection,
}

pub(crate) fn run(arguments: Arguments) -> Result<(), CommandError> {
    let format = arguments.output;
    let file = ConfigFile::read()?;
    match arguments.action {
        Action::List => list(&file, format),
        Action::Use(Named { name }) => {
            file.make_current(&name)?;
            for variable in [BOOTSTRAP_VARIABLE, CONTEXT_VARIABLE].into_iter().filter(|it| env::var_os(it).is_some()) {
                output::remark(&format!("{variable} is set, and comes before the current context"));
            }
            output::done(format, &format!("commands talk to {name} now"))
        }
        Action::Set { name, connection } => {
            if let Some(url) = &connection.registry.registry {
                url.check_storable().map_err(|reason| CommandError::Usage(reason.to_owned()))?;
            }
            // Without a current directory, relative paths stay as they are.
            let here = env::current_dir().unwrap_or_default();
            let mut known = file.contexts().get(&name).cloned().unwrap_or_default();
            if known.forget_registry_for(&connection) {
                output::remark("the brokers are new, so the context's registry is dropped: --registry names one");
            }
            file.set(&name, &connection.with_files_in(&here).or(&known))?;
            let way = if file.current() == Some(&name) {
                "commands talk to it now".to_owned()
            } else {
                format!("`weir context use {name}` makes it the one that commands talk to")
            };
            output::done(format, &format!("context {name} is set; {way}"))
        }
        Action::Remove(Named { name }) => {
            file.remove(&name)?;
            output::done(format, &format!("removed context {name}"))
        }
        Action::Show { name } => show(&ConnectionOptions::of_context(name).resolve()?, format),
    }
}

fn show(connection: &Connection, format: Format) -> Result<(), CommandError> {
    let setting = |(key, value): (&str, Option<Value>)| {
        let value = value?;
        Some([key.to_owned(), value.as_str().map_or_else(|| value.to_string(), str::to_owned)])
    };
    match format {
        Format::Json => output::print_json(connection),
        Format::Table => {
            let columns = [words("SETTING"), words("VALUE")];
            output::print(&output::table(columns, connection.settings().filter_map(setting)))
        }
    }
}

fn list<'a>(file: &'a ConfigFile, format: Format) -> Result<(), CommandError> {
    let shown = |(name, connection): (&'a String, &'a Connection)| Shown {
        name,
        current: file.current() == Some(name),
        connection,
    };
    let contexts: Vec<_> = file.contexts().iter().map(shown).collect();
    let row = |it: &Shown<'_>| {
        let current = if it.current { "yes" } else { "-" };
        let login = output::or_dash(it.connection.login.identity());
        [it.name.to_owned(), current.to_owned(), it.connection.bootstrap().to_string(), tls(it.connection), login]
    };
    match format {
        Format::Json => output::print_json(&contexts),
        Format::Table => {
            let columns = [words("NAME"), words("CURRENT"), words("BOOTSTRAP"), words("TLS"), words("LOGIN")];
            output::print(&output::table(columns, contexts.iter().map(row)))
        }
    }
}

/// The certificates that the connection trusts.
fn tls(connection: &Connection) -> String {
    match connection.tls_ca.as_ref().or(connection.tls_config.as_ref()) {
        _ if connection.tls_insecure => "any certificate".to_owned(),
        Some(ca) => ca.display().to_string(),
        None => "-".to_owned(),
    }
}
