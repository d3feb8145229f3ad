//! Settings in the form of Kafka's container images: `apache/kafka`, `confluentinc/cp-kafka` and `bitnami/kafka`.
//!
//! Weir's image takes their variables, mounted files, secrets and volumes, so that a compose file changes one line. All
//! of it is read only where [`DEFAULTS_VARIABLE`] is set, as in that image. Elsewhere a `KAFKA_*` variable, which people
//! export for Kafka's own scripts, changes nothing.
//!
//! | file | owns |
//! |---|---|
//! | `variables` | the names of variables, and the keys that they set |
//! | `escapes` | backslashes in their values |
//! | `java_options` | the options in `KAFKA_OPTS`, and the keys that they set |
//! | `key_stores` | keys and certificates where the images expect them |
//! | `former_data_dir` | the former data directory of Weir's own image |
//! | `volumes` | the directories at which the images keep their data |

mod escapes;
mod former_data_dir;
mod java_options;
mod key_stores;
mod variables;
mod volumes;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::settings::{FileSettings, SettingsError, SettingsWarning, read_file};
pub(crate) use former_data_dir::FormerDataDir;
use java_options::JavaOptions;
pub use java_options::KAFKA_OPTS;
pub(super) use java_options::unread_options;
use variables::Meaning;
pub use volumes::DATA_DIRS;

/// Names the properties file with the defaults of the container image in which this process runs. They rank below
/// everything that a user sets.
pub const DEFAULTS_VARIABLE: &str = "WEIR_IMAGE_DEFAULTS";

/// Where `apache/kafka` and `bitnami/kafka` expect a mounted `server.properties`.
const MOUNTED_FILES: [&str; 2] = ["/mnt/shared/config/server.properties", "/bitnami/kafka/config/server.properties"];

/// Keys and values, the later ones of which win.
type Pairs = Vec<(String, String)>;

/// The settings of an image and of its container.
#[derive(Debug, Default)]
pub(super) struct ImageSettings {
    /// Whether this process runs in the image.
    pub(super) is_image: bool,
    /// Ranks below every file.
    pub(super) defaults: Pairs,
    /// The image's own `log.dir`, whatever is mounted.
    pub(super) data_dir: Option<PathBuf>,
    /// The configuration file that is mounted, if there is one.
    pub(super) file: Option<PathBuf>,
    /// From variables; ranks above every file.
    pub(super) variables: Pairs,
    /// Names the variables without effect.
    pub(super) warning: Option<SettingsWarning>,
    /// Names the variables whose backslashes are kept.
    pub(super) backslashes: Option<SettingsWarning>,
    /// The variable that names ZooKeeper, if one does.
    pub(super) zookeeper_variable: Option<String>,
}

/// Whether the variable is read where [`DEFAULTS_VARIABLE`] is set.
pub fn is_image_variable(name: &str) -> bool {
    variables::meaning(name).is_some()
}

impl ImageSettings {
    /// Reads them from `environment`, and from files below `root`; there are none outside of an image.
    pub(super) fn read(environment: &BTreeMap<String, String>, root: &Path) -> Result<Self, SettingsError> {
        let Some(defaults) = environment.get(DEFAULTS_VARIABLE).filter(|path| !path.is_empty()) else {
            return Ok(Self::default());
        };
        let (mut defaults, _): FileSettings = read_file(&below(root, defaults))?;
        let data_dir = defaults.iter().find(|(key, _)| key == "log.dir").map(|(_, dir)| PathBuf::from(dir));
        let mut environment = variables::with_files(environment, root)?;
        let mut with_backslashes = Vec::new();
        let mut resolve = |name: &str, value: &mut String| match escapes::resolve(value) {
            Some(resolved) => *value = resolved,
            None => with_backslashes.push(name.to_owned()),
        };
        for (name, value) in &mut environment {
            if matches!(variables::meaning(name), Some(Meaning::Key(_) | Meaning::Keys(_))) {
                resolve(name, value);
            }
        }
        let mounts = std::fs::read_to_string(below(root, "/proc/self/mountinfo")).unwrap_or_default();
        let data = volumes::data_dir(&mounts).map(|data| ("log.dir".to_owned(), data.to_owned()));
        defaults.extend(data);
        let listeners =
            environment.get("KAFKA_ADVERTISED_LISTENERS").and_then(|advertised| on_all_addresses(advertised));
        defaults.extend(listeners.map(|listeners| ("listeners".to_owned(), listeners)));

        let mut variables = key_stores::mounted(root)?;
        let mut without_effect: BTreeMap<&'static str, Vec<String>> = BTreeMap::new();
        // The short name wins over `KAFKA_CFG_*`, as in Bitnami's image.
        let (long, short): (Vec<_>, Vec<_>) =
            environment.iter().partition(|(name, _)| name.starts_with(variables::BITNAMI_PREFIX));
        for (name, value) in long.into_iter().chain(short) {
            match variables::meaning(name) {
                Some(Meaning::Key(key)) if !variables::is_unset(&key, value) => variables.push((key, value.clone())),
                Some(Meaning::Keys(keys)) => {
                    variables.extend(keys.iter().map(|key| ((*key).to_owned(), value.clone())))
                }
                Some(Meaning::Secret(key)) => {
                    let mut secret = variables::content(root, &key_stores::secret(value))?;
                    resolve(name, &mut secret);
                    variables.push((key.to_owned(), secret));
                }
                Some(Meaning::SecretPath(key)) => variables.push((key.to_owned(), key_stores::secret(value))),
                Some(Meaning::JavaOptions) => {
                    let JavaOptions { pairs, ignored } = JavaOptions::read(value);
                    variables.extend(pairs);
                    if !ignored.is_empty() {
                        let options = format!("{} in {name}", ignored.join(" "));
                        without_effect.entry(variables::NO_JAVA).or_default().push(options);
                    }
                }
                Some(Meaning::Nothing(why)) => without_effect.entry(why).or_default().push(name.clone()),
                Some(Meaning::Key(_) | Meaning::Implied) | None => {}
            }
        }
        let warning = (!without_effect.is_empty()).then_some(SettingsWarning::Variables(without_effect));
        let file = MOUNTED_FILES.iter().map(|path| below(root, path)).find(|path| path.is_file());
        let backslashes = (!with_backslashes.is_empty()).then_some(SettingsWarning::Backslashes(with_backslashes));
        let zookeeper_variable = variables::naming_zookeeper(&environment);
        Ok(Self { is_image: true, defaults, data_dir, file, variables, warning, backslashes, zookeeper_variable })
    }
}

/// The listeners that `apache/kafka` and `cp-kafka` derive if only the advertised ones are set: the same ports, on all
/// addresses. An advertised listener without a host sets only the port that clients are told.
fn on_all_addresses(advertised: &str) -> Option<String> {
    let listener = |endpoint: &str| {
        let (name, address) = endpoint.split_once("://")?;
        let (host, port) = address.rsplit_once(':')?;
        (!host.is_empty()).then(|| format!("{}://:{port}", name.trim()))
    };
    Some(advertised.split(',').map(listener).collect::<Option<Vec<_>>>()?.join(","))
}

/// The absolute path `path`, taken below `root`.
fn below(root: &Path, path: &str) -> PathBuf {
    root.join(path.trim_start_matches('/'))
}

#[cfg(test)]
mod tests;
