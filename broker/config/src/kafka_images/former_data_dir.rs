//! The former data directory of the image.
//!
//! The image kept the data there unless `WEIR_LOG_DIRS` or `-o log.dirs` named another directory. Today a file and the
//! variables of Kafka's images can name one too, so a container may have its data in a directory that its settings no
//! longer lead to.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::Pairs;
use super::variables::{self, Meaning};

/// The directory, for a node that the image would once have started there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FormerDataDir {
    /// The directory's path.
    pub path: PathBuf,
    /// The setting that now names the directory of the data, in words.
    pub setting: String,
}

impl FormerDataDir {
    /// `path` is the image's own `log.dir`. `file` is the configuration file with its settings.
    pub(crate) fn new(
        path: PathBuf,
        file: Option<(&Path, &Pairs)>,
        environment: &BTreeMap<String, String>,
        overrides: &[String],
    ) -> Option<Self> {
        let mut overridden = overrides.iter().filter_map(|pair| pair.split_once('='));
        if environment.contains_key("WEIR_LOG_DIRS") || overridden.any(|(key, _)| key.trim() == "log.dirs") {
            return None;
        }
        let variable = |key: &str| {
            let sets_key = |name: &&String| variables::meaning(name) == Some(Meaning::Key(key.to_owned()));
            environment.keys().find(sets_key).cloned()
        };
        let line = |key: &str| {
            let (path, settings) = file?;
            settings.iter().any(|(set, _)| set == key).then(|| format!("{key} in {}", path.display()))
        };
        // `log.dirs` wins over `log.dir`, and a variable over the file.
        let setting = ["log.dirs", "log.dir"].into_iter().find_map(|key| variable(key).or_else(|| line(key)));
        // Without either, the data follows a mounted volume.
        Some(Self { path, setting: setting.unwrap_or_else(|| "WEIR_LOG_DIRS".to_owned()) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(file: &[&str], variables: &[&str], overrides: &[&str], expected: Option<&str>) {
        let settings: Pairs = file.iter().map(|key| ((*key).to_owned(), "/new".to_owned())).collect();
        let environment = variables.iter().map(|name| ((*name).to_owned(), "/new".to_owned())).collect();
        let overrides: Vec<_> = overrides.iter().map(|pair| (*pair).to_owned()).collect();
        let file = Some((Path::new("/my.properties"), &settings));
        let found = FormerDataDir::new("/old".into(), file, &environment, &overrides);
        assert_eq!(found.map(|found| found.setting).as_deref(), expected);
    }

    #[test]
    fn the_setting_to_change_is_the_one_that_counts() {
        check(&["log.dirs"], &[], &["num.partitions=3"], Some("log.dirs in /my.properties"));
        check(&["log.dir", "log.dirs"], &["KAFKA_LOG_DIR"], &[], Some("log.dirs in /my.properties"));
        check(&["log.dirs"], &["KAFKA_CFG_LOG_DIRS"], &[], Some("KAFKA_CFG_LOG_DIRS"));
        check(&[], &["KAFKA_NODE_ID"], &[], Some("WEIR_LOG_DIRS"));
    }

    #[test]
    fn settings_that_the_first_releases_obeyed_count_as_before() {
        check(&["log.dirs"], &["WEIR_LOG_DIRS"], &[], None);
        check(&["log.dirs"], &[], &["log.dirs=/new"], None);
    }
}
