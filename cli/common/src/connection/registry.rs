//! Which schema registry a command asks, and with which credentials.
//!
//! A registry gets the cluster's TLS settings and login only if it belongs to the cluster: a broker or the context names
//! it, or it runs on a bootstrap host. A login that reaches the brokers over TLS never reaches a registry without TLS.
//!
//! The first of these names the registry: `--registry` or `--registry-config`; `WEIR_REGISTRY`, unless `--context` is
//! given; the context; the file of `--sasl-config` or `--tls-config`; the cluster's brokers.

use std::path::{Path, PathBuf};

use clap::Args;
use serde::{Deserialize, Serialize};
use weir_admin::text::base64;
use weir_client::http::Url;
use weir_client::{Login, TlsConfig};
use weir_protocol::sasl::Secret;

use super::{Connection, HELP_HEADING, Properties, RegistryUrl, own_registry, tls};
use crate::error::CommandError;

/// Clients put this before the keys of their registry.
const KEY_PREFIX: &str = "schema.registry.";
const URL_KEY: &str = "schema.registry.url";

/// The registry of a connection. The names of the fields are those of the keys in the file of contexts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args, Serialize, Deserialize)]
#[serde(default)]
pub struct RegistryOptions {
    /// The schema registry [env: WEIR_REGISTRY] [default: the one that the brokers name].
    #[arg(long, global = true, help_heading = HELP_HEADING, value_name = "URL")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub registry: Option<RegistryUrl>,
    /// Reach it as schema.registry.url, basic.auth.user.info and schema.registry.ssl.* of this client file say.
    #[arg(long, global = true, help_heading = HELP_HEADING, value_name = "FILE")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub registry_config: Option<PathBuf>,
}

/// The registry of a command, before any server is asked.
#[derive(Debug)]
pub enum RegistryChoice {
    /// The user has named it for this cluster.
    Named(RegistryAccess),
    /// The environment names it without any brokers, so it may be another cluster's.
    Doubtful(RegistryAccess, Box<Connection>),
    /// The cluster has to name it.
    Own(Box<Connection>),
}

/// All that a client of a registry needs.
#[derive(Clone, Debug)]
pub struct RegistryAccess {
    /// At least one, without a login.
    pub(crate) urls: Vec<Url>,
    pub(crate) tls: Option<TlsConfig>,
    pub(crate) login: RegistryLogin,
    /// The id that each URL must show before it gets another request.
    pub(crate) cluster_id: Option<ExpectedCluster>,
}

/// The cluster to which a registry must belong.
#[derive(Clone, Debug)]
pub(crate) struct ExpectedCluster {
    pub(crate) id: String,
    /// Whether the brokers have named the address. Behind a forwarded port another program may have it, which must get no login.
    pub(crate) is_address_of_brokers: bool,
}

/// The credentials that a registry gets.
#[derive(Clone, Debug)]
pub(crate) enum RegistryLogin {
    None,
    /// The cluster has a login, which is not sent for this reason.
    Withheld(&'static str),
    /// A value of the header `Authorization` that was given for this registry.
    Own(Secret),
    Cluster(Login),
}

impl RegistryOptions {
    /// These options, or else `other`. They are not mixed: the login in one's file is not meant for the other's URL.
    pub(super) fn or(self, other: &Self) -> Self {
        if self == Self::default() { other.clone() } else { self }
    }
}

impl RegistryChoice {
    /// A registry that gets nothing of any cluster.
    pub fn apart(url: RegistryUrl, file: Option<&Path>) -> Result<Self, CommandError> {
        RegistryAccess::new(url, &Properties::of(file, &[])?, &Connection::default(), false).map(Self::Named)
    }

