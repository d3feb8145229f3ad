//! The scenarios: each starts what it needs, measures, adds to the sheet, and leaves nothing behind.

mod access;
mod apply;
mod balancer;
mod beside;
mod bucket;
mod catch_up;
mod certificate;
mod cleaner;
mod cluster;
mod connections;
mod controller;
mod deliveries;
mod encryption;
mod failover;
mod fsync;
mod full_load;
mod groups;
mod growth;
mod hand_over;
mod handshakes;
mod idle;
mod link;
mod loads;
mod paced;
mod partitions;
mod queues;
mod restart;
mod search;
mod serverless;
mod temporary;
mod throughput;
mod tls;
mod topics;
mod transactions;
mod undo;
mod web;

use std::io;
use std::path::Path;
use std::time::Instant;

pub(crate) use controller::{ROLE as CONTROLLER, work as run_controller};

use crate::options::{Options, Scenario};
use crate::report::{self, Measured, Sheet};

/// A scenario measures one kind of broker.
type Measure = fn(&Bench<'_>, Measured, &mut Sheet) -> io::Result<()>;

/// Options and directory for every scenario.
#[derive(Debug)]
pub(crate) struct Bench<'a> {
    pub(crate) options: &'a Options,
    pub(crate) work_dir: &'a Path,
}

