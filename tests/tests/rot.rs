//! Rot on real nodes: bytes of segments and objects are spoiled while they run, and the scrub finds them.

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::{Value, json};
use tempfile::TempDir;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_tests::cluster::Cluster;
use weir_tests::paths;
use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, matching, try_until};

/// Settings with which a round follows the last one soon.
const QUICK_ROUNDS: [&str; 3] =
    ["scrub.interval.ms=200", "scrub.disk.bytes.per.second=1000000000", "scrub.bucket.bytes.per.second=1000000000"];
const KEY: &str = "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=";
const TIERED: &str = "-c remote.storage.enable=true";

/// Batches that [`Site::produce`] writes, each with one record.
const BATCHES: usize = 6;
const BATCH_BYTES: u64 = 78;
/// Positions within a batch.
const LAST_OF_BASE_OFFSET: u64 = 7;
const LAST_OF_EPOCH: u64 = 15;
const MAGIC: u64 = 16;
const IN_VALUE: u64 = 70;

struct Site {
    cluster: Cluster,
    dir: TempDir,
}

impl Site {
    /// `BUCKET` among the settings stands for those of a bucket in a directory.
    fn start(nodes: usize, settings: &[&str]) -> Self {
        let dir = TempDir::new().unwrap();
        let bucket = format!("bucket.url={}\nbucket.upload.interval.ms=300", dir.path().join("bucket").display());
        let settings = settings.join("\n").replace("BUCKET", &bucket);
        let settings: Vec<_> = settings.lines().map(str::to_owned).collect();
        Self { cluster: Cluster::start(dir.path(), nodes, &settings).unwrap(), dir }
    }

    fn run(&self, line: &str) -> Output {
        let mut command = Command::new(paths::weir_binary());
        command.args(line.split(' ')).env("WEIR_BOOTSTRAP", self.cluster.bootstrap()).current_dir(&self.dir);
        command.output().unwrap()
    }

