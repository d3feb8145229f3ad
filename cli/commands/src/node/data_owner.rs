//! The user that a container's broker runs as: the owner of its data.
//!
//! The image starts as root, so that a volume works whoever it belongs to. Before the broker opens anything it becomes
//! the owner of its log directories, by starting itself again. A container that is started as another user stays it, and
//! one that may not change its user stays root.

use std::ffi::OsStr;
use std::io;
use std::os::unix::fs::{MetadataExt, chown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use weir_config::BrokerConfig;
use weir_config::kafka_images::DEFAULTS_VARIABLE;

/// The user of apache/kafka and cp-kafka, who gets directories that belong to nobody but root.
const DEFAULT_OWNER: Owner = Owner { user: 1000, group: 0 };
const ROOT: u32 = 0;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Owner {
    user: u32,
    group: u32,
}

/// Starts this process again as the owner of its data, if root runs it in the image. Returns if there is nothing to
/// change, or the reason why it goes on as root.
pub(crate) fn become_owner(config: &BrokerConfig) -> io::Result<()> {
    if std::env::var_os(DEFAULTS_VARIABLE).is_none() || !rustix::process::geteuid().is_root() {
        return Ok(());
    }
    let directories = config.directories().into_iter().map(std::path::absolute).collect::<io::Result<Vec<_>>>()?;
    let Some(owner) = owner_of(&directories)? else { return Ok(()) };
    // The capabilities are checked before any directory changes its owner: a restricted root could not use it
    // afterwards.
    if !weir_os::may_change_user()? {
        let reason = "the container lacks the capabilities SETUID and SETGID";
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, reason));
    }
    for directory in &directories {
        // Root creates a directory only in a folder of root's. In any other folder, the owner can create it later.
        if existing(directory).metadata()?.uid() == ROOT {
            std::fs::create_dir_all(directory)?;
            if is_empty(directory)? {
                chown(directory, Some(owner.user), Some(owner.group))?;
            }
        }
    }
    let mut words = std::env::args_os();
    let mut again = Command::new(std::env::current_exe()?);
    again.arg0(words.next().unwrap_or_default()).args(words);
    // This returns only if it failed.
    Err(again.uid(owner.user).gid(owner.group).exec())
}

/// The user that owns the first directory that is not root's; `None` if root has data in one.
fn owner_of(directories: &[PathBuf]) -> io::Result<Option<Owner>> {
    for directory in directories {
        // A directory that is not there yet will belong to the owner of the volume that it comes to lie in.
        let existing = existing(directory);
        let found = existing.metadata()?;
        if found.uid() != ROOT {
            return Ok(Some(Owner { user: found.uid(), group: found.gid() }));
        }
        if existing == directory && !is_empty(directory)? {
            return Ok(None);
        }
    }
    Ok(Some(DEFAULT_OWNER))
}

/// The directory, or the folder in which it is to be made.
fn existing(directory: &Path) -> &Path {
    directory.ancestors().find(|path| path.exists()).unwrap_or(directory)
}

/// Whether a directory has nothing but what a new file system has.
fn is_empty(directory: &Path) -> io::Result<bool> {
    let mut names = std::fs::read_dir(directory)?.map(|entry| entry.map(|entry| entry.file_name()));
    names.try_fold(true, |is_empty, name| Ok(is_empty && name? == OsStr::new("lost+found")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_a_new_file_system_has_counts_as_nothing() {
        let directory = tempfile::tempdir().unwrap();
        assert!(is_empty(directory.path()).unwrap());
        std::fs::create_dir(directory.path().join("lost+found")).unwrap();
        assert!(is_empty(directory.path()).unwrap());
        std::fs::create_dir(directory.path().join("orders-0")).unwrap();
        assert!(!is_empty(directory.path()).unwrap());
    }

    #[test]
    fn the_owner_of_the_data_is_found_even_before_there_is_data() {
        let directory = tempfile::tempdir().unwrap();
        let found = directory.path().metadata().unwrap();
        let owner = owner_of(&[directory.path().join("not/yet")]).unwrap();
        let expected = match found.uid() {
            ROOT => DEFAULT_OWNER,
            user => Owner { user, group: found.gid() },
        };
        assert_eq!(owner, Some(expected));
    }
}
