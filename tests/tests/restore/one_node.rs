//! One node: what comes back, interrupted and refused restores, and buckets that are damaged or another cluster's.

use std::fs;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use tempfile::TempDir;
use weir_bucket::{Bucket, BucketConfig};
use weir_tests::cluster::{Cluster, Roles};

use super::{nodes, until, wait_for_backup, wait_for_problem, weir};

const ID: &str = "q1Sh-9_ISia_zwGINzRvyQ";
const ONE: &[Roles] = &[Roles::Combined];

/// Starts the cluster [`ID`], and waits for a backup with one record in each kind of topic. It keeps only three backups.
fn backed_up(dir: &Path) -> Cluster {
    let arguments = format!("-o cluster.id={ID} -o bucket.backup.retention.ms=0");
    let mut cluster = Cluster::of(nodes(dir, "former", ONE, &arguments)).unwrap();
    wait_for_backup(&mut cluster);
    weir(&cluster, "topic create tiered --config remote.storage.enable=true");
    weir(&cluster, "topic create table --config cleanup.policy=compact");
    weir(&cluster, "topic create plain");
    for topic in ["tiered", "table", "plain"] {
        weir(&cluster, &format!("produce {topic} -k key -v first"));
    }
    wait_for_backup(&mut cluster);
    cluster
}

fn records(cluster: &Cluster, topic: &str) -> String {
    weir(cluster, &format!("consume {topic} --from earliest --exit-at-end --format %o=%s,"))
}

/// The files in a folder of the cluster's objects, sorted.
fn objects(dir: &Path, folder: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir.join("bucket").join(ID).join(folder)).unwrap();
    let mut files: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    files.sort();
    files
}

/// The log of a node whose start fails.
fn refusal(dir: &Path, name: &str, arguments: &str) -> String {
    Cluster::of(nodes(dir, name, ONE, arguments)).expect_err("the start is refused").to_string()
}

#[test]
fn an_interrupted_restore_goes_on_and_brings_back_settings_users_and_records() {
    let dir = TempDir::new().unwrap();
    let mut former = backed_up(dir.path());
    for change in [
        "user create alice",
        "acl allow alice --producer --topic tiered",
        "quota set --for-user alice producer_byte_rate=1000",
        "config set topic plain retention.ms=12345678",
        "config set brokers log.cleaner.backoff.ms=4321",
        "produce table -k key -v second",
        "topic create deleted --config remote.storage.enable=true",
        "produce deleted -v gone",
        "topic delete deleted --yes",
    ] {
        weir(&former, change);
    }
    wait_for_backup(&mut former);
    let questions = ["user list", "acl list", "quota list", "config get topic plain retention.ms", "topic list"];
    let before = questions.map(|question| weir(&former, question));
    assert!(weir(&former, "health").contains("newest backup"));
    former.node(0).kill().unwrap();

    // It waits for a second broker, which never comes.
    let mut restored = Cluster::waiting(nodes(dir.path(), "restored", ONE, "--restore --restore-brokers 2"));
    restored.node(0).spawn().unwrap();
    until("a new generation", || objects(dir.path(), "generations").len() == 2);
    assert!(restored.node(0).readiness().is_err());
    restored.node(0).kill().unwrap();
    restored.node(0).options_mut().arguments.clear();
    restored.start_all().unwrap();
    assert_eq!(restored.complaints(&["is restored from the backup of"]).unwrap().len(), 1);
    assert_eq!(questions.map(|question| weir(&restored, question)), before);
    assert!(weir(&restored, "config get brokers log.cleaner.backoff.ms").contains("4321"));

    weir(&restored, "produce plain -v later");
    restored.node(0).stop().unwrap();
    restored.node(0).options_mut().arguments = vec!["--restore".to_owned()];
    restored.start_all().unwrap();
    let found = ["tiered", "table", "plain"].map(|topic| records(&restored, topic));
    assert_eq!(found, ["0=first,", "0=first,1=second,", "0=first,1=later,"], "the flag does nothing at a later start");
    assert_eq!(objects(dir.path(), "generations").len(), 2);
}

