//! The clients suite's driver for `confluent-kafka`, Confluent's Rust client, which has only the consumer protocol
//! (KIP-848). It prints `case = outcome` lines; an error ends it.

use std::collections::{HashMap, HashSet};
use std::env;
use std::error::Error;
use std::time::{Duration, Instant};

use confluent_kafka::admin::{AdminClient, AdminClientConfig, NewTopic};
use confluent_kafka::common::TopicPartition;
use confluent_kafka::common::serialization::{StringDeserializer, StringSerializer};
use confluent_kafka::consumer::{Consumer, ConsumerConfig, KafkaConsumer, SubscriptionPattern};
use confluent_kafka::producer::{KafkaProducer, Producer, ProducerConfig, ProducerRecord};

/// The name of the topic and of the group.
const NAME: &str = "rust-kip848";
const PARTITIONS: i32 = 4;
/// Records that each step writes.
const RECORDS: i32 = 40;
const PATIENCE: Duration = Duration::from_secs(60);

type AnyError = Box<dyn Error>;
type Member = KafkaConsumer<String, String>;
type Writer = KafkaProducer<String, String>;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), AnyError> {
    let admin = AdminClient::create(AdminClientConfig::new(&settings(&[])?)?)?;
    let topic = NewTopic::with_num_partitions_replication_factor(NAME, Some(PARTITIONS), None);
    admin.create_topics(&[topic]).all().get().await?;
    let config = ProducerConfig::new(&settings(&[])?)?;
    let writer = Writer::new(config, StringSerializer::new(), StringSerializer::new())?;

    let mut first = member()?;
    first.subscribe_with_topics(vec![NAME.to_owned()]).await?;
    share("one", &writer, &mut [&mut first]).await?;
    let mut second = member()?;
    second.subscribe_with_pattern(SubscriptionPattern::new("rust-kip8.8")).await?;
    share("two", &writer, &mut [&mut first, &mut second]).await?;
    first.close().await?;
    share("handed-over", &writer, &mut [&mut second]).await?;

    let partitions: Vec<_> = (0..PARTITIONS).map(|index| TopicPartition::new(NAME, index)).collect();
    let committed = second.committed(&partitions).await?;
    let offsets: Vec<_> = partitions.iter().map(|each| committed[each].as_ref().map(|at| at.offset())).collect();
    println!("committed = {offsets:?}");
    second.close().await?;
    Ok(writer.close().await?)
}

fn settings(more: &[(&str, &str)]) -> Result<HashMap<String, String>, AnyError> {
    let bootstrap = ("bootstrap.servers".to_owned(), env::var("BOOTSTRAP")?);
    Ok(more.iter().map(|&(key, value)| (key.to_owned(), value.to_owned())).chain([bootstrap]).collect())
}

fn member() -> Result<Member, AnyError> {
    let settings = settings(&[
        ("group.id", NAME),
        ("group.protocol", "consumer"),
        ("auto.offset.reset", "earliest"),
        ("enable.auto.commit", "false"),
        ("fetch.max.wait.ms", "100"),
    ])?;
    Ok(Member::new(ConsumerConfig::new(&settings)?, StringDeserializer::new(), StringDeserializer::new())?)
}

/// Waits until the members have equal shares, and has them read and commit new records of every partition.
async fn share(step: &str, writer: &Writer, members: &mut [&mut Member]) -> Result<(), AnyError> {
    let deadline = Instant::now() + PATIENCE;
    let each = PARTITIONS as usize / members.len();
    let mut read = Vec::new();
    while members.iter_mut().any(|member| member.assignment().len() != each) {
        poll(members, &mut read, deadline).await?;
    }
    for index in 0..RECORDS {
        let value = Some(format!("{step} {index}"));
        let record = ProducerRecord::with_partition_key(NAME.to_owned(), Some(index % PARTITIONS), None, value)?;
        Producer::send(writer, record).await?;
    }
    writer.flush().await?;
    while read.len() < RECORDS as usize {
        poll(members, &mut read, deadline).await?;
    }
    for member in members {
        member.commit_sync().await?;
    }
    let new: HashSet<_> = read.iter().filter(|value| value.starts_with(step)).collect();
    println!("{step} = {} records, {} of them new", read.len(), new.len());
    Ok(())
}

async fn poll(members: &mut [&mut Member], read: &mut Vec<String>, deadline: Instant) -> Result<(), AnyError> {
    if Instant::now() > deadline {
        return Err("the members never got their partitions or records".into());
    }
    for member in members {
        let records = member.poll(Duration::from_millis(50)).await?;
        read.extend(records.into_iter().filter_map(|record| record.value().cloned()));
    }
    Ok(())
}
