//! The way to a cluster as one value, which a command hands to brokers: addresses, TLS stores and a login.
//!
//! It holds the content of every file. Whoever made it cannot have a node read a file of that node, nor use that node's
//! identity, beyond [`NodeCredentials`].

use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::sasl::{ScramMechanism, Secret};

use crate::{Address, AwsKeySource, AwsKeys, ClientConfig, EmbeddedKeys, Login, TlsConfig, TlsConfigError};

/// Addresses and credentials. It holds secrets, so it has no `Debug`.
#[derive(Clone, Serialize, Deserialize)]
pub struct Access {
    /// `bootstrap.servers`.
    pub bootstrap: String,
    /// `None` means plaintext.
    pub tls: Option<TlsAccess>,
    /// `None` means no login.
    pub login: Option<LoginAccess>,
}

/// The TLS settings of an [`Access`].
#[derive(Clone, Serialize, Deserialize)]
pub enum TlsAccess {
    /// Any certificate is trusted.
    Insecure,
    /// Keys and stores. Without a trust store, the authorities of the node's system are trusted.
    Keys(EmbeddedKeys),
}

/// The login of an [`Access`].
#[derive(Clone, Serialize, Deserialize)]
pub enum LoginAccess {
    /// SASL/PLAIN or SCRAM.
    Password {
        /// `None` for PLAIN.
        scram: Option<ScramMechanism>,
        /// The user, or the id of a delegation token.
        user: String,
        /// The password, or the token's HMAC.
        password: Secret,
        /// Whether both are those of a delegation token.
        is_delegation_token: bool,
    },
    /// SASL/OAUTHBEARER.
    Token {
        /// The last part of its file's path.
        file_name: String,
        /// The content of that file.
        token: Secret,
    },
    /// `AWS_MSK_IAM`.
    Iam {
        /// `None` for the node's own.
        keys: Option<AwsKeys>,
        /// The region, for brokers whose names have none.
        region: Option<String>,
    },
}

/// The credentials that a node's settings offer to an [`Access`].
#[derive(Clone, Debug)]
pub struct NodeCredentials {
    /// A file in this folder replaces the token of the same name, and is read for each login.
    pub token_dir: Option<PathBuf>,
    /// The node's keys of AWS, or the reason why it offers none.
    pub aws: Result<Arc<dyn AwsKeySource>, String>,
}

impl Access {
    /// The settings of a client. An error is a cause in words, and holds no secret.
    pub fn client_config(&self, node: &NodeCredentials) -> Result<ClientConfig, String> {
        let bootstrap = Address::parse_list(&self.bootstrap).map_err(|error| error.to_string())?;
        if bootstrap.is_empty() {
            return Err("no broker is named".to_owned());
        }
        let tls = self.tls.as_ref().map(TlsAccess::config).transpose().map_err(|error| error.to_string())?;
        let login = self.login.as_ref().map(|login| login.login(node)).transpose()?;
        Ok(ClientConfig { tls, login, ..ClientConfig::new(bootstrap) })
    }

    /// Whether it holds a password or a key.
    pub fn has_secret(&self) -> bool {
        let has_key = matches!(&self.tls, Some(TlsAccess::Keys(keys)) if keys.has_secret());
        has_key || !matches!(self.login, None | Some(LoginAccess::Iam { keys: None, .. }))
    }

    /// The addresses and the kind of login, without a secret.
    pub fn summary(&self) -> String {
        let login = self.login.as_ref().map(|login| match login {
            LoginAccess::Password { is_delegation_token: true, .. } => "a delegation token".to_owned(),
            LoginAccess::Password { scram, user, .. } => format!("{} as {user}", scram.map_or("PLAIN", |it| it.name())),
            LoginAccess::Token { file_name, .. } => format!("the token {file_name}"),
            LoginAccess::Iam { keys: Some(_), .. } => "IAM with keys".to_owned(),
            LoginAccess::Iam { keys: None, .. } => "IAM as the brokers".to_owned(),
        });
        let parts: Vec<_> = self.tls.as_ref().map(|_| "TLS".to_owned()).into_iter().chain(login).collect();
        if parts.is_empty() { self.bootstrap.clone() } else { format!("{} ({})", self.bootstrap, parts.join(", ")) }
    }
}

impl TlsAccess {
    fn config(&self) -> Result<TlsConfig, TlsConfigError> {
        match self {
            Self::Insecure => TlsConfig::insecure(),
            Self::Keys(embedded) => embedded.client_config(),
        }
    }
}

impl LoginAccess {
    fn login(&self, node: &NodeCredentials) -> Result<Login, String> {
        Ok(match self.clone() {
            Self::Password { scram: None, user, password, .. } => Login::plain(user, password),
            Self::Password { scram: Some(scram), user, password, is_delegation_token: true } => {
                Login::delegation_token(scram, user, password)
            }
            Self::Password { scram: Some(scram), user, password, .. } => Login::scram(scram, user, password),
            Self::Token { file_name, token } => {
                let own = node.token_dir.as_ref().zip(Path::new(&file_name).file_name());
                let own = own.map(|(folder, name)| folder.join(name)).filter(|path| path.is_file());
                own.map_or_else(|| Login::token(token), Login::token_file)
            }
            Self::Iam { keys: Some(keys), region } => Login::iam(keys, region),
            Self::Iam { keys: None, region } => Login::iam_from(node.aws.clone()?, region),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(token_dir: &Path) -> NodeCredentials {
        NodeCredentials { token_dir: Some(token_dir.to_owned()), aws: Err("not offered".to_owned()) }
    }

    fn with_login(login: LoginAccess) -> Access {
        Access { bootstrap: "old:9092".to_owned(), tls: None, login: Some(login) }
    }

    #[test]
    fn a_token_is_read_from_the_nodes_folder_and_from_nowhere_else() {
        let crate_dir = Path::new(env!("CARGO_MANIFEST_DIR"));
        let header = |folder: &Path, file_name: &str| {
            let access = with_login(LoginAccess::Token { file_name: file_name.into(), token: Secret::new("given") });
            access.client_config(&node(folder)).unwrap().login.unwrap().http_authorization().unwrap().unwrap()
        };
        assert!(header(crate_dir, "Cargo.toml").expose().starts_with(b"Bearer [package]"));
        let outside = crate_dir.join("Cargo.toml");
        for name in ["../Cargo.toml", outside.to_str().unwrap(), "..", ""] {
            assert_eq!(header(&crate_dir.join("src"), name), Secret::new("Bearer given"), "{name}");
        }
    }

    #[test]
    fn a_store_that_was_not_handed_over_is_not_read_from_the_nodes_disk() {
        let keys = r#"{"values":{"ssl.truststore.location":"/etc/ssl/certs/ca-certificates.crt"},"files":{}}"#;
        let access = Access {
            bootstrap: "old:9092".to_owned(),
            tls: Some(TlsAccess::Keys(serde_json::from_str(keys).unwrap())),
            login: None,
        };
        assert!(access.client_config(&node(Path::new("/"))).unwrap_err().contains("ssl.truststore.location"));
    }

    #[test]
    fn the_nodes_own_keys_are_used_only_if_it_offers_them() {
        let access = with_login(LoginAccess::Iam { keys: None, region: None });
        assert_eq!(access.client_config(&node(Path::new("/"))).unwrap_err(), "not offered");
    }
}
