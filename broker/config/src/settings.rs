//! The static settings of a node: file, then environment, then command line. Later ones win. In a container, the image's
//! own settings and those in the form of Kafka's images join them ([`super::kafka_images`]).
//!
//! Reads and checks the settings, and reports unknown ones. Knows no cluster state: [`super::effective`] applies
//! dynamic settings on top of these.

use std::collections::BTreeMap;
use std::path::Path;

use weir_protocol::ordered::Ordered;

use super::broker_keys::{BROKER_KEYS, broker_key, is_inapplicable};
use super::bucket::plugin;
use super::connection_limits::LISTENER_LIMIT_KEYS;
use super::consumer_intervals;
use super::definition::{ConfigError, Definition, Effect, Kind};
use super::kafka_images::{self, FormerDataDir, ImageSettings};
use super::properties::{self, Property};
use super::providers::{self, LookupError, Providers};
use super::zookeeper::ZooKeeperSettings;
use super::{Key, Number, Text, key};
use super::{secrets, serverless};

/// The prefix of environment variables that set keys: `WEIR_LOG_RETENTION_MS` sets `log.retention.ms`.
pub const ENVIRONMENT_PREFIX: &str = "WEIR_";

/// Broker keys with the values this node was started with.
#[derive(Clone, Default)]
pub struct Settings {
    /// References to config providers are resolved, except for keys that [`providers::is_followed`] names.
    values: BTreeMap<String, String>,
    /// The secrets that came from a config provider, as they were written.
    references: BTreeMap<String, String>,
    providers: Providers,
    /// Whether `min.insync.replicas` was derived from other settings.
    derives_min_insync_replicas: bool,
    /// Where the image would once have kept this node's data.
    former_data_dir: Option<FormerDataDir>,
    /// Set if ZooKeeper is named and no controller is.
    zookeeper: Option<ZooKeeperSettings>,
}

impl std::fmt::Debug for Settings {
    /// Shows only the keys, because some values are secrets.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.values.keys()).finish()
    }
}

/// The reason why the settings cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    /// The file cannot be read.
    #[error("cannot read the configuration file {path}: {source}")]
    Unreadable {
        /// The file.
        path: String,
        /// The system's error.
        source: std::io::Error,
    },
    /// The file is not a properties file.
    #[error("{path}, {source}")]
    Malformed {
        /// The file.
        path: String,
        /// The line and the error.
        source: properties::PropertiesError,
    },
    /// A value with letters that are not UTF-8.
    #[error(
        "{path}, line {line}: the value of {key} has non-ASCII characters in a legacy encoding, so they are ambiguous; \
         save the file in UTF-8, or write them as \\uXXXX"
    )]
    Encoding {
        /// The file.
        path: String,
        /// The line, counted from one.
        line: usize,
        /// The key.
        key: String,
    },
    /// A value that its key does not accept.
    #[error("{error} (allowed: {allowed})")]
    Invalid {
        /// The key, the value and the reason.
        error: ConfigError,
        /// The values that the key accepts.
        allowed: Kind,
    },
    /// A reference to a config provider has no value.
    #[error(
        "{key} {error}; fix that, or give the value itself, in the file or in the environment variable {}",
        environment_variable(key)
    )]
    Reference {
        /// The key.
        key: String,
        /// The provider and the reason.
        error: LookupError,
    },
    /// A secret has a placeholder that nothing replaces.
    #[error(
        "{key} has a placeholder such as ${{NAME:…}}, ${{NAME}} or $(NAME) that nothing replaces, so its text would be a secret \
         that others can guess; add the provider to config.providers, or give the value itself"
    )]
    Placeholder {
        /// The key.
        key: String,
    },
    /// Settings of tiered storage that do not give what they ask for, with the reason and the remedy.
    #[error("{0}")]
    Bucket(String),
    /// A `-o` argument without an equals sign, with the known key at its start, if there is one.
    #[error("-o{}: expected key=value", .0.as_ref().map_or(String::new(), |key| format!(" {key}")))]
    NotAPair(Option<String>),
}

