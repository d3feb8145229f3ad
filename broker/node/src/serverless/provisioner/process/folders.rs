//! The folders of added processes, which hold records and so must lie in a volume of the node.
//!
//! | place | gets new brokers |
//! |---|---|
//! | `serverless.process.dir` | if it is set; no other place counts then |
//! | `<directory of the metadata>-brokers` | if it is in the volume of a log directory or is a volume, and can be written |
//! | `<first log directory>/added-brokers` | otherwise, as where that directory is a mount point |
//!
//! A broker that has a folder keeps it, in whichever place it lies. The folder of a removed broker is renamed to
//! `<node id>.<random>-stray` if it has logs that the metadata may have forgotten.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use rustix::fs::{Access, access};
use weir_config::kafka_images::DEFAULTS_VARIABLE;
use weir_config::{BrokerConfig, ConfigError};
use weir_private::troubles::{Facts, Severity, Trouble};
use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;
use weir_storage::identity::META_PROPERTIES_FILE;

/// The log directory in a broker's folder.
pub(super) const DATA: &str = "data";

const DIR: &str = "serverless.process.dir";
/// The place in a log directory. No partition has such a name.
const INSIDE: &str = "added-brokers";
/// The end of the name of a folder that was set aside: a log's, or a whole broker's.
const STRAY: &str = "-stray";
/// The most folders beside the node's in which a missing one is looked for.
const MAX_NEIGHBOURS: usize = 256;

/// The places of a cluster's added processes. Each ends with the cluster's id.
#[derive(Debug)]
pub(super) struct Folders {
    /// The place of new brokers.
    home: PathBuf,
    /// The other places.
    others: Vec<PathBuf>,
    /// The one of them that lies outside the node's volumes.
    outside: Option<PathBuf>,
    /// The folder around the directory of the metadata.
    around: PathBuf,
}

impl Folders {
    pub(super) fn new(config: &BrokerConfig, cluster_id: &str) -> Result<Self, ConfigError> {
        let mounts = Mounts::parse(&weir_os::kernel_table(weir_os::KernelTable::Mounts));
        Self::among(config, cluster_id, &mounts, std::env::var_os(DEFAULTS_VARIABLE).is_some())
    }

    fn among(config: &BrokerConfig, cluster_id: &str, mounts: &Mounts, is_in_image: bool) -> Result<Self, ConfigError> {
        // The id is an operator's text.
        let name = cluster_id.replace(|letter: char| !letter.is_alphanumeric() && letter != '-', "_");
        let (own, log_dirs) = (resolved(&config.metadata_log_dir), config.log_dirs.iter().map(|dir| resolved(dir)));
        let log_dirs: Vec<_> = log_dirs.collect();
        let around = own.parent().unwrap_or(&own).to_owned();
        let is_in_volume = |place: &Path| log_dirs.iter().any(|dir| mounts.around(dir) == mounts.around(place));
        if let Some(value) = config.settings.set(DIR) {
            let dir = resolved(value.as_ref());
            if is_in_image && mounts.around(&dir) == Path::new("/") && !is_in_volume(&dir) {
                let reason = format!(
                    "{} is in no volume, so the records of added brokers would be lost with this container: mount one \
                     there, or remove the key",
                    dir.display()
                );
                return Err(ConfigError { key: DIR.to_owned(), value: value.to_owned(), reason });
            }
            return Ok(Self { home: dir.join(name), others: Vec::new(), outside: None, around });
        }
        let mut beside = own.clone().into_os_string();
        beside.push("-brokers");
        let beside = resolved(beside.as_ref());
        let is_kept = is_in_volume(&beside) || mounts.around(&beside) == beside;
        let is_usable = is_kept && access(if beside.exists() { &beside } else { &around }, Access::WRITE_OK).is_ok();
        let beside = beside.join(&name);
        let outside = (!is_kept).then(|| beside.clone());
        let mut others: Vec<_> = log_dirs.iter().map(|dir| dir.join(INSIDE).join(&name)).collect();
        others.insert(if is_usable { 0 } else { others.len() }, beside);
        Ok(Self { home: others.remove(0), others, outside, around })
    }

