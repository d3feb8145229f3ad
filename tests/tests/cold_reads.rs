//! A read of records that are not in the page cache gets the same answer as any other, and holds up no other connection.

use std::fs::{self, File};
use std::num::NonZeroU64;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::thread;

use bytes::Bytes;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::{BrokerId, FetchRequest, FetchResponse, ListOffsetsRequest};
use rustix::fs::{Advice, fadvise, major, minor};
use rustix::io::ioctl_fionread;
use tempfile::TempDir;
use weir_protocol::compression::Codec;
use weir_protocol::records::{BatchBuilder, batches};
use weir_tests::cluster::Cluster;
use weir_tests::disk::{Disk, NoDisk};
use weir_tests::process::output_of;
use weir_tests::weir::{self, Weir, WeirOptions};
use weir_tests::wire::{FETCH, NewTopic, Wire, decode, fetch_request, topic_name};
use weir_wait::{PATIENCE, matching, until};

const TOPIC: &str = "old";
const PARTITIONS: i32 = 4;
/// A little more than one segment.
const BATCHES: i64 = 70;
const BATCH_BYTES: usize = 16_000;
const FIRST_TIME_MS: i64 = 1_700_000_000_000;
const LIST_OFFSETS: i16 = 7;

fn batch(partition: i32, offset: i64) -> Bytes {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(FIRST_TIME_MS + offset, None, Some(&vec![partition as u8; BATCH_BYTES]), &[]).unwrap();
    builder.build().unwrap().freeze()
}

/// Starts a broker with one network thread, and fills the topic.
fn start(options: WeirOptions) -> (Weir, Wire) {
    let weir = Weir::start_ready(options.with_setting("num.network.threads=1")).unwrap();
    let mut wire = Wire::connect(&weir.bootstrap()).unwrap();
    create_topic(&mut wire);
    fill(&mut wire);
    (weir, wire)
}

fn create_topic(wire: &mut Wire) {
    let configs = [("segment.bytes", "1048576"), ("retention.ms", "-1")];
    wire.create_topics(&[NewTopic { name: TOPIC.to_owned(), partitions: PARTITIONS as u32, configs: &configs }])
        .unwrap();
    wire.wait_for_leaders(TOPIC, PARTITIONS as u32).unwrap();
}

fn fill(leader: &mut Wire) {
    for partition in 0..PARTITIONS {
        for offset in 0..BATCHES {
            until("a leader", || {
                matching(leader.produce(TOPIC, partition, batch(partition, offset))?, |it| it.error_code == 0)
            });
        }
    }
}

/// Drops `length` bytes from `start` on, or all of them for 0, of each file of a partition's first segment from the page cache.
pub(crate) fn evict(log_dir: &Path, (topic, partition): (&str, i32), start: u64, length: u64) {
    for suffix in ["log", "index", "timeindex"] {
        let path = log_dir.join(format!("{topic}-{partition}/{:020}.{suffix}", 0));
        let file = until("the file of a sealed segment", || File::open(&path));
        file.sync_all().unwrap();
        fadvise(&file, start, NonZeroU64::new(length), Advice::DontNeed).unwrap();
    }
}

fn records(response: &FetchResponse) -> Vec<(i16, Bytes)> {
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    partitions.map(|it| (it.error_code, it.records.clone().unwrap_or_default())).collect()
}

#[test]
fn a_fetch_of_cold_and_hot_partitions_gets_the_records_that_it_gets_from_the_cache() {
    let dir = TempDir::new().unwrap();
    let (weir, mut wire) = start(WeirOptions::new(dir.path()).unwrap());
    // The limit of the response ends within the first batch, in the third partition, and after the last.
    for max_bytes in [1, 250_000, 1 << 20] {
        let mut request = fetch_request(TOPIC, 0, 7, 100_000).with_max_bytes(max_bytes);
        let wanted = request.topics[0].partitions.remove(0);
        request.topics[0].partitions = (0..PARTITIONS).map(|index| wanted.clone().with_partition(index)).collect();
        let expected = records(&wire.call(&request, FETCH).unwrap());
        assert!(expected[0].1.len() > BATCH_BYTES && expected.iter().all(|(error, _)| *error == 0));
        for cold in [&[0][..], &[2], &[1, 3], &[0, 1, 2, 3]] {
            cold.iter().for_each(|partition| evict(&weir.options().data_dir(), (TOPIC, *partition), 0, 0));
            assert!(records(&wire.call(&request, FETCH).unwrap()) == expected, "{max_bytes} bytes, {cold:?} are cold");
        }
    }
}

