//! Identity of a log directory: its owner, and the state in which its last process left it.
//!
//! Owns `meta.properties`, `.lock`, `.kafka_cleanshutdown` and `.weir-boot-*`. Opening a directory reads these files
//! and at most the names of others, so it takes milliseconds whatever the directory holds. Never looks into partitions.
//! Invariants: while a [`DirectoryIdentity`] exists, no other process uses the directory; a directory of another
//! cluster, another node, another program or a newer release keeps every byte, and the error says in one sentence what
//! to do. No error advises to delete anything: the data in a directory may be the only copy.

mod boot_id;
mod clean_shutdown;
mod error;
mod lock;
mod meta_properties;
mod origin;
mod ring_key;

use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use uuid::Uuid;
use weir_protocol::ids::{BrokerEpoch, BrokerId};

use crate::absent::if_there;
use crate::shortage::Shortage;

pub(crate) use boot_id::forget as forget_boot_id;
pub use boot_id::{BOOT_ID_FILE, current_boot_id, is_copy};
pub use clean_shutdown::CLEAN_SHUTDOWN_FILE;
pub use error::IdentityError;
pub use lock::LOCK_FILE;
pub(crate) use lock::{SharedLock, SharedLockError};
pub use meta_properties::{
    META_PROPERTIES_FILE, MetaProperties, MetaPropertiesError, format_uuid, parse_uuid, random_uuid,
};
pub use origin::Program;
use origin::Unclaimed;
pub use ring_key::inspect_with_keys;

/// State in which the previous process left a directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LastStop {
    /// The directory is new.
    New,
    /// All logs were flushed and checkpointed (`.kafka_cleanshutdown`). Holds the broker's epoch, if it was known
    /// (KIP-966).
    Clean(Option<BrokerEpoch>),
    /// The process died, but the operating system has run since: the page cache still has what the process wrote.
    SameBoot,
    /// Unflushed data may be lost: the operating system went down, a write or an fsync in this directory failed,
    /// or the directory is a copy that was taken while a process used it.
    Unclean,
}

/// The node that opens a directory.
#[derive(Clone, Debug)]
pub struct Owner {
    /// `node.id`.
    pub node_id: BrokerId,
    /// The id of the cluster, once it is known.
    pub cluster_id: Option<String>,
    /// The boot id of the running operating system, see [`current_boot_id`]; `None` if it has none.
    pub boot_id: Option<String>,
}

/// A directory that this process has locked.
#[derive(Debug)]
pub struct DirectoryIdentity {
    path: PathBuf,
    meta: MetaProperties,
    last_stop: LastStop,
    boot_id: Option<String>,
    _lock: lock::DirectoryLock,
}

impl DirectoryIdentity {
    /// Locks the directory at `path` and checks that it belongs to `owner`. Creates the directory if it does not exist;
    /// a new one gets `new_id` as its directory id.
    pub fn open(path: &Path, owner: &Owner, new_id: Uuid) -> Result<Self, IdentityError> {
        let unusable = |doing| move |source| IdentityError::Unusable { path: path.to_owned(), doing, source };
        inspect(path, owner)?;
        make_durably(path).map_err(|source| IdentityError::Create { path: path.to_owned(), source })?;
        let lock = lock::DirectoryLock::acquire(path).map_err(|error| match error {
            lock::LockError::Held(pid) => IdentityError::Locked { path: path.to_owned(), pid },
            lock::LockError::Io(source) => unusable("locking it")(source),
        })?;
        // Another process may have run before the lock was taken. Writing an older text back could lose its ring key.
        let found = inspect(path, owner)?;
        if let Err(error) = close_to_others(path) {
            tracing::warn!(path = %path.display(), %error, "other users may read this log directory: run chmod o= on it");
        }
        let last_stop = match &found {
            None => LastStop::New,
            Some(_) => last_stop(path, owner).map_err(unusable("reading how the last process left it"))?,
        };
        let meta = Self::settle(path, found, owner, new_id).map_err(unusable("writing meta.properties"))?;
        let identity = Self { path: path.to_owned(), meta, last_stop, boot_id: owner.boot_id.clone(), _lock: lock };
        if last_stop == LastStop::New {
            identity.record_boot_id_if_there_is_room().map_err(unusable("writing the boot id"))?;
        }
        Ok(identity)
    }

