//! Looks up the `sasl.*` keys of one listener. As in Kafka, `listener.name.L.MECHANISM.key` comes before
//! `listener.name.L.key`, and that before `key`. A JAAS line counts only in the first form.

use std::path::Path;
use std::time::Duration;

use weir_config::{ConfigError, Key, Settings, Text, key};
use weir_protocol::sasl::jaas::{self, LoginModule};
use weir_protocol::sasl::{Mechanism, Secret};

use super::{jaas_file, non_empty, wrong};

pub(super) const JAAS: &str = "sasl.jaas.config";
pub(super) const JAAS_FILE: Key<Text> = key!("sasl.jaas.location");

/// The keys of a listener, or of one of its mechanisms.
pub(super) struct Keys<'a> {
    pub(super) settings: &'a Settings,
    pub(super) listener: &'a str,
    pub(super) mechanism: Option<Mechanism>,
}

impl<'a> Keys<'a> {
    /// `key` with the prefixes of listener and mechanism.
    pub(super) fn own_name(&self, key: &str) -> String {
        let mechanism = self.mechanism.map_or_else(String::new, |mechanism| format!("{mechanism}."));
        format!("listener.name.{}.{mechanism}{key}", self.listener).to_ascii_lowercase()
    }

    /// The name under which `key` is set for this listener.
    pub(super) fn name(&self, key: &str) -> String {
        let of_listener = Keys { mechanism: None, ..*self }.own_name(key);
        [self.own_name(key), of_listener]
            .into_iter()
            .find(|name| self.settings.set(name).is_some())
            .unwrap_or(key.to_owned())
    }

    pub(super) fn text(&self, key: Key<Text>) -> Option<&'a str> {
        non_empty(self.settings, &self.name(&key))
    }

    pub(super) fn flag(&self, key: Key<bool>) -> bool {
        key.flag(self.settings.set(&self.name(&key)))
    }

    pub(super) fn number(&self, key: Key<i64>) -> i64 {
        key.number(self.settings.set(&self.name(&key)))
    }

    /// A number of milliseconds; zero if it is negative.
    pub(super) fn duration(&self, key: Key<i64>) -> Duration {
        Duration::from_millis(self.number(key).max(0).unsigned_abs())
    }

    pub(super) fn wrong(&self, key: &str, reason: impl Into<String>) -> ConfigError {
        wrong(self.settings, &self.name(key), reason)
    }

    /// Whether the mechanism has a JAAS line, and so reads no JAAS file.
    pub(super) fn has_line(&self) -> bool {
        non_empty(self.settings, &self.own_name(JAAS)).is_some()
    }

    /// The JAAS line, or else the module in the JAAS file; one without options if there is neither.
    pub(super) fn jaas(&self) -> Result<LoginModule, ConfigError> {
        let name = self.own_name(JAAS);
        if let Some(line) = non_empty(self.settings, &name) {
            return jaas::parse(line).map_err(|error| wrong(self.settings, &name, error.to_string()));
        }
        let Some((place, mechanism)) = self.text(JAAS_FILE).zip(self.mechanism) else {
            return Ok(LoginModule::default());
        };
        let text = read_jaas_file(place);
        let text = text.map_err(|error| self.wrong(&JAAS_FILE, format!("The file cannot be read: {error}")))?;
        jaas_file::module(&text, self.listener, mechanism).map_err(|reason| self.wrong(&JAAS_FILE, reason))
    }

    pub(super) fn user_and_password(&self) -> Result<(String, Secret), ConfigError> {
        let mut options = self.jaas()?.options;
        let found = options.remove("username").zip(options.remove("password").map(Secret::new));
        let reason = "Nodes log in on this listener, so its JAAS line or file needs username=\"…\" and password=\"…\"";
        found.ok_or_else(|| wrong(self.settings, &self.own_name(JAAS), reason))
    }
}

/// The text of the file at `place`, a path or a `file:` URL.
pub(super) fn read_jaas_file(place: &str) -> std::io::Result<String> {
    std::fs::read_to_string(file_path(place).unwrap_or(Path::new(place)))
}

/// The path in a `file:` URL.
pub(super) fn file_path(url: &str) -> Option<&Path> {
    let path = url.strip_prefix("file:")?;
    Some(Path::new(path.strip_prefix("//").unwrap_or(path)))
}
