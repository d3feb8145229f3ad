//! A bucket in a directory.

use std::fs::{self, File};
use std::time::SystemTime;

use bytes::Bytes;
use tempfile::TempDir;

use super::{assert_fault, pieces};
use crate::{Bucket, BucketConfig, BucketError, Fault, Trial};

fn bucket() -> (Bucket, TempDir) {
    let home = tempfile::tempdir().unwrap();
    (Bucket::open(&BucketConfig::directory(home.path().join("new/bucket")), None).unwrap(), home)
}

#[tokio::test]
async fn objects_are_put_read_listed_and_deleted() {
    let (bucket, home) = bucket();
    assert_eq!((bucket.list("").await, bucket.folders("").await), (Ok(vec![]), Ok(vec![])));
    assert_eq!(bucket.get("c/a0").await, Err(BucketError::Missing { name: "c/a0".into() }));
    assert!(!home.path().join("new").exists(), "a reader makes nothing");

    let large = Bytes::from_iter((0..3_000_000_u32).map(|number| (number % 251) as u8));
    let names = ["c/a-b/1", "c/a.b", "c/a/1", "c/a0", "cc/a"].map(str::to_owned);
    for name in &names[..4] {
        bucket.put(name, pieces(name)).await.unwrap();
    }
    bucket.put("cc/a", vec![large.slice(..5), large.slice(5..)]).await.unwrap();
    assert!(bucket.get("cc/a").await.unwrap() == large);
    assert!(bucket.get_range("cc/a", 70_000..3_000_000).await.unwrap() == large[70_000..]);
    for range in [2_999_999..3_000_001, 4_000_000..4_000_001, 0..u64::MAX] {
        assert!(matches!(bucket.get_range("cc/a", range).await, Err(BucketError::Damaged { .. })));
    }
    let listed: Vec<_> = bucket.list("c").await.unwrap().into_iter().map(|it| it.name).collect();
    assert_eq!(listed, names[..4]);
    assert_eq!(bucket.folders("").await.unwrap(), ["c", "cc"]);
    assert_eq!(bucket.folders("c").await.unwrap(), ["a", "a-b"]);

    for _ in 0..2 {
        bucket.delete(&names).await.unwrap();
    }
    assert_eq!(fs::read_dir(home.path().join("new/bucket")).unwrap().count(), 1, "only .incoming stays");
}

#[tokio::test]
async fn a_directory_that_has_gone_is_neither_empty_nor_made_again() {
    let (bucket, home) = bucket();
    let (there, elsewhere) = (home.path().join("new"), home.path().join("elsewhere"));
    bucket.put("a", pieces("x")).await.unwrap();
    fs::rename(&there, &elsewhere).unwrap();
    assert_fault(bucket.put("b", pieces("x")).await, Fault::Directory, "it has gone");
    assert_fault(bucket.get("a").await, Fault::Directory, "mounted");
    assert_fault(bucket.list("").await, Fault::Directory, "mounted");
    fs::rename(&elsewhere, &there).unwrap();
    assert_eq!(bucket.get("a").await.unwrap(), "x");
}

#[tokio::test]
async fn a_name_cannot_leave_the_bucket() {
    let (bucket, _home) = bucket();
    for name in ["", "../a", "/a", "a//b", "a/", "a/./b", "a\n"] {
        assert!(matches!(bucket.put(name, pieces("x")).await, Err(BucketError::Invalid(_))), "{name:?}");
        assert!(matches!(bucket.delete(&[name.to_owned()]).await, Err(BucketError::Invalid(_))), "{name:?}");
    }
}

#[tokio::test]
async fn what_a_killed_writer_left_is_never_listed_and_goes_once_it_is_old() {
    let (bucket, home) = bucket();
    bucket.put("a", pieces("x")).await.unwrap();
    let [old, young] = ["old", "young"].map(|name| home.path().join("new/bucket/.incoming").join(name));
    File::create(&old).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
    File::create(&young).unwrap();
    bucket.put("b", pieces("x")).await.unwrap();
    assert_eq!((old.exists(), young.exists(), bucket.list("").await.unwrap().len()), (false, true, 2));
}

#[tokio::test]
async fn a_trial_names_the_clusters_and_leaves_nothing_and_a_file_is_no_directory() {
    let (bucket, home) = bucket();
    bucket.put("one/data/a", pieces("x")).await.unwrap();
    let trial = Trial::of(&bucket).await;
    let passed: Vec<_> = trial.steps.iter().filter(|step| step.outcome.is_ok()).map(|step| step.name).collect();
    assert_eq!(passed, ["list", "keys", "write", "read", "range", "listing", "delete"]);
    assert_eq!((trial.clusters, bucket.list("").await.unwrap().len()), (vec!["one".to_owned()], 1));

    let in_file = Bucket::open(&BucketConfig::directory(home.path().join("new/bucket/one/data/a")), None).unwrap();
    assert_fault(in_file.put("a", pieces("x")).await, Fault::Directory, "cannot be written");
    assert_fault(in_file.get("a").await, Fault::Directory, "cannot be read");
}
