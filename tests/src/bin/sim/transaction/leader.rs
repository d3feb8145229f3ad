//! A leader's part of Produce and WriteTxnMarkers: the counterpart of the broker's `enlistment` and `markers`. The real
//! log decides what is appended.

use std::collections::BTreeMap;

use weir_broker::partition::append_error;
use weir_broker::partition::decide::LocalLog;
use weir_coordinator::Marker;
use weir_coordinator::transaction::TransactionVersion;
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::BatchBuilder;
use weir_storage::log::{Admission, AppendOrigin, Log};

use super::ledger::{Content, Ledger};
use super::node::Surroundings;
use super::real_log::RealLog;
use super::wire::{Answer, Call, Request};
use crate::coordination::clock::WALL_MS;
use crate::model_log::Entry;
use crate::planted::Bug;
use crate::replica::Replica;

/// How long a leader waits for the coordinator's answer.
const ENLISTMENT_TIMEOUT_MS: i64 = 3_000;

/// A Produce request that waits for the coordinator.
struct Enlisting {
    call: Call,
    admission: Admission,
    until_ms: i64,
}

/// A request whose batch is appended, and not replicated yet.
struct Appended {
    call: Call,
    epoch: LeaderEpoch,
    end: Offset,
}

pub(super) struct Leader {
    ledger: Ledger,
    bug: Option<Bug>,
    logs: BTreeMap<usize, RealLog>,
    /// By the number of the question to the coordinator.
    enlisting: BTreeMap<u64, Enlisting>,
    appended: Vec<Appended>,
}

impl Leader {
    pub(super) fn new(ledger: Ledger, bug: Option<Bug>) -> Self {
        Self { ledger, bug, logs: BTreeMap::new(), enlisting: BTreeMap::new(), appended: Vec::new() }
    }

    fn real_log(&mut self, partition: usize, replica: &Replica) -> &mut RealLog {
        let log = self.logs.entry(partition).or_insert_with(|| RealLog::new(partition));
        log.catch_up(replica.log.entries(), &self.ledger);
        log
    }

    /// The real log with the batches of this replica.
    pub(super) fn log(&mut self, partition: usize, replica: &Replica) -> &Log {
        &self.real_log(partition, replica).log
    }

    pub(super) fn ask(&mut self, call: Call, at: &mut Surroundings<'_>) {
        let (partition, write, version) = match call.request {
            Request::Produce { partition, write, version } => (partition, write, version),
            Request::Marker { marker, .. } if self.bug == Some(late_markers_of(marker)) => {
                return self.append(call, &Admission::Unchecked, at);
            }
            Request::Marker { marker, .. } => return self.append(call, &marker.admission(), at),
            _ => return,
        };
        if at.replicas[partition].leads().is_none() {
            return at.out.push(call.answered(Err(ErrorCode::NotLeaderOrFollower)));
        }
        let (producer, is_two) = (write.producer, version == TransactionVersion::Two);
        let admission = self.log(partition, &at.replicas[partition]).admission(producer.id, producer.epoch, is_two);
        let admission = admission.expect("the disk works");
        let request = match admission {
            Admission::WhileOpen => return self.append(call, &admission, at),
            _ if is_two => Request::Add { producer, partition, version },
            _ => Request::Verify { producer, partition },
        };
        let number = self.ledger.number();
        self.enlisting.insert(number, Enlisting { call, admission, until_ms: at.now_ms + ENLISTMENT_TIMEOUT_MS });
        at.send(number, call.id, request);
    }

    /// Takes the coordinator's answer.
    pub(super) fn on_answer(&mut self, number: u64, answer: Answer, at: &mut Surroundings<'_>) {
        let Some(Enlisting { call, admission, .. }) = self.enlisting.remove(&number) else { return };
        match answer {
            Ok(_) => self.append(call, &admission, at),
            Err(_) => at.out.push(call.answered(answer)),
        }
    }

    fn append(&mut self, call: Call, admission: &Admission, at: &mut Surroundings<'_>) {
        match self.try_append(call, admission, at) {
            Ok(appended) => self.appended.push(appended),
            Err(code) => at.out.push(call.answered(Err(code))),
        }
    }

    fn try_append(
        &mut self,
        call: Call,
        admission: &Admission,
        at: &mut Surroundings<'_>,
    ) -> Result<Appended, ErrorCode> {
        let (partition, ledger) = (call.partition(), self.ledger.clone());
        let replica = &mut at.replicas[partition];
        let epoch = replica.leads().ok_or(ErrorCode::NotLeaderOrFollower)?;
        if replica.is_under_min_isr() {
            return Err(ErrorCode::NotEnoughReplicas);
        }
        let (content, origin, batch) = match call.request {
            Request::Marker { marker, .. } => {
                (Content::Marker(marker), AppendOrigin::Coordinator, marker.to_batch(WALL_MS))
            }
            Request::Produce { write, .. } => {
                let builder = BatchBuilder::new(Codec::None).transactional(true);
                let mut builder = builder.producer(write.producer.id.get(), write.producer.epoch.get(), write.sequence);
                builder.append(WALL_MS, None, None, &[]).expect("a small record");
                (Content::Write(write), AppendOrigin::Client, builder.build())
            }
            _ => return Err(ErrorCode::InvalidRequest),
        };
        let (mut batch, real) = (batch.expect("a small batch"), self.real_log(partition, replica));
        let info = real.log.append_admitted(&mut batch, epoch, origin, admission, WALL_MS);
        let info = info.map_err(|error| append_error(&error))?;
        if !info.duplicate {
            let entry = Entry { epoch, value: ledger.keep(content, batch.freeze()), continues_batch: false };
            real.entries.push(entry);
            replica.append(partition, &[entry], at.now_ms, at.out);
        }
        Ok(Appended { call, epoch, end: info.last_offset + 1 })
    }

    /// Answers the requests that wait for nothing any more.
    pub(super) fn settle(&mut self, at: &mut Surroundings<'_>) {
        self.enlisting.retain(|_, enlisting| enlisting.until_ms > at.now_ms);
        self.appended.retain(|Appended { call, epoch, end }| {
            let replica = &at.replicas[call.partition()];
            let answer = match replica.leads() == Some(*epoch) {
                true if replica.log.high_watermark() < *end => return true,
                true => Ok(None),
                false => Err(ErrorCode::NotLeaderOrFollower),
            };
            at.out.push(call.answered(answer));
            false
        });
    }
}

/// The bug that takes this marker however late it is.
fn late_markers_of(marker: Marker) -> Bug {
    if marker.raises_epoch { Bug::TakeLateMarkers } else { Bug::TakeLateAttempts }
}