    /// Completes `meta.properties` and writes it, unless the file already has that exact text. A file from Kafka's tool
    /// is rewritten, because its first comment would make a later start take the data for Kafka's
    /// ([`origin::is_kafkas`]).
    fn settle(path: &Path, found: Option<MetaProperties>, owner: &Owner, new_id: Uuid) -> io::Result<MetaProperties> {
        let before = found.clone();
        let mut meta = found.unwrap_or(MetaProperties {
            cluster_id: None,
            node_id: owner.node_id,
            directory_id: None,
            metadata_log_id: None,
            ring_key: None,
        });
        meta.directory_id.get_or_insert(new_id);
        if meta.cluster_id.is_none() {
            meta.cluster_id.clone_from(&owner.cluster_id);
        }
        let text = fs::read(path.join(META_PROPERTIES_FILE));
        if text.is_ok_and(|text| text == meta.format().as_bytes()) {
            return Ok(meta);
        }
        match meta.write(path) {
            // A full disk does not prevent a start if the file already has these values.
            Err(error) if before.as_ref() != Some(&meta) || Shortage::of(&error).is_none() => Err(error),
            _ => Ok(meta),
        }
    }

    /// The directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The directory's id, which never changes.
    pub fn directory_id(&self) -> Uuid {
        self.meta.directory_id.expect("`open` sets the directory id")
    }

    /// The id of the cluster that the directory belongs to, once it is known.
    pub fn cluster_id(&self) -> Option<&str> {
        self.meta.cluster_id.as_deref()
    }

    /// The id of the quorum member whose metadata log the directory holds or held, if it ever held one.
    pub fn metadata_log_id(&self) -> Option<Uuid> {
        self.meta.metadata_log_id
    }

    /// Records that the directory holds the metadata log of the quorum member `id` from now on. Durable when this
    /// returns.
    pub fn record_metadata_log_id(&mut self, id: Uuid) -> io::Result<()> {
        let meta = MetaProperties { metadata_log_id: Some(id), ..self.meta.clone() };
        meta.write(&self.path)?;
        self.meta = meta;
        Ok(())
    }

    /// State in which the previous process left the directory.
    pub fn last_stop(&self) -> LastStop {
        self.last_stop
    }

    /// Records the id of the cluster, once it is known. Fails if the directory belongs to another cluster.
    pub fn record_cluster_id(&mut self, cluster_id: &str) -> Result<(), IdentityError> {
        match &self.meta.cluster_id {
            Some(found) if found == cluster_id => Ok(()),
            Some(found) => Err(IdentityError::OtherCluster {
                path: self.path.clone(),
                found: found.clone(),
                expected: cluster_id.to_owned(),
            }),
            None => {
                let meta = MetaProperties { cluster_id: Some(cluster_id.to_owned()), ..self.meta.clone() };
                meta.write(&self.path).map_err(|source| IdentityError::Unusable {
                    path: self.path.clone(),
                    doing: "writing meta.properties",
                    source,
                })?;
                self.meta = meta;
                Ok(())
            }
        }
    }

    /// Records the boot id: if this process dies, the next start knows that the page cache still has what it wrote.
    /// After an unclean stop the caller first waits until the controller knows of the loss; otherwise a second start
    /// would hide it.
    pub fn record_boot_id(&self) -> io::Result<()> {
        self.boot_id.as_deref().map_or(Ok(()), |boot_id| boot_id::record(&self.path, boot_id))
    }

    /// Records the boot id, and ignores a shortage such as a full disk. Without the boot id the next start takes the
    /// end of this process for a power cut, and checks more.
    fn record_boot_id_if_there_is_room(&self) -> io::Result<()> {
        self.record_boot_id().or_else(|error| Shortage::of(&error).map(drop).ok_or(error))
    }

