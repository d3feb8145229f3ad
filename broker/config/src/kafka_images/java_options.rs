//! The options of Java in `KAFKA_OPTS`, and the keys that they set: the JAAS file, proxies, and the stores with which a
//! token provider is dialled.
//!
//! The value of an option may be a password, so only names are ever shown.

use std::collections::BTreeMap;

use super::{DEFAULTS_VARIABLE, Pairs};

/// The variable that Kafka's own scripts read.
pub const KAFKA_OPTS: &str = "KAFKA_OPTS";

/// The properties that set one key each, to their own value.
const KEYS: [(&str, &str); 6] = [
    ("http.nonProxyHosts", "http.client.non.proxy.hosts"),
    ("java.security.auth.login.config", "sasl.jaas.location"),
    ("javax.net.ssl.keyStore", "sasl.oauthbearer.jwks.endpoint.keystore.location"),
    ("javax.net.ssl.keyStorePassword", "sasl.oauthbearer.jwks.endpoint.keystore.password"),
    ("javax.net.ssl.trustStore", "sasl.oauthbearer.jwks.endpoint.truststore.location"),
    ("javax.net.ssl.trustStorePassword", "sasl.oauthbearer.jwks.endpoint.truststore.password"),
];
/// The key of each proxy, the prefix of its properties, and the port that Java assumes.
const PROXIES: [(&str, &str, &str); 2] =
    [("http.client.http.proxy", "http.", "80"), ("http.client.https.proxy", "https.", "443")];
/// The type of a store is told by its content.
const IMPLIED: [&str; 2] = ["javax.net.ssl.keyStoreType", "javax.net.ssl.trustStoreType"];

/// The effect of a variable with options.
#[derive(Debug, Default)]
pub(super) struct JavaOptions {
    pub(super) pairs: Pairs,
    /// The names of the options without effect.
    pub(super) ignored: Vec<String>,
}

impl JavaOptions {
    /// Splits `text` at blanks, as Kafka's scripts do. Of two properties with one name, the later holds.
    pub(super) fn read(text: &str) -> Self {
        let (mut options, mut properties) = (Self::default(), BTreeMap::new());
        for word in text.split_whitespace().map(unquoted).filter(|word| word.starts_with('-')) {
            let (name, value) = word.split_once('=').unwrap_or((word, ""));
            match name.strip_prefix("-D").filter(|property| is_known(property)) {
                Some(property) => drop(properties.insert(property, unquoted(value))),
                None => options.ignored.extend(name.split(':').next().map(str::to_owned)),
            }
        }
        for (property, key) in KEYS {
            let Some(value) = properties.get(property) else { continue };
            // Java takes a second equals sign before the JAAS file.
            let value = if key == "sasl.jaas.location" { unquoted(value.trim_start_matches('=')) } else { value };
            options.pairs.push((key.to_owned(), value.to_owned()));
        }
        let set = |name: String| properties.get(name.as_str()).copied().filter(|value| !value.is_empty());
        for (key, prefix, default_port) in PROXIES {
            // The properties without a prefix count for both protocols.
            let first_set = |name| set(format!("{prefix}{name}")).or_else(|| set(String::from(name)));
            let Some(host) = first_set("proxyHost") else { continue };
            let port = first_set("proxyPort").unwrap_or(default_port);
            let is_bare_ipv6 = host.parse::<std::net::Ipv6Addr>().is_ok();
            let address = if is_bare_ipv6 { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
            options.pairs.push((key.to_owned(), address));
        }
        options
    }
}

/// The keys that [`KAFKA_OPTS`] would set in the image, and does not set here. Outside the image it may have been exported
/// for Kafka's own tools, so it changes nothing.
pub(crate) fn unread_options(environment: &BTreeMap<String, String>) -> Vec<String> {
    let is_outside = environment.get(DEFAULTS_VARIABLE).is_none_or(String::is_empty);
    let options = environment.get(KAFKA_OPTS).filter(|_| is_outside).map(|text| JavaOptions::read(text));
    options.unwrap_or_default().pairs.into_iter().map(|(key, _)| key).collect()
}

fn is_known(property: &str) -> bool {
    let bare = PROXIES.iter().find_map(|(_, prefix, _)| property.strip_prefix(prefix)).unwrap_or(property);
    KEYS.iter().any(|(known, _)| *known == property)
        || IMPLIED.contains(&property)
        || matches!(bare, "proxyHost" | "proxyPort")
}

/// Compose files and unit files often leave quotes in a value.
fn unquoted(text: &str) -> &str {
    text.trim_matches(['"', '\''])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Settings;

    fn pairs(text: &str) -> Vec<String> {
        let options = JavaOptions::read(text);
        assert_eq!(options.ignored, [""; 0]);
        options.pairs.iter().map(|(key, value)| format!("{key}={value}")).collect()
    }

    #[test]
    fn a_proxy_gets_the_port_that_java_would_dial() {
        let (http, https) = ("http.client.http.proxy", "http.client.https.proxy");
        assert_eq!(pairs("-Dhttps.proxyHost=a -Dhttps.proxyHost=b"), [format!("{https}=b:443")]);
        assert_eq!(pairs("-Dhttp.proxyHost=::1 -Dhttps.proxyHost="), [format!("{http}=[::1]:80")]);
        let both = pairs("-DproxyHost=a -DproxyPort=1 -Dhttps.proxyPort=2");
        assert_eq!(both, [format!("{http}=a:1"), format!("{https}=a:2")]);
        assert_eq!(pairs("-Dhttp.nonProxyHosts=\"*.a|b\""), ["http.client.non.proxy.hosts=*.a|b"]);
    }

    #[test]
    fn a_store_is_named_with_its_password() {
        let named = pairs(
            "-Djavax.net.ssl.trustStore=/t -Djavax.net.ssl.trustStorePassword==a= -Djavax.net.ssl.trustStoreType=JKS",
        );
        assert_eq!(
            named,
            ["location=/t", "password==a="].map(|it| format!("sasl.oauthbearer.jwks.endpoint.truststore.{it}"))
        );
    }

    #[test]
    fn outside_the_image_a_warning_names_the_keys_to_set_instead() {
        let load = |overrides: &[String]| {
            let options = "-Xmx1g -Djava.security.auth.login.config=/a.conf -Dhttps.proxyHost=a";
            Settings::load(None, [(KAFKA_OPTS.to_owned(), options.to_owned())].into_iter(), overrides).unwrap()
        };
        let (settings, warnings) = load(&[]);
        assert_eq!(settings.set("sasl.jaas.location"), None);
        assert!(warnings[0].to_string().ends_with("sasl.jaas.location, http.client.https.proxy"), "{warnings:?}");
        assert_eq!(load(&["sasl.jaas.location=/a".to_owned(), "http.client.https.proxy=a:1".to_owned()]).1, []);
    }

    #[test]
    fn other_options_are_named_without_their_values() {
        let options = JavaOptions::read("-Xmx1g -Dhttps.proxyPassword=hunter2 hunter2 -javaagent:a.jar=hunter2");
        assert_eq!(options.ignored, ["-Xmx1g", "-Dhttps.proxyPassword", "-javaagent"]);
    }
}
