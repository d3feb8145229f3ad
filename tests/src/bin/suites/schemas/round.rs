//! One round: for each shape, all clients write to a new topic at once, read each other's records, and try a bad change.

use std::path::Path;
use std::time::{Duration, SystemTime};
use std::{io, thread};

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use serde_json::{Value, json};

use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::records::{BatchBuilder, Header, Record};
use weir_tests::bucket::Partition;
use weir_tests::cluster::Watch;
use weir_tests::load::{AnyError, Load};
use weir_tests::registrations::{Registrations, is_retriable};
use weir_tests::verdict::Verdict;
use weir_wait::{PATIENCE, try_until};

use super::NODES;
use super::driver::Driver;
use super::shape::{Shape, TEMPLATES, Template};

const ID_HEADER: Bytes = Bytes::from_static(b"__value_schema_id");

/// The cluster, as a round uses it.
pub(super) struct Round<'a> {
    pub(super) bootstrap: &'a str,
    pub(super) registry: &'a Registrations,
    /// How long a client repeats a request that has no final answer.
    pub(super) patience: Duration,
}

impl Round<'_> {
    pub(super) fn play(
        &self,
        number: usize,
        dir: &Path,
        drivers: &mut [Driver],
        verdict: &mut Verdict,
    ) -> Result<(), AnyError> {
        for template in &TEMPLATES {
            let (shape, incompatible) = template.shapes(number, dir)?;
            let partition = self.create_topic(&shape.topic)?;
            let mut check =
                |rule: &str, broken: Vec<String>| verdict.check(&format!("{}: {rule}", shape.topic), &broken);

            let written = each(drivers, template, |driver| self.write(driver, template, &shape, &partition));
            check("every client's records pass, and are refused when cut short", written);
            let records = partition.read()?;
            let read = each(drivers, template, |driver| self.read(driver, template, &shape, &records));
            check("every client reads what all have written", read);
            check("a read over HTTP decodes them too", self.read_over_http(template, &shape, &records)?);
            let refused = each(drivers, template, |driver| {
                let value = (template.value)(driver.name);
                let answer = self.ask(driver, json!({ "shape": incompatible, "value": value, "inHeader": false }))?;
                if answer["status"] == 409 { Ok(()) } else { Err(answer.to_string().into()) }
            });
            check("an incompatible change is refused", refused);
        }
        Ok(())
    }

    fn create_topic(&self, topic: &str) -> io::Result<Partition> {
        let (bootstrap, watch) = (self.bootstrap.to_owned(), Watch::of(self.bootstrap));
        let load = Load {
            bootstrap,
            topic: topic.to_owned(),
            partitions: 1,
            producer: Vec::new(),
            pace: None,
            settle: PATIENCE,
        };
        try_until(PATIENCE, || {
            // An attempt that lost its answer may have created the topic.
            let created = load.create_topic(NODES as i32, &[("schema.validation.value", "payload")]);
            created.or_else(|error| watch.leader_address(topic, 0).map(drop).map_err(|_| io::Error::other(error)))
        })?;
        Ok(Partition::new(self.bootstrap, topic, 0))
    }

    /// Writes a record with the id in front, and one with the GUID in a header. Their key is the client's name.
    fn write(
        &self,
        driver: &mut Driver,
        template: &Template,
        shape: &Shape,
        partition: &Partition,
    ) -> Result<(), AnyError> {
        let (name, value) = (driver.name, (template.value)(driver.name));
        for in_header in [false].into_iter().chain((!driver.is_basic()).then_some(true)) {
            let answer = self.ask(driver, json!({ "shape": shape, "value": value, "inHeader": in_header }))?;
            let bytes = |part: &str| -> Result<Bytes, AnyError> {
                Ok(BASE64_STANDARD.decode(answer["ok"][part].as_str().ok_or_else(|| answer.to_string())?)?.into())
            };
            let payload = bytes("payload")?;
            let headers = if in_header { vec![(ID_HEADER, Some(bytes("header")?))] } else { Vec::new() };
            if let Some(reason) = self.refusal(shape, partition, &batch(name, &payload, &headers)?)? {
                return Err(format!("{answer} is refused: {reason}").into());
            }
            if self.refusal(shape, partition, &batch(name, &payload[..payload.len() - 1], &headers)?)?.is_none() {
                return Err(format!("{answer} passes without its last byte").into());
            }
        }
        Ok(())
    }

    /// Sends a batch until it is written or called invalid. Returns the reason for the latter.
    fn refusal(&self, shape: &Shape, partition: &Partition, batch: &Bytes) -> io::Result<Option<String>> {
        try_until(PATIENCE, || {
            let answer = partition.leader()?.produce(&shape.topic, 0, batch.clone())?;
            match answer.error_code {
                0 => Ok(None),
                code if code == ErrorCode::InvalidRecord.code() => Ok(Some(format!("{:?}", answer.record_errors))),
                _ => Err(io::Error::other(format!("{answer:?}"))),
            }
        })
    }

    fn read(
        &self,
        driver: &mut Driver,
        template: &Template,
        shape: &Shape,
        records: &[Record],
    ) -> Result<(), AnyError> {
        if !records.iter().any(|record| writer(record) == driver.name) {
            return Err("the topic has no record of this client".into());
        }
        let is_basic = driver.is_basic();
        for record in records.iter().filter(|record| !is_basic || record.headers.is_empty()) {
            let header = record.headers.first().and_then(|(_, value)| value.as_ref());
            let [payload, header] = [record.value.as_ref(), header].map(|it| it.map(|it| BASE64_STANDARD.encode(it)));
            let answer =
                self.ask(driver, json!({ "shape": shape, "record": { "payload": payload, "header": header } }))?;
            if answer["ok"] != (template.value)(writer(record)) {
                return Err(format!("{record:?} is read as {answer}").into());
            }
        }
        Ok(())
    }

    /// Returns the records that a node decodes to another value than their writer's.
    fn read_over_http(&self, template: &Template, shape: &Shape, records: &[Record]) -> io::Result<Vec<String>> {
        let path = format!("/topics/{}/partitions/0/records?format=schema&key_format=text", shape.topic);
        let read = try_until(PATIENCE, || {
            let answer = self.registry.any_node().get(&path)?;
            let read = answer.json().as_array().filter(|read| read.len() >= records.len()).cloned();
            read.ok_or_else(|| io::Error::other(format!("{path}: {}", answer.text)))
        })?;
        let wrong = read.iter().zip(records).filter(|(read, record)| read["value"] != (template.value)(writer(record)));
        Ok(wrong.map(|(read, _)| read.to_string()).collect())
    }

    /// Sends a client to any node, and to others until it has a success or a refusal that is final.
    fn ask(&self, driver: &mut Driver, mut request: Value) -> io::Result<Value> {
        try_until(self.patience, || {
            request["url"] = self.registry.any_node().url().into();
            let answer = driver.ask(&request)?;
            let is_refused =
                answer["status"].as_u64().is_some_and(|status| status >= 400 && !is_retriable(status as u16));
            if answer["error"].is_null() || is_refused { Ok(answer) } else { Err(io::Error::other(answer.to_string())) }
        })
    }
}

