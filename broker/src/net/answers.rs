//! The answers of one connection, in request order: each waits until all earlier ones are ready.

use std::collections::VecDeque;
use std::task::{Context, Poll};

use tokio::time::Instant;

use super::backlog::Backlog;
use super::handler::{Dispatch, WaitingResponse};
use super::outbox::Outbox;
use super::response::Response;

/// Number of slots for which memory is kept while nothing is in flight.
const MAX_KEPT_SLOTS: usize = 16;

enum Slot {
    Ready(Response),
    Waiting(WaitingResponse),
}

/// Dispatched requests whose answers have not reached the outbox.
#[derive(Default)]
pub(super) struct Answers {
    slots: VecDeque<Slot>,
    waiting: usize,
    ends: bool,
    muted_until: Option<Instant>,
}

impl Answers {
    /// Adds the result of the next request's ordered stage.
    pub(super) fn push(&mut self, dispatched: Dispatch, outbox: &mut Outbox) {
        match dispatched {
            Dispatch::Ready(response) => self.push_ready(response, outbox),
            Dispatch::Waiting(response) => {
                self.waiting += 1;
                self.slots.push_back(Slot::Waiting(response));
            }
            Dispatch::None => {}
            Dispatch::Close => self.push_ready(Response::close(), outbox),
        }
    }

    fn push_ready(&mut self, response: Response, outbox: &mut Outbox) {
        if self.slots.is_empty() {
            self.release(response, outbox);
        } else {
            self.slots.push_back(Slot::Ready(response));
        }
    }

    fn release(&mut self, response: Response, outbox: &mut Outbox) {
        if !self.ends {
            self.ends = response.then_close;
            if !response.then_mute.is_zero() {
                self.muted_until = self.muted_until.max(Some(Instant::now() + response.then_mute));
            }
            outbox.push(response);
        }
    }

    /// Polls the waiting answers, and moves those that are ready to the outbox, in order.
    pub(super) fn poll(&mut self, context: &mut Context<'_>, outbox: &mut Outbox, backlog: &Backlog) {
        if self.waiting > 0 {
            for slot in &mut self.slots {
                let Slot::Waiting(future) = slot else { continue };
                if let Poll::Ready(response) = future.as_mut().poll(context) {
                    *slot = Slot::Ready(response);
                    self.waiting -= 1;
                } else {
                    backlog.is_behind.set(true);
                }
            }
            backlog.is_behind.set(false);
        }
        while let Some(Slot::Ready(_)) = self.slots.front() {
            if let Some(Slot::Ready(response)) = self.slots.pop_front() {
                self.release(response, outbox);
            }
        }
        debug_assert_eq!(
            self.slots.iter().filter(|it| matches!(it, Slot::Waiting(_))).count(),
            self.waiting,
            "each waiting answer is polled"
        );
        if self.slots.is_empty() && self.slots.capacity() > MAX_KEPT_SLOTS {
            self.slots = VecDeque::new();
        }
    }

    /// Number of requests in flight.
    pub(super) fn len(&self) -> usize {
        self.slots.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    /// The time until which an answer has muted the connection, if it is not over.
    pub(super) fn muted_until(&self, now: Instant) -> Option<Instant> {
        self.muted_until.filter(|until| now < *until)
    }

    /// Whether an answer ends the connection, so that none follows.
    pub(super) fn ended(&self) -> bool {
        self.ends
    }
}
