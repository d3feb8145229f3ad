//! A limit and a bill that three brokers share.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use tempfile::TempDir;
use weir_tests::cluster::Cluster;
use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, until};

use crate::limits::{USAGE_TOPIC, produce, usage, weir};

const TOPIC: &str = "orders";
const BATCH_BYTES: usize = 10_000;
const LIMIT: f64 = 300_000.0;
/// Time over which a rate is measured.
const WINDOW: Duration = Duration::from_millis(1_500);

/// Floods partitions at the addresses of their leaders until the sum is near `limit`. Returns the bytes written.
fn flood_until_near(limit: f64, leaders: &[(i32, String)]) -> usize {
    let (is_over, written, mut rates) = (AtomicBool::new(false), AtomicUsize::new(0), Vec::new());
    let is_near = |rate: &f64| (0.8 * limit..=1.2 * limit).contains(rate);
    scope(|scope| {
        for (partition, address) in leaders {
            scope.spawn(|| {
                let mut wire = Wire::connect(address).unwrap();
                while !is_over.load(Ordering::Relaxed) {
                    produce(&mut wire, (TOPIC, *partition), BATCH_BYTES);
                    written.fetch_add(BATCH_BYTES, Ordering::Relaxed);
                }
            });
        }
        // The first window has the burst.
        while rates.len() < 20 && !rates.iter().skip(1).any(is_near) {
            let (before, began) = (written.load(Ordering::Relaxed), Instant::now());
            sleep(WINDOW);
            rates.push((written.load(Ordering::Relaxed) - before) as f64 / began.elapsed().as_secs_f64());
        }
        is_over.store(true, Ordering::Relaxed);
    });
    assert!(rates.last().is_some_and(is_near), "{rates:?} for a limit of {limit}");
    written.into_inner()
}

#[test]
fn three_brokers_keep_one_limit_and_bill_every_byte_once_over_stops() {
    let dir = TempDir::new().unwrap();
    let settings = [
        "serverless.enable=true".to_owned(),
        format!("serverless.process.dir={}", dir.path().join("added").display()),
        "serverless.brokers.min=3".to_owned(),
        "serverless.brokers.max=3".to_owned(),
        "serverless.usage.interval.ms=3600000".to_owned(),
        format!("serverless.limit.cluster.bytes.in={LIMIT}"),
    ];
    let mut cluster = Cluster::start(dir.path(), 3, &settings).unwrap();
    let bootstrap = cluster.bootstrap();
    until("the topic is created", || {
        weir(&bootstrap, "topic create orders --partitions 3 --replication-factor 3").is_ok()
    });
    cluster.watch().wait_until_whole(TOPIC, PATIENCE).unwrap();
    let address = |id| bootstrap.split(',').nth(cluster.place_of(id).unwrap()).unwrap().to_owned();
    let partitions = cluster.watch().partitions(TOPIC).unwrap();
    let leaders: Vec<_> = (0..).zip(&partitions).map(|(index, it)| (index, address(it.leader))).collect();
    for (partition, address) in &leaders {
        until("it leads", || Wire::connect(address).unwrap().fetch(TOPIC, *partition, 0, 1).unwrap().error_code == 0);
    }

    let mut written = flood_until_near(LIMIT, &leaders);
    weir(&bootstrap, "quota set --for-user ANONYMOUS cluster_producer_byte_rate=150000").unwrap();
    written += flood_until_near(LIMIT / 2.0, &leaders[..2]);
    let present = usage(&bootstrap, "");
    assert_eq!(present["limits"]["serverless.limit.partitions"]["used"], 3);
    assert_eq!(present["principals"]["User:ANONYMOUS"]["throttled_by"][0], "cluster_producer_byte_rate");

    // Brokers write their usage to each other even while no client gets in.
    weir(&bootstrap, "config set brokers serverless.limit.connections=0").unwrap();
    let mut leaves_unsent = |node| {
        let node = cluster.node(node);
        let file = node.options().data_dir().join("unsent-usage");
        node.stop().unwrap();
        let is_unsent = file.exists();
        node.start(PATIENCE).unwrap();
        until("its usage is written", || !file.exists());
        until("the topic has three replicas", || {
            cluster.watch().partitions(USAGE_TOPIC).is_ok_and(|partitions| partitions[0].replicas.len() == 3)
        });
        cluster.watch().wait_until_whole(USAGE_TOPIC, PATIENCE).unwrap();
        is_unsent
    };
    assert_eq!([leaves_unsent(0), leaves_unsent(1)], [false, false]);
    weir(&bootstrap, "config set topic __weir_usage min.insync.replicas=3").unwrap();
    assert!(leaves_unsent(2), "the topic takes nothing without this broker");
    weir(&bootstrap, "config set brokers serverless.limit.connections=-1").unwrap();
    let bill = usage(&bootstrap, " --from 1h --by topic");
    assert_eq!((&bill[0]["bytes_in"], &bill[0]["bytes_out"]), (&written.into(), &0.into()), "{bill}");
}