#[test]
fn a_restore_that_cannot_succeed_changes_nothing_and_a_damaged_backup_gives_way_loudly() {
    let dir = TempDir::new().unwrap();
    assert!(refusal(dir.path(), "early", "--restore").contains("holds no backup"));
    let mut former = backed_up(dir.path());
    wait_for_backup(&mut former);
    former.node(0).kill().unwrap();
    let other_id = refusal(dir.path(), "other-id", "--restore -o cluster.id=AAAAAAAAAAAAAAAAAAAAAg");
    assert!(other_id.contains(&format!("only of {ID}")), "{other_id}");
    Cluster::of(nodes(dir.path(), "used", ONE, "-o bucket.url=")).unwrap();
    assert!(refusal(dir.path(), "used", "--restore").contains("which is not the one to restore"));

    let newest = objects(dir.path(), "backups/heads").pop().unwrap();
    let name = format!("{ID}/backups/heads/{}", newest.file_name().unwrap().display());
    let bucket = Bucket::open(&BucketConfig::directory(dir.path().join("bucket")), None).unwrap();
    fs::remove_file(&newest).unwrap();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(bucket.put(&name, vec![Bytes::from_static(&[0, 9])])).unwrap();
    assert!(refusal(dir.path(), "restored", "--restore").contains("from a newer release"));
    assert!(!dir.path().join("restored/node-1/data").exists());
    assert_eq!(objects(dir.path(), "generations").len(), 1);

    fs::write(&newest, "rubbish").unwrap();
    let restored = Cluster::of(nodes(dir.path(), "restored", ONE, "--restore")).unwrap();
    assert_eq!(restored.complaints(&["A BACKUP IS DAMAGED"]).unwrap().len(), 1);
    assert_eq!(records(&restored, "table"), "0=first,");
}

#[test]
fn a_new_cluster_with_an_old_id_leaves_the_bucket_alone() {
    let dir = TempDir::new().unwrap();
    backed_up(dir.path()).node(0).kill().unwrap();
    let all = || ["generations", "backups/heads", "data"].map(|folder| objects(dir.path(), folder));
    let before = all();
    let fresh = Cluster::of(nodes(dir.path(), "fresh", ONE, &format!("-o cluster.id={ID}"))).unwrap();
    wait_for_problem(&fresh, "holds the data of an earlier cluster");
    assert_eq!(all(), before);
}

#[test]
fn without_a_retention_only_a_few_backups_are_kept_and_an_idle_log_is_not_copied_again() {
    let dir = TempDir::new().unwrap();
    let mut cluster = backed_up(dir.path());
    let before = objects(dir.path(), "data");
    for _ in 0..5 {
        wait_for_backup(&mut cluster);
    }
    cluster.node(0).kill().unwrap();
    assert!(objects(dir.path(), "backups/heads").len() <= 4);
    let has_table = |object: &PathBuf| fs::read(object).unwrap().windows(5).any(|bytes| bytes == b"first");
    assert!(objects(dir.path(), "data").iter().all(|object| before.contains(object) || !has_table(object)));
}

#[test]
fn no_backup_stays_in_the_clear_once_the_node_has_a_key() {
    let dir = TempDir::new().unwrap();
    let mut cluster = backed_up(dir.path());
    weir(&cluster, "topic delete tiered --purge --yes");
    cluster.node(0).stop().unwrap();
    let plain = [objects(dir.path(), "data"), objects(dir.path(), "backups/heads")].concat();
    cluster.node(0).options_mut().arguments.extend([
        format!("-oencryption.key={}=", "A".repeat(43)),
        "-obucket.sweep.interval.ms=500".to_owned(),
        "-obucket.rewrite.max.bytes.per.second=0".to_owned(),
    ]);
    cluster.start_all().unwrap();
    until("the plain objects go", || plain.iter().all(|object| !object.exists()));
}

#[test]
fn nothing_is_uploaded_into_a_directory_that_is_not_the_bucket() {
    let dir = TempDir::new().unwrap();
    let mut cluster = backed_up(dir.path());
    cluster.node(0).stop().unwrap();
    let (bucket, unmounted) = (dir.path().join("bucket"), dir.path().join("unmounted"));
    fs::rename(&bucket, &unmounted).unwrap();
    cluster.start_all().unwrap();
    weir(&cluster, "produce tiered -v second");
    wait_for_problem(&cluster, "the bucket lacks the objects of this cluster");
    assert!(!bucket.exists());
    fs::rename(&unmounted, &bucket).unwrap();
    wait_for_backup(&mut cluster);
}

#[test]
fn a_start_that_forgot_the_flag_is_not_taken_for_a_restore() {
    let dir = TempDir::new().unwrap();
    backed_up(dir.path()).node(0).kill().unwrap();
    let mut empty = Cluster::of(nodes(dir.path(), "forgot", ONE, "")).unwrap();
    wait_for_backup(&mut empty);
    empty.node(0).kill().unwrap();
    assert!(refusal(dir.path(), "forgot", "--restore").contains("which was begun without --restore"));
    let choice = refusal(dir.path(), "wiped", "--restore");
    assert!(choice.contains("topics: 0)") && choice.contains("topics: 3)"), "{choice}");
}