    /// The place of new brokers.
    pub(super) fn home(&self) -> &Path {
        &self.home
    }

    fn places(&self) -> impl Iterator<Item = &PathBuf> {
        std::iter::once(&self.home).chain(&self.others)
    }

    /// The folder of a broker: the one with its data, or else one that exists, or else a new one.
    pub(super) fn of(&self, broker: BrokerId) -> PathBuf {
        let name = broker.to_string();
        let folders = || self.places().map(|place| place.join(&name));
        let found = folders().find(|folder| has_data(folder)).or_else(|| folders().find(|folder| folder.exists()));
        found.unwrap_or_else(|| self.home.join(name))
    }

    /// The brokers that have a folder.
    pub(super) fn brokers(&self) -> io::Result<BTreeSet<BrokerId>> {
        let found = self.places().map(|place| brokers_in(place)).collect::<io::Result<Vec<_>>>()?;
        Ok(found.into_iter().flatten().into_set())
    }

    /// The folders that were set aside.
    pub(super) fn strays(&self) -> impl Iterator<Item = PathBuf> {
        let entries = self.places().filter_map(|place| fs::read_dir(place).ok()).flatten().flatten();
        entries.filter(|entry| entry.file_name().to_string_lossy().ends_with(STRAY)).map(|entry| entry.path())
    }

    /// Fails unless the broker has a log directory that was used before. Creates nothing, so that a plain `mv` mends it.
    pub(super) fn check_data(&self, broker: BrokerId) -> Result<(), String> {
        let folder = self.of(broker);
        if has_data(&folder) {
            return Ok(());
        }
        let remedy = match self.left_behind(broker) {
            Some(found) => {
                let (found, home, folder) = (found.display(), self.home.display(), folder.display());
                format!("they seem to be in {found}: run `mkdir -p '{home}' && mv -T '{found}' '{folder}'`")
            }
            None => format!("put that folder back, mount its volume, or correct {DIR}"),
        };
        Err(format!("it has replicas, and their folder {} is missing or empty; {remedy}", folder.join(DATA).display()))
    }

    /// The broker's folder in a place beside the node's directory, as after that directory was renamed.
    fn left_behind(&self, broker: BrokerId) -> Option<PathBuf> {
        let below = Path::new(self.home.file_name()?).join(broker.to_string());
        let neighbours = fs::read_dir(&self.around).ok()?.flatten().take(MAX_NEIGHBOURS);
        neighbours.map(|entry| entry.path().join(&below)).find(|folder| has_data(folder))
    }

    /// The warning about brokers whose folders are outside the node's volumes.
    pub(super) fn warning(&self) -> Option<Trouble> {
        let outside = self.outside.as_ref().filter(|place| brokers_in(place).is_ok_and(|found| !found.is_empty()))?;
        Some(Trouble {
            facts: Facts::default(),
            severity: Severity::Note,
            what: format!("added brokers keep records in {}, outside the volumes of log.dirs", outside.display()),
            effect: "A new container, or a copy of those volumes, lacks these records.".to_owned(),
            next: format!("stop this node, move the folders in it to {}, and start the node", self.home.display()),
        })
    }
}

/// Whether the folder of a retired broker has a log that was not deleted at the metadata's word. A broker that was in
/// service has set such logs aside, and was about to delete all others.
pub(super) fn has_unknown_logs(folder: &Path, was_in_service: bool) -> io::Result<bool> {
    let entries = match fs::read_dir(folder.join(DATA)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        entries => entries?.collect::<io::Result<Vec<_>>>()?,
    };
    let is_replica = |name: &str| {
        let parts = name.rsplit_once('-');
        parts.is_some_and(|(topic, index)| topic != "__cluster_metadata" && index.parse::<u32>().is_ok())
    };
    let is_unknown = |name: &str| name.ends_with(STRAY) || (!was_in_service && is_replica(name));
    Ok(entries.iter().any(|entry| is_unknown(&entry.file_name().to_string_lossy())))
}

