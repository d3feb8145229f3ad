//! Ring keys: their making, their wrapping under another master key, and a wrong or missing key.

use std::fs;
use std::sync::Arc;

use tempfile::TempDir;

use super::{assert_fault, pieces};
use crate::{Bucket, BucketConfig, BucketError, Fault, KeyWrap, RingKeys, Trial};

/// Master keys that are one letter each. They hide nothing.
#[derive(Debug)]
struct Letters(&'static str);

impl KeyWrap for Letters {
    fn master_ids(&self) -> Vec<String> {
        self.0.chars().map(String::from).collect()
    }

    fn wrap(&self, ring_key: &[u8; 32]) -> Vec<u8> {
        [&self.0.as_bytes()[..1], ring_key].concat()
    }

    fn unwrap(&self, wrapped: &[u8]) -> Option<[u8; 32]> {
        wrapped[1..].try_into().ok().filter(|_| self.0.as_bytes().contains(&wrapped[0]))
    }
}

/// A node that has just started with these master keys.
fn node(home: &TempDir, masters: &'static str) -> Bucket {
    let keys = (!masters.is_empty()).then(|| Arc::new(Letters(masters)) as Arc<dyn KeyWrap>);
    Bucket::open(&BucketConfig::directory(home.path().to_owned()), keys).unwrap()
}

/// Generation and master key of each stored copy of the ring key that encrypts `c/a`.
async fn copies(home: &TempDir) -> Vec<String> {
    let id = u64::from_be_bytes(fs::read(home.path().join("c/a")).unwrap()[8..16].try_into().unwrap());
    let mut listed = node(home, "").list("keys").await.unwrap();
    listed.retain(|copy| copy.name.starts_with(&format!("keys/{id:016x}-")));
    listed.iter().map(|copy| copy.name.split('-').skip(1).take(2).collect()).collect()
}

#[tokio::test]
async fn plain_and_encrypted_objects_mix_and_a_listing_tells_them_apart() {
    let home = tempfile::tempdir().unwrap();
    node(&home, "").put("c/plain", pieces("a record's text")).await.unwrap();
    node(&home, "A").put("c/sealed", pieces("a record's text")).await.unwrap();
    for name in ["c/plain", "c/sealed"] {
        assert_eq!(node(&home, "A").get_range(name, 2..8).await.unwrap(), "record");
        let shows_text = String::from_utf8_lossy(&fs::read(home.path().join(name)).unwrap()).contains("record");
        assert_eq!(shows_text, name == "c/plain");
    }
    let listed = node(&home, "").list("c").await.unwrap();
    assert_eq!((listed[0].is_encrypted(), listed[1].is_encrypted()), (false, true));
    assert_eq!(node(&home, "").get("c/sealed").await, Err(BucketError::NoKey { name: "c/sealed".into() }));
    assert_eq!(node(&home, "").ring_keys().await, Ok(RingKeys { total: 1, unreadable: 1 }));
    assert_eq!(node(&home, "").clusters().await.unwrap(), ["c"]);
}

#[tokio::test]
async fn a_wrong_master_key_reads_and_writes_nothing_and_a_trial_makes_no_key() {
    let home = tempfile::tempdir().unwrap();
    Trial::of(&node(&home, "B")).await;
    node(&home, "A").put("c/a", pieces("x")).await.unwrap();
    let wrong = BucketError::WrongKey { needed: "A".into(), present: "B, C".into() };
    assert_eq!(node(&home, "BC").get("c/a").await, Err(wrong.clone()));
    assert_eq!(node(&home, "BC").put("c/b", pieces("x")).await, Err(wrong.clone()));
    assert_eq!(Trial::of(&node(&home, "BC")).await.steps[1].outcome, Err(wrong));
    assert_eq!(node(&home, "").list("").await.unwrap().len(), 2);
}

#[tokio::test]
async fn a_change_of_the_master_key_rewrites_only_ring_keys_while_nodes_restart_in_turn() {
    let home = tempfile::tempdir().unwrap();
    node(&home, "A").put("c/a", pieces("x")).await.unwrap();
    let object = fs::read(home.path().join("c/a")).unwrap();
    node(&home, "BA").get("c/a").await.unwrap();
    assert_eq!(copies(&home).await, ["1A"], "a reader changes nothing");
    for (masters, expected) in
        [("BA", "1A 2B"), ("A", "1A 2B"), ("BA", "1A 2B"), ("B", "2B"), ("CB", "2B 3C"), ("BC", "3C 4B"), ("B", "4B")]
    {
        node(&home, masters).put(&format!("c/{masters}"), pieces("y")).await.unwrap();
        assert_eq!(copies(&home).await.join(" "), expected, "{masters}");
        assert_eq!(node(&home, masters).get("c/a").await.unwrap(), "x");
    }
    assert_eq!(fs::read(home.path().join("c/a")).unwrap(), object);
}

#[tokio::test]
async fn a_former_master_key_opens_no_later_object_though_a_node_that_lagged_has_wrapped_the_new_ring_key() {
    let (home, stolen) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    for masters in ["A", "AB", "BA", "AB", "BA", "B"] {
        node(&home, masters).put(&format!("c/{masters}"), pieces("x")).await.unwrap();
        for object in node(&home, "").list("").await.unwrap() {
            let copy = stolen.path().join(&object.name);
            fs::create_dir_all(copy.parent().unwrap()).unwrap();
            fs::copy(home.path().join(&object.name), copy).unwrap();
        }
    }
    assert!(node(&stolen, "A").get("c/A").await.is_ok());
    assert!(matches!(node(&stolen, "A").get("c/B").await, Err(BucketError::WrongKey { .. })));
    let before = node(&home, "B").ring_keys().await.unwrap();
    node(&home, "B").put("c/later", pieces("x")).await.unwrap();
    assert_eq!(node(&home, "B").ring_keys().await, Ok(RingKeys { unreadable: 0, ..before }), "a restart makes no key");
}

#[tokio::test]
async fn a_writer_that_missed_a_change_of_the_master_key_leaves_the_ring_key_alone() {
    let home = tempfile::tempdir().unwrap();
    let former = node(&home, "A");
    former.put("c/a", pieces("x")).await.unwrap();
    for masters in ["BA", "B"] {
        node(&home, masters).refresh_keys().await.unwrap();
    }
    former.refresh_keys().await.unwrap();
    assert_eq!(copies(&home).await, ["2B"]);
}

#[tokio::test]
async fn writers_that_each_made_a_ring_key_read_each_other() {
    let (home, elsewhere) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let first = node(&home, "A");
    first.put("one", pieces("1")).await.unwrap();
    // The other writer has not seen the first one's key.
    node(&elsewhere, "A").put("two", pieces("2")).await.unwrap();
    for object in node(&elsewhere, "").list("").await.unwrap() {
        fs::copy(elsewhere.path().join(&object.name), home.path().join(&object.name)).unwrap();
    }
    assert_eq!(first.get("two").await.unwrap(), "2");
    assert_eq!(node(&home, "BA").refresh_keys().await, Ok(RingKeys { total: 2, unreadable: 0 }));
    assert!(node(&home, "B").get("one").await.is_ok() && node(&home, "B").get("two").await.is_ok());
}

#[tokio::test]
async fn a_running_node_replaces_a_ring_key_that_was_damaged_or_lost() {
    let home = tempfile::tempdir().unwrap();
    let running = node(&home, "A");
    running.put("c/a", pieces("x")).await.unwrap();
    fs::write(home.path().join(&running.list("keys").await.unwrap()[0].name), "rot").unwrap();
    assert!(matches!(node(&home, "A").put("c/b", pieces("x")).await, Err(BucketError::Damaged { .. })));
    running.refresh_keys().await.unwrap();
    assert_eq!(copies(&home).await, ["2A"]);

    fs::remove_dir_all(home.path().join("keys")).unwrap();
    assert_fault(node(&home, "A").get("c/a").await, Fault::LostKey, "c/a");
    running.refresh_keys().await.unwrap();
    assert_eq!(node(&home, "A").get("c/a").await.unwrap(), "x");
}
