//! `POST /v3/clusters/C/topics/T/records` of Confluent's REST Proxy: a stream of records in, and a report on each out.
//!
//! The records that have arrived are written together. More are read only when the client has room for their reports.
//!
//! The status is always 200. The stream ends when its login ends, at anything but an object, at a record that takes
//! over 30 s to arrive, and after 30 s of silence. White space between records keeps it open.

mod messages;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::unfold;
use hyper::StatusCode;
use hyper::header::EXPECT;
use serde::Serialize;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, timeout_at};
use weir_admin::records::payload::Part;
use weir_client::{NewRecord, timestamp};
use weir_protocol::acl::Operation;
use weir_protocol::clock;
use weir_schema::JsonStyle;

use super::encode::{Draft, Encoder, Encoding};
use super::schemas::{Choice, Schemas};
use super::split::Splitter;
use super::write::{Outcome, write};
use crate::host::Caller;
use crate::pool::Purpose;
use crate::rest::{Call, Rest, formats, refusals};
use crate::threads::compute;
use crate::web::{self, Body, Refusal, Response};
use messages::{Content, Data, Report, Wish};

/// The time for which a record waits for others, and the most records and bytes that wait.
const LINGER: Duration = Duration::from_millis(1);
const GROUP_RECORDS: usize = 1000;
const GROUP_BYTES: usize = 1 << 20;

pub(in crate::rest) async fn answer(call: &Call<'_>, body: Body) -> Result<Response, Refusal> {
    formats::expect_json(call.request)?;
    let (caller, topic) = (call.request.caller.clone(), call.names.topic.to_owned());
    refusals::authorise(&*caller, Operation::Write, &topic)?;
    let mut source = ObjectGroups {
        body,
        splitter: Splitter::default(),
        charge: call.memory.charge(0)?,
        end: None,
        is_empty: true,
        has_begun: false,
    };
    if call.request.header(EXPECT).is_some() {
        // The first read sends 100 Continue, which must precede the answer.
        source.read().await?;
    }
    let target = Target { rest: call.rest.clone(), caller, topic, memory: call.memory.clone() };
    let reports = unfold(Some((source, target)), |state| async {
        let (mut source, target) = state?;
        let (objects, mut lines) = (source.gather().await, Vec::new());
        let end = target.write(objects, &mut lines).await.err().map(Err).or(source.end.take());
        if let Some(Err(refusal)) = &end {
            add_line(&mut lines, refusal);
        }
        (!lines.is_empty()).then(|| (lines.into(), end.is_none().then_some((source, target))))
    });
    Ok(web::stream(formats::JSON, reports))
}

/// The body, as groups of objects.
struct ObjectGroups {
    body: Body,
    splitter: Splitter,
    /// Covers the splitter's bytes and the last group.
    charge: OwnedSemaphorePermit,
    end: Option<Result<(), Refusal>>,
    is_empty: bool,
    has_begun: bool,
}

impl ObjectGroups {
    /// Waits for the next objects. There are none only at the end.
    async fn gather(&mut self) -> Vec<Bytes> {
        self.uncharge();
        let mut objects = Vec::new();
        if let Err(refusal) = self.fill(&mut objects).await {
            self.end = Some(Err(refusal));
        }
        objects
    }

    async fn fill(&mut self, objects: &mut Vec<Bytes>) -> Result<(), Refusal> {
        let (mut bytes, mut deadline) = (0, None);
        while self.end.is_none() && objects.len() < GROUP_RECORDS && bytes < GROUP_BYTES {
            if let Some(object) = self.splitter.next_object()? {
                (bytes, self.is_empty) = (bytes + object.len(), false);
                objects.push(object);
            } else if objects.is_empty() {
                self.splitter.check_wait(Instant::now().into_std())?;
                // White space that keeps the stream alive is gone by now.
                self.uncharge();
                self.read().await?;
            } else {
                let deadline = *deadline.get_or_insert_with(|| Instant::now() + LINGER);
                let Ok(read) = timeout_at(deadline, self.read()).await else { break };
                read?;
            }
        }
        Ok(())
    }

    /// Frees the memory of all that has left the splitter.
    fn uncharge(&mut self) {
        drop(self.charge.split(self.charge.num_permits() - self.splitter.pending_bytes()));
    }

    async fn read(&mut self) -> Result<(), Refusal> {
        // The first read is never cancelled, as no object waits yet.
        if !std::mem::replace(&mut self.has_begun, true) {
            self.body.check_ahead().await?;
        }
        match self.body.chunk().await? {
            Some(chunk) => {
                self.charge.merge(self.body.memory().charge(chunk.len())?);
                self.splitter.push(&chunk);
            }
            None if self.is_empty || self.splitter.pending_bytes() > 0 => {
                return Err(Refusal::coded(400, "The body has ended before the end of a record"));
            }
            None => self.end = Some(Ok(())),
        }
        Ok(())
    }
}

