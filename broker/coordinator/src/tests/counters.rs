//! A small coordinator of a topic of its own: counters, and clients that wait until a counter has reached a total.

use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use thiserror::Error;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{Offset, ProducerId};

use crate::clock::Now;
use crate::{CoordinatorShard, Effects, InternalTopic, LogRecord, ParkedAnswer, Ticket};

/// Time that a client waits for a total at most.
pub(crate) const PATIENCE_MS: i64 = 1_000;

/// The type of a counter's key.
const COUNTER: i16 = 1;

/// A record that is never written.
pub(crate) const UNKNOWN: CounterRecord = CounterRecord::Unknown(9);

#[derive(Default)]
pub(crate) struct Counters {
    totals: BTreeMap<String, i64>,
    waiting: BTreeMap<Ticket, Wait>,
    /// All records that the log has refused.
    pub(crate) refused: Vec<CounterRecord>,
}

struct Wait {
    counter: String,
    total: i64,
    due_ms: i64,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum CounterRecord {
    Total { counter: String, total: i64 },
    Unknown(i16),
}

#[derive(Debug, PartialEq)]
pub(crate) struct Reached(Ticket, pub(crate) Result<i64, ErrorCode>);

#[derive(Debug, Error)]
#[error("not a counter")]
pub(crate) struct NotACounter;

impl Counters {
    pub(crate) fn total(&self, counter: &str) -> i64 {
        self.totals.get(counter).copied().unwrap_or_default()
    }

    /// Adds one to each counter, and answers the clients that waited for the new totals.
    pub(crate) fn count(&mut self, counters: &[&str], effects: &mut Effects<Self>) {
        for counter in counters {
            let total = self.total(counter) + 1;
            effects.records.push(CounterRecord::total(counter, total));
            let reached = self.waiting.extract_if(.., |_, wait| wait.counter == *counter && wait.total <= total);
            effects.answers.extend(reached.map(|(ticket, _)| Reached(ticket, Ok(total))));
        }
    }

    /// Answers `ticket` once the counter has reached `total`.
    pub(crate) fn wait_for(
        &mut self,
        now: Now,
        counter: &str,
        total: i64,
        ticket: Ticket,
        effects: &mut Effects<Self>,
    ) {
        match self.total(counter) {
            reached if reached >= total => effects.answers.push(Reached(ticket, Ok(reached))),
            _ => {
                let due_ms = now.monotonic_ms + PATIENCE_MS;
                self.waiting.insert(ticket, Wait { counter: counter.to_owned(), total, due_ms });
            }
        }
    }
}

impl CoordinatorShard for Counters {
    const TOPIC: &'static InternalTopic = &InternalTopic { name: "__counters", key_type: 100, configs: &[] };

    type Record = CounterRecord;
    type Answer = Reached;

    fn replay(&mut self, _: Offset, _: Option<ProducerId>, record: CounterRecord) {
        if let CounterRecord::Total { counter, total } = record {
            self.totals.insert(counter, total);
        }
    }

    fn on_loaded(&mut self, _: Now, _: &mut Effects<Self>) {}

    fn on_refused(&mut self, _: Now, _: ErrorCode, records: Vec<CounterRecord>, _: &mut Effects<Self>) {
        self.refused.extend(records);
    }

    fn on_unloaded(&mut self, _: Now, code: ErrorCode, effects: &mut Effects<Self>) {
        effects.answers.extend(self.waiting.keys().map(|ticket| Reached(*ticket, Err(code))));
    }

    fn next_deadline_ms(&self) -> Option<i64> {
        self.waiting.values().map(|wait| wait.due_ms).min()
    }

    fn on_timeout(&mut self, now: Now, effects: &mut Effects<Self>) {
        let late = self.waiting.extract_if(.., |_, wait| wait.due_ms <= now.monotonic_ms);
        effects.answers.extend(late.map(|(ticket, _)| Reached(ticket, Err(ErrorCode::RequestTimedOut))));
    }

    fn key_count(&self) -> usize {
        self.totals.len()
    }
}

impl CounterRecord {
    pub(crate) fn total(counter: &str, total: i64) -> Self {
        CounterRecord::Total { counter: counter.to_owned(), total }
    }
}

impl LogRecord for CounterRecord {
    type Error = NotACounter;

    fn encode_key(&self) -> Option<Bytes> {
        let CounterRecord::Total { counter, .. } = self else { return None };
        let mut key = BytesMut::new();
        key.put_i16(COUNTER);
        key.put_slice(counter.as_bytes());
        Some(key.freeze())
    }

    fn encode_value(&self) -> Option<Bytes> {
        let CounterRecord::Total { total, .. } = self else { return None };
        Some(Bytes::copy_from_slice(&total.to_be_bytes()))
    }

    fn size_bound_bytes(&self) -> usize {
        self.encode_key().map_or(0, |key| key.len() + size_of::<i64>())
    }

    fn decode(key: Option<Bytes>, value: Option<Bytes>) -> Result<Self, NotACounter> {
        let mut key = key.ok_or(NotACounter)?;
        match key.try_get_i16().map_err(|_| NotACounter)? {
            COUNTER => {
                let total = value.ok_or(NotACounter)?.try_get_i64().map_err(|_| NotACounter)?;
                Ok(CounterRecord::total(&String::from_utf8_lossy(&key), total))
            }
            key_type => Ok(CounterRecord::Unknown(key_type)),
        }
    }

    fn unknown_type(&self) -> Option<i16> {
        match self {
            CounterRecord::Total { .. } => None,
            CounterRecord::Unknown(key_type) => Some(*key_type),
        }
    }
}

impl ParkedAnswer for Reached {
    fn ticket(&self) -> Ticket {
        self.0
    }

    fn refused(self, code: ErrorCode) -> Self {
        Reached(self.0, Err(code))
    }
}