/// A problem with the settings that the operator should know of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SettingsWarning {
    /// An unknown key; the nearest known one may be meant.
    Unknown {
        /// The key as given.
        key: String,
        /// The nearest known key.
        nearest: Option<&'static str>,
    },
    /// Kafka's keys that are accepted and have no effect.
    WithoutEffect {
        /// The keys.
        keys: Vec<String>,
        /// The reason.
        why: String,
    },
    /// Intervals of the consumer protocol and their bounds that contradict each other, with the values that count instead.
    Corrected(Vec<(String, i64)>),
    /// Variables of Kafka's container images that set nothing here, by the reason.
    Variables(BTreeMap<&'static str, Vec<String>>),
    /// Keys that are not set, and that `KAFKA_OPTS` would set in the image.
    UnreadJavaOptions(Vec<String>),
    /// A key whose listener is not written in small letters, so that no listener reads it.
    Capitals(String),
    /// Variables of Kafka's container images with backslashes that those images would drop, and that are kept here.
    Backslashes(Vec<String>),
    /// Keys of other versions and of plugins, which Kafka itself does not list.
    Inapplicable(Vec<String>),
    /// Lines of the file that are not settings. They are not shown, because they may be parts of a secret.
    NoSettings {
        /// The file.
        path: String,
        /// The lines, counted from one, in order.
        lines: Vec<usize>,
    },
}

impl std::fmt::Display for SettingsWarning {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Unknown { key, nearest } => {
                write!(f, "unknown configuration key {} is ignored", secrets::shown_name(key))?;
                nearest.map_or(Ok(()), |nearest| write!(f, "; did you mean {nearest}?"))
            }
            Self::WithoutEffect { keys, why } => {
                write!(f, "these configuration keys have no effect, because {why}: {}", keys.join(", "))
            }
            Self::Corrected(values) => {
                let values: Vec<_> = values.iter().map(|(key, value)| format!("{key}={value}")).collect();
                write!(
                    f,
                    "each interval of group.consumer must be between its min and its max, and the heartbeat interval \
                     below the session timeout, so these values are used instead: {}",
                    values.join(", ")
                )
            }
            Self::Variables(reasons) => {
                let reasons: Vec<_> =
                    reasons.iter().map(|(why, names)| format!("{} ({why})", names.join(", "))).collect();
                write!(f, "these variables of Kafka's images have no effect: {}", reasons.join("; "))
            }
            Self::UnreadJavaOptions(keys) => write!(
                f,
                "KAFKA_OPTS is read only in the container image, so its JAAS file, proxies and stores have no effect; if \
                 they are meant for this node, set {}",
                keys.join(", ")
            ),
            Self::Capitals(key) => {
                let key = secrets::shown_name(key);
                let meant = key.to_ascii_lowercase();
                write!(f, "{key} is ignored, as by Kafka: a key names its listener in lower case; write {meant}")
            }
            Self::Backslashes(names) => write!(
                f,
                "these variables have a backslash that begins no escape, and are taken as they are: {}; Kafka's images would drop \
                 it, and both read two backslashes as one",
                names.join(", ")
            ),
            Self::Inapplicable(keys) => {
                let names: Vec<_> = keys.iter().map(|key| secrets::shown_name(key)).collect();
                write!(
                    f,
                    "these configuration keys of Kafka's do not apply to Weir and are ignored: {}",
                    names.join(", ")
                )
            }
            Self::NoSettings { path, lines } => {
                let runs: Vec<String> = lines
                    .chunk_by(|line, next| line + 1 == *next)
                    .map(|run| match run {
                        [line] => line.to_string(),
                        run => format!("{} to {}", run[0], run[run.len() - 1]),
                    })
                    .collect();
                let noun = if lines.len() == 1 { "line" } else { "lines" };
                write!(
                    f,
                    "{path} holds no known setting in {noun} {}, ignored; to continue a value on the next line, end \
                     its line with a backslash",
                    runs.join(", ")
                )
            }
        }
    }
}

