//! The options that name the source of a link. Its files are read here, and their content goes to the brokers.

use std::path::{Path, PathBuf};

use clap::Args;
use weir_client::{Access, LoginAccess, SslKeys, TlsAccess};

use super::{Bootstrap, ConfigFile, Connection, Properties, candidates, login, read, security_protocol, tls};
use crate::error::CommandError;
use crate::output::remark;

const HELP_HEADING: &str = "Source";

/// The cluster that a link copies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct SourceOptions {
    /// The named cluster to copy, with its TLS settings and login: see `weir context`.
    #[arg(long, help_heading = HELP_HEADING, value_name = "NAME", add = candidates::contexts())]
    #[arg(conflicts_with_all = ["from", "command_config"])]
    pub from_context: Option<String>,
    /// Its brokers, as this cluster's brokers reach them: host:port, with commas between several.
    #[arg(long, help_heading = HELP_HEADING, value_name = "HOST:PORT")]
    pub from: Option<Bootstrap>,
    /// A Java client's file with security.protocol, ssl.* and sasl.* for it.
    #[arg(long, help_heading = HELP_HEADING, value_name = "FILE")]
    pub command_config: Option<PathBuf>,
    /// Log in with IAM as the brokers of this cluster, and hand no keys of AWS over.
    #[arg(long, help_heading = HELP_HEADING)]
    pub iam_as_brokers: bool,
}

impl SourceOptions {
    /// `None` if the options name no source.
    pub fn access(&self) -> Result<Option<Access>, CommandError> {
        let mut access = match (&self.from_context, &self.from, &self.command_config) {
            (Some(name), ..) => of_context(ConfigFile::read()?.context(name)?)?,
            (None, from, Some(file)) => of_properties(from.clone(), &Properties::read(file)?)?,
            (None, Some(from), None) => Access { bootstrap: from.to_string(), tls: None, login: None },
            (None, None, None) if self.iam_as_brokers => {
                return Err(CommandError::Usage("--iam-as-brokers needs --from or --from-context".to_owned()));
            }
            (None, None, None) => return Ok(None),
        };
        if self.iam_as_brokers {
            access.login = Some(LoginAccess::Iam { keys: None, region: login::aws_region() });
        }
        match &access.login {
            Some(LoginAccess::Iam { keys: Some(keys), .. }) if keys.token.is_some() => {
                remark(
                    "these keys of AWS expire: `weir link alter` hands new ones over, and --iam-as-brokers needs none",
                );
            }
            Some(LoginAccess::Token { file_name, .. }) => {
                remark(&format!(
                    "the link keeps this token, unless each broker has a file {file_name} in its link.token.dir"
                ));
            }
            _ => {}
        }
        Ok(Some(access))
    }
}

fn of_context(context: &Connection) -> Result<Access, CommandError> {
    let path = |path: &Option<PathBuf>| path.as_deref().map(|path| path.display().to_string());
    let tls = match &context.tls_config {
        _ if context.tls_insecure => Some(TlsAccess::Insecure),
        Some(file) => Some(embedded(&tls::keys_in(&Properties::read(file)?))?),
        None if context.tls_ca.is_none() => None,
        None => Some(embedded(&SslKeys::new(|key| match key {
            "ssl.truststore.location" => path(&context.tls_ca),
            "ssl.certificate.location" => path(&context.tls_cert),
            "ssl.key.location" => path(&context.tls_key),
            _ => None,
        }))?),
    };
    let login = match &context.login.sasl_config {
        Some(file) => Some(login_in(&Properties::read(file)?)?),
        None => context.login.login()?.as_ref().map(handed_over).transpose()?,
    };
    Ok(Access { bootstrap: context.bootstrap().to_string(), tls, login })
}

fn of_properties(from: Option<Bootstrap>, properties: &Properties) -> Result<Access, CommandError> {
    if let Some(key) = ["ssl.ca.location", "sasl.username"].into_iter().find(|key| properties.value(key).is_some()) {
        return Err(
            properties.wrong(format_args!("{key} is a key of librdkafka: name a Java client's file, or a context"))
        );
    }
    let in_file = || {
        let servers = properties
            .value("bootstrap.servers")
            .ok_or_else(|| properties.wrong("it has no bootstrap.servers: add --from HOST:PORT"))?;
        servers.parse().map_err(|_| properties.invalid("bootstrap.servers", "host:port, with commas between several"))
    };
    let (bootstrap, (has_sasl, has_tls)) = (from.map_or_else(in_file, Ok)?, security_protocol(properties)?);
    Ok(Access {
        bootstrap: bootstrap.to_string(),
        tls: has_tls.then(|| embedded(&tls::keys_in(properties))).transpose()?,
        login: has_sasl.then(|| login_in(properties)).transpose()?,
    })
}

/// The keys with their files, which are opened once here, so that a wrong password is told before anything is sent.
fn embedded(keys: &SslKeys) -> Result<TlsAccess, CommandError> {
    let embedded = keys.embedded(|path: &Path| read(path))?;
    embedded.client_config()?;
    Ok(TlsAccess::Keys(embedded))
}

/// IAM without keys here is left to the brokers.
fn login_in(properties: &Properties) -> Result<LoginAccess, CommandError> {
    if login::is_iam(properties) {
        return Ok(LoginAccess::Iam { keys: login::aws_keys(), region: login::aws_region() });
    }
    handed_over(&login::of_properties(properties)?)
}

fn handed_over(login: &weir_client::Login) -> Result<LoginAccess, CommandError> {
    login.to_access().map_err(|source| CommandError::File { path: "the file of the source's token".into(), source })
}