    /// Asks the cluster for what the user has not named.
    pub(crate) async fn access(&self) -> Result<RegistryAccess, CommandError> {
        let (named, cluster) = match self {
            Self::Named(access) => return Ok(access.clone()),
            Self::Doubtful(access, cluster) => (Some(access.clone()), cluster),
            Self::Own(cluster) => (None, cluster),
        };
        let client = cluster.connect_with(|config| config).await?;
        let is_address_of_brokers = named.is_none();
        let access = match named {
            Some(access) => access,
            None => {
                let url = RegistryUrl { urls: own_registry::urls(&client).await?, user_info: None };
                RegistryAccess::new(url, &Properties::default(), cluster, cluster.has_tls())?
            }
        };
        let id = own_registry::cluster_id(&client).await?;
        Ok(RegistryAccess { cluster_id: Some(ExpectedCluster { id, is_address_of_brokers }), ..access })
    }
}

impl RegistryAccess {
    /// Takes from `lender` the settings that neither `url` nor `file` has.
    fn new(url: RegistryUrl, file: &Properties, lender: &Connection, needs_tls: bool) -> Result<Self, CommandError> {
        let own = file.below(KEY_PREFIX);
        let is_encrypted = |url: &Url| url.scheme() == "https";
        let tls = if !url.urls.iter().any(is_encrypted) {
            None
        } else if lender.has_tls() && own.below("ssl.").is_empty() {
            lender.tls()?
        } else {
            Some(tls::of_properties(&own)?)
        };
        let value = |key| own.value(key).or_else(|| file.value(key));
        let user_info = url.user_info.or_else(|| value("basic.auth.user.info").map(Secret::new));
        let basic = user_info.map(|pair| format!("Basic {}", base64::encode(pair.expose())));
        let login = match basic.or_else(|| value("bearer.auth.token").map(|token| format!("Bearer {token}"))) {
            Some(header) => RegistryLogin::Own(Secret::new(header)),
            None if needs_tls && !url.urls.iter().all(is_encrypted) && lender.login.identity().is_some() => {
                RegistryLogin::Withheld("the cluster's login is not sent without TLS")
            }
            None if lender.login.delegation_token.is_some() => {
                RegistryLogin::Withheld("a delegation token does not work over HTTP")
            }
            None => lender.login.login()?.map_or(RegistryLogin::None, RegistryLogin::Cluster),
        };
        Ok(Self { urls: url.urls, tls, login, cluster_id: None })
    }
}

impl Connection {
    /// The registry that `chosen` or these settings name, if any. One that does not belong to the cluster gets the
    /// settings of `for_others`.
    pub(super) fn registry_access(
        &self,
        chosen: RegistryOptions,
        for_others: &Self,
    ) -> Result<Option<RegistryAccess>, CommandError> {
        let Some((url, file)) = self.locate(chosen.or(&self.registry))? else { return Ok(None) };
        let belongs = url.urls.iter().all(|url| self.owns(url));
        let mut access = RegistryAccess::new(url, &file, if belongs { self } else { for_others }, self.has_tls())?;
        if matches!(access.login, RegistryLogin::None) && self.login.identity().is_some() {
            access.login = RegistryLogin::Withheld(
                "the cluster's login goes only to a bootstrap host, or to the registry of `weir context set NAME --registry URL`",
            );
        }
        Ok(Some(access))
    }

    /// The URL, and the client file that goes with it.
    fn locate(&self, options: RegistryOptions) -> Result<Option<(RegistryUrl, Properties)>, CommandError> {
        let url_in = |file: Properties| match file.value(URL_KEY).map(str::parse) {
            Some(Ok(url)) => Ok(Some((url, file))),
            Some(Err(reason)) => Err(file.wrong(format!("{URL_KEY} is wrong: {reason}"))),
            None => Err(file.wrong(format!("{URL_KEY} is missing: add it, or say --registry URL too"))),
        };
        match (options.registry, options.registry_config) {
            (Some(url), path) => return Ok(Some((url, Properties::of(path.as_deref(), &[])?))),
            (None, Some(path)) => return url_in(Properties::read(&path)?),
            (None, None) => {}
        }
        for path in self.login.sasl_config.iter().chain(&self.tls_config) {
            let file = Properties::read(path)?;
            if file.value(URL_KEY).is_some() {
                return url_in(file);
            }
        }
        Ok(None)
    }

    /// Whether the user has tied the server of `url` to this cluster. A registry with a file of its own is not tied by
    /// the context: that file says how it is reached.
    fn owns(&self, url: &Url) -> bool {
        let plain = |host: &str| match host.trim_matches(['[', ']']).to_ascii_lowercase() {
            host if host == "localhost" => "127.0.0.1".to_owned(),
            host => host,
        };
        let named = self.registry.registry.iter().filter(|_| self.registry.registry_config.is_none());
        named.flat_map(|it| &it.urls).any(|named| named.origin() == url.origin())
            || self.bootstrap().0.iter().any(|broker| url.host_str().map(plain) == Some(plain(&broker.host)))
    }
}

#[cfg(test)]
mod tests {
    use super::super::LoginOptions;
    use super::*;

    fn options(url: Option<&str>) -> RegistryOptions {
        RegistryOptions { registry: url.map(|url| url.parse().unwrap()), registry_config: None }
    }

    fn access(has_tls: bool, of_context: Option<&str>, chosen: Option<&str>) -> RegistryAccess {
        let cluster = Connection {
            bootstrap: Some("one:9092,[::1]:9092".parse().unwrap()),
            tls_insecure: has_tls,
            login: LoginOptions { token_file: Some("token".into()), ..LoginOptions::default() },
            registry: options(of_context),
            ..Connection::default()
        };
        cluster.registry_access(options(chosen), &Connection::default()).unwrap().unwrap()
    }

    #[test]
    fn the_login_of_a_cluster_stays_with_its_hosts_and_inside_tls() {
        for (has_tls, of_context, chosen, is_sent) in [
            (true, None, Some("https://ONE:1"), true),
            (true, Some("https://web"), None, true),
            (true, Some("http://web"), None, false),
            (true, None, Some("https://one,http://one"), false),
            (true, None, Some("https://own:login@one"), false),
            (false, Some("http://web"), Some("http://other"), false),
            (false, None, Some("http://one,http://other"), false),
        ] {
            let login = access(has_tls, of_context, chosen).login;
            assert_eq!(matches!(login, RegistryLogin::Cluster(_)), is_sent, "{of_context:?} {chosen:?}");
        }
    }
}