impl Settings {
    /// Reads all sources and checks every value. Returns warnings about unknown keys and the like.
    pub fn load(
        file: Option<&Path>,
        environment: impl Iterator<Item = (String, String)>,
        overrides: &[String],
    ) -> Result<(Self, Vec<SettingsWarning>), SettingsError> {
        let environment = environment.filter(|(name, value)| !is_service_link(name, value)).into_map();
        let image = ImageSettings::read(&environment, Path::new("/"))?;
        let file = file.or(image.file.as_deref());
        let (from_file, no_settings) = file.map(read_file).transpose()?.unwrap_or_default();
        let former_data_dir = image
            .data_dir
            .and_then(|dir| FormerDataDir::new(dir, file.map(|file| (file, &from_file)), &environment, overrides));
        let mut unread = kafka_images::unread_options(&environment);
        let ours = environment.iter().filter_map(|(name, value)| Some((environment_key(name)?, value.clone())));
        let mut pairs: Vec<_> =
            image.defaults.into_iter().chain(from_file).chain(image.variables).chain(ours).collect();
        for pair in overrides {
            let not_a_pair = || SettingsError::NotAPair(secrets::leading_key(pair).map(str::to_owned));
            let (key, value) = pair.split_once('=').ok_or_else(not_a_pair)?;
            pairs.push((key.trim().to_owned(), value.to_owned()));
        }
        let values = pairs.into_iter().into_map();
        let zookeeper = ZooKeeperSettings::find(&values, image.zookeeper_variable, image.is_image);
        let (mut settings, mut warnings) = Self::from_values(values, &environment)?;
        settings.zookeeper = zookeeper;
        settings.former_data_dir = former_data_dir;
        unread.retain(|key| settings.set(key).is_none());
        warnings.extend((!unread.is_empty()).then_some(SettingsWarning::UnreadJavaOptions(unread)));
        warnings.extend(image.warning.into_iter().chain(image.backslashes).chain(no_settings));
        Ok((settings, warnings))
    }

    fn from_values(
        values: BTreeMap<String, String>,
        environment: &BTreeMap<String, String>,
    ) -> Result<(Self, Vec<SettingsWarning>), SettingsError> {
        let mut settings = Self { providers: Providers::new(&values, environment), ..Self::default() };
        let mut warnings = Vec::new();
        let mut inapplicable = Vec::new();
        let mut of_plugin = BTreeMap::new();
        let mut without_effect: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for (key, value) in values {
            match definition_of(&key) {
                Some(definition) => {
                    let Some(value) = settings.resolve(&key, definition, value)? else {
                        without_effect.entry("their config provider gives no value").or_default().push(key);
                        continue;
                    };
                    if key.contains(|letter: char| letter.is_ascii_uppercase()) {
                        warnings.push(SettingsWarning::Capitals(key.clone()));
                    }
                    let allowed = definition.kind;
                    let value = definition.check(&value).map_err(|error| SettingsError::Invalid {
                        error: ConfigError { key: key.clone(), ..error },
                        allowed,
                    })?;
                    if let Effect::None(why) = definition.effect {
                        without_effect.entry(why).or_default().push(key.clone());
                    }
                    settings.values.insert(key, value.to_owned());
                }
                // Brokers that this node starts need them too.
                None if providers::is_about_a_provider(&key) => drop(settings.values.insert(key, value)),
                None if key.starts_with(plugin::PREFIX) => drop(of_plugin.insert(key, value)),
                None if is_inapplicable(&key) => inapplicable.push(key),
                None => warnings.push(SettingsWarning::Unknown { nearest: nearest(&key), key }),
            }
        }
        plugin::adopt(&mut settings, &mut of_plugin)?;
        inapplicable.extend(of_plugin.into_keys());
        inapplicable.sort_unstable();
        settings.name_node_in_both_ways();
        settings.values.extend(serverless::derived(&settings));
        settings.derive_min_insync_replicas();
        warnings.extend(settings.correct_consumer_intervals());
        for prefix in settings.values.keys().filter_map(|key| key.strip_suffix("ssl.keystore.location")) {
            let is_set = |key: &str| settings.set(&format!("{prefix}{key}")).is_some_and(|value| !value.is_empty());
            if is_set("ssl.keystore.location") && is_set("ssl.key.location") && is_set("ssl.certificate.location") {
                let why = "the files of ssl.key.location and ssl.certificate.location are used instead";
                without_effect.entry(why).or_default().push(format!("{prefix}ssl.keystore.location"));
            }
        }
        let without_effect = without_effect.into_iter();
        warnings.extend(without_effect.map(|(why, keys)| SettingsWarning::WithoutEffect { keys, why: why.to_owned() }));
        if !inapplicable.is_empty() {
            warnings.push(SettingsWarning::Inapplicable(inapplicable));
        }
        Ok((settings, warnings))
    }