/// Gives a broker's folder a name that no broker has.
pub(super) fn set_aside(folder: &Path) -> io::Result<()> {
    fs::rename(folder, folder.with_extension(format!("{}{STRAY}", uuid::Uuid::new_v4().simple())))
}

fn has_data(folder: &Path) -> bool {
    folder.join(DATA).join(META_PROPERTIES_FILE).exists()
}

fn brokers_in(place: &Path) -> io::Result<Vec<BrokerId>> {
    let entries = match fs::read_dir(place) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?.collect::<io::Result<Vec<_>>>()?,
    };
    let broker = |entry: &fs::DirEntry| entry.file_name().to_str()?.parse().ok().map(BrokerId);
    Ok(entries.iter().filter_map(broker).collect())
}

/// The absolute path without symbolic links, also of a folder that is yet to be made.
fn resolved(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let resolve = |known: &Path| {
        let mut found = known.canonicalize().ok()?;
        found.extend(path.strip_prefix(known).ok()?);
        Some(found)
    };
    path.ancestors().find_map(resolve).unwrap_or_else(|| path.clone())
}

/// The mount points of this process. Device numbers would not tell a bind mount from the file system around it.
struct Mounts(Vec<PathBuf>);

impl Mounts {
    /// Reads `/proc/self/mountinfo`, whose lines are like `36 35 98:0 /source /mount/point rw - ext4 /dev/sda1 rw`.
    fn parse(text: &str) -> Self {
        const ESCAPES: [(&str, &str); 4] = [(r"\040", " "), (r"\011", "\t"), (r"\012", "\n"), (r"\134", r"\")];
        let unescaped = |point: &str| ESCAPES.iter().fold(point.to_owned(), |text, (from, to)| text.replace(from, to));
        Self(text.lines().filter_map(|line| line.split(' ').nth(4)).map(|point| unescaped(point).into()).collect())
    }

    /// The mount point below which a resolved path lies.
    fn around<'a>(&self, path: &'a Path) -> &'a Path {
        path.ancestors().find(|folder| self.0.iter().any(|point| point == folder)).unwrap_or(Path::new("/"))
    }
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;
    use weir_config::Settings;

    use super::*;

    const BROKER: BrokerId = BrokerId(5000);

    /// A file system in which `@` stands for a new folder.
    struct Machine(TempDir);

    impl Machine {
        fn new() -> Self {
            Self(TempDir::new().unwrap())
        }

        fn text(&self, text: &str) -> String {
            text.replace('@', self.0.path().canonicalize().unwrap().to_str().unwrap())
        }

        fn path(&self, text: &str) -> PathBuf {
            self.text(text).into()
        }

        fn folders(&self, pairs: &[&str], volumes: &[&str]) -> Result<Folders, ConfigError> {
            let pairs: Vec<_> = pairs.iter().map(|pair| self.text(pair)).collect();
            let config = BrokerConfig::new(Settings::load(None, std::iter::empty(), &pairs).unwrap().0).unwrap();
            let line = |point: &&str| format!("2 1 8:1 /x {} rw - ext4 /dev/sda1 rw\n", self.text(point));
            let mounts = Mounts::parse(&["/"].iter().chain(volumes).map(line).collect::<String>());
            Folders::among(&config, "c", &mounts, true)
        }

        fn make_data(&self, folder: &str) {
            let data = self.path(folder).join(DATA);
            fs::create_dir_all(&data).unwrap();
            fs::write(data.join(META_PROPERTIES_FILE), "").unwrap();
        }
    }

