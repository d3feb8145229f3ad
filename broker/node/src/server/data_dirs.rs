//! A look at the data directories before a start writes to any of them: may this process use them, and does this node's
//! data lie somewhere else?

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{Access, access};
use rustix::io::Errno;
use weir_config::BrokerConfig;
use weir_config::kafka_images::DATA_DIRS;
use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;
use weir_storage::identity::{IdentityError, META_PROPERTIES_FILE, Owner, inspect};

use super::StartError;

/// The data directory of Weir's own image.
const OWN_IMAGE_DIR: &str = "/var/lib/weir/data";

/// The most entries of a folder in which data is looked for.
const MAX_ENTRIES: usize = 256;

/// Refuses directories that this process cannot use, and a start without the data in the image's former
/// directory. Warns of other data of this node beside a new directory: a changed `log.dirs`, or a volume that is
/// mounted one level off.
pub(crate) fn look_at(config: &BrokerConfig) -> Result<(), StartError> {
    let dirs: Vec<PathBuf> =
        config.directories().into_iter().map(|dir| std::path::absolute(&dir).unwrap_or(dir)).collect();
    dirs.iter().try_for_each(|dir| check_access(dir))?;
    if let Some(former) = config.settings.former_data_dir()
        && holds_data(&former.path)
        && !dirs.iter().any(|dir| holds_data(dir))
    {
        let (data, setting) = (former.path.clone(), former.setting.clone());
        return Err(StartError::DataElsewhere { dirs: config.data_dirs(), data, setting });
    }
    let found = data_beside(&dirs, config.node_id);
    if !found.is_empty() {
        let data = found.iter().map(|data| data.display().to_string()).collect::<Vec<_>>().join(",");
        tracing::warn!(
            directories = config.data_dirs(),
            data,
            "a directory of this node is new, and next to it is data with this node.id that no directory in use holds: \
             check log.dirs, and where volumes are mounted"
        );
    }
    Ok(())
}

/// Fails if this process may not write to the directory, or may not create it.
fn check_access(dir: &Path) -> Result<(), StartError> {
    let Some((folder, found)) = dir.ancestors().find_map(|folder| Some((folder, fs::metadata(folder).ok()?))) else {
        return Ok(());
    };
    // `open` says so if a file is in the way.
    let refused = access(folder, Access::READ_OK | Access::WRITE_OK | Access::EXEC_OK).err();
    let Some(refused) = refused.filter(|_| found.is_dir()) else { return Ok(()) };
    let (path, owner, user) = (dir.to_owned(), found.uid(), rustix::process::geteuid().as_raw());
    if refused == Errno::ACCESS && owner != user {
        return Err(StartError::OtherUsers { path, folder: folder.to_owned(), owner, user });
    }
    let source = refused.into();
    Err(StartError::Identity(if folder == dir {
        IdentityError::Unusable { path, doing: "writing to it", source }
    } else {
        IdentityError::Create { path, source }
    }))
}

pub(super) fn holds_data(dir: &Path) -> bool {
    dir.join(META_PROPERTIES_FILE).exists()
}

/// Directories with data of this node that `dirs` leaves out: the folder around a new one, and folders in it and beside
/// it. If all are new, the places where container images keep their data count too.
fn data_beside(dirs: &[PathBuf], node_id: BrokerId) -> BTreeSet<PathBuf> {
    let entries = |folder: &Path| {
        let entries = fs::read_dir(folder).into_iter().flatten().flatten();
        entries.take(MAX_ENTRIES).map(|entry| entry.path()).collect::<Vec<_>>()
    };
    let new: Vec<&PathBuf> = dirs.iter().filter(|dir| !holds_data(dir)).collect();
    let around = new.iter().filter_map(|dir| dir.parent());
    let near = around.flat_map(|parent| std::iter::once(parent.to_owned()).chain(entries(parent)));
    let images = DATA_DIRS.iter().chain([&OWN_IMAGE_DIR]).filter(|_| new.len() == dirs.len()).map(PathBuf::from);
    let candidates = new.iter().flat_map(|dir| entries(dir)).chain(near).chain(images);
    let owner = Owner { node_id, cluster_id: None, boot_id: None };
    let is_left_out =
        |path: &PathBuf| !dirs.contains(path) && holds_data(path) && matches!(inspect(path, &owner), Ok(Some(_)));
    candidates.filter(is_left_out).into_set()
}