    /// The value of `key` with its references to config providers resolved. `None` for a store's password that has no
    /// value: PEM files need none, and a store that needs it stops the start by itself.
    fn resolve(&mut self, key: &str, definition: &Definition, value: String) -> Result<Option<String>, SettingsError> {
        if definition.effect != Effect::Acts {
            return Ok(Some(value));
        }
        if providers::admits_clients(definition) && self.providers.leaves_placeholder(&value) {
            return Err(SettingsError::Placeholder { key: key.to_owned() });
        }
        let is_followed = providers::is_followed(definition);
        let resolved = match self.providers.resolve(&value) {
            Ok(_) if is_followed => return Ok(Some(value)),
            Ok(resolved) => resolved,
            Err(_) if is_followed && definition.name.ends_with(".password") => return Ok(None),
            Err(error) => return Err(SettingsError::Reference { key: key.to_owned(), error }),
        };
        if definition.is_sensitive() && resolved != value {
            self.references.insert(key.to_owned(), value);
        }
        Ok(Some(resolved))
    }

    /// Gives `key` a value that other settings imply, unless it has one.
    pub(super) fn derive(&mut self, key: Key<Text>, value: String) -> Result<(), SettingsError> {
        let definition = key.definition();
        if self.set(&key).is_none_or(str::is_empty)
            && let Some(value) = self.resolve(&key, definition, value)?
        {
            let invalid = |error| SettingsError::Invalid { error, allowed: definition.kind };
            self.values.insert(key.to_string(), definition.check(&value).map_err(invalid)?.to_owned());
        }
        Ok(())
    }

    /// Sets `node.id` and `broker.id` from each other, as in Kafka.
    fn name_node_in_both_ways(&mut self) {
        for (set, other) in [("node.id", "broker.id"), ("broker.id", "node.id")] {
            if let Some(id) = self.values.get(set).filter(|id| !id.starts_with('-')).cloned() {
                self.values.entry(other.to_owned()).or_insert(id);
            }
        }
    }

    /// Sets `min.insync.replicas` to 2 if it is unset and topics get several replicas by default: at least three by
    /// `default.replication.factor`, or, if that is unset too, in a cluster of several nodes.
    fn derive_min_insync_replicas(&mut self) {
        let several = |key| self.set(key).is_some_and(|nodes| nodes.contains(','));
        let replicated = match self.set("default.replication.factor") {
            Some(_) => self.number(key!("default.replication.factor")) >= 3,
            // With a lower floor, serverless mode sets the factor.
            None if self.flag(serverless::ENABLE) => true,
            None => several("controller.quorum.voters") || several("controller.quorum.bootstrap.servers"),
        };
        if replicated && self.set("min.insync.replicas").is_none() {
            self.values.insert("min.insync.replicas".to_owned(), "2".to_owned());
            self.derives_min_insync_replicas = true;
        }
    }