    /// Removes the marker of the last clean stop, because logs are about to change. The boot id takes its place.
    pub fn clear_clean_shutdown(&self) -> io::Result<()> {
        if matches!(self.last_stop, LastStop::Clean(_)) {
            self.record_boot_id_if_there_is_room()?;
        }
        clean_shutdown::delete(&self.path)
    }

    /// Writes the marker of a clean stop. All logs must be flushed and checkpointed.
    pub fn write_clean_shutdown(&self, broker_epoch: BrokerEpoch) -> io::Result<()> {
        clean_shutdown::write(&self.path, broker_epoch)
    }
}

/// Creates the folder and its missing parents, so that a power cut removes none of them.
fn make_durably(path: &Path) -> io::Result<()> {
    // The parent of a relative path may be an empty one, which cannot be opened.
    let path = std::path::absolute(path)?;
    let missing: Vec<&Path> = path.ancestors().take_while(|folder| !folder.exists()).collect();
    fs::create_dir_all(&path)?;
    missing.into_iter().filter_map(Path::parent).try_for_each(crate::checkpoint::sync_dir)
}

/// Removes the rights of users outside the folder's group, and with that their way to every file below it. The group's stay,
/// because containers share a volume through it. Only the folder's owner can do this.
fn close_to_others(path: &Path) -> io::Result<()> {
    const OF_OTHERS: u32 = 0o007;
    let mode = fs::metadata(path)?.permissions().mode();
    if mode & OF_OTHERS == 0 {
        return Ok(());
    }
    fs::set_permissions(path, fs::Permissions::from_mode(mode & !OF_OTHERS))
}

fn check_owner(path: &Path, meta: &MetaProperties, owner: &Owner) -> Result<(), IdentityError> {
    if let (Some(found), Some(expected)) = (&meta.cluster_id, &owner.cluster_id)
        && found != expected
    {
        return Err(IdentityError::OtherCluster {
            path: path.to_owned(),
            found: found.clone(),
            expected: expected.clone(),
        });
    }
    if meta.node_id != owner.node_id {
        let (found, expected) = (meta.node_id, owner.node_id);
        return Err(IdentityError::OtherNode { path: path.to_owned(), found, expected });
    }
    Ok(())
}

fn last_stop(path: &Path, owner: &Owner) -> io::Result<LastStop> {
    if let Some(clean) = clean_shutdown::read(path)? {
        return Ok(LastStop::Clean(clean.broker_epoch));
    }
    let recorded = boot_id::read(path)?;
    Ok(if owner.boot_id.is_some() && recorded == owner.boot_id { LastStop::SameBoot } else { LastStop::Unclean })
}

/// Reads the `meta.properties` of the directory at `path`; `None` for a new directory. Refuses a directory of another
/// owner. Changes nothing.
pub fn inspect(path: &Path, owner: &Owner) -> Result<Option<MetaProperties>, IdentityError> {
    let unusable = |doing| move |source| IdentityError::Unusable { path: path.to_owned(), doing, source };
    // `open` creates a missing directory, or reports why it cannot.
    let Some(found) = if_there(fs::metadata(path)).map_err(unusable("looking at it"))? else { return Ok(None) };
    if !found.is_dir() {
        return Err(IdentityError::Create { path: path.to_owned(), source: io::ErrorKind::NotADirectory.into() });
    }
    let file = path.join(META_PROPERTIES_FILE);
    let Some(bytes) = if_there(fs::read(&file)).map_err(unusable("reading meta.properties"))? else {
        return refuse_data(path).map(|()| None);
    };
    let text = String::from_utf8_lossy(&bytes);
    let other_program = |program| IdentityError::OtherProgram { path: path.to_owned(), program };
    let meta = MetaProperties::parse(&text).map_err(|source| match source {
        MetaPropertiesError::ZooKeeper => other_program(Program::KafkaWithZooKeeper),
        MetaPropertiesError::Version(version) if version.parse::<u32>().is_ok() => {
            IdentityError::OfNewerRelease { path: path.to_owned(), version }
        }
        source => IdentityError::MetaProperties { path: file, source },
    })?;
    if origin::is_kafkas(path, &text).map_err(unusable("listing it"))? {
        return Err(other_program(Program::Kafka));
    }
    check_owner(path, &meta, owner)?;
    Ok(Some(meta))
}

