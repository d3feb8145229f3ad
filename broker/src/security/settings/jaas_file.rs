//! `sasl.jaas.location`: the JAAS file that Kafka gets as `-Djava.security.auth.login.config` (its `JaasContext`).
//!
//! Only a listener with SASL reads it, for each mechanism that has no JAAS line.

use weir_protocol::ordered::Ordered;
use weir_protocol::sasl::Mechanism;
use weir_protocol::sasl::jaas::{self, LoginModule, Sections};

/// The section for listeners that have none of their own.
const SECTION: &str = "KafkaServer";

/// The options that the file `text` has for one mechanism of a listener. No error quotes the file.
pub(super) fn module(text: &str, listener: &str, mechanism: Mechanism) -> Result<LoginModule, String> {
    let mut sections = jaas::parse_file(text).map_err(|error| error.to_string())?;
    let section = sections.remove(&section_of(&sections, listener));
    let section =
        section.ok_or_else(|| format!("The file has neither a section {} nor {SECTION}", own_section(listener)))?;
    // Of two modules with one option, the first holds.
    let modules = section.into_iter().rev().filter(|module| is_of(module, mechanism));
    let merged = LoginModule { options: modules.flat_map(|module| module.options).into_map(), ..Default::default() };
    // The name of the property would be the password.
    if merged.options.values().any(|value| value.contains("${")) {
        Err("Java replaces ${…} in a JAAS file with a property, and Weir does not: write the value".to_owned())
    } else {
        Ok(merged)
    }
}

/// The name of the section that `listener` reads.
pub(super) fn section_of(sections: &Sections, listener: &str) -> String {
    Some(own_section(listener)).filter(|own| sections.contains_key(own)).unwrap_or_else(|| SECTION.to_owned())
}

/// Whether a section of this name was written for a broker, even if none reads it.
pub(super) fn is_meant_for_broker(section: &str) -> bool {
    section.to_ascii_lowercase().ends_with(&SECTION.to_ascii_lowercase())
}

/// Whether `mechanism` takes the options of this module.
pub(super) fn is_of(module: &LoginModule, mechanism: Mechanism) -> bool {
    module.class.ends_with(match mechanism {
        Mechanism::Plain => ".PlainLoginModule",
        Mechanism::Scram(_) => ".ScramLoginModule",
        Mechanism::OAuthBearer => ".OAuthBearerLoginModule",
        Mechanism::AwsMskIam => ".IAMLoginModule",
    })
}

fn own_section(listener: &str) -> String {
    format!("{}.{SECTION}", listener.to_ascii_lowercase())
}