    fn correct_consumer_intervals(&mut self) -> Option<SettingsWarning> {
        let corrections = consumer_intervals::corrections(self);
        self.values.extend(corrections.iter().map(|(key, value)| (key.clone(), value.to_string())));
        (!corrections.is_empty()).then_some(SettingsWarning::Corrected(corrections))
    }

    /// Whether `min.insync.replicas` was derived from other settings.
    pub fn derives_min_insync_replicas(&self) -> bool {
        self.derives_min_insync_replicas
    }

    /// Where the image would once have kept this node's data; `None` outside of the image.
    pub fn former_data_dir(&self) -> Option<&FormerDataDir> {
        self.former_data_dir.as_ref()
    }

    /// What the settings say of a cluster with ZooKeeper, if they name one and no controller.
    pub fn zookeeper(&self) -> Option<&ZooKeeperSettings> {
        self.zookeeper.as_ref()
    }

    /// Every key that was set.
    pub fn keys(&self) -> impl Iterator<Item = &str> {
        self.values.keys().map(String::as_str)
    }

    /// The key's value, if it was set.
    pub fn set(&self, key: &str) -> Option<&str> {
        self.values.get(key).map(String::as_str)
    }

    /// The key's value for another node: a secret that came from a config provider stays a reference.
    pub fn passed_on(&self, key: &str) -> Option<&str> {
        self.references.get(key).map(String::as_str).or_else(|| self.set(key))
    }

    /// The config providers that `config.providers` lists.
    pub fn providers(&self) -> &Providers {
        &self.providers
    }

    /// The value or the default of a key whose name is computed, such as one with a listener's prefix. `None` if it has
    /// neither, or if there is no such key.
    pub fn value(&self, name: &str) -> Option<&str> {
        self.set(name).or_else(|| definition_of(name)?.default)
    }

    /// The key's value or its default; empty if it has neither.
    pub fn text(&self, key: Key<Text>) -> &str {
        key.text(self.set(&key))
    }

    /// The key's value or its default.
    pub fn get<T: Number>(&self, key: Key<T>) -> T {
        key.number(self.set(&key))
    }

    /// [`Self::get`] for the widest type.
    pub fn number(&self, key: Key<i64>) -> i64 {
        self.get(key)
    }

    /// The key's value or its default.
    pub fn flag(&self, key: Key<bool>) -> bool {
        key.flag(self.set(&key))
    }
}

/// The definition of a key, with or without a listener's prefix.
pub fn definition_of(key: &str) -> Option<&'static Definition> {
    broker_key(key).or_else(|| listener_key(key))
}

/// The definition behind `listener.name.<listener>.<key>` (KIP-103).
pub fn listener_key(key: &str) -> Option<&'static Definition> {
    let (_, key) = key.strip_prefix("listener.name.")?.split_once('.')?;
    let is_of_sasl = |key: &Definition| key.name.starts_with("sasl.") || key.name == "connections.max.reauth.ms";
    // A mechanism may stand between, as in `listener.name.external.plain.sasl.jaas.config`.
    let of_mechanism = || broker_key(key.split_once('.')?.1).filter(|key| is_of_sasl(key));
    let definition = broker_key(key).or_else(of_mechanism)?;
    let is_of_node =
        ["sasl.mechanism.", "sasl.scram.", "sasl.server.max."].iter().any(|it| definition.name.starts_with(it));
    (definition.name.starts_with("ssl.")
        || (is_of_sasl(definition) && !is_of_node)
        || LISTENER_LIMIT_KEYS.contains(&definition.name)
        || definition.effect != Effect::Acts)
        .then_some(definition)
}

/// Keys and values of a file, and a warning if some of its lines are no settings.
pub(super) type FileSettings = (Vec<(String, String)>, Option<SettingsWarning>);