    #[test]
    fn new_brokers_lie_in_a_volume_of_the_log_directories() {
        let machine = Machine::new();
        ["@/v/data", "@/a", "@/b"].iter().for_each(|dir| fs::create_dir_all(machine.path(dir)).unwrap());
        std::os::unix::fs::symlink(machine.path("@/a"), machine.path("@/link")).unwrap();
        let cases: [(&[&str], &[&str], &str); 9] = [
            (&["log.dirs=@/a"], &[], "@/a-brokers"),
            (&["log.dirs=@/v/data"], &["@/v"], "@/v/data-brokers"),
            (&["log.dirs=@/a"], &["@/a"], "@/a/added-brokers"),
            (&["log.dirs=@/link/"], &["@/a"], "@/a/added-brokers"),
            (&["log.dirs=@/v/data"], &["@/v", "@/v/data"], "@/v/data/added-brokers"),
            (&["log.dirs=@/a,@/b"], &["@/a", "@/b"], "@/a/added-brokers"),
            (&["log.dirs=@/a", "metadata.log.dir=@/v/data"], &["@/a", "@/v"], "@/a/added-brokers"),
            (&["log.dirs=@/a"], &["@/a", "@/a-brokers"], "@/a-brokers"),
            (&["log.dirs=@/a b"], &[r"@/a\040b"], "@/a b/added-brokers"),
        ];
        for (pairs, volumes, place) in cases {
            let folder = machine.folders(pairs, volumes).unwrap().of(BROKER);
            assert_eq!(folder, machine.path(place).join("c/5000"), "{pairs:?} {volumes:?}");
        }
    }

    #[test]
    fn a_folder_of_the_operator_is_refused_if_it_would_go_with_the_container() {
        let machine = Machine::new();
        let pairs = ["log.dirs=@/a", "serverless.process.dir=@/b"];
        let refusal = machine.folders(&pairs, &["@/a"]).unwrap_err().to_string();
        assert!(refusal.contains(&machine.text("@/b is in no volume")), "{refusal}");
        assert_eq!(machine.folders(&pairs, &["@/a", "@/b"]).unwrap().home(), machine.path("@/b/c"));
    }

    #[test]
    fn a_broker_outside_the_volume_keeps_its_folder_with_a_warning_until_it_is_moved() {
        let machine = Machine::new();
        machine.make_data("@/a-brokers/c/5000");
        fs::create_dir_all(machine.path("@/a/added-brokers")).unwrap();
        let folders = machine.folders(&["log.dirs=@/a"], &["@/a"]).unwrap();
        assert_eq!(folders.of(BROKER), machine.path("@/a-brokers/c/5000"));
        assert_eq!(folders.of(BrokerId(5001)), machine.path("@/a/added-brokers/c/5001"));
        assert!(folders.warning().unwrap().what.contains(&machine.text("@/a-brokers/c")));

        fs::rename(machine.path("@/a-brokers/c"), folders.home()).unwrap();
        assert_eq!((folders.check_data(BROKER), folders.warning()), (Ok(()), None));
        let without_mount = machine.folders(&["log.dirs=@/a"], &[]).unwrap();
        assert_eq!((without_mount.check_data(BROKER), without_mount.brokers().unwrap()), (Ok(()), [BROKER].into()));
    }

    #[test]
    fn a_missing_or_empty_folder_is_named_and_so_is_the_one_that_was_left_behind() {
        let machine = Machine::new();
        let folders = machine.folders(&["log.dirs=@/new"], &[]).unwrap();
        let says = |words| folders.check_data(BROKER).is_err_and(|error| error.contains(&machine.text(words)));
        assert!(says("@/new-brokers/c/5000/data is missing or empty; put that folder back"));
        machine.make_data("@/old-brokers/c/5000");
        assert!(says("they seem to be in @/old-brokers/c/5000"));
        assert!(!machine.path("@/new-brokers").exists());
        fs::create_dir_all(machine.path("@/new-brokers/c/5000/data")).unwrap();
        assert!(says("is missing or empty"));
    }
}