/// Refuses a directory that holds data but no `meta.properties`.
fn refuse_data(path: &Path) -> Result<(), IdentityError> {
    let found = origin::unclaimed(path).map_err(|source| IdentityError::Unusable {
        path: path.to_owned(),
        doing: "listing it",
        source,
    })?;
    let path = path.to_owned();
    match found {
        Unclaimed::Nothing => Ok(()),
        Unclaimed::Of(program) => Err(IdentityError::OtherProgram { path, program }),
        Unclaimed::Broker(example) => Err(IdentityError::Unidentified { path, example }),
        Unclaimed::Other(example) => Err(IdentityError::Foreign { path, example }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::{Operation, Trouble, count, during};

    fn owner(node: i32, cluster: Option<&str>) -> Owner {
        let boot_id = Some("boot-1".to_owned());
        Owner { node_id: BrokerId(node), cluster_id: cluster.map(str::to_owned), boot_id }
    }

    const ID: Uuid = Uuid::from_u128(0x1234);

    fn open(path: &Path, owner: &Owner) -> Result<DirectoryIdentity, IdentityError> {
        DirectoryIdentity::open(path, owner, ID)
    }

    fn error(path: &Path, owner: &Owner) -> String {
        open(path, owner).unwrap_err().to_string().replace(path.to_str().unwrap(), "DIR")
    }

    #[test]
    fn a_new_directory_is_made_and_keeps_its_id() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a/b");
        let first = open(&path, &owner(1, None)).unwrap();
        assert_eq!((first.directory_id(), first.cluster_id(), first.last_stop()), (ID, None, LastStop::New));
        drop(first);
        let again = DirectoryIdentity::open(&path, &owner(1, Some("c")), Uuid::from_u128(9)).unwrap();
        assert_eq!((again.directory_id(), again.cluster_id()), (ID, Some("c")));
    }

    #[test]
    fn a_directory_is_closed_to_others_and_stays_open_to_its_group() {
        let dir = tempfile::tempdir().unwrap();
        let mode = || fs::metadata(dir.path()).unwrap().permissions().mode() & 0o7777;
        for (before, after) in [(0o755, 0o750), (0o2775, 0o2770), (0o700, 0o700)] {
            fs::set_permissions(dir.path(), fs::Permissions::from_mode(before)).unwrap();
            open(dir.path(), &owner(1, None)).unwrap();
            assert_eq!(mode(), after);
        }
        fs::remove_file(dir.path().join(META_PROPERTIES_FILE)).unwrap();
        fs::write(dir.path().join("thesis.doc"), "x").unwrap();
        fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o755)).unwrap();
        assert!(open(dir.path(), &owner(1, None)).is_err() && mode() == 0o755, "a refused directory stays as it is");
    }

    #[test]
    fn a_new_folder_is_durable_with_every_parent_that_was_missing() {
        let dir = tempfile::tempdir().unwrap();
        let syncs = || count(Operation::Sync, || make_durably(&dir.path().join("a/b/c")).unwrap());
        assert_eq!([syncs(), syncs()], [3, 0]);
    }

    #[test]
    fn a_directory_that_kafkas_tool_formatted_is_ours_from_the_first_start_on() {
        let dir = tempfile::tempdir().unwrap();
        let formatted = "#\n#Wed Nov 01 12:00:00 UTC 2023\nnode.id=1\ndirectory.id=xC0p-AVHQd2EvPZyHrtQzA\nversion=1\n\
                         cluster.id=Some3lqXQ1mhBCfyN0sDWA\n";
        fs::write(dir.path().join(META_PROPERTIES_FILE), formatted).unwrap();
        // Only `meta.properties` identifies the owner here. The boot id is missing, as it is after a failed write.
        let bootless = Owner { boot_id: None, ..owner(1, None) };
        drop(open(dir.path(), &bootless).unwrap());
        fs::create_dir(dir.path().join("orders-0")).unwrap();
        let again = open(dir.path(), &bootless).unwrap();
        assert_eq!(format_uuid(&again.directory_id()), "xC0p-AVHQd2EvPZyHrtQzA");
    }

    #[test]
    fn cluster_id_is_written_once_it_is_known_and_then_binds() {
        let dir = tempfile::tempdir().unwrap();
        let mut identity = open(dir.path(), &owner(1, None)).unwrap();
        identity.record_cluster_id("abc").unwrap();
        identity.record_cluster_id("abc").unwrap();
        assert!(matches!(identity.record_cluster_id("xyz"), Err(IdentityError::OtherCluster { .. })));
        drop(identity);
        assert_eq!(
            error(dir.path(), &owner(1, Some("xyz"))),
            "the log directory DIR belongs to cluster abc, and this node to cluster xyz; choose another directory in \
             log.dirs"
        );
    }

    #[test]
    fn the_id_of_the_metadata_log_is_kept_beside_the_others() {
        let dir = tempfile::tempdir().unwrap();
        let mut identity = open(dir.path(), &owner(1, None)).unwrap();
        assert_eq!(identity.metadata_log_id(), None);
        let id = Uuid::from_u128(0x5678);
        identity.record_metadata_log_id(id).unwrap();
        identity.record_cluster_id("abc").unwrap();
        drop(identity);
        let identity = open(dir.path(), &owner(1, None)).unwrap();
        let ids = (identity.directory_id(), identity.metadata_log_id(), identity.cluster_id());
        assert_eq!(ids, (ID, Some(id), Some("abc")));
    }

    #[test]
    fn another_nodes_directory_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        open(dir.path(), &owner(1, None)).unwrap();
        assert_eq!(
            error(dir.path(), &owner(2, None)),
            "the log directory DIR belongs to node.id 1, and this is node.id 2; \
             set node.id=1 or choose another directory in log.dirs"
        );
    }

    #[test]
    fn a_directory_in_use_is_refused_with_the_holder() {
        let dir = tempfile::tempdir().unwrap();
        let _held = open(dir.path(), &owner(1, None)).unwrap();
        let pid = std::process::id();
        assert_eq!(
            error(dir.path(), &owner(1, None)),
            format!(
                "the log directory DIR is in use by process {pid}; \
                 stop that process or choose another directory in log.dirs"
            )
        );
    }

    #[test]
    fn a_directory_with_foreign_files_is_refused_untouched() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("thesis.doc"), "x").unwrap();
        assert_eq!(
            error(dir.path(), &owner(1, None)),
            "DIR has no meta.properties but holds files that are not a broker's (thesis.doc); \
             choose an empty directory in log.dirs"
        );
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_mount_point_is_as_good_as_empty() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("lost+found")).unwrap();
        open(dir.path(), &owner(1, None)).unwrap();
    }

    #[test]
    fn meta_properties_that_make_no_sense_are_named() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(META_PROPERTIES_FILE), "version=1\n").unwrap();
        assert_eq!(
            error(dir.path(), &owner(1, None)),
            "DIR/meta.properties does not describe a log directory: node.id is missing; \
             put that file back from a copy, or choose another directory in log.dirs and keep this one, \
             for nothing says that its data is damaged"
        );
    }

    #[test]
    fn a_directory_whose_meta_properties_cannot_be_read_is_not_taken_for_a_new_one() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join(META_PROPERTIES_FILE)).unwrap();
        let refused = open(dir.path(), &owner(1, None)).unwrap_err();
        assert!(matches!(refused, IdentityError::Unusable { doing: "reading meta.properties", .. }), "{refused}");
    }

    #[test]
    fn a_path_that_is_a_file_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        fs::write(&path, "x").unwrap();
        assert!(error(&path, &owner(1, None)).starts_with("cannot create the log directory DIR: "));
    }

    #[test]
    fn how_a_directory_was_left_is_told_apart() {
        let dir = tempfile::tempdir().unwrap();
        let stop = |owner: &Owner| open(dir.path(), owner).unwrap().last_stop();
        assert_eq!(stop(&owner(1, None)), LastStop::New);
        assert_eq!(stop(&owner(1, None)), LastStop::SameBoot);
        let rebooted = Owner { boot_id: Some("boot-2".to_owned()), ..owner(1, None) };
        assert_eq!(stop(&rebooted), LastStop::Unclean);
        assert_eq!(stop(&rebooted), LastStop::Unclean, "a second start does not hide what the first one found");
        open(dir.path(), &rebooted).unwrap().record_boot_id().unwrap();
        assert_eq!(stop(&rebooted), LastStop::SameBoot);
        let bootless = Owner { boot_id: None, ..owner(1, None) };
        assert_eq!(stop(&bootless), LastStop::Unclean);

        let identity = open(dir.path(), &rebooted).unwrap();
        identity.write_clean_shutdown(BrokerEpoch(77)).unwrap();
        drop(identity);
        let identity = open(dir.path(), &rebooted).unwrap();
        assert_eq!(identity.last_stop(), LastStop::Clean(Some(BrokerEpoch(77))));
        identity.clear_clean_shutdown().unwrap();
        drop(identity);
        assert_eq!(stop(&rebooted), LastStop::SameBoot);
    }

    #[test]
    fn a_directory_that_was_left_cleanly_is_used_again_though_its_disk_is_full() {
        const ENOSPC: i32 = 28;
        let dir = tempfile::tempdir().unwrap();
        open(dir.path(), &owner(1, None)).unwrap().write_clean_shutdown(BrokerEpoch(77)).unwrap();
        let rebooted = Owner { boot_id: Some("boot-2".to_owned()), ..owner(1, None) };
        let identity = open(dir.path(), &rebooted).unwrap();
        let full = Trouble { operation: Operation::Write, os_error: ENOSPC, after: 0 };
        during(&[full], || identity.clear_clean_shutdown()).unwrap();
        drop(identity);
        assert_eq!(open(dir.path(), &rebooted).unwrap().last_stop(), LastStop::Unclean, "the next start checks more");
    }

    #[test]
    fn a_full_disk_stops_no_start_that_has_nothing_new_to_write_down() {
        const ENOSPC: i32 = 28;
        const EIO: i32 = 5;
        let dir = tempfile::tempdir().unwrap();
        // Weir's own file has no comment line, so `open` would write this one again.
        let opens = |properties: &str, os_error| {
            fs::write(dir.path().join(META_PROPERTIES_FILE), format!("#\nversion=1\nnode.id=1\n{properties}")).unwrap();
            let trouble = Trouble { operation: Operation::Write, os_error, after: 0 };
            during(&[trouble], || open(dir.path(), &owner(1, None))).is_ok()
        };
        let with_id = "directory.id=xC0p-AVHQd2EvPZyHrtQzA\n";
        assert_eq!([ENOSPC, EIO].map(|os_error| opens(with_id, os_error)), [true, false]);
        assert!(!opens("", ENOSPC), "each start would give it another id");
    }

    #[test]
    fn a_directory_of_a_newer_release_is_told_from_one_whose_version_makes_no_sense() {
        let dir = tempfile::tempdir().unwrap();
        let refused = |version| {
            fs::write(dir.path().join(META_PROPERTIES_FILE), format!("version={version}\nnode.id=1\n")).unwrap();
            open(dir.path(), &owner(1, None)).unwrap_err()
        };
        assert!(matches!(refused("2"), IdentityError::OfNewerRelease { version, .. } if version == "2"));
        assert!(matches!(refused("x"), IdentityError::MetaProperties { .. }));
    }
}