#[test]
fn a_fetch_session_over_cold_partitions_gets_each_batch_once() {
    let dir = TempDir::new().unwrap();
    let (weir, mut wire) = start(WeirOptions::new(dir.path()).unwrap());
    // A response has no room for all partitions, so some are read without being named again.
    let mut request = fetch_request(TOPIC, 0, 0, 100_000).with_max_bytes(250_000).with_session_epoch(0);
    let wanted = request.topics[0].partitions.remove(0);
    let from = |index, offset| wanted.clone().with_partition(index).with_fetch_offset(offset);
    request.topics[0].partitions = (0..PARTITIONS).map(|index| from(index, 0)).collect();
    let mut next = [0; PARTITIONS as usize];
    while next != [BATCHES; PARTITIONS as usize] {
        (0..PARTITIONS).for_each(|partition| evict(&weir.options().data_dir(), (TOPIC, partition), 0, 0));
        let response = wire.call(&request, FETCH).unwrap();
        assert!(response.error_code == 0 && response.session_id != 0);
        request = request.with_session_id(response.session_id);
        request.session_epoch += 1;
        request.topics[0].partitions.clear();
        for data in response.responses.iter().flat_map(|topic| &topic.partitions) {
            let (index, bytes) = (data.partition_index, data.records.clone().unwrap_or_default());
            let offset = &mut next[index as usize];
            // The last batch may be cut off.
            for (header, batch) in batches(&bytes).map_while(Result::ok) {
                assert_eq!(header.base_offset, *offset, "partition {index}");
                // The count of a record's headers follows its value.
                assert!(batch[..batch.len() - 1].ends_with(&vec![index as u8; BATCH_BYTES]));
                *offset += 1;
            }
            if !bytes.is_empty() {
                request.topics[0].partitions.push(from(index, *offset));
            }
        }
        assert!(!request.topics[0].partitions.is_empty(), "no records at {next:?}");
    }
}

#[test]
fn a_new_replica_of_cold_partitions_gets_all_their_records() {
    let dir = TempDir::new().unwrap();
    let cluster = Cluster::start(dir.path(), 3, &[]).unwrap();
    let (watch, node) = (cluster.watch(), |id| cluster.nodes()[cluster.place_of(id).unwrap()].options());
    let move_to = |id: i32| {
        let moves: Vec<_> = (0..PARTITIONS).map(|index| format!("{TOPIC}-{index}={id}")).collect();
        output_of(&mut weir::command(&cluster.bootstrap(), &format!("partition move {}", moves.join(" ")))).unwrap();
        let has_moved = || matching(watch.partitions(TOPIC)?, |all| all.iter().all(|state| state.leader == id));
        watch.wait_for(PATIENCE, has_moved).unwrap();
        Wire::connect(&node(id).bootstrap()).unwrap()
    };
    let all_batches = |leader: &mut Wire| {
        let places = (0..PARTITIONS).flat_map(|partition| (0..BATCHES).map(move |offset| (partition, offset)));
        let batch = |(partition, offset)| {
            until("a batch", || leader.fetch(TOPIC, partition, offset, 1).unwrap().records.filter(|it| !it.is_empty()))
        };
        places.map(batch).collect::<Vec<_>>()
    };
    create_topic(&mut Wire::connect(&node(1).bootstrap()).unwrap());
    let mut first = move_to(1);
    fill(&mut first);
    let expected = all_batches(&mut first);
    (0..PARTITIONS).for_each(|partition| evict(&node(1).data_dir(), (TOPIC, partition), 0, 0));
    assert!(all_batches(&mut move_to(2)) == expected);
}

/// Thaws a disk when it is dropped: a broker that waits for it cannot end.
struct Frozen<'a>(&'a Disk);

