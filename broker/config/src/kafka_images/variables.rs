//! The variables of Kafka's container images, and the keys that they set.
//!
//! `apache/kafka` and `cp-kafka` translate `KAFKA_A_B` to `a.b`, with two underscores for one and three for a hyphen.
//! Bitnami's image does so with `KAFKA_CFG_A_B`, and takes the short names of common keys too. Each has variables for
//! its own scripts besides.

use std::collections::BTreeMap;
use std::path::Path;

use weir_protocol::ordered::Ordered;

use super::below;
use crate::settings::{SettingsError, key_of_variable};

const PREFIX: &str = "KAFKA_";
pub(super) const BITNAMI_PREFIX: &str = "KAFKA_CFG_";

/// The effect of a variable.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Meaning {
    /// Sets this key.
    Key(String),
    /// Sets all these keys.
    Keys(&'static [&'static str]),
    /// Names a file among the secrets whose content is the value of this key.
    Secret(&'static str),
    /// Names a file among the secrets whose path is the value of this key.
    SecretPath(&'static str),
    /// Has options of Java, of which some set keys.
    JavaOptions,
    /// Asks for what Weir does anyway, or describes the image.
    Implied,
    /// Has no effect, for this reason.
    Nothing(&'static str),
}

pub(super) const NO_JAVA: &str = "there is no JVM";
const NO_ZOOKEEPER: &str = "there is no ZooKeeper: nodes find each other by controller.quorum.voters";
const NO_LOG4J: &str = "WEIR_LOG filters the log";
const NO_SASL: &str = "users are set in sasl.scram.first.credentials or in a JAAS line or file";

/// The meaning of a variable; `None` if it does not belong to an image of Kafka.
pub(super) fn meaning(name: &str) -> Option<Meaning> {
    match name {
        "CLUSTER_ID" => return Some(Meaning::Key("cluster.id".to_owned())),
        "ALLOW_PLAINTEXT_LISTENER" => return Some(Meaning::Implied),
        "BITNAMI_DEBUG" => return Some(Meaning::Nothing(NO_LOG4J)),
        "EXTRA_ARGS" | "JAVA_TOOL_OPTIONS" | "JDK_JAVA_OPTIONS" => return Some(Meaning::JavaOptions),
        "JMX_PORT" => return Some(Meaning::Nothing(NO_JAVA)),
        _ => {}
    }
    if let Some(name) = name.strip_prefix(BITNAMI_PREFIX) {
        let key = key_of_variable(name).replace("sasl.ssl", "sasl_ssl").replace("sasl.plaintext", "sasl_plaintext");
        return Some(if key.starts_with("zookeeper.") { Meaning::Nothing(NO_ZOOKEEPER) } else { Meaning::Key(key) });
    }
    let name = name.strip_prefix(PREFIX)?;
    Some(match name {
        "SSL_KEYSTORE_FILENAME" => Meaning::SecretPath("ssl.keystore.location"),
        "SSL_TRUSTSTORE_FILENAME" => Meaning::SecretPath("ssl.truststore.location"),
        "SSL_KEYSTORE_CREDENTIALS" => Meaning::Secret("ssl.keystore.password"),
        "SSL_KEY_CREDENTIALS" => Meaning::Secret("ssl.key.password"),
        "SSL_TRUSTSTORE_CREDENTIALS" => Meaning::Secret("ssl.truststore.password"),
        "CERTIFICATE_PASSWORD" => {
            Meaning::Keys(&["ssl.keystore.password", "ssl.key.password", "ssl.truststore.password"])
        }
        "KRAFT_CLUSTER_ID" => Meaning::Key("cluster.id".to_owned()),
        "LOGS_DIRS" => Meaning::Key("log.dirs".to_owned()),
        "MAX_MESSAGE_BYTES" => Meaning::Key("message.max.bytes".to_owned()),
        "SEGMENT_BYTES" => Meaning::Key("log.segment.bytes".to_owned()),
        "TLS_CLIENT_AUTH" => Meaning::Key("ssl.client.auth".to_owned()),
        // Told by the files themselves.
        "TLS_TYPE" | "TLS_TRUSTSTORE_FILE" => Meaning::Implied,
        "ENABLE_KRAFT" | "HOME" | "INITIAL_CONTROLLERS" | "SKIP_KRAFT_STORAGE_INIT" | "VERSION" => Meaning::Implied,
        "GC_LOG_OPTS" | "HEAP_OPTS" | "JVM_PERFORMANCE_OPTS" => Meaning::Nothing(NO_JAVA),
        "OPTS" => Meaning::JavaOptions,
        "BROKER_PASSWORD" | "BROKER_USER" | "CLIENT_LISTENER_NAME" | "CLIENT_PASSWORDS" | "CLIENT_USERS" => {
            Meaning::Nothing(NO_SASL)
        }
        "CONTROLLER_PASSWORD" | "CONTROLLER_USER" | "INTER_BROKER_PASSWORD" | "INTER_BROKER_USER" => {
            Meaning::Nothing(NO_SASL)
        }
        _ if name.starts_with("JMX_") => Meaning::Nothing(NO_JAVA),
        _ if name.starts_with("LOG4J_") || name.starts_with("TOOLS_LOG4J_") => Meaning::Nothing(NO_LOG4J),
        _ if name.starts_with("ZOOKEEPER_") => Meaning::Nothing(NO_ZOOKEEPER),
        _ => Meaning::Key(key_of_variable(name)),
    })
}

/// The variable that has the address of ZooKeeper, if one has.
pub(super) fn naming_zookeeper(environment: &BTreeMap<String, String>) -> Option<String> {
    let is_set = |name: &&str| environment.get(*name).is_some_and(|address| !address.trim().is_empty());
    ["KAFKA_ZOOKEEPER_CONNECT", "KAFKA_CFG_ZOOKEEPER_CONNECT"].into_iter().find(is_set).map(str::to_owned)
}

/// Whether an empty value counts as none: the images' scripts test these variables so.
pub(super) fn is_unset(key: &str, value: &str) -> bool {
    value.trim().is_empty() && matches!(key, "advertised.listeners" | "cluster.id" | "listeners")
}

/// The variables of images, with each `X_FILE` replaced by an `X` that has the file's content, as in Bitnami's image.
pub(super) fn with_files(
    environment: &BTreeMap<String, String>,
    root: &Path,
) -> Result<BTreeMap<String, String>, SettingsError> {
    let mut variables =
        environment.iter().filter(|(name, _)| meaning(name).is_some()).map(|(n, v)| (n.clone(), v.clone())).into_map();
    for (name, path) in environment {
        // The name of a trust store, which is no secret, ends so too.
        if let Some(variable) = name.strip_suffix("_FILE").filter(|it| !it.ends_with("_TRUSTSTORE"))
            && variables.remove(name).is_some()
            && !path.is_empty()
        {
            variables.insert(variable.to_owned(), content(root, path)?);
        }
    }
    Ok(variables)
}

/// The content of a file without the last line end.
pub(super) fn content(root: &Path, path: &str) -> Result<String, SettingsError> {
    let content = std::fs::read_to_string(below(root, path));
    let content = content.map_err(|source| SettingsError::Unreadable { path: path.to_owned(), source })?;
    Ok(content.trim_end_matches(['\r', '\n']).to_owned())
}
