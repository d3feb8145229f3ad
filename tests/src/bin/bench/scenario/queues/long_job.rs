//! One of two workers has a job of ten minutes: the time for the other jobs, against that of a worker without a peer.
//!
//! The long job is held until the others are done, and is not waited for.

use std::io;
use std::time::{Duration, Instant};

use tokio::runtime::Runtime;
use tokio::time::{sleep, timeout};
use weir_client::{AcquiredRecords, Client, NewRecord, Producer, ProducerConfig, ShareConfig, ShareConsumer};
use weir_protocol::ids::PartitionIndex;
use weir_protocol::share::AcknowledgeType;

use super::configure;
use crate::load::{PARTITIONS, PATIENCE, queue};
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::subject::Subject;

const JOBS: u32 = 200;
const WORK: Duration = Duration::from_millis(10);
/// The long job's lock: ten minutes.
const LOCK: (&str, &str) = ("share.record.lock.duration.ms", "600000");

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let subject = Subject::start(measured, bench.work_dir, &[])?;
    let seconds = |name: String, has_long_job| {
        configure(&subject.bootstrap(), std::slice::from_ref(&name), &[LOCK])?;
        subject.create_topic(&name, PARTITIONS, &[])?;
        Runtime::new()?.block_on(work_off(&subject.bootstrap(), &name, has_long_job)).map(|it| it.as_secs_f64())
    };
    for round in 0..bench.options.repeat() {
        let alone = seconds(format!("alone-{round}"), false)?;
        let beside = seconds(format!("beside-{round}"), true)?;
        sheet.add("long.alone", measured, alone);
        sheet.add("long.ratio", measured, beside / alone);
    }
    subject.discard()
}

/// The time in which a worker does [`JOBS`] jobs, from its first one on. The group has the name of the topic.
async fn work_off(bootstrap: &str, name: &str, has_long_job: bool) -> io::Result<Duration> {
    let client = queue::connect(bootstrap).await?;
    let mut producer = Producer::new(client.clone(), ProducerConfig::default());
    let job = |number: u32| NewRecord {
        partition: Some(PartitionIndex((number % PARTITIONS) as i32)),
        value: Some("job".into()),
        ..NewRecord::default()
    };
    let mut busy = has_long_job.then(|| subscribe(&client, name));
    if let Some(busy) = &mut busy {
        queue::send(&mut producer, name, &[job(0)]).await?;
        next_job(busy).await?;
    }
    queue::send(&mut producer, name, &Vec::from_iter((0..JOBS).map(job))).await?;
    let mut worker = subscribe(&client, name);
    let mut began = None;
    for _ in 0..JOBS {
        let job = next_job(&mut worker).await?;
        began.get_or_insert_with(Instant::now);
        sleep(WORK).await;
        worker.acknowledge_all(&job, AcknowledgeType::Accept);
    }
    worker.commit().await.into_iter().try_for_each(|outcome| outcome.result).map_err(io::Error::other)?;
    let took = began.map_or(Duration::ZERO, |began| began.elapsed());
    for consumer in busy.into_iter().chain([worker]) {
        consumer.close().await;
    }
    Ok(took)
}

fn subscribe(client: &Client, name: &str) -> ShareConsumer {
    ShareConsumer::new(client, name, [name.into()].into(), ShareConfig::default())
}

/// Takes one record, as `weir consume --exec` does.
async fn next_job(consumer: &mut ShareConsumer) -> io::Result<AcquiredRecords> {
    let next = async {
        loop {
            if let Some(job) = consumer.poll(1, PATIENCE).await.map_err(io::Error::other)?.acquired.pop() {
                return Ok(job);
            }
        }
    };
    timeout(PATIENCE, next).await.map_err(|_| io::Error::other("an idle worker gets no job, although jobs wait"))?
}
