//! A stand-in's side of one client connection: the real order, and a model of the channel to the leader.

use std::collections::VecDeque;

use bytes::BytesMut;
use weir_broker::relay::decide::{Direct, Location, Order, Sequence};

use super::broker::{Broker, Deposit};
use super::partition::{Batch, Partition, Reply, reject};
use super::store::Pending;
use super::world::Surroundings;
use super::{Checked, require};
use crate::planted::Bug;

struct Job {
    batch: Batch,
    deposit: Deposit,
    /// The leader's download.
    download: Option<Pending<BytesMut>>,
    reply: Reply,
}

impl Job {
    fn is_ready(&self, now_ms: i64) -> bool {
        let is_direct = matches!(*self.deposit.borrow(), Location::Direct(_));
        is_direct || self.download.as_ref().is_some_and(|it| it.ends_ms <= now_ms)
    }
}

#[derive(Default)]
pub(super) struct Channel {
    id: u64,
    order: Order,
    jobs: Vec<Job>,
    admitted: VecDeque<(Option<Sequence>, Reply)>,
}

impl Channel {
    pub(super) fn send(&mut self, around: &Surroundings, stand_in: &mut Broker, batch: Batch, reply: Reply) {
        let producer = (i64::from(u16::from_be_bytes([batch[0], batch[1]])), 0);
        let sequence = (!around.has(Bug::HideSequences)).then_some(Sequence { producer, first: batch[2].into() });
        if self.order.admit(around.now_ms, self.id, sequence) {
            self.admitted.push_back((sequence, reply.clone()));
            self.jobs.push(Job { batch, deposit: stand_in.deposit(around.now_ms, &batch), download: None, reply });
        } else {
            reject(&reply);
        }
    }

    pub(super) fn is_drained(&self) -> bool {
        self.admitted.is_empty()
    }

    /// Fails every request, also those that the leader has appended. Later ones take a new channel.
    pub(super) fn fail(&mut self) {
        self.admitted.iter().for_each(|(_, reply)| reject(reply));
        self.jobs.clear();
        self.id += 1;
    }

    pub(super) fn tick(&mut self, around: &mut Surroundings, partition: &mut Partition) -> Checked {
        let now_ms = around.now_ms;
        for job in self.jobs.iter_mut().filter(|job| job.download.is_none()) {
            if let Location::Stored(piece) = &*job.deposit.borrow() {
                job.download = Some(around.get(std::slice::from_ref(piece)));
            }
        }
        let candidates = if around.has(Bug::ForwardWhenUploaded) { usize::MAX } else { 1 };
        while let Some(ready) = self.jobs.iter().take(candidates).position(|job| job.is_ready(now_ms)) {
            let Job { batch, deposit, download, reply } = self.jobs.remove(ready);
            let mut origin = Location::Direct(Direct::Forwarded);
            match download.map(|it| it.result) {
                Some(Some(bytes)) => {
                    require(bytes[..] == batch[..], "a leader appends other bytes than the producer has sent")?;
                    origin = deposit.borrow().clone();
                }
                Some(None) => partition.brokers[partition.leader].breaker.on_failure(now_ms),
                None => {}
            }
            partition.produce(now_ms, batch, Some(origin), reply)?;
        }
        while let Some((sequence, reply)) = self.admitted.front()
            && let Some(answer) = reply.get()
        {
            self.order.on_answer(now_ms, *sequence, answer.is_none());
            self.admitted.pop_front();
        }
        Ok(())
    }
}
