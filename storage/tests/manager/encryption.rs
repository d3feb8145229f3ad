//! Encrypted directories: switching on, keys that are wrong, missing or changed, and folders of other directories.

use std::collections::BTreeMap;

use weir_storage::encryption::MasterKeys;
use weir_storage::inspect::PlainBytes;

use super::*;

impl Node {
    /// Gives the node these master keys, each named by one byte.
    fn set_keys(&mut self, keys: &[u8]) {
        let keys: Vec<_> = keys.iter().map(|key| [*key; 32]).collect();
        self.config.master_keys = keys.split_first().map(|(first, others)| Arc::new(MasterKeys::new(first, others)));
    }

    fn all_files(&self) -> BTreeMap<PathBuf, Vec<u8>> {
        let (mut files, mut folders) =
            (BTreeMap::new(), Vec::from_iter(self.dirs.iter().map(|it| it.path().to_owned())));
        while let Some(folder) = folders.pop() {
            for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
                files.insert(path.clone(), fs::read(&path).unwrap_or_default());
                folders.extend(path.is_dir().then_some(path));
            }
        }
        files
    }

    fn plain_bytes(&self) -> PlainBytes {
        let mut plain = PlainBytes::default();
        (0..self.dirs.len()).for_each(|dir| plain.add_directory(&self.path(dir)).unwrap());
        plain
    }

    fn shows_values(&self) -> bool {
        self.all_files().values().any(|bytes| bytes.windows(20).any(|part| part == [b'v'; 20]))
    }
}

/// Writes three records, and stops cleanly.
fn fill(node: &Node) {
    let manager = node.start();
    append_times(&create(&manager, &partition("t", 0)), 3, 100);
    manager.close(true, BrokerEpoch(1));
}

#[test]
fn a_directory_that_never_had_a_key_stays_as_earlier_releases_know_it() {
    let node = Node::new(1);
    fill(&node);
    assert!(fs::read_to_string(node.path(0).join("meta.properties")).unwrap().ends_with("version=1\n"));
    assert!(node.path(0).join("t-0/00000000000000000000.log").exists() && node.shows_values());
}

#[test]
fn a_wrong_or_missing_key_changes_no_directory() {
    let mut node = Node::new(2);
    let both = node.config.dirs.clone();
    node.config.dirs.remove(0);
    node.set_keys(&[1]);
    fill(&node);
    node.config.dirs = both;
    let before = node.all_files();
    for (keys, said) in [(&[][..], "no key is given"), (&[2, 3], "is not among those given")] {
        node.set_keys(keys);
        let refused = LogManager::open(node.config.clone()).unwrap_err().to_string();
        assert!(refused.contains(said) && refused.contains("nothing in it was changed"), "{refused}");
        assert!(node.all_files() == before, "the new directory is not even made");
    }
}

#[test]
fn a_new_master_key_rewrites_one_file_and_then_opens_the_directory_alone() {
    let mut node = Node::new(1);
    node.set_keys(&[1]);
    fill(&node);
    let before = node.all_files();
    node.set_keys(&[2, 1]);
    drop(node.open());
    let changed = node.all_files().into_iter().filter(|(path, bytes)| before.get(path) != Some(bytes));
    assert_eq!(changed.map(|(path, _)| path).collect::<Vec<_>>(), [node.path(0).join("meta.properties")]);
    node.set_keys(&[1]);
    LogManager::open(node.config.clone()).unwrap_err();
    node.set_keys(&[2]);
    assert_eq!(node.start().logs()[0].log_end_offset(), Offset(3));
}

#[test]
fn what_was_written_before_the_key_is_encrypted_if_the_disk_has_room() {
    let mut node = Node::new(1);
    fill(&node);
    node.set_keys(&[1]);
    (node.config.disk_reserve_bytes, node.config.disk_reserve_per_mille) = (u64::MAX, 1000);
    assert!(!node.start().encrypt_plain_segments());
    assert_eq!(node.plain_bytes(), PlainBytes { in_use: 3 * batch(100).len() as u64, set_aside: 0 });
    (node.config.disk_reserve_per_mille, node.config.background) = (0, true);
    let manager = node.start();
    weir_wait::until("the segment is rewritten", || node.plain_bytes() == PlainBytes::default());
    manager.close(true, BrokerEpoch(2));
    drop(manager);
    assert!(!node.shows_values());
    assert_eq!(node.start().logs()[0].log_end_offset(), Offset(3));
}

#[test]
fn a_folder_that_is_carried_to_another_directory_fails_alone_and_keeps_its_bytes() {
    let mut node = Node::new(2);
    node.set_keys(&[1]);
    fill(&node);
    let from = usize::from(node.folders(0).is_empty());
    fs::rename(node.path(from).join("t-0"), node.path(1 - from).join("t-0")).unwrap();
    let of_folder = || node.all_files().into_iter().filter(|(path, _)| path.parent().unwrap().ends_with("t-0"));
    let before: Vec<_> = of_folder().collect();
    let LogStatus::Failed(reason) = node.start().status(&partition("t", 0)) else { panic!("it has opened") };
    assert!(reason.contains("put it back into the directory that it came from"), "{reason}");
    assert!(of_folder().eq(before));
}
