//! The SCRAM credentials of users in `kafka-configs` (KIP-554). Only the salted password leaves this process.

use weir_client::Admin;
use weir_protocol::quota::QuotaKey;
use weir_protocol::sasl::{ScramMechanism, Secret};

use super::super::ToolError;
use super::changes::Changes;
use super::entities::Name;
use crate::error::CommandError;
use crate::output;

/// The checked changes of one user's credentials.
pub(super) struct Alteration<'a> {
    user: &'a str,
    added: Vec<Credential>,
    deleted: Vec<ScramMechanism>,
}

#[derive(Debug, PartialEq)]
struct Credential {
    mechanism: ScramMechanism,
    iterations: i32,
    password: Secret,
}

/// The mechanism that the name of a setting stands for.
pub(super) fn mechanism(name: &str) -> Option<ScramMechanism> {
    ScramMechanism::ALL.into_iter().find(|mechanism| mechanism.name() == name)
}

impl<'a> Alteration<'a> {
    pub(super) fn new(user: &'a Name, changes: &Changes) -> Result<Self, ToolError> {
        let Name::One(user) = user else {
            let wrong = "The use of --entity-default or --user-defaults is not allowed with User SCRAM Credentials";
            return Err(ToolError(wrong.to_owned()));
        };
        if let Some(names) = changes.unexpected(|name| mechanism(name).is_some()) {
            // The name of a quota may be shown, because it cannot be a piece of a password.
            let quotas: Vec<_> = changes.names().filter(|name| QuotaKey::from_name(name).is_some()).collect();
            let names = if changes.has_secret() && !quotas.is_empty() {
                format!("{} (change quotas in a second command)", quotas.join(","))
            } else {
                names
            };
            return Err(ToolError(format!(
                "Cannot alter both quota and SCRAM credential configs simultaneously for 'users'. Unexpected config \
                 names: {names}"
            )));
        }
        let added = changes.added.iter().filter_map(|(name, value)| Some(Credential::new(mechanism(name)?, value)));
        let deleted = changes.deleted.iter().filter_map(|name| mechanism(name)).collect();
        Ok(Self { user, added: added.collect::<Result<_, _>>()?, deleted })
    }

    /// Makes the changes one after the other, as a request may change only one credential of a user.
    pub(super) async fn make(&self, admin: &Admin) -> Result<(), CommandError> {
        let failed = |mechanism: ScramMechanism, error| {
            CommandError::client(format!("change the {} credential of {}", mechanism.name(), self.user), error)
        };
        for &mechanism in &self.deleted {
            admin.delete_password(self.user, mechanism).await.map_err(|error| failed(mechanism, error))?;
        }
        for Credential { mechanism, iterations, password } in &self.added {
            let set = admin.set_password(self.user, *mechanism, password, *iterations).await;
            set.map_err(|error| failed(*mechanism, error))?;
        }
        Ok(())
    }
}

impl Credential {
    /// Reads `[iterations=N,password=PASSWORD]`. Iterations and brackets may be left out; the password is all the rest.
    fn new(mechanism: ScramMechanism, text: &str) -> Result<Self, ToolError> {
        let name = mechanism.name();
        let form = || {
            ToolError(format!(
                "Invalid credential property {name}: write '{name}=[password=...]' or \
                 '{name}=[iterations=N,password=...]', with the quotes"
            ))
        };
        let text = text.strip_prefix('[').map_or(Some(text), |text| text.strip_suffix(']')).ok_or_else(form)?.trim();
        let (iterations, text) = match text.strip_prefix("iterations=") {
            Some(text) => text.split_once(',').ok_or_else(form)?,
            None => ("-1", text),
        };
        let password = text.strip_prefix("password=").ok_or_else(form)?;
        if password.is_empty() {
            return Err(ToolError(format!("Invalid credential property {name}: the password must not be empty")));
        }
        let (min, max) = (ScramMechanism::MIN_ITERATIONS, ScramMechanism::MAX_ITERATIONS);
        let iterations = match iterations.parse().map_err(|_| form())? {
            -1 => min,
            count if (min..=max).contains(&count) => count,
            count => {
                return Err(ToolError(format!(
                    "Iterations {count} is not between {min} and {max}, as {name} requires"
                )));
            }
        };
        Ok(Self { mechanism, iterations, password: Secret::new(password) })
    }
}

/// Prints the mechanisms of one user, or of all.
pub(super) async fn describe(admin: &Admin, named: Option<&String>) -> Result<(), CommandError> {
    let users = admin.scram_users().await.map_err(|error| CommandError::client("list the users", error))?;
    for (user, credentials) in users.iter().filter(|(user, _)| named.is_none_or(|named| named == *user)) {
        let texts: Vec<_> =
            credentials.iter().map(|(mechanism, count)| format!("{}=iterations={count}", mechanism.name())).collect();
        output::print(&format!("SCRAM credential configs for user-principal '{user}' are {}", texts.join(", ")))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_all_that_follows_its_name() {
        let mechanism = ScramMechanism::Sha256;
        for (text, iterations, password) in [
            ("[password=a]", 4096, "a"),
            ("password=a", 4096, "a"),
            ("[iterations=8192,password=a=b,c d[e]]", 8192, "a=b,c d[e]"),
            ("[iterations=-1,password=a]", 4096, "a"),
        ] {
            let expected = Credential { mechanism, iterations, password: Secret::new(password) };
            assert_eq!(Credential::new(mechanism, text).unwrap(), expected, "{text}");
        }
        for text in ["[password=a", "[password=]", "[a]", "[iterations=1,password=a]", "[iterations=16385,password=a]"]
        {
            assert!(Credential::new(mechanism, text).is_err(), "{text}");
        }
    }
}