    /// The output of a command that must succeed.
    #[track_caller]
    fn weir(&self, line: &str) -> String {
        let output = self.run(line);
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// The words of `weir health`, with single blanks.
    fn health(&self) -> String {
        String::from_utf8(self.run("health").stdout).unwrap().split_whitespace().collect::<Vec<_>>().join(" ")
    }

    /// Creates a topic with one partition and [`BATCHES`] records. Returns the place of its leader.
    fn fill(&mut self, topic: &str, options: &str) -> usize {
        self.weir(format!("topic create {topic} -p 1 {options}").trim_end());
        self.cluster.watch().wait_until_whole(topic, PATIENCE).unwrap();
        self.produce(topic)
    }

    fn produce(&mut self, topic: &str) -> usize {
        let leader = self.cluster.place_of(self.cluster.watch().partitions(topic).unwrap()[0].leader).unwrap();
        let mut wire = Wire::connect(&self.cluster.node(leader).options().bootstrap()).unwrap();
        for number in 0..BATCHES {
            let mut builder = BatchBuilder::new(Codec::None);
            let (key, value) = (format!("k{number}"), format!("record-{number}"));
            builder.append(weir_protocol::clock::now_ms(), Some(key.as_bytes()), Some(value.as_bytes()), &[]).unwrap();
            let batch = builder.build().unwrap().freeze();
            assert_eq!(batch.len() as u64, BATCH_BYTES);
            self.until("a write", |_| wire.produce(topic, 0, batch.clone()).unwrap().error_code == 0);
        }
        leader
    }

    #[track_caller]
    fn expect_records(&self, topic: &str) {
        let expected: String = (0..BATCHES).map(|number| format!("record-{number}\n")).collect();
        assert_eq!(self.weir(&format!("consume {topic} --from earliest --exit-at-end")), expected);
    }

    /// The first segment of a topic on a node, once it has all batches.
    fn segment(&mut self, node: usize, topic: &str) -> PathBuf {
        let folder = self.cluster.node(node).options().data_dir().join(format!("{topic}-0"));
        let first = || files(&folder).into_iter().find(|file| file.extension().is_some_and(|it| it == "log"));
        let size = || Some(fs::metadata(first()?).ok()?.len());
        self.until("a whole segment", |_| size() == Some(BATCHES as u64 * BATCH_BYTES));
        first().unwrap()
    }

    fn objects(&self) -> Vec<PathBuf> {
        files(&self.dir.path().join("bucket")).iter().flat_map(|cluster| files(&cluster.join("data"))).collect()
    }

    fn tiers(&self, topic: &str) -> Value {
        let described: Value = serde_json::from_str(&self.weir(&format!("topic describe {topic} -o json"))).unwrap();
        described[0]["partitions"][0]["tiers"].clone()
    }

    #[track_caller]
    fn until(&mut self, what: &str, mut holds: impl FnMut(&mut Self) -> bool) {
        let reached = try_until(PATIENCE, || matching(holds(self), |holds| *holds));
        assert!(reached.is_ok(), "no {what}: {}\n{}", self.health(), self.cluster.node(0).log_tail(20));
    }

    fn metric(&mut self, node: usize, name: &str) -> f64 {
        self.cluster.node(node).metric(&format!("weir_scrub_{name}")).unwrap()
    }

    #[track_caller]
    fn until_metric(&mut self, node: usize, name: &str, value: f64) {
        self.until(&format!("{name} of {value}"), |site| site.metric(node, name) == value);
    }

    #[track_caller]
    fn until_uploaded(&mut self, topic: &str, end: usize) {
        self.until("upload", |site| site.tiers(topic)["bucket_end_offset"] == end);
    }
}

/// The entries of a folder, sorted.
fn files(folder: &Path) -> Vec<PathBuf> {
    let mut files: Vec<_> = fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    files
}

fn spoil(file: &Path, position: u64) {
    let (file, mut byte) = (fs::File::options().read(true).write(true).open(file).unwrap(), [0]);
    file.read_exact_at(&mut byte, position).unwrap();
    file.write_all_at(&[byte[0] ^ 1], position).unwrap();
}

#[test]
fn a_follower_and_a_leader_are_mended_from_each_other_also_if_compacted_and_encrypted() {
    let mut site = Site::start(2, &[&QUICK_ROUNDS[..], &[format!("encryption.key={KEY}").as_str()]].concat());
    let mut mended = [0.0; 2];
    for (topic, options, [of_follower, of_leader]) in [
        ("events", "-r 2", [IN_VALUE, LAST_OF_BASE_OFFSET]),
        ("state", "-r 2 -c cleanup.policy=compact", [LAST_OF_EPOCH, IN_VALUE]),
    ] {
        let leader = site.fill(topic, options);
        for (node, field) in [(1 - leader, of_follower), (leader, of_leader)] {
            spoil(&site.segment(node, topic), 2 * BATCH_BYTES + field);
            mended[node] += 1.0;
            site.until_metric(node, "mended_segments_total", mended[node]);
        }
        site.expect_records(topic);
    }
    let health = site.health();
    assert!(health.contains("damaged records were fetched again") && health.contains("of state-0"), "{health}");
    fs::write(site.dir.path().join("key"), KEY).unwrap();
    for dir in site.cluster.data_dirs() {
        site.weir(&format!("log verify {} --key-file key", dir.display()));
    }
}

#[test]
fn the_scrub_keeps_to_its_rate_until_that_is_changed() {
    let mut site = Site::start(1, &["BUCKET", "scrub.interval.ms=50", "scrub.disk.bytes.per.second=1"]);
    site.fill("events", "");
    site.until("read", |site| site.metric(0, "disk_read_bytes_total") > 0.0);
    // The rounds over the empty bucket serve as a clock.
    let (read, rounds) = (site.metric(0, "disk_read_bytes_total"), site.metric(0, "bucket_rounds_total"));
    site.until("rounds", |site| site.metric(0, "bucket_rounds_total") > rounds + 5.0);
    assert_eq!(site.metric(0, "disk_read_bytes_total"), read);
    let mut wire = Wire::connect(&site.cluster.bootstrap()).unwrap();
    wire.set_cluster_config("scrub.disk.bytes.per.second", "1000000").unwrap();
    site.until("further read", |site| site.metric(0, "disk_read_bytes_total") > read);
}

#[test]
fn an_only_replica_keeps_its_damage_and_reports_it_also_after_a_restart() {
    let mut site = Site::start(1, &QUICK_ROUNDS);
    site.fill("events", "");
    let segment = site.segment(0, "events");
    spoil(&segment, 2 * BATCH_BYTES + IN_VALUE);
    let spoiled = fs::read(&segment).unwrap();
    site.until_metric(0, "damaged_segments", 1.0);
    let health = site.health();
    for words in ["offsets 2 to 2 of events-0", "there is no other copy", "weir topic trim --purge"] {
        assert!(health.contains(words), "{words:?} is not in {health}");
    }
    let consumed = site.run("consume events --from earliest --exit-at-end");
    assert!(String::from_utf8_lossy(&consumed.stderr).contains("weir health"), "{consumed:?}");

    site.cluster.node(0).stop().unwrap();
    site.cluster.node(0).start(PATIENCE).unwrap();
    site.until_metric(0, "damaged_segments", 1.0);
    assert_eq!(fs::read(&segment).unwrap(), spoiled);
    site.weir("topic trim events --before 3 --purge --yes");
    site.until_metric(0, "damaged_segments", 0.0);
    assert_eq!(site.weir("consume events --from earliest --exit-at-end"), "record-3\nrecord-4\nrecord-5\n");
}

#[test]
fn a_read_has_an_only_replica_mended_from_the_bucket_without_a_round() {
    let mut site = Site::start(1, &["BUCKET", "scrub.disk.bytes.per.second=0"]);
    site.fill("events", TIERED);
    site.until_uploaded("events", BATCHES);
    // The broker remembers the positions of the batches that it has appended itself.
    site.cluster.node(0).stop().unwrap();
    site.cluster.node(0).start(PATIENCE).unwrap();
    site.weir("topic offsets events");
    spoil(&site.segment(0, "events"), MAGIC);
    let mut wire = Wire::connect(&site.cluster.bootstrap()).unwrap();
    site.until("read", |_| wire.fetch("events", 0, 0, 1 << 20).unwrap().error_code == 0);
    site.until_metric(0, "mended_segments_total", 1.0);
    assert_eq!(site.metric(0, "disk_rounds_total"), 0.0);
    site.expect_records("events");
}

#[test]
fn an_upload_that_meets_damage_has_it_mended_and_goes_on() {
    let mut site = Site::start(2, &["BUCKET"]);
    let leader = site.fill("events", "-r 2");
    spoil(&site.segment(leader, "events"), 2 * BATCH_BYTES + IN_VALUE);
    site.weir("topic alter events --set remote.storage.enable=true");
    site.until_uploaded("events", BATCHES);
    site.until_metric(leader, "mended_segments_total", 1.0);
    assert!(site.weir("log verify bucket").ends_with("records: no damage\n"));
}

#[test]
fn the_records_of_a_spoiled_object_are_uploaded_again_from_the_disk() {
    let mut site = Site::start(1, &[&QUICK_ROUNDS[..], &["BUCKET"]].concat());
    for topic in ["events", "sound"] {
        site.fill(topic, "");
        site.weir(&format!("topic alter {topic} --set remote.storage.enable=true"));
        site.until_uploaded(topic, BATCHES);
    }
    let id = serde_json::from_str::<Value>(&site.weir("topic describe events -o json")).unwrap()[0]["topic_id"].clone();
    let holds_events = |site: &Site, object: &PathBuf| {
        let dumped = site.run(&format!("log dump {}", object.display()));
        String::from_utf8_lossy(&dumped.stdout).contains(id.as_str().unwrap())
    };
    let object = site.objects().into_iter().find(|object| holds_events(&site, object)).unwrap();

    spoil(&object, 100);
    let copies = |site: &Site| site.objects().into_iter().filter(|it| *it != object && holds_events(site, it)).count();
    site.until("upload", |site| copies(site) > 0);
    site.until_metric(0, "damaged_objects", 0.0);
    site.weir("topic alter events --set local.retention.ms=1");
    site.until("deletion", |site| site.tiers("events")["local_start_offset"] == BATCHES);
    site.expect_records("events");
}

#[test]
fn commands_show_the_records_that_are_only_in_an_encrypted_bucket() {
    let mut site = Site::start(1, &["BUCKET", &format!("encryption.key={KEY}")]);
    site.fill("events", &format!("{TIERED} -c local.retention.ms=1"));
    site.until("deletion", |site| site.tiers("events")["local_start_offset"] == BATCHES);
    site.weir("topic alter events --set local.retention.ms=-2 --set remote.log.copy.disable=true");
    site.weir("topic trim events --before 1 --yes");
    site.produce("events");

    let tiers = site.tiers("events");
    let told = ["bucket_end_offset", "pending_records", "pending_bytes"].map(|field| &tiers[field]);
    assert_eq!(json!(told), json!([BATCHES, BATCHES, BATCHES as u64 * BATCH_BYTES]));
    let table = site.weir("topic describe events");
    assert!(table.contains(" 1-5 ") && table.contains(" 6-11 "), "{table}");
    for (at, offset) in [("earliest", 1), ("1h", 1), ("earliest-local", 6), ("latest-tiered", 5), ("latest", 12)] {
        let found: Value =
            serde_json::from_str(&site.weir(&format!("topic offsets events --at {at} -o json"))).unwrap();
        assert_eq!(found[0]["offset"], offset, "{at}");
    }
    for (from, records) in [("earliest", 11), ("3", 9), ("-8", 8), ("1h", 11)] {
        assert_eq!(
            site.weir(&format!("consume events --from {from} --exit-at-end")).lines().count(),
            records,
            "{from}"
        );
    }
    let script = site.dir.path().join("kafka-get-offsets.sh");
    std::os::unix::fs::symlink(paths::weir_binary(), &script).unwrap();
    for (time, offset) in [("-2", 1), ("-4", 6), ("-5", 5), ("-6", 6)] {
        let arguments = ["--bootstrap-server", &site.cluster.bootstrap(), "--topic", "events", "--time", time];
        let printed = Command::new(&script).args(arguments).output().unwrap().stdout;
        assert_eq!(String::from_utf8_lossy(&printed), format!("events:0:{offset}\n"), "{time}");
    }

    assert!(String::from_utf8_lossy(&site.run("log dump bucket").stderr).contains("--key-file"));
    fs::write(site.dir.path().join("key"), KEY).unwrap();
    let dump = site.weir("log dump bucket --records --from 4 --to 4 --key-file key");
    assert!(!dump.contains("record-3") && !dump.contains("record-5"), "{dump}");
    assert!(dump.contains("value='record-4'") && dump.contains("\nentry level=0 "), "{dump}");
}