pub(super) fn read_file(path: &Path) -> Result<FileSettings, SettingsError> {
    let shown = || path.display().to_string();
    let bytes = std::fs::read(path).map_err(|source| SettingsError::Unreadable { path: shown(), source })?;
    let found = properties::parse(&bytes).map_err(|source| SettingsError::Malformed { path: shown(), source })?;
    let (mut pairs, mut lines) = (Vec::new(), Vec::new());
    for property in found {
        let definition = definition_of(&property.key);
        let is_setting = definition.is_some() || secrets::is_meant_as_setting(&property);
        let Property { line, key, value, .. } = property;
        match (value, definition.map(|definition| definition.effect)) {
            _ if !is_setting => lines.push(line),
            (Some(value), _) => pairs.push((key, value)),
            (None, Some(Effect::Acts)) => return Err(SettingsError::Encoding { path: shown(), line, key }),
            // The key has no effect, so its value does not matter.
            (None, Some(Effect::None(_))) => {}
            // An unknown key causes a warning, whatever its value is.
            (None, None) => pairs.push((key, String::new())),
        }
    }
    Ok((pairs, (!lines.is_empty()).then(|| SettingsWarning::NoSettings { path: shown(), lines })))
}

/// The variables with our prefix that are no settings: the log's filter, those of the other commands and of tests, and the
/// file of an image's defaults.
const OTHER_VARIABLES: [&str; 9] = [
    "WEIR_LOG",
    "WEIR_BOOTSTRAP",
    weir_storage::hold_point::VARIABLE,
    "WEIR_CONTEXTS_FILE",
    "WEIR_CONTEXT",
    "WEIR_USER",
    "WEIR_PASSWORD",
    "WEIR_REGISTRY",
    kafka_images::DEFAULTS_VARIABLE,
];

/// The key that a variable sets: `log.dirs` for `WEIR_LOG_DIRS`.
fn environment_key(name: &str) -> Option<String> {
    name.strip_prefix(ENVIRONMENT_PREFIX).filter(|_| !OTHER_VARIABLES.contains(&name)).map(key_of_variable)
}

/// Translates a variable's name without its prefix: `A_B` is `a.b`; two underscores stand for one in the key, three for
/// a hyphen.
pub(super) fn key_of_variable(name: &str) -> String {
    name.to_ascii_lowercase().replace("___", "-").replace("__", "\0").replace('_', ".").replace('\0', "_")
}

/// Whether Kubernetes made the variable for a service, which may be called `weir` or `kafka`: `WEIR_PORT=tcp://10.0.0.1:9092`,
/// `WEIR_SERVICE_HOST` and others.
fn is_service_link(name: &str, value: &str) -> bool {
    let has_number = name.split_once("_PORT_").is_some_and(|(_, port)| port.starts_with(|c: char| c.is_ascii_digit()));
    has_number
        || ["_SERVICE_HOST", "_SERVICE_PORT"].iter().any(|part| name.contains(part))
        || (name.ends_with("_PORT") && value.contains("://"))
}

/// The environment variable that sets `key`.
pub fn environment_variable(key: &str) -> String {
    let name = key.replace('_', "__").replace('.', "_").replace('-', "___").to_ascii_uppercase();
    format!("{ENVIRONMENT_PREFIX}{name}")
}