impl Drop for Frozen<'_> {
    fn drop(&mut self) {
        self.0.thaw().unwrap();
    }
}

/// Runs `work` while no read of `disk` ends. Its loop device does one thing at a time, and hangs in a write to `below`.
fn while_reads_hang(disk: &Disk, below: &Disk, work: impl FnOnce()) {
    let device = fs::metadata(disk.path()).unwrap().dev();
    let in_flight = format!("/sys/dev/block/{}:{}/inflight", major(device), minor(device));
    let blocker = disk.path().join("blocker");
    fs::write(&blocker, "x").unwrap();
    thread::scope(|scope| {
        below.freeze().unwrap();
        let _frozen = Frozen(below);
        scope.spawn(|| File::open(&blocker).unwrap().sync_all().unwrap());
        until("a write that hangs", || {
            matching(fs::read_to_string(&in_flight)?, |counts| counts.split_whitespace().nth(1) != Some("0"))
        });
        work();
    });
}

#[test]
fn reads_that_wait_for_the_disk_hold_up_no_other_connection() {
    let dir = TempDir::new().unwrap();
    let below = match Disk::make(dir.path().join("below.img"), dir.path().join("below"), "loop") {
        Ok(disk) => disk,
        Err(NoDisk::Io(error)) => panic!("a disk: {error}"),
        Err(reason) => return println!("skipped: {reason}"),
    };
    let disk = Disk::make(below.path().join("disk.img"), dir.path().join("disk"), "loop,noatime").unwrap();
    let log_dir = disk.path().join("data");
    let options = WeirOptions::new(dir.path()).unwrap().with_setting(&format!("log.dirs={}", log_dir.display()));
    // Otherwise the directory would soon count as stalled, and reads of it would fail.
    let options = options.with_setting("broker.session.timeout.ms=3600000");
    let (weir, mut other) = start(options.with_setting(&format!("metadata.log.dir={}/meta", dir.path().display())));

    // Partitions 0 and 2 are wholly cold. Of partition 1, only the middle of the records to send is.
    let fetches = [0, 1].map(|partition| fetch_request(TOPIC, partition, 1, 1 << 20));
    let expected = fetches.each_ref().map(|request| records(&other.call(request, FETCH).unwrap()));
    let at_time = ListOffsetsPartition::default().with_partition_index(2).with_timestamp(FIRST_TIME_MS + 9);
    let topic = ListOffsetsTopic::default().with_name(topic_name(TOPIC)).with_partitions(vec![at_time]);
    let list_offsets = ListOffsetsRequest::default().with_replica_id(BrokerId(-1)).with_topics(vec![topic]);
    let mut readers = [(); 3].map(|()| Wire::connect(&weir.bootstrap()).unwrap());
    readers.iter_mut().for_each(|reader| reader.api_versions().unwrap());
    evict(&log_dir, (TOPIC, 0), 0, 0);
    evict(&log_dir, (TOPIC, 1), 256 << 10, 256 << 10);
    evict(&log_dir, (TOPIC, 2), 0, 0);

    while_reads_hang(&disk, &below, || {
        for (reader, request) in readers.iter_mut().zip(&fetches) {
            reader.send(request, FETCH).unwrap();
        }
        readers[2].send(&list_offsets, LIST_OFFSETS).unwrap();
        // The first ones may overtake those requests.
        for _ in 0..10 {
            other.api_versions().expect("an answer while the disk gives none");
        }
        let arrived = readers.each_mut().map(|reader| ioctl_fionread(reader.stream()).unwrap());
        assert!(matches!(arrived, [0, ..1000, 0]), "bytes of answers that need the disk: {arrived:?}");
    });

    for (reader, expected) in readers.iter_mut().zip(expected) {
        let (_, response) = decode::<FetchRequest>(reader.read_answer().unwrap(), FETCH).unwrap();
        assert!(records(&response) == expected && expected[0].1.len() > 512 << 10);
    }
    let (_, found) = decode::<ListOffsetsRequest>(readers[2].read_answer().unwrap(), LIST_OFFSETS).unwrap();
    assert_eq!(found.topics[0].partitions[0].offset, 9);
}
