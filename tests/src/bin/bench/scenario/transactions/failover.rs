//! Three nodes, of which the coordinator of an open transaction is killed: the time until that transaction and the next
//! one are committed. Both write to every partition, so also to those that the killed node has led.

use std::io;
use std::time::{Duration, Instant};

use kafka_protocol::messages::FindCoordinatorRequest;
use kafka_protocol::protocol::StrBytes;
use weir_protocol::error_code::ErrorCode;
use weir_tests::cluster::Cluster;
use weir_tests::transactional::{Protocol, Transactional};
use weir_tests::wire::Wire;

use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::scenario::cluster::{create, start};

const TOPIC: &str = "transactions";
const PARTITIONS: i32 = 3;
const VALUE: [u8; 100] = [7; 100];
const FIND_COORDINATOR: i16 = 3;
const TRANSACTION_KEY: i8 = 1;
/// How long a step may be repeated, and a transaction may last.
const PATIENCE: Duration = Duration::from_secs(60);

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let dir = tempfile::Builder::new().prefix("transactions-").tempdir_in(bench.work_dir)?;
    let mut cluster = start(dir.path(), measured)?;
    create(&cluster, TOPIC, PARTITIONS)?;
    let mut longest = Duration::ZERO;
    for round in 0..2 * bench.options.repeat() {
        let (id, watch) = (format!("application-{round}"), cluster.watch());
        // The first question creates `__transaction_state`.
        watch.wait_for(PATIENCE, || coordinator(&mut cluster, 0, &id))?;
        watch.wait_until_all_whole(PATIENCE)?;
        watch.return_leaders(TOPIC, PATIENCE)?;
        let first = watch.wait_for(PATIENCE, || coordinator(&mut cluster, 0, &id))?;
        let address = cluster.node(first).options().bootstrap();
        let mut producer = Transactional::start(&address, &id, TOPIC, Protocol::TWO, PATIENCE)?;
        write(&mut cluster, 0, &mut producer)?;
        let victim = coordinator(&mut cluster, 0, &id)?;
        let survivor = (victim + 1) % cluster.len();

        let killed = Instant::now();
        cluster.node(victim).kill()?;
        commit(&mut cluster, survivor, &mut producer)?;
        // A transactional id begins nothing until all markers of its last transaction are replicated.
        write(&mut cluster, survivor, &mut producer)?;
        commit(&mut cluster, survivor, &mut producer)?;
        longest = longest.max(killed.elapsed());
        cluster.start_all()?;
    }
    sheet.add("transactions.kill", measured, longest.as_secs_f64());
    Ok(())
}

/// The place in the cluster of an id's coordinator, as the node at the place `asked` knows it.
fn coordinator(cluster: &mut Cluster, asked: usize, id: &str) -> io::Result<usize> {
    let request = FindCoordinatorRequest::default().with_key_type(TRANSACTION_KEY);
    let request = request.with_key(StrBytes::from_string(id.to_owned()));
    let found = connect(cluster, asked)?.call(&request, FIND_COORDINATOR)?;
    succeeded("FindCoordinator", ErrorCode::from_code(found.error_code))?;
    cluster.place_of(found.node_id.0).ok_or_else(|| io::Error::other("the coordinator is no node"))
}

/// Writes a record to each partition, at its leader.
fn write(cluster: &mut Cluster, asked: usize, producer: &mut Transactional) -> io::Result<()> {
    let watch = cluster.watch_from(asked);
    (0..PARTITIONS).try_for_each(|index| {
        let request = producer.request(&[index], &VALUE)?;
        watch.wait_for(PATIENCE, || {
            let state = watch.partitions(TOPIC)?.into_iter().find(|state| state.partition == index);
            let leader = state.and_then(|state| cluster.place_of(state.leader));
            producer.wire = connect(cluster, leader.ok_or_else(|| io::Error::other("a partition has no leader"))?)?;
            producer.send(&request)?.into_iter().try_for_each(|code| succeeded("Produce", code))
        })
    })
}

fn commit(cluster: &mut Cluster, asked: usize, producer: &mut Transactional) -> io::Result<()> {
    cluster.watch().wait_for(PATIENCE, || {
        let coordinator = coordinator(cluster, asked, &producer.id)?;
        producer.wire = connect(cluster, coordinator)?;
        succeeded("EndTxn", producer.end(true)?)
    })
}

fn connect(cluster: &mut Cluster, place: usize) -> io::Result<Wire> {
    Wire::connect(&cluster.node(place).options().bootstrap())
}

fn succeeded(request: &str, code: ErrorCode) -> io::Result<()> {
    match code {
        ErrorCode::None => Ok(()),
        code => Err(io::Error::other(format!("{request}: {}", code.name()))),
    }
}
