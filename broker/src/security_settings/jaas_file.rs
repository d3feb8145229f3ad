//! `sasl.jaas.location`: the JAAS file that Kafka gets as `-Djava.security.auth.login.config` (its `JaasContext`).
//!
//! Only a listener with SASL reads it, for each mechanism that has no JAAS line.

use weir_protocol::sasl::Mechanism;
use weir_protocol::sasl::jaas::{self, LoginModule};

/// The section for listeners that have none of their own.
const SECTION: &str = "KafkaServer";

/// The options that the file `text` has for one mechanism of a listener. No error quotes the file.
pub(super) fn module(text: &str, listener: &str, mechanism: Mechanism) -> Result<LoginModule, String> {
    let class = match mechanism {
        Mechanism::Plain => ".PlainLoginModule",
        Mechanism::Scram(_) => ".ScramLoginModule",
        Mechanism::OAuthBearer => ".OAuthBearerLoginModule",
        Mechanism::AwsMskIam => ".IAMLoginModule",
    };
    let mut sections = jaas::parse_file(text).map_err(|error| error.to_string())?;
    let own = format!("{}.{SECTION}", listener.to_ascii_lowercase());
    let section = sections.remove(&own).or_else(|| sections.remove(SECTION));
    let section = section.ok_or_else(|| format!("The file has neither a section {own} nor {SECTION}"))?;
    // Of two modules with one option, the first holds.
    let modules = section.into_iter().rev().filter(|module| module.class.ends_with(class));
    let merged = LoginModule { options: modules.flat_map(|module| module.options).collect(), ..Default::default() };
    // The name of the property would be the password.
    match merged.options.values().any(|value| value.contains("${")) {
        true => Err("Java replaces ${…} in a JAAS file with a property, and Weir does not: write the value".to_owned()),
        false => Ok(merged),
    }
}
