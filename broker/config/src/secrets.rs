//! Keeps secrets out of errors, warnings and the log.
//!
//! The value of a sensitive setting is never shown. Neither is text that may be part of a secret: a private key or
//! certificate in the value of another setting, and a line of a file that is not a setting. Such a line may continue a
//! value whose previous line lacks the backslash.

use weir_client::pem::is_key_material;

use super::broker_keys::{BROKER_KEYS, is_inapplicable};
use super::properties::Property;
use super::settings::{definition_of, nearest};

/// Shown instead of a secret.
pub const HIDDEN: &str = "[hidden]";

/// The longest name of an unknown setting that is shown. Known names are less than half as long.
const MAX_NAME_BYTES: usize = 128;

/// The secret fields of Azure's connection strings and SAS tokens, in lower case.
const AZURE_FIELDS: [&str; 2] = ["accountkey=", "sig="];

/// `value`, or [`HIDDEN`] if it must not be shown.
pub fn shown_value<'v>(key: &str, value: &'v str) -> &'v str {
    // The key may have a prefix that it does not take.
    let is_sensitive = BROKER_KEYS.iter().any(|known| known.is_sensitive() && key.ends_with(known.name));
    if is_sensitive || is_key_material(value) { HIDDEN } else { value }
}

/// `url`, or [`HIDDEN`] if it may hold a password or a key. It need not be a valid URL.
pub fn shown_url(url: &str) -> &str {
    if url.contains(['@', '?']) { HIDDEN } else { url }
}

/// The sentence about a value that its key does not take. `reason` may quote the value, in any case.
pub(super) fn invalid_value(key: &str, value: &str, reason: &str) -> String {
    let shown = shown_value(key, value);
    let lower = shown.to_ascii_lowercase();
    let sensitive = BROKER_KEYS.iter().filter(|known| known.is_sensitive()).map(|known| known.name);
    let mut names = sensitive.chain(["password", "secret", "secret.key", "jaas.config", "credentials"]);
    if names.any(|name| lower.contains(&format!("{name}="))) {
        let reason = "It holds the setting of a secret; a stray backslash may have joined two lines";
        return format!("Invalid value {HIDDEN} for configuration {key}: {reason}");
    }
    if AZURE_FIELDS.iter().any(|field| lower.contains(field)) {
        let reason = "It holds a key or a SAS token of Azure; give only that, in bucket.azure.key";
        return format!("Invalid value {HIDDEN} for configuration {key}: {reason}");
    }
    let sentence = format!("Invalid value {shown} for configuration {key}: {reason}");
    let login = value.split_once("://").and_then(|(_, rest)| rest.split(',').next()?.rsplit_once('@'));
    match login {
        Some((login, _)) => sentence.replace(&format!("{login}@"), &format!("{HIDDEN}@")),
        None => sentence,
    }
}

/// The name of an unknown setting, or [`HIDDEN`] if it must not be shown.
pub(super) fn shown_name(key: &str) -> &str {
    if is_name(key) { key } else { HIDDEN }
}

/// The known setting at the start of `text`.
pub(super) fn leading_key(text: &str) -> Option<&str> {
    let end = text.find(|letter: char| !is_of_name(letter)).unwrap_or(text.len());
    Some(&text[..end]).filter(|key| definition_of(key).is_some())
}

/// Whether a line of a file was meant as a setting although its key is unknown: it has a separator, and the text before
/// it looks like the name of a setting.
pub(super) fn is_meant_as_setting(property: &Property) -> bool {
    let key = &property.key;
    let is_of_words = || key.contains('.') && !key.contains(|letter: char| letter.is_ascii_uppercase());
    property.is_separated && is_name(key) && (is_inapplicable(key) || nearest(key).is_some() || is_of_words())
}

fn is_name(key: &str) -> bool {
    key.len() <= MAX_NAME_BYTES && key.chars().all(is_of_name)
}

fn is_of_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '.' | '_' | '-')
}

#[cfg(test)]
mod tests {
    use weir_controller::decide::ConfigCatalog;
    use weir_controller::image::{ConfigResource, ResourceConfigs};
    use weir_protocol::ids::BrokerId;

    use super::super::broker_keys::BROKER_KEYS;
    use super::super::catalog::Catalog;
    use super::super::{BrokerConfig, ConfigError, Settings};

    const SECRET: &str = "MIIEvQ7IBADANBgkqhkiG9w0BAQEFAASC";

