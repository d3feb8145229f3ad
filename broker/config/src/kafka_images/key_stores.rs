//! Keys and certificates where the images expect them.

use std::path::Path;

use super::{Pairs, below, variables};
use crate::settings::SettingsError;

/// Directory of `apache/kafka` and `cp-kafka`. Variables such as `KAFKA_SSL_KEYSTORE_FILENAME` name files in it.
const SECRETS: &str = "/etc/kafka/secrets";

/// Directories in which Bitnami's image looks for files with fixed names.
const BITNAMI_CERTIFICATES: [&str; 2] = ["/opt/bitnami/kafka/config/certs", "/bitnami/kafka/config/certs"];

/// The path of a file among the secrets.
pub(super) fn secret(name: &str) -> String {
    format!("{SECRETS}/{name}")
}

/// The settings that Bitnami's image makes of mounted keys and certificates. Clients need a certificate unless
/// `KAFKA_TLS_CLIENT_AUTH` says otherwise.
pub(super) fn mounted(root: &Path) -> Result<Pairs, SettingsError> {
    let file = |name: &str| {
        let paths = BITNAMI_CERTIFICATES.iter().map(|folder| format!("{folder}/{name}"));
        paths.into_iter().find(|path| below(root, path).is_file())
    };
    let mut settings = Vec::new();
    let mut set = |key: &str, value: String| settings.push((key.to_owned(), value));
    match (file("kafka.keystore.pem"), file("kafka.keystore.key")) {
        (Some(chain), Some(key)) => {
            set("ssl.keystore.certificate.chain", variables::content(root, &chain)?);
            set("ssl.keystore.key", variables::content(root, &key)?);
        }
        _ => match file("kafka.keystore.jks") {
            Some(store) => set("ssl.keystore.location", store),
            None => return Ok(settings),
        },
    }
    if let Some(store) = file("kafka.truststore.pem").or_else(|| file("kafka.truststore.jks")) {
        set("ssl.truststore.location", store);
    }
    set("ssl.client.auth", "required".to_owned());
    Ok(settings)
}