#[cfg(test)]
mod tests {
    use weir_config::Settings;
    use weir_config::kafka_images::DEFAULTS_VARIABLE;

    use super::*;

    /// Makes a directory of node 1.
    fn make_data(path: &Path) {
        fs::create_dir_all(path).unwrap();
        fs::write(path.join(META_PROPERTIES_FILE), "version=1\nnode.id=1\ncluster.id=abc\n").unwrap();
    }

    /// The configuration of a node in an image whose own directory is `own`, with a file that names `new`.
    fn in_image(folder: &Path, own: &Path, new: &Path, overrides: &[String]) -> BrokerConfig {
        let file = |name: &str, line: String| {
            let path = folder.join(name);
            fs::write(&path, line).unwrap();
            path
        };
        let defaults = file("image.properties", format!("log.dir={}\n", own.display()));
        let mounted = file("server.properties", format!("log.dirs={}\n", new.display()));
        let environment = [(DEFAULTS_VARIABLE.to_owned(), defaults.display().to_string())];
        let (settings, _) = Settings::load(Some(&mounted), environment.into_iter(), overrides).unwrap();
        BrokerConfig::new(settings).unwrap()
    }

    #[test]
    fn a_file_that_the_first_releases_of_the_image_ignored_leaves_no_data_behind() {
        let folder = tempfile::tempdir().unwrap();
        let [own, new] = ["own", "new"].map(|name| folder.path().join(name));
        let start = |overrides: &[String]| look_at(&in_image(folder.path(), &own, &new, overrides));
        start(&[]).unwrap();
        make_data(&own);
        let said = start(&[]).unwrap_err().to_string();
        let line = format!("log.dirs in {}", folder.path().join("server.properties").display());
        let [own_name, new_name] = [&own, &new].map(|dir| dir.display().to_string());
        assert!([&own_name, &new_name, &line].iter().all(|part| said.contains(*part)), "{said}");
        assert!(!new.exists(), "nothing is written");
        // The image has always obeyed this.
        start(&[format!("log.dirs={new_name}")]).unwrap();
        make_data(&new);
        start(&[]).unwrap();
    }

    #[test]
    fn data_beside_a_new_directory_is_found_wherever_a_mount_or_a_key_has_slipped() {
        for (data, configured) in [("a", "b"), ("a", "a/data"), ("a/data", "a"), ("a/data", "a/date")] {
            let folder = tempfile::tempdir().unwrap();
            let configured = [folder.path().join(configured)];
            assert_eq!(data_beside(&configured, BrokerId(1)), BTreeSet::new());
            make_data(&folder.path().join(data));
            assert_eq!(data_beside(&configured, BrokerId(1)), BTreeSet::from([folder.path().join(data)]));
            assert_eq!(data_beside(&configured, BrokerId(2)), BTreeSet::new(), "it is another node's");
        }
    }

    #[test]
    fn of_several_directories_only_the_new_ones_are_looked_around() {
        let folder = tempfile::tempdir().unwrap();
        let [used, left, new] = ["disk-1/a", "disk-1/b", "disk-2/a"].map(|name| folder.path().join(name));
        make_data(&used);
        make_data(&left);
        let dirs = [used, new];
        assert_eq!(data_beside(&dirs, BrokerId(1)), BTreeSet::new());
        let slipped = folder.path().join("disk-2/a/data");
        make_data(&slipped);
        assert_eq!(data_beside(&dirs, BrokerId(1)), BTreeSet::from([slipped]));
    }

    #[test]
    fn a_directory_that_is_yet_to_be_made_is_accessible_if_its_parent_is() {
        let folder = tempfile::tempdir().unwrap();
        check_access(&folder.path().join("a/b/c")).unwrap();
    }

    #[test]
    fn a_folder_to_which_not_even_root_can_write_is_refused() {
        let refused = check_access(Path::new("/proc/sys/kernel/weir")).unwrap_err().to_string();
        assert!(refused.starts_with("cannot create the log directory /proc/sys/kernel/weir: "), "{refused}");
    }
}