    /// All output of a start about these settings, before it opens anything.
    fn said_at_start(file: &str, environment: &[(&str, &str)], overrides: &[String]) -> String {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("server.properties");
        std::fs::write(&path, file).unwrap();
        let environment = environment.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        match Settings::load(Some(&path), environment, overrides) {
            Err(error) => format!("{error} {error:?}"),
            Ok((settings, warnings)) => {
                let warnings: String = warnings.iter().map(|warning| format!("{warning}\n")).collect();
                format!("{warnings} {settings:?} {:?}", BrokerConfig::new(settings.clone()))
            }
        }
    }

    #[test]
    fn the_value_of_no_sensitive_key_is_shown_however_it_is_malformed() {
        let pem = format!("-----BEGIN PRIVATE KEY-----\n{SECRET}\n-----END PRIVATE KEY-----");
        let jaas = format!("Module required\nusername=\"admin\"\n{SECRET};");
        let sensitive: Vec<&str> = BROKER_KEYS.iter().filter(|key| key.is_sensitive()).map(|key| key.name).collect();
        assert!(sensitive.len() > 8, "{sensitive:?}");
        for key in sensitive {
            let own = format!("listener.name.external.{key}");
            for key in [key, &own] {
                let mut said = String::new();
                for value in
                    [&pem, &jaas, &format!("\\\n{SECRET}"), &format!("\n{SECRET}"), &format!("\n{SECRET}\\u00")]
                {
                    for line_end in ["\n", " \\\n", "\\ \n", "\\n"] {
                        said += &said_at_start(&format!("{key}={}", value.replace('\n', line_end)), &[], &[]);
                        said += &said_at_start(&format!("{key}x={}", value.replace('\n', line_end)), &[], &[]);
                    }
                    let variable = format!("WEIR_{}", key.to_uppercase().replace('.', "_"));
                    said += &said_at_start("", &[(&variable, value)], &[format!("{key}x={value}")]);
                    let configs: ResourceConfigs =
                        [key, &format!("{key}x")].map(|key| (key.into(), value.as_str().into())).into_iter().collect();
                    for resource in [ConfigResource::broker(BrokerId(1)), ConfigResource::topic("t")] {
                        let judged =
                            Catalog::new(Settings::default()).validate(&resource, &configs, &ResourceConfigs::new());
                        said += &format!("{judged:?}");
                    }
                }
                let short = &SECRET[..8];
                let pairs = [
                    format!("{key}:{SECRET}"),
                    format!("{key} {SECRET}"),
                    SECRET.to_owned(),
                    format!("{key} {short}="),
                ];
                for pair in pairs {
                    said += &said_at_start("", &[], &[pair]);
                }
                let error = ConfigError { key: key.to_owned(), value: SECRET.to_owned(), reason: String::new() };
                said += &error.to_string();
                assert!(!said.contains(&SECRET[..6]), "{key}: {said}");
            }
        }
    }

    #[test]
    fn a_secret_in_the_value_of_another_key_is_not_shown() {
        let files = [
            format!("num.partitions=1\\\nssl.key.password={SECRET}"),
            format!("num.partitions=1\\\nbucket.azure.key={SECRET}"),
            format!("num.partitions=1\\\nbucket.secret.access.key={SECRET}"),
            format!("bucket.url=AccountName=firm;AccountKey={SECRET}"),
            format!("bucket.url=sp=rwdl&sig={SECRET}"),
            format!("listeners=PLAINTEXT://alice:{SECRET}@host:port"),
        ];
        for file in files {
            let dir = tempfile::tempdir().unwrap();
            let path = dir.path().join("server.properties");
            std::fs::write(&path, file).unwrap();
            let said = match Settings::load(Some(&path), std::iter::empty(), &[]) {
                Ok((settings, _)) => BrokerConfig::new(settings).unwrap_err().to_string(),
                Err(error) => error.to_string(),
            };
            assert!(said.contains("[hidden]") && !said.contains(&SECRET[..6]), "{said}");
        }
    }

    #[test]
    fn a_lost_backslash_is_told_by_the_lines_behind_it() {
        let file =
            format!("ssl.keystore.key=-----BEGIN PRIVATE KEY----- \\ \n{SECRET}\n{SECRET}==\nport=1\nnode.id=1\nfoo");
        let said = said_at_start(&file, &[], &[]);
        assert!(said.contains("holds no known setting in lines 2 to 4, 6, ignored"), "{said}");
    }
}