/// The topic, and the caller that writes to it.
struct Target {
    rest: Arc<Rest>,
    caller: Arc<dyn Caller>,
    topic: String,
    memory: web::Memory,
}

/// A record with the encodings and subjects of its key and its value.
struct Prepared {
    draft: Draft,
    encodings: [Encoding; 2],
    subjects: [Option<String>; 2],
}

/// An encoding, with its subject if it has a schema.
type Found = Result<(Encoding, Option<String>), Refusal>;
/// The registry's answers for one group of records.
type Known = HashMap<(Part, Choice), Found>;

impl Target {
    /// Writes the records, and adds a report on each to `lines`. An error ends the stream, and none is written then.
    async fn write(&self, objects: Vec<Bytes>, lines: &mut Vec<u8>) -> Result<(), Refusal> {
        if !self.caller.is_logged_in() {
            return Err(refusals::logged_out());
        }
        let (mut prepared, mut known) = (Vec::with_capacity(objects.len()), Known::new());
        for object in &objects {
            prepared.push(self.prepare(object, &mut known).await);
        }
        let mut encoder = Encoder::new(&self.memory)?;
        let work = move || {
            let mut records = Vec::with_capacity(prepared.len());
            let contents: Vec<_> = prepared.into_iter().map(|it| it?.encode(&mut encoder, &mut records)).collect();
            (contents, records, encoder)
        };
        let (contents, records, _encoder) = if known.is_empty() { work() } else { compute(work).await };
        let (count, cluster_id) = (records.len(), &*self.rest.host.cluster_id());
        let mut outcomes = self.send(records).await.unwrap_or_else(|refusal| vec![Err(refusal); count]).into_iter();
        for content in contents {
            match content.and_then(|content| Ok((content, outcomes.next().expect("each record has an outcome")?))) {
                Ok((content, delivery)) => {
                    let (partition_id, offset) = (delivery.partition.get(), delivery.offset.unwrap_or(-1));
                    let topic_name = &self.topic;
                    add_line(lines, &Report { error_code: 200, cluster_id, topic_name, partition_id, offset, content });
                }
                Err(refusal) => add_line(lines, &refusal),
            }
        }
        Ok(())
    }

    async fn send(&self, records: Vec<NewRecord>) -> Result<Vec<Outcome>, Refusal> {
        if records.is_empty() {
            return Ok(Vec::new());
        }
        write(self.rest.pool.lease(&*self.caller, Purpose::Brief).await?, &self.topic, records).await
    }

    async fn prepare(&self, object: &Bytes, known: &mut Known) -> Result<Prepared, Refusal> {
        let (draft, [key, value]) = messages::parse(object, clock::now_ms())?;
        let (key, value) =
            (self.encoding(Part::Key, key, known).await?, self.encoding(Part::Value, value, known).await?);
        Ok(Prepared { draft, encodings: [key.0, value.0], subjects: [key.1, value.1] })
    }

    async fn encoding(&self, part: Part, wish: Wish, known: &mut Known) -> Found {
        let key = match wish {
            Wish::Plain(encoding) => return Ok((encoding, None)),
            Wish::Schema(choice) => (part, choice),
        };
        if let Some(found) = known.get(&key) {
            return found.clone();
        }
        let schemas = Schemas { registry: &self.rest.registry, caller: &*self.caller, topic: &self.topic };
        // Data without a type is JSON in a topic without a schema. A topic that names a subject, or a strategy by record
        // names, is meant to have one.
        let may_be_json = || {
            let naming = self.rest.registry.naming(&self.topic, part);
            key.1 == Choice::default() && naming.bare_subject.is_none() && !naming.needs_name()
        };
        let found = match schemas.find(part, &key.1, JsonStyle::Tagged).await {
            Err(it) if it.status() == StatusCode::NOT_FOUND && may_be_json() => Ok((Encoding::Json, None)),
            found => found.map(|(subject, encoding)| (encoding, Some(subject))),
        };
        known.entry(key).or_insert(found).clone()
    }
}

impl Prepared {
    /// Adds the record to `records`.
    fn encode(self, encoder: &mut Encoder, records: &mut Vec<NewRecord>) -> Result<Content, Refusal> {
        let (record, [key_subject, value_subject]) = (encoder.record(self.draft, &self.encodings)?, self.subjects);
        let content = Content {
            timestamp: record.timestamp.map(timestamp::format),
            key: record.key.as_ref().map(|key| Data::new(&self.encodings[0], key_subject, key.len())),
            value: record.value.as_ref().map(|value| Data::new(&self.encodings[1], value_subject, value.len())),
        };
        records.push(record);
        Ok(content)
    }
}

fn add_line(lines: &mut Vec<u8>, report: &impl Serialize) {
    serde_json::to_writer(&mut *lines, report).expect("a report has only strings as keys");
    lines.extend_from_slice(b"\r\n");
}