/// The known key that is most similar to `key`, if it is similar enough.
pub fn nearest(key: &str) -> Option<&'static str> {
    BROKER_KEYS
        .iter()
        .map(|known| (strsim::levenshtein(key, known.name), known.name))
        .filter(|&(distance, _)| distance <= key.len() / 4 + 1)
        .min()
        .map(|(_, name)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn load(
        environment: &[(&str, &str)],
        overrides: &[&str],
    ) -> Result<(Settings, Vec<SettingsWarning>), SettingsError> {
        let environment = environment.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned()));
        let overrides: Vec<_> = overrides.iter().map(|s| (*s).to_owned()).collect();
        Settings::load(None, environment, &overrides)
    }

    #[test]
    fn the_command_line_wins_over_the_environment() {
        let (settings, warnings) =
            load(&[("WEIR_NUM_PARTITIONS", "3"), ("WEIR_NODE_ID", "7"), ("PATH", "/")], &["num.partitions=5"]).unwrap();
        assert_eq!((settings.number(key!("num.partitions")), settings.number(key!("node.id"))), (5, 7));
        assert_eq!(warnings, []);
    }

    #[test]
    fn two_replicas_must_have_a_record_where_topics_get_three() {
        let required = |overrides: &[&str]| load(&[], overrides).unwrap().0.number(key!("min.insync.replicas"));
        let voters = "controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093";
        assert_eq!(required(&[]), 1);
        assert_eq!(required(&["default.replication.factor=3"]), 2);
        assert_eq!(required(&[voters]), 2);
        assert_eq!(required(&["controller.quorum.voters=1@a:9093"]), 1);
        assert_eq!(required(&[voters, "default.replication.factor=1"]), 1);
        assert_eq!(required(&[voters, "min.insync.replicas=1"]), 1);
    }

    #[test]
    fn an_unknown_key_names_its_nearest() {
        let (_, warnings) = load(&[], &["log.retenton.ms=1"]).unwrap();
        assert_eq!(
            warnings[0].to_string(),
            "unknown configuration key log.retenton.ms is ignored; did you mean log.retention.ms?"
        );
    }

    #[test]
    fn a_slip_of_the_pen_in_a_family_of_many_keys_is_not_taken_for_a_foreign_key() {
        let (_, warnings) = load(&[], &["log.cleaner.enabel=true"]).unwrap();
        let nearest = Some("log.cleaner.enable");
        assert_eq!(warnings, [SettingsWarning::Unknown { key: "log.cleaner.enabel".into(), nearest }]);
    }

    #[test]
    fn a_listener_may_have_the_name_of_a_protocol_that_kubernetes_names_too() {
        assert!(is_service_link("WEIR_PORT_9092_TCP_ADDR", "10.0.0.1"));
        assert!(!is_service_link("WEIR_LISTENER_NAME_TCP_SSL_CLIENT_AUTH", "required"));
    }

    #[test]
    fn a_wrong_value_names_key_value_and_range() {
        let error = load(&[], &["num.partitions=0"]).unwrap_err();
        assert_eq!(
            error.to_string(),
            "Invalid value 0 for configuration num.partitions: Value must be at least 1 (allowed: 1 or more)"
        );
    }

    #[test]
    fn a_reference_to_a_provider_without_a_known_class_is_refused_where_it_counts() {
        let reference = "log.dirs=${env:DATA}/kafka";
        let error = load(&[], &["config.providers=file,env", reference]).unwrap_err().to_string();
        assert!(error.starts_with("log.dirs refers to the config provider env"), "{error}");
        assert!(error.ends_with("the environment variable WEIR_LOG_DIRS"), "{error}");
        // As in Kafka, a value refers to nothing unless there is a provider of that name.
        load(&[], &[reference]).unwrap();
        load(&[], &["config.providers=env", "ssl.keystore.password=${env:PASSWORD}"]).unwrap();
        let key = "listener.name.my-own_one.ssl.keystore.key";
        assert_eq!(environment_key(&environment_variable(key)).as_deref(), Some(key));
    }

    #[test]
    fn a_provider_gives_the_value_before_it_is_checked_and_a_secret_is_passed_on_as_its_reference() {
        let overrides = [
            "config.providers=env",
            "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
            "num.partitions=${env:N}",
            "sasl.jaas.config=a ${env:N};",
        ];
        let (settings, warnings) = load(&[("N", "7")], &overrides).unwrap();
        assert_eq!((settings.number(key!("num.partitions")), settings.text(key!("sasl.jaas.config"))), (7, "a 7;"));
        assert_eq!((settings.passed_on("sasl.jaas.config"), warnings), (Some("a ${env:N};"), Vec::new()));
        assert!(load(&[], &overrides).unwrap_err().to_string().contains("the variable N is not set"));
    }

    #[test]
    fn a_key_store_that_two_files_replace_is_warned_of() {
        let lines = ["ssl.keystore.location=node.pem", "ssl.key.location=tls.key", "ssl.certificate.location=tls.crt"];
        let (_, warnings) = load(&[], &lines).unwrap();
        assert!(warnings[0].to_string().ends_with("are used instead: ssl.keystore.location"), "{warnings:?}");
        assert!(load(&[], &lines[..2]).unwrap().1.is_empty(), "the store still gives the chain");
    }

    #[test]
    fn a_listener_in_capitals_is_warned_of() {
        let (_, warnings) = load(&[], &["listener.name.EXT.ssl.client.auth=required"]).unwrap();
        assert!(warnings[0].to_string().ends_with("write listener.name.ext.ssl.client.auth"), "{warnings:?}");
    }

    #[test]
    fn a_file_is_read_with_what_is_set_over_it() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), b"config.providers=env\nlog.dirs=${env:DATA}\nlog.drs=/Gr\xf6\xdfe\n").unwrap();
        let environment = [("WEIR_LOG_DIRS".to_owned(), "/data".to_owned())].into_iter();
        let (settings, warnings) = Settings::load(Some(file.path()), environment, &[]).unwrap();
        assert_eq!(settings.text(key!("log.dirs")), "/data");
        let unknown = SettingsWarning::Unknown { key: "log.drs".into(), nearest: Some("log.dirs") };
        assert!(warnings.contains(&unknown), "its value is in an older encoding: {warnings:?}");
    }

    #[test]
    fn keys_that_do_not_apply_are_named_once_with_the_reason() {
        let key = "transaction.two.phase.commit.enable";
        let file = ["zookeeper.connect=a:1", &format!("{key}=true"), &format!("{key}=false")];
        let (settings, warnings) = load(&[], &file).unwrap();
        let warnings: Vec<_> = warnings.iter().map(ToString::to_string).collect();
        assert_eq!(
            warnings,
            [
                "these configuration keys have no effect, because two-phase commit is not built: transaction.two.phase.commit.enable",
                "these configuration keys of Kafka's do not apply to Weir and are ignored: zookeeper.connect",
            ]
        );
        assert_eq!(settings.set(key), Some("false"));
    }

    #[test]
    fn a_key_that_may_hold_a_secret_is_not_shown() {
        for pair in ["password.encoder.secret c2VjcmV0==", "an unknown one c2VjcmV0=="] {
            let (_, warnings) = load(&[], &[pair]).unwrap();
            let warnings: Vec<_> = warnings.iter().map(ToString::to_string).collect();
            assert!(!warnings.is_empty() && !warnings.concat().contains("c2VjcmV0"), "{warnings:?}");
        }
    }

    #[test]
    fn a_node_that_is_named_by_one_key_is_named_by_both() {
        let id = |pair: &str, key: &str| load(&[], &[pair]).unwrap().0.set(key).map(str::to_owned);
        assert_eq!(id("node.id=4", "broker.id").as_deref(), Some("4"));
        assert_eq!(id("broker.id=4", "node.id").as_deref(), Some("4"));
        assert_eq!(id("broker.id=-1", "node.id"), None);
    }

    #[test]
    fn a_listener_can_have_its_own_tls_keys() {
        let (settings, warnings) = load(&[], &["listener.name.external.ssl.client.auth=required"]).unwrap();
        assert_eq!(settings.set("listener.name.external.ssl.client.auth"), Some("required"));
        assert_eq!(warnings, []);
    }
}