/// The scenarios in their order, each with its title, its function and whether Apache Kafka is measured too.
const SCENARIOS: &[(Scenario, &str, Measure, bool)] = &[
    (Scenario::Idle, "start, stop and idle", idle::measure, true),
    // These three measure both brokers in turns.
    (Scenario::Loads, "loads", loads::plain, false),
    (Scenario::LoadsSecured, "loads with TLS and a login", loads::secured, false),
    (Scenario::LoadsReplicated, "loads with three replicas", loads::replicated, false),
    (Scenario::GrowthPartitions, "more and more partitions", growth::partitions, false),
    (Scenario::GrowthReplicas, "more and more partitions at three nodes", growth::replicas, false),
    (Scenario::GrowthConnections, "more and more connections", growth::connections, false),
    (Scenario::GrowthReaders, "more and more readers", growth::readers, false),
    (Scenario::Throughput, "produce and consume", throughput::measure, true),
    (Scenario::Paced, "1,000 records/s one at a time", paced::measure, true),
    (Scenario::Tls, "produce and fetch over TLS", tls::measure, true),
    (Scenario::Handshakes, "mutual TLS handshakes", handshakes::measure, false),
    (Scenario::Certificate, "a certificate changed under load", certificate::measure, false),
    (Scenario::Topics, "creating topics", topics::measure, true),
    (Scenario::Apply, "applying 5,000 topics and 20,000 ACLs", apply::measure, false),
    (Scenario::Balancer, "a fourth broker joins under load", balancer::measure, false),
    (Scenario::Temporary, "a temporary broker", temporary::measure, false),
    (Scenario::Logins, "1,000 logins/s", access::logins::measure, false),
    (Scenario::Acls, "100,000 ACLs, and quotas", access::acls::measure, false),
    (Scenario::Partitions, "memory of a partition", partitions::measure, false),
    (Scenario::Connections, "memory of an idle connection", connections::measure, false),
    (Scenario::Restart, "restart after kill -9", restart::measure, false),
    (Scenario::Fsync, "fsync before each acknowledgement", fsync::measure, true),
    (Scenario::Compaction, "compaction", cleaner::speed::measure, true),
    (Scenario::ManyKeys, "compaction with many keys", cleaner::many_keys::measure, false),
    (Scenario::BesideCleaner, "produce beside the log cleaner", cleaner::beside_load::measure, false),
    (Scenario::BesideMove, "produce beside a replica that moves", beside::moves::measure, false),
    (Scenario::BesideBackup, "produce beside a backup", bucket::beside_backup::measure, false),
    (Scenario::BesideScrub, "produce beside a scrub", beside::scrub::measure, false),
    (Scenario::CommittedOffsets, "committed offsets", cleaner::committed_offsets::measure, false),
    (Scenario::Heartbeats, "heartbeats of many groups", groups::heartbeats::measure, true),
    (Scenario::Rebalance, "a member leaves a large group, and another joins", groups::rebalance::measure, true),
    (Scenario::ManyOffsets, "a million committed offsets", groups::many_offsets::measure, true),
    (Scenario::Coordinator, "three nodes, a group's coordinator killed", groups::failover::measure, true),
    (Scenario::Transactions, "1,000 transactions/s", transactions::paced::measure, true),
    (Scenario::Copy, "three nodes, a copy pipeline", transactions::copy::measure, true),
    (
        Scenario::TransactionCoordinator,
        "three nodes, a transaction's coordinator killed",
        transactions::failover::measure,
        true,
    ),
    (Scenario::Queue, "three nodes, four share consumers on one partition", queues::throughput::measure, true),
    (Scenario::QueueWorkers, "300 share consumers with 5 ms of work", queues::slow_consumers::measure, true),
    (
        Scenario::QueueFailover,
        "three nodes, a queue's first record and its leader killed",
        queues::failover::measure,
        true,
    ),
    (Scenario::QueueWaiting, "a million records that wait for their time", queues::waiting::measure, false),
    (Scenario::QueueRedrive, "a redrive of a million dead letters", queues::redrive::measure, false),
    (Scenario::QueueLongJob, "two workers, one with a job of ten minutes", queues::long_job::measure, false),
    (Scenario::SchemaById, "a schema by its id", web::by_id::measure, false),
    (Scenario::ManySchemas, "100,000 schemas", web::many_schemas::measure, false),
    (Scenario::Validation, "produce with validation", web::validation::measure, false),
    (Scenario::HttpProduce, "produce over HTTP", web::produce::measure, false),
    (Scenario::Console, "the console with many topics, groups and connections", web::console::measure, false),
    (Scenario::Search, "a search for records", search::measure, false),
    (Scenario::TableDelay, "from a record to its row", deliveries::delay::measure, false),
    (Scenario::TableCpu, "Avro and JSON into Parquet", deliveries::cpu::measure, false),
    (Scenario::TableDay, "a table of 100 partitions", deliveries::day::measure, false),
    (Scenario::Mirror, "a mirror under random updates", deliveries::mirror::measure, false),
    (Scenario::Sql, "SQL over a topic", deliveries::sql::measure, false),
    (Scenario::BesideTable, "produce beside a table that catches up", deliveries::beside_load::measure, false),
    (Scenario::Calls, "from a record to its call", deliveries::calls::measure, false),
    (Scenario::Link, "a link, beside MirrorMaker 2", link::measure, false),
    (Scenario::Cluster, "three nodes", cluster::measure, true),
    (Scenario::Failover, "three nodes, one of them struck", failover::measure, true),
    (Scenario::HandOver, "three nodes, 1,000 busy partitions handed over", hand_over::measure, false),
    (Scenario::CatchUp, "three nodes, one of them far behind", catch_up::measure, false),
    (Scenario::FullLoad, "three nodes under full load for long", full_load::measure, false),
    (Scenario::Undo, "undo, and its cost for a steady load", undo::measure, false),
    (Scenario::Controller, "a controller with many partitions", controller::measure, false),
    (Scenario::Tiering, "produce with tiering", bucket::produce::measure, false),
    (Scenario::OldRecords, "a consumer of old records", bucket::old_records::measure, false),
    (Scenario::NewReplica, "a new replica of a tiered partition", bucket::new_replica::measure, false),
    (Scenario::Restore, "a restore from the bucket", bucket::restore::measure, false),
    (Scenario::TopicRestore, "the restore of a deleted topic", bucket::topic_restore::measure, false),
    (Scenario::SlowPartitions, "uploads of many slow partitions", bucket::slow_partitions::measure, false),
    (Scenario::ManyParts, "a million uploaded parts", bucket::many_parts::measure, false),
    (Scenario::BucketSpace, "the size of the bucket", bucket::space::measure, false),
    (Scenario::ZonesSteady, "three zones, a steady load", bucket::zones::steady, false),
    (Scenario::ZonesBeside, "three zones, an ordinary topic beside the relay", bucket::zones::beside, false),
    (Scenario::ZonesMany, "three zones, 300 relayed partitions", bucket::zones::many, false),
    (Scenario::ZonesOutage, "three zones, a silent store", bucket::zones::outage, false),
    (Scenario::ZonesThroughput, "three zones, one partition", bucket::zones::throughput, false),
    (Scenario::Encryption, "encryption at rest", encryption::measure, false),
    (Scenario::Step, "serverless, eight times the load", serverless::step::measure, false),
    (Scenario::TieredStep, "serverless, eight times the load with a bucket", serverless::step::measure_tiered, false),
    (Scenario::ScaleIn, "serverless, brokers removed under load", serverless::scale_in::measure, false),
    (Scenario::Sleep, "serverless, no traffic", serverless::sleep::measure, false),
    (Scenario::Shapes, "serverless, loads of several shapes", serverless::shapes::measure, false),
];

/// Runs the chosen scenarios. One that cannot run is noted on the sheet, and the others go on. Returns how many ran,
/// counted for each broker.
///
/// The results are written after each scenario, so that an interrupted run keeps them.
pub(crate) fn run_all(bench: &Bench<'_>, sheet: &mut Sheet) -> io::Result<usize> {
    let chosen: Vec<_> = SCENARIOS.iter().filter(|(scenario, ..)| bench.options.asks_for(*scenario)).collect();
    sheet.plan(chosen.iter().map(|(scenario, ..)| scenario.name()));
    let mut ran = 0;
    for &(scenario, title, measure, kafka_too) in chosen {
        println!("{title}");
        let began = Instant::now();
        let kafka = (kafka_too && bench.options.with_kafka(scenario)).then_some(Measured::ApacheKafka);
        for measured in [Some(Measured::Weir), kafka].into_iter().flatten() {
            match measure(bench, measured, sheet) {
                Ok(()) => ran += 1,
                Err(why) => sheet.fail(title, measured, &why),
            }
        }
        println!("  {} took {} s", scenario.name(), began.elapsed().as_secs());
        sheet.finish(&scenario.name());
        report::write(sheet, &bench.options.output)?;
    }
    Ok(ran)
}
