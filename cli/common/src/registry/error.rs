//! The reasons why a request to a registry failed, and what to do next.

use weir_client::http::{HttpError, StatusCode};

use crate::error::{CommandError, Failure};

/// The values of `error_code` that commands act on.
pub mod code {
    pub(crate) const NO_SUBJECT: u32 = 40401;
    pub(crate) const NO_VERSION: u32 = 40402;
    pub(crate) const NO_SCHEMA: u32 = 40403;
    pub(crate) const SUBJECT_DELETED: u32 = 40404;
    pub(crate) const VERSION_DELETED: u32 = 40406;
    pub const INVALID_SCHEMA: u32 = 42201;
    pub(crate) const NOT_PERMITTED: u32 = 42205;
}

/// Why a request has no result. No text holds a credential.
#[derive(Debug, thiserror::Error)]
pub enum RegistryError {
    #[error("no answer from {url}: {source}")]
    Unreachable { url: String, source: HttpError },
    #[error("{url} {}", if *.was_sent { "rejects the login" } else { "needs a login" })]
    Login { url: String, was_sent: bool, withheld: Option<&'static str> },
    #[error("{message} (error {code})")]
    Refused { status: StatusCode, code: u32, message: String },
    #[error("{url} does not answer as a schema registry does ({status})")]
    Foreign { url: String, status: StatusCode },
    #[error("{url} is the registry of cluster {found}, and the brokers are of cluster {expected}")]
    OtherCluster { url: String, found: String, expected: String },
    /// The cluster has not told where its registry is.
    #[error("{cause}")]
    Unlocated { cause: String, hint: Option<String> },
    /// The request cannot be made.
    #[error("{0}")]
    Impossible(String),
}

#[derive(Debug, thiserror::Error)]
#[error("cannot {doing}: {source}")]
struct Failed {
    doing: String,
    source: RegistryError,
}

impl RegistryError {
    /// The failure of a command; `doing` follows "cannot".
    pub fn at(self, doing: impl Into<String>) -> CommandError {
        Failed { doing: doing.into(), source: self }.into()
    }

    pub fn code(&self) -> Option<u32> {
        if let Self::Refused { code, .. } = self { Some(*code) } else { None }
    }

    pub fn status(&self) -> Option<u16> {
        match self {
            Self::Refused { status, .. } | Self::Foreign { status, .. } => Some(status.as_u16()),
            _ => None,
        }
    }

    /// Whether the registry lacks the subject, version or schema. A plain 404 may mean a wrong URL instead.
    pub fn is_absence(&self) -> bool {
        matches!(self.code(), Some(code::NO_SUBJECT | code::NO_VERSION | code::NO_SCHEMA))
    }
}

/// `None` if the registry lacks what was asked for.
pub fn found<T>(outcome: Result<T, RegistryError>) -> Result<Option<T>, RegistryError> {
    outcome.map(Some).or_else(|error| if error.is_absence() { Ok(None) } else { Err(error) })
}

impl Failure for Failed {
    fn hint(&self) -> Option<String> {
        const OWN_LOGIN: &str = "a registry's own login is basic.auth.user.info in the file of --registry-config";
        let hint = match &self.source {
            RegistryError::Unreachable { source: HttpError::Tls(_), .. } => {
                "if the registry has TLS, --tls-ca FILE names its CA, or schema.registry.ssl.* in --registry-config FILE"
            }
            RegistryError::Unreachable { source: HttpError::Protocol(_), .. } | RegistryError::Foreign { .. } => {
                "check the scheme (http or https), the port and the path: --registry URL, or WEIR_REGISTRY"
            }
            RegistryError::Unreachable { .. } => {
                "--registry URL (or WEIR_REGISTRY) names the registry; Weir's own is at a node's `web.listener`"
            }
            RegistryError::OtherCluster { .. } => "--registry URL names the registry of these brokers",
            RegistryError::Unlocated { hint, .. } => return hint.clone(),
            RegistryError::Login { withheld, .. } => {
                let first = withheld.unwrap_or("check --user and --password-file, or --token-file");
                return Some(format!("{first};\n  {OWN_LOGIN}"));
            }
            RegistryError::Refused { status: StatusCode::FORBIDDEN, .. } => {
                "at Weir, the rights on a subject are those on its topic: `weir acl list` shows them"
            }
            RegistryError::Refused { status: StatusCode::CONFLICT, .. } => {
                "`weir schema diff SUBJECT FILE` shows the change, and `weir schema config SUBJECT` the level"
            }
            RegistryError::Refused { code: code::NOT_PERMITTED, .. } => "`weir schema config` shows and sets the mode",
            RegistryError::Refused { code: code::INVALID_SCHEMA, message, .. } if message.contains("import") => {
                "`weir schema register` with -I FOLDER also registers the .proto files that a schema imports"
            }
            error if error.is_absence() => "`weir schema list --all` shows what there is",
            _ => return None,
        };
        Some(hint.to_owned())
    }
}
