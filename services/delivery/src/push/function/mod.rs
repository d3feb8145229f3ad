//! A handler behind a URL, or behind Lambda's Invoke API. A call has records of one partition.
//!
//! | file | owns |
//! |---|---|
//! | `event` | a record in Lambda's event for MSK |
//! | `webhook` | the signature of a call |
//! | `answer` | the failures that a handler reports |

mod answer;
mod event;
mod webhook;

use std::sync::Arc;

use bytes::Bytes;
use weir_client::Metadata;
use weir_client::http::{Request, Response};
use weir_protocol::clock;
use weir_table::entry::{BadRecord, Entry};

use super::endpoint::Endpoint;
use super::item::{Batch, MAX_BATCH_BYTES};
use super::outcome::Outcome;
use crate::halt::Halt;
use crate::job::Job;
use crate::settings::{EventShape, Target};
use answer::Call;
use webhook::SigningKey;

/// Most brokers that an event names.
const MAX_BOOTSTRAP_SERVERS: usize = 3;

pub(super) struct Function {
    job: Arc<Job>,
    signing_key: Option<Box<SigningKey>>,
    /// The members of Lambda's event before `records`.
    source: String,
}

impl Function {
    pub(super) fn new(job: &Arc<Job>, metadata: &Metadata) -> Result<Self, Halt> {
        let brokers = metadata.brokers.values().take(MAX_BOOTSTRAP_SERVERS);
        let servers = serde_json::json!(brokers.map(|broker| broker.address.to_string()).collect::<Vec<_>>().join(","));
        let arn =
            serde_json::json!(format!("arn:aws:kafka:weir:000000000000:cluster/weir/{}", job.node.host.cluster_id()));
        let source = format!(r#""eventSource":"aws:kafka","eventSourceArn":{arn},"bootstrapServers":{servers}"#);
        Ok(Self { job: job.clone(), signing_key: signing_key(&job.settings.target)?.map(Box::new), source })
    }

    pub(super) fn write(
        &self,
        to: &Endpoint,
        partition: i32,
        entry: &Entry,
        out: &mut Vec<u8>,
    ) -> Result<(), BadRecord> {
        let (topic, mask) = (&self.job.definition.topic, &self.job.settings.mask);
        match to.calls.event {
            EventShape::Lambda => event::write_record(topic, partition, entry, mask, to.calls.schema_format, out)?,
            EventShape::Json => entry.write_record(topic, partition, mask, out)?,
        }
        if self.is_invoke() && out.len() > MAX_BATCH_BYTES {
            return Err(BadRecord(format!("the record has {} bytes as JSON, and Lambda takes 6 MB", out.len())));
        }
        Ok(())
    }

    pub(super) fn request(&self, to: &Endpoint, batch: &Batch) -> Request {
        let body = self.body(to.calls.event, batch);
        let mut request = to.post("application/json", body.clone());
        if let Some(key) = &self.signing_key {
            let Job { definition, redrive, .. } = &*self.job;
            let redrive = redrive.as_ref().map(|redrive| format!("/{}", redrive.number)).unwrap_or_default();
            let id = webhook::message_id(&format!("{}/{}{redrive}", definition.id, definition.round), batch);
            key.sign(&id, clock::now_ms(), &body, &mut request.headers);
        }
        request
    }

    pub(super) fn outcome(&self, from: &Endpoint, batch: &Batch, response: &Response) -> Outcome {
        let (origin, is_invoke, topic) = (&from.origin, self.is_invoke(), &self.job.definition.topic);
        let call = Call { origin, is_invoke, topic, partition: batch.partition, offsets: &batch.offsets };
        call.outcome(response, clock::now_ms())
    }

    fn body(&self, shape: EventShape, batch: &Batch) -> Bytes {
        let (source, topic, partition) = (&self.source, &self.job.definition.topic, batch.partition);
        match shape {
            EventShape::Lambda => batch.join(&format!(r#"{{{source},"records":{{"{topic}-{partition}":["#), ",", "]}}"),
            EventShape::Json => batch.join(r#"{"records":["#, ",", "]}"),
        }
    }

    fn is_invoke(&self) -> bool {
        matches!(self.job.settings.target, Target::Lambda(_))
    }
}

/// Refuses a signing key that cannot be read.
pub(super) fn check(target: &Target) -> Result<(), Halt> {
    signing_key(target).map(drop)
}

fn signing_key(target: &Target) -> Result<Option<SigningKey>, Halt> {
    let Target::Http(http) = target else { return Ok(None) };
    http.signing_key.as_ref().map(|key| SigningKey::parse(key.expose())).transpose()
}
