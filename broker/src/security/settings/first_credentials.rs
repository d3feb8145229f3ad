//! `sasl.scram.first.credentials`: the users that a cluster starts with, in the form of `kafka-storage --add-scram`.
//!
//! ```text
//! SCRAM-SHA-512=[name=admin,password=secret];SCRAM-SHA-256=[name=app,salt=B64,iterations=4096,saltedpassword=B64]
//! SCRAM-SHA-512=[name=admin,salt=B64,iterations=4096,storedkey=B64,serverkey=B64]
//! ```
//!
//! The last form is Weir's own, and is of no use for a login to a reader of the file. The credentials are stored once in
//! the life of a cluster; afterwards the setting has no effect. The users of `kafka-storage format` are stored with them.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine};
use weir_config::{BrokerConfig, ConfigError, Key, Settings, Text, key};
use weir_controller::record::UserScramCredentialRecord;
use weir_protocol::sasl::{Mechanism, ScramCredential, ScramMechanism, Secret, scram};

use super::wrong;

pub const KEY: Key<Text> = key!("sasl.scram.first.credentials");
const FORM: &str = "is not of the form SCRAM-SHA-512=[name=NAME,password=PASSWORD]";

/// The credentials of the setting, and those of `kafka-storage format` for which the setting has none.
pub(super) fn read(config: &BrokerConfig) -> Result<Vec<UserScramCredentialRecord>, ConfigError> {
    let set = of_setting(&config.settings)?;
    let is_set =
        |user: &UserScramCredentialRecord| set.iter().any(|it| it.name == user.name && it.mechanism == user.mechanism);
    Ok(set.iter().chain(config.formatted_users.iter().filter(|user| !is_set(user))).cloned().collect())
}

/// Reads a text that is one credential, in which a password may have a `]`. The error repeats nothing of the text.
pub fn parse_credential(text: &str) -> Result<UserScramCredentialRecord, &'static str> {
    let mut rest = text.trim();
    let credential = next(&mut rest, |value| value.find(',').or(value.rfind(']')))?;
    if rest.is_empty() { Ok(credential) } else { Err(FORM) }
}

fn of_setting(settings: &Settings) -> Result<Vec<UserScramCredentialRecord>, ConfigError> {
    let (mut rest, mut credentials) = (settings.text(KEY), Vec::new());
    loop {
        rest = rest.trim_start_matches([';', ',', ' ', '\t', '\n', '\r']);
        if rest.is_empty() {
            return Ok(credentials);
        }
        let number = credentials.len() + 1;
        let credential = next(&mut rest, |value| value.find([',', ']']));
        credentials.push(credential.map_err(|reason| wrong(settings, &KEY, format!("Credential {number} {reason}")))?);
    }
}

/// Takes one credential from the front of `text`. `end_of` finds the end of a value that has no quotes.
fn next(text: &mut &str, end_of: fn(&str) -> Option<usize>) -> Result<UserScramCredentialRecord, &'static str> {
    let (mechanism, mut rest) = text.split_once("=[").ok_or(FORM)?;
    let Some(Mechanism::Scram(mechanism)) = Mechanism::from_name(mechanism.trim()) else { return Err(FORM) };
    let mut fields = BTreeMap::new();
    loop {
        let (name, after) = rest.split_once('=').ok_or(FORM)?;
        let (value, after) = match after.strip_prefix('"') {
            Some(quoted) => quoted.split_once('"'),
            None => end_of(after).map(|end| after.split_at(end)),
        }
        .ok_or(FORM)?;
        fields.insert(name.trim(), value);
        match after.split_at_checked(1) {
            Some((",", after)) => rest = after,
            Some(("]", after)) => break *text = after,
            _ => return Err(FORM),
        }
    }
    let name = fields.remove("name").filter(|name| !name.is_empty()).ok_or("has no name")?;
    Ok(UserScramCredentialRecord { name: name.into(), mechanism, credential: credential(mechanism, fields)? })
}

fn credential(mechanism: ScramMechanism, mut fields: BTreeMap<&str, &str>) -> Result<ScramCredential, &'static str> {
    let allowed = ScramMechanism::MIN_ITERATIONS..=ScramMechanism::MAX_ITERATIONS;
    let iterations = fields.remove("iterations").map_or(Some(*allowed.start()), |text| text.parse().ok());
    let iterations = iterations.filter(|it| allowed.contains(it)).ok_or("needs 4096 to 16384 iterations")?;
    let password = fields.remove("password").filter(|password| !password.is_empty());
    let mut bytes = |name| {
        fields
            .remove(name)
            .map(|text| BASE64_STANDARD.decode(text))
            .transpose()
            .map_err(|_| "has a value that is not base64")
    };
    let salt = bytes("salt")?;
    let mut key = |name| match bytes(name)? {
        Some(key) if key.len() != mechanism.key_bytes() => Err("has a key of another mechanism's length"),
        key => Ok(key.map(Secret::new)),
    };
    let keys = (key("saltedpassword")?, key("storedkey")?, key("serverkey")?);
    match (password, salt, keys) {
        _ if !fields.is_empty() => Err("has an unknown field; a password with a comma needs double quotes"),
        (Some(password), salt, (None, None, None)) => {
            let salt = salt.unwrap_or_else(scram::new_salt);
            Ok(mechanism.password_credential(password.as_bytes(), &salt, iterations))
        }
        (None, Some(salt), (Some(salted), None, None)) => Ok(mechanism.credential(&salted, &salt, iterations)),
        (None, Some(salt), (None, Some(stored_key), Some(server_key))) => {
            Ok(ScramCredential { salt, stored_key, server_key, iterations })
        }
        _ => Err("needs a password, or a salt with saltedpassword, or a salt with storedkey and serverkey"),
    }
}