/// Lets all clients that can handle `template` do `work` at the same time. Returns their errors.
fn each(
    drivers: &mut [Driver],
    template: &Template,
    work: impl Fn(&mut Driver) -> Result<(), AnyError> + Sync,
) -> Vec<String> {
    let complaint = &|driver: &mut Driver| work(driver).err().map(|error| format!("{}: {error}", driver.name));
    thread::scope(|scope| {
        let able = drivers.iter_mut().filter(|driver| template.is_basic || !driver.is_basic());
        let threads: Vec<_> = able.map(|driver| scope.spawn(move || complaint(driver))).collect();
        threads.into_iter().filter_map(|thread| thread.join().expect("the work does not panic")).collect()
    })
}

fn batch(writer: &str, payload: &[u8], headers: &[Header]) -> Result<Bytes, AnyError> {
    let mut batch = BatchBuilder::new(if rand::random() { Codec::None } else { Codec::Lz4 });
    batch.append(
        SystemTime::UNIX_EPOCH.elapsed()?.as_millis() as i64,
        Some(writer.as_bytes()),
        Some(payload),
        headers,
    )?;
    Ok(batch.build()?.freeze())
}

fn writer(record: &Record) -> &str {
    record.key.as_deref().and_then(|key| str::from_utf8(key).ok()).unwrap_or_default()
}
