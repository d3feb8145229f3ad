//! Keeps the passwords that clients set while a broker runs unreadable in the metadata.
//!
//! The node that takes the request seals each value of type password with the key in `secrets.key.file`, before the
//! controller sees it. The broker that it belongs to opens it for its TLS settings. The controller rejects a new
//! password without the prefix. A stored password without the prefix is in clear, and counts as it is.
//!
//! ```text
//! {sealed:1}BASE64
//! ```

use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine};
use weir_config::secrets::HIDDEN;
use weir_config::settings::definition_of;
use weir_config::{ConfigError, Definition};
use weir_controller::image::{ConfigResource, ResourceConfigs};
use weir_controller::record::{ConfigResourceType, MAX_STRING_BYTES};
use weir_protocol::sasl::Secret;

use crate::security::SealingKey;

const PREFIX: &str = "{sealed:1}";

/// Keys of type password whose values are public, and may be too long for a record once they are sealed.
const CERTIFICATES: [&str; 2] = ["ssl.keystore.certificate.chain", "ssl.truststore.certificates"];

/// Seals `value` if it is a password of a broker, and if this node can. [`check`] rejects one that stays in clear.
pub fn seal(key: Option<&SealingKey>, (resource, name): (&ConfigResource, &str), value: &mut Arc<str>) {
    if resource.resource_type != ConfigResourceType::Broker || !is_password(name) {
        return;
    }
    let Some(sealed) = key.and_then(|key| key.seal(&Secret::new(value.trim()), &resource.name, name)) else { return };
    let sealed = format!("{PREFIX}{}", BASE64_STANDARD.encode(sealed));
    if sealed.len() <= MAX_STRING_BYTES || !is_certificates(name) {
        *value = sealed.into();
    }
}

/// The active controller's check of a new value: no secret goes into the metadata in clear.
pub fn check(name: &str, value: &str) -> Result<(), ConfigError> {
    if !is_secret_in_clear(name, value) {
        return Ok(());
    }
    let reason = "It would be stored unencrypted: start every node with the same secrets.key.file, or set a reference to \
                  a config provider instead";
    Err(ConfigError { key: name.to_owned(), value: HIDDEN.to_owned(), reason: reason.to_owned() })
}

/// The settings `set` of the broker `resource`, with their passwords in clear. A value that `key` does not open stays
/// as it is, so the store that needs it fails to load and no other value takes its place.
pub(crate) fn open(key: Option<&SealingKey>, resource: &ConfigResource, set: &ResourceConfigs) -> ResourceConfigs {
    let mut opened = set.clone();
    for (name, value) in set.iter().filter(|(name, _)| is_password(name)) {
        let Some(sealed) = value.strip_prefix(PREFIX).and_then(|text| BASE64_STANDARD.decode(text).ok()) else {
            continue;
        };
        match key.and_then(|key| key.open(&sealed, &resource.name, name)) {
            Some(clear) => drop(opened.insert(name.clone(), String::from_utf8_lossy(clear.expose()).into())),
            None => tracing::error!(
                setting = &**name,
                "a password was encrypted with another secrets.key.file; restore that file, or set the password again"
            ),
        }
    }
    opened
}

/// The passwords among `set` that lie readable in the metadata.
pub(crate) fn in_clear(set: &ResourceConfigs) -> impl Iterator<Item = &str> {
    set.iter().filter(|(name, value)| is_secret_in_clear(name, value)).map(|(name, _)| &**name)
}

fn is_secret_in_clear(name: &str, value: &str) -> bool {
    let within_braces = value.trim().strip_prefix("${").and_then(|rest| rest.strip_suffix('}'));
    let is_reference = within_braces.is_some_and(|inner| inner.contains(':'));
    let is_harmless = value.starts_with(PREFIX) || value.trim().is_empty() || is_reference;
    is_password(name) && !is_certificates(name) && !is_harmless
}

fn is_password(name: &str) -> bool {
    definition_of(name).is_some_and(Definition::is_sensitive)
}

fn is_certificates(name: &str) -> bool {
    CERTIFICATES.iter().any(|key| name.ends_with(key))
}

#[cfg(test)]
mod tests {
    use weir_protocol::ids::BrokerId;

    use super::*;

    const PASSWORD: &str = "listener.name.a.ssl.keystore.password";

    fn key(byte: u8) -> Option<SealingKey> {
        SealingKey::from_file_content(BASE64_STANDARD.encode([byte; 32]).as_bytes())
    }

    /// The settings of broker 1 after a client has set `name`.
    fn stored(key: Option<&SealingKey>, name: &str, value: &str) -> ResourceConfigs {
        let mut value = value.into();
        seal(key, (&ConfigResource::broker(BrokerId(1)), name), &mut value);
        [(name.into(), value)].into_iter().collect()
    }

    #[test]
    fn a_password_opens_only_with_its_key_at_its_broker() {
        let set = stored(key(1).as_ref(), PASSWORD, "hunter2");
        let opened = |key: Option<SealingKey>, id| open(key.as_ref(), &ConfigResource::broker(BrokerId(id)), &set);
        assert!(!set[PASSWORD].contains("hunter2") && in_clear(&set).next().is_none());
        assert_eq!(&*opened(key(1), 1)[PASSWORD], "hunter2");
        assert!([opened(key(2), 1), opened(None, 1), opened(key(1), 2)].iter().all(|opened| *opened == set));
    }

    #[test]
    fn without_a_key_a_password_is_rejected_and_a_stored_one_counts() {
        let set = stored(None, PASSWORD, "hunter2");
        assert!(check(PASSWORD, &set[PASSWORD]).is_err_and(|error| !error.to_string().contains("hunter2")));
        assert_eq!(in_clear(&set).collect::<Vec<_>>(), [PASSWORD]);
        assert_eq!(&*open(key(1).as_ref(), &ConfigResource::broker(BrokerId(1)), &set)[PASSWORD], "hunter2");
    }

    #[test]
    fn a_reference_and_a_certificate_need_no_key() {
        check(PASSWORD, "${dir:/etc/weir/secret:password}").unwrap();
        check("listener.name.a.ssl.keystore.certificate.chain", "text").unwrap();
    }

    #[test]
    fn certificates_that_fit_a_record_still_do() {
        let (name, value) = ("listener.name.a.ssl.truststore.certificates", "c".repeat(MAX_STRING_BYTES));
        assert_eq!(*stored(key(1).as_ref(), name, &value)[name], value);
    }
}
