//! Three nodes under transactions are restored on one node while they still run, and from that node on three.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::{KafkaError, KafkaResult};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::{Message, Offset, TopicPartitionList};
use tempfile::TempDir;
use weir_protocol::messages::InitProducerIdRequest;
use weir_tests::cluster::{Cluster, Roles};
use weir_tests::load::{Quiet, client};
use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, matching, until};

use super::{nodes, wait_for_backup, wait_for_problem, weir};

const WORKERS: usize = 4;
const PARTITIONS: i32 = 3;
/// Each transaction writes to every partition of both.
const TOPICS: [&str; 2] = ["tiered", "table"];
/// Every transaction whose number this divides is aborted.
const ABORTED: i64 = 5;

/// The numbers of the transactions that a reader sees, by worker and place.
type Seen = BTreeMap<usize, BTreeMap<(&'static str, i32), Vec<i64>>>;

fn consumer(bootstrap: &str, group: &str) -> BaseConsumer<Quiet> {
    let mut config = client(bootstrap);
    config.set("group.id", group).set("enable.auto.commit", "false").set("enable.partition.eof", "true");
    config.set("fetch.wait.max.ms", "20").set("fetch.error.backoff.ms", "10").create_with_context(Quiet).unwrap()
}

/// Runs transactions until `stop`. Each commits its number as the offset of the worker's group, which is no more than the
/// number of records in that partition.
fn work(bootstrap: &str, worker: usize, committed: &AtomicI64, stop: &AtomicBool) -> KafkaResult<()> {
    let name = format!("worker-{worker}");
    let group = consumer(bootstrap, &name).group_metadata().unwrap();
    let producer: BaseProducer = client(bootstrap).set("transactional.id", &name).set("linger.ms", "0").create()?;
    producer.init_transactions(PATIENCE)?;
    for number in (1..).take_while(|_| !stop.load(Ordering::Relaxed)) {
        producer.begin_transaction()?;
        let text = format!("{worker} {number}");
        for (topic, partition) in TOPICS.into_iter().flat_map(|topic| (0..PARTITIONS).map(move |it| (topic, it))) {
            producer.send(BaseRecord::to(topic).partition(partition).key(&text).payload(&text)).map_err(|it| it.0)?;
        }
        let mut offsets = TopicPartitionList::new();
        offsets.add_partition_offset(TOPICS[0], 0, Offset::Offset(number))?;
        producer.send_offsets_to_transaction(&offsets, &group, PATIENCE)?;
        while producer.in_flight_count() > 0 {
            producer.poll(Duration::from_millis(1));
        }
        if number % ABORTED == 0 {
            producer.abort_transaction(PATIENCE)?;
        } else {
            producer.commit_transaction(PATIENCE)?;
            committed.store(number, Ordering::Relaxed);
        }
    }
    Ok(())
}

/// Reads the committed records, and checks that no transaction is left open.
fn read(cluster: &Cluster) -> Seen {
    let mut seen = Seen::new();
    for topic in TOPICS {
        let (consumer, mut assignment) = (consumer(&cluster.bootstrap(), "reader"), TopicPartitionList::new());
        for partition in 0..PARTITIONS {
            // It lies behind any open transaction, which would hide it.
            weir(cluster, &format!("produce {topic} --partition {partition} -k end -v {}", cluster.bootstrap()));
            assignment.add_partition_offset(topic, partition, Offset::Offset(0)).unwrap();
        }
        consumer.assign(&assignment).unwrap();
        let (mut ended, began) = (BTreeSet::new(), Instant::now());
        while ended.len() < PARTITIONS as usize {
            assert!(began.elapsed() < PATIENCE, "only {ended:?} of {topic} can be read to the end");
            let message = match consumer.poll(Duration::from_millis(50)) {
                Some(Ok(message)) => message,
                Some(Err(error @ KafkaError::MessageConsumptionFatal(_))) => panic!("{error}"),
                Some(Err(_)) | None => continue,
            };
            let text = std::str::from_utf8(message.payload().unwrap()).unwrap();
            if let Some((worker, number)) = text.split_once(' ') {
                let of_worker = seen.entry(worker.parse().unwrap()).or_default();
                of_worker.entry((topic, message.partition())).or_default().push(number.parse().unwrap());
            } else if text == cluster.bootstrap() {
                ended.insert(message.partition());
            }
        }
    }
    seen
}

/// Checks that each worker's transactions are there up to one of them, each whole and with its offset. Returns the numbers
/// of these last ones.
fn check(cluster: &Cluster) -> Vec<i64> {
    let seen = read(cluster);
    let last_of = |worker| {
        let mut asked = TopicPartitionList::new();
        asked.add_partition(TOPICS[0], 0);
        let consumer = consumer(&cluster.bootstrap(), &format!("worker-{worker}"));
        let committed = consumer.committed_offsets(asked, PATIENCE).unwrap();
        let last = committed.elements()[0].offset().to_raw().unwrap();
        let expected: Vec<_> = (1..=last).filter(|number| number % ABORTED != 0).collect();
        assert_eq!(seen[&worker].len(), TOPICS.len() * PARTITIONS as usize);
        for (place, numbers) in &seen[&worker] {
            assert_eq!(*numbers, expected, "worker {worker} in {place:?}");
        }
        last
    };
    (0..WORKERS).map(last_of).collect()
}

/// A new producer id of each broker.
fn producer_ids(cluster: &Cluster) -> Vec<i64> {
    let of_broker = |address: &str| {
        let mut wire = Wire::connect(address).ok()?;
        let request = InitProducerIdRequest::default().with_transactional_id(None);
        Some(until("a producer id", || matching(wire.call(&request, 1).unwrap().producer_id.0, |id| *id >= 0)))
    };
    cluster.bootstrap().split(',').filter_map(of_broker).collect()
}

#[test]
fn no_transaction_is_restored_in_part_and_a_former_cluster_that_runs_harms_nothing() {
    let dir = TempDir::new().unwrap();
    let sweeping = "-o bucket.sweep.interval.ms=5000 -o bucket.backup.retention.ms=0";
    let mut former = Cluster::of(nodes(dir.path(), "former", &[Roles::Combined; 3], sweeping)).unwrap();
    wait_for_backup(&mut former);
    weir(&former, &format!("topic create tiered --partitions {PARTITIONS} --config remote.storage.enable=true"));
    weir(&former, &format!("topic create table --partitions {PARTITIONS} --config cleanup.policy=compact"));
    let (stop, committed) = (Arc::new(AtomicBool::new(false)), Arc::new([const { AtomicI64::new(0) }; WORKERS]));
    let workers = [0, 1, 2, 3].map(|worker| {
        let (bootstrap, committed, stop) = (former.bootstrap(), committed.clone(), stop.clone());
        thread::spawn(move || work(&bootstrap, worker, &committed[worker], &stop))
    });
    let progress = || committed.iter().map(|number| number.load(Ordering::Relaxed)).collect::<Vec<_>>();
    until("transactions", || progress().iter().all(|number| *number > ABORTED));
    // A commit is acknowledged before its markers are written, but the next one is not.
    let promised: Vec<_> = progress().iter().map(|number| number - 2).collect();
    wait_for_backup(&mut former);

    let mut one =
        Cluster::of(nodes(dir.path(), "one", &[Roles::Combined], "--restore --take-over --restore-brokers 1")).unwrap();
    wait_for_problem(&former, "Another cluster has taken the bucket over");
    stop.store(true, Ordering::Relaxed);
    for worker in workers {
        worker.join().unwrap().unwrap();
    }
    let last = check(&one);
    assert!(last.iter().zip(&promised).all(|(last, promised)| last >= promised), "{last:?}, {promised:?}");
    let used = producer_ids(&one);
    assert!(producer_ids(&former).iter().all(|id| *id < used[0]));
    drop(former);

    wait_for_backup(&mut one);
    one.node(0).kill().unwrap();
    let roles = [Roles::Controller, Roles::Broker, Roles::Broker];
    let three = Cluster::of(nodes(dir.path(), "three", &roles, "--restore --restore-brokers 2")).unwrap();
    assert_eq!(check(&three), last);
    assert!(producer_ids(&three).iter().all(|id| *id > used[0]));
}
