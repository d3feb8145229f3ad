//! Java's system properties in `KAFKA_OPTS`, from which Kafka's scripts take a JAAS file and default key stores.

use std::path::Path;

use weir_protocol::sasl::Mechanism;
use weir_protocol::sasl::jaas::{self, LoginModule};

use super::variable;
use crate::input::text;

/// The section of a JAAS file for clients.
const SECTION: &str = "KafkaClient";

/// The value of `-Dname=VALUE`.
pub(super) fn system_property(name: &str) -> Option<String> {
    property_in(&variable("KAFKA_OPTS")?, name)
}

fn property_in(options: &str, name: &str) -> Option<String> {
    let quotes = ['"', '\''];
    let mut words = options.split_whitespace().rev().map(|word| word.trim_matches(quotes));
    let value = words.find_map(|word| word.strip_prefix("-D")?.strip_prefix(name)?.strip_prefix('='))?;
    Some(value.trim_start_matches(quotes).to_owned())
}

/// The login module for `mechanism` in the JAAS file, if one is named. No error quotes the file.
pub(super) fn login_module(mechanism: Mechanism) -> Result<Option<LoginModule>, String> {
    let Some(location) = system_property("java.security.auth.login.config") else { return Ok(None) };
    // With a second equals sign, Java reads no other file.
    let path = path_of(location.trim_start_matches('='));
    let module = std::fs::read(path).map_err(|error| error.to_string()).and_then(|it| module_in(&it, mechanism));
    module.map(Some).map_err(|reason| format!("the JAAS file {} of KAFKA_OPTS: {reason}", path.display()))
}

/// The path in a `file:` URL, or the text itself.
pub(super) fn path_of(location: &str) -> &Path {
    Path::new(location.strip_prefix("file://").or_else(|| location.strip_prefix("file:")).unwrap_or(location))
}

fn module_in(file: &[u8], mechanism: Mechanism) -> Result<LoginModule, String> {
    let text = text::utf8(file).map_err(|error| error.to_string())?;
    let mut sections = jaas::parse_file(text).map_err(|error| error.to_string())?;
    let modules = sections.remove(SECTION).unwrap_or_default();
    let class = if mechanism == Mechanism::Plain { ".PlainLoginModule" } else { ".ScramLoginModule" };
    let module = modules.iter().find(|module| module.class.ends_with(class)).or(modules.first());
    let module = module.ok_or_else(|| format!("it has no login module in a section {SECTION}"))?;
    if module.options.values().any(|value| value.contains("${")) {
        return Err("Java replaces ${…} in it with a property, and weir does not: write the value".to_owned());
    }
    Ok(module.clone())
}

#[cfg(test)]
mod tests {
    use weir_protocol::sasl::ScramMechanism;

    use super::*;

    #[test]
    fn the_last_property_of_a_name_counts() {
        let value = |options| property_in(options, "a.b");
        assert_eq!(value("-Xmx1g -Da.b=1 '-Da.b=\"/x\"' -Da.bc=3"), Some("/x".to_owned()));
        assert_eq!(value("-Da.bc=3"), None);
        assert_eq!(["file:/x", "file:///x", "/x"].map(path_of), [Path::new("/x"); 3]);
    }

    #[test]
    fn a_mechanism_takes_its_own_module_of_the_clients_section() {
        let file = "\u{feff}KafkaServer { a.PlainLoginModule required username=\"server\"; };\r\n\
                    KafkaClient {\r\n a.PlainLoginModule required username=\"plain\";\r\n\
                    a.ScramLoginModule required username=\"scram\";\r\n};\r\n";
        let user = |mechanism| module_in(file.as_bytes(), mechanism).unwrap().options["username"].clone();
        assert_eq!([user(Mechanism::Plain), user(Mechanism::Scram(ScramMechanism::Sha256))], ["plain", "scram"]);
        assert!(module_in(b"Client { A required; };", Mechanism::Plain).unwrap_err().contains("KafkaClient"));
    }
}
