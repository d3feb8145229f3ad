//! The file or variable from which a secret is read, once a change needs it.

use std::path::PathBuf;

use weir_protocol::sasl::Secret;

use crate::connection::variable;
use crate::error::{CommandError, Failure};
use crate::input::password;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SecretSource {
    File(PathBuf),
    Variable(String),
}

#[derive(Debug, thiserror::Error)]
#[error("the variable {0} is not set, or empty")]
struct Unset(String);

impl Failure for Unset {
    fn hint(&self) -> Option<String> {
        Some("set it to the secret".to_owned())
    }
}

impl SecretSource {
    pub(super) fn read(&self) -> Result<Secret, CommandError> {
        match self {
            Self::File(path) => password::read(path),
            Self::Variable(name) => variable(name).map(Secret::new).ok_or_else(|| Unset(name.clone()).into()),
        }
    }
}

/// `PASSWORD_ORDER_SERVICE` for the `password` of `order-service`. No two owners share a variable.
pub(super) fn default_variable(key: &str, owner: &str) -> String {
    let mut name = String::new();
    for byte in format!("{}-{owner}", key.trim_end_matches("-file")).bytes() {
        match byte {
            b'a'..=b'z' | b'0'..=b'9' => name.push(char::from(byte.to_ascii_uppercase())),
            b'-' => name.push('_'),
            _ => name.push_str(&format!("x{byte:02X}")),
        }
    }
    name
}
