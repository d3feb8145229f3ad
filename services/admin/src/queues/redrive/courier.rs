//! Sends and settles each dead letter once, also if commands overlap or are interrupted.
//!
//! ```text
//! store a shipment in the bookmark ──► write its records ──► finish the written letters ──► end the shipment
//! ```
//!
//! The bookmark's leader stores one shipment for a partition, and none with a settled letter. A command that meets another
//! shipment waits, and then takes it over: it seals the targets, which stops the first writer for good and counts its
//! records, and makes the last two steps. So the length of the wait decides nothing. If the records cannot be counted, the
//! shipment stays until the user has made a [`Decision`]. On Kafka, a `claim` replaces the shipment.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::time::{Duration, Instant};

use tokio::time::sleep;
use weir_client::{Admin, ClientError, Isolation};
use weir_private::settlement::{FIRST_SHIPMENT_ID, Parcel, Settled, Settlement, Shipment};
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

use super::claim::Claims;
use super::seal::{self, Fates};
use super::writer::{self, Outgoing};
use crate::failure::Failed;
use crate::log_position::{self, LogPosition};
use crate::queues::bookmark::Bookmark;
use crate::queues::dead_letters::{LetterError, Owner, Unsettled};
use crate::queues::doubt::{Cause, Decision, Doubt};
use crate::queues::share_offsets::begin_at;
use crate::queues::{bookmark, copies, settlement};

/// The time for which another command's shipment is left alone, and the pause between two looks at it.
const TAKE_OVER_AFTER: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_millis(50);
/// The longest wait for the shipments of other commands.
const MAX_WAIT: Duration = Duration::from_secs(30);
/// Most times that a call goes on after another command has taken its shipment over.
const MAX_TAKEOVERS: usize = 5;

/// The only writer of an owner's bookmark in a command.
pub(super) struct Courier<'a> {
    admin: &'a Admin,
    group: String,
    /// The partitions that the bookmark does not have yet, with their first offsets.
    unbegun: BTreeMap<TopicPartition, i64>,
    claims: Claims<'a>,
    /// Whether an earlier command may have left a claim. Stored data of Weir can have one too.
    may_meet_claim: bool,
    /// Whether the user knows that no claim protects this run.
    is_warned: bool,
    /// Applies to the first doubt only, which is the one that the user was told of.
    pub(super) decision: Option<Decision>,
    /// The letters that the decision has discarded, in words.
    pub(super) discarded: Option<String>,
}

impl<'a> Courier<'a> {
    /// A courier for the `letters` of `owner` in `topic`. Fails if they follow a link's source.
    pub(super) async fn new(
        admin: &'a Admin,
        topic: &str,
        owner: Owner<'_>,
        letters: &Unsettled,
    ) -> Result<Self, LetterError> {
        let decisive = match owner {
            Owner::Queue(_) => topic,
            // It may be promoted before its dead-letter topic.
            Owner::Topic(target) => target,
        };
        copies::refuse(admin, format!("send or discard dead letters of {owner}"), &[decisive]).await?;
        let unbegun = letters.ranges.iter().filter(|(partition, _)| letters.bookmark.start(partition).is_none());
        let unbegun = unbegun.map(|(partition, offsets)| (partition.clone(), offsets.start)).into_map();
        let claims = Claims::new(admin, owner);
        let may_meet_claim = claims.may_exist().await;
        let group = owner.bookmark_group();
        Ok(Self { admin, group, unbegun, claims, may_meet_claim, is_warned: false, decision: None, discarded: None })
    }

    /// Settles all letters before `offset`.
    pub(super) async fn move_to(&mut self, partition: &TopicPartition, offset: i64) -> Result<(), LetterError> {
        if self.settle(partition, &Settlement::Purge(offset)).await?.is_some() {
            return Ok(());
        }
        // Kafka would also move the bookmark back, behind the letters that another command has sent.
        if Bookmark::read(self.admin, &self.group).await?.start(partition) < Some(offset) {
            let offsets = [(partition.clone(), offset)].into();
            begin_at(self.admin, &self.group, &offsets).await.map_err(|error| self.failed(error))?;
        }
        Ok(())
    }

    /// Marks a letter, and returns whether it was dead. `None` if the leader is Kafka.
    pub(super) async fn discard(
        &mut self,
        partition: &TopicPartition,
        offset: i64,
    ) -> Result<Option<bool>, LetterError> {
        Ok(self.in_turn(partition, &Settlement::Discard(offset)).await?.map(|settled| settled.is_empty()))
    }

    /// Sends and marks those of these ascending `letters` that are still dead, and calls `on_sent` for each. Returns the
    /// letters that are left because the leader is Kafka.
    pub(super) async fn send(
        &mut self,
        partition: &TopicPartition,
        mut letters: Vec<Outgoing>,
        mut on_sent: impl FnMut(&Outgoing),
    ) -> Result<Vec<Outgoing>, LetterError> {
        if self.may_meet_claim {
            self.pass_claim(partition, &mut letters).await?;
        }
        let mut takeovers = 0;
        while !letters.is_empty() {
            let began_ms = now_ms();
            let shipment = self.plan(&letters).await?;
            let Some(settled) = self.in_turn(partition, &Settlement::Begin(shipment.clone())).await? else { break };
            if !settled.is_empty() {
                letters.retain(|letter| !settled.contains(&letter.offset));
                continue;
            }
            let mut written = writer::write(self.admin, Some(shipment.id), began_ms, &letters).await?;
            if written.is_in_doubt
                && let Ok(Fates { written: sealed, cause: None, .. }) = seal::fates(self.admin, &shipment).await
            {
                written.letters = sealed;
                written.is_in_doubt = false;
            }
            letters
                .extract_if(.., |letter| written.letters.contains(&letter.offset))
                .for_each(|letter| on_sent(&letter));
            if written.is_in_doubt {
                // The shipment stays for the next command.
                self.settle(partition, &Settlement::Finish(shipment.id, written.letters)).await?;
            } else {
                self.end(partition, shipment.id, written.letters).await?;
            }
            let Some(failed) = written.failure.filter(|_| !letters.is_empty()) else { break };
            if failed.source.code() != Some(ErrorCode::InvalidProducerEpoch) {
                return Err(failed.into());
            }
            takeovers += 1;
            if takeovers > MAX_TAKEOVERS {
                return Err(LetterError::Busy(partition.clone()));
            }
        }
        Ok(letters)
    }

    /// Sends the `letters` that [`Self::send`] has left. The bookmark must have reached the first, and the caller moves it on.
    pub(super) async fn send_claimed(
        &mut self,
        partition: &TopicPartition,
        mut letters: Vec<Outgoing>,
        on_sent: impl FnMut(&Outgoing),
        mut warn: impl FnMut(String),
    ) -> Result<(), LetterError> {
        let began_ms = now_ms();
        let ticket = self.claims.draw_ticket(partition).await?;
        self.pass_claim(partition, &mut letters).await?;
        let Some(last) = letters.last() else { return Ok(()) };
        if let Some(ticket) = ticket {
            self.claims.set(partition, last.offset + 1).await?;
            if !self.claims.is_last(partition, ticket).await? {
                return Err(LetterError::Busy(partition.clone()));
            }
        } else if !std::mem::replace(&mut self.is_warned, true) {
            warn(self.risk());
        }
        let written = writer::write(self.admin, None, began_ms, &letters).await?;
        let (sent, unsent): (Vec<_>, Vec<_>) = letters.iter().partition(|it| written.letters.contains(&it.offset));
        sent.iter().copied().for_each(on_sent);
        let Some((failed, next)) = written.failure.zip(unsent.first()) else { return Ok(()) };
        if ticket.is_some() && !written.is_in_doubt {
            self.claims.set(partition, sent.last().map_or(next.offset, |it| it.offset + 1)).await?;
        }
        self.move_to(partition, next.offset).await?;
        Err(failed.into())
    }

    /// The warning that [`Self::send_claimed`] has given, if any.
    pub(super) fn warning(&self) -> Option<String> {
        self.is_warned.then(|| self.risk())
    }

    fn risk(&self) -> String {
        format!(
            "if this redrive or the previous one is interrupted, or if two overlap, letters can be sent twice; to \
             prevent that on these brokers, each user needs Read on the groups with the prefix {}",
            self.group
        )
    }

    /// Drops the `letters` that the bookmark has passed. Fails if others are claimed, unless the user has decided.
    async fn pass_claim(&mut self, partition: &TopicPartition, letters: &mut Vec<Outgoing>) -> Result<(), LetterError> {
        let open = self.claims.open(partition).await?;
        letters.retain(|letter| letter.offset >= open.start);
        if !letters.iter().any(|letter| open.contains(&letter.offset)) {
            return Ok(());
        }
        match self.decide(Doubt {
            partition: partition.clone(),
            offsets: vec![open.clone()],
            cause: Cause::Unfenced,
        })? {
            Decision::Send => Ok(self.claims.set(partition, open.start).await?),
            Decision::Discard => {
                letters.retain(|letter| letter.offset >= open.end);
                self.move_to(partition, open.end).await
            }
        }
    }

    fn decide(&mut self, doubt: Doubt) -> Result<Decision, LetterError> {
        if self.decision == Some(Decision::Discard) {
            self.discarded = Some(doubt.letters());
        }
        self.decision.take().ok_or_else(|| LetterError::InDoubt(Box::new(doubt)))
    }

    async fn plan(&self, letters: &[Outgoing]) -> Result<Shipment, LetterError> {
        let targets = Vec::from_iter(letters.iter().map(|letter| letter.target.clone()).into_set());
        let ends =
            log_position::resolve(self.admin.client(), &targets, LogPosition::Latest, Isolation::ReadUncommitted);
        let ends = ends.await?;
        let parcels = targets.into_iter().map(|target| Parcel {
            from: ends.get(&target).copied().unwrap_or(0),
            letters: letters.iter().filter(|letter| letter.target == target).map(|letter| letter.offset).collect(),
            target,
        });
        let random = RandomState::new().hash_one(0).cast_signed();
        Ok(Shipment { id: FIRST_SHIPMENT_ID + random.rem_euclid(FIRST_SHIPMENT_ID), parcels: parcels.collect() })
    }

    /// Applies a settlement once no other shipment is in its way. Returns the settled letters that prevent it, if any.
    async fn in_turn(
        &mut self,
        partition: &TopicPartition,
        settlement: &Settlement,
    ) -> Result<Option<Vec<i64>>, LetterError> {
        let began = Instant::now();
        let mut first_seen = BTreeMap::new();
        loop {
            let other = match self.settle(partition, settlement).await? {
                None => return Ok(None),
                Some(Settled::Done) => return Ok(Some(Vec::new())),
                Some(Settled::Finished(letters)) => return Ok(Some(letters)),
                Some(Settled::TooFar) => return Err(LetterError::TooFar),
                Some(Settled::Busy(_)) if began.elapsed() > MAX_WAIT => {
                    return Err(LetterError::Busy(partition.clone()));
                }
                Some(Settled::Busy(other)) => other,
            };
            if first_seen.entry(other.id).or_insert_with(Instant::now).elapsed() < TAKE_OVER_AFTER {
                sleep(PAUSE).await;
            } else if let Some(settled) = self.take_over(partition, &other, settlement).await? {
                return Ok(Some(settled));
            }
        }
    }

    /// Ends another command's shipment. If that must stay, a `waiting` discard is applied within it, and its outcome is
    /// returned as by [`Self::in_turn`].
    async fn take_over(
        &mut self,
        partition: &TopicPartition,
        other: &Shipment,
        waiting: &Settlement,
    ) -> Result<Option<Vec<i64>>, LetterError> {
        let Fates { mut written, mut in_doubt, cause } = seal::fates(self.admin, other).await?;
        if let Some(cause) = cause {
            self.settle(partition, &Settlement::Finish(other.id, written.clone())).await?;
            let bookmark = Bookmark::read(self.admin, &self.group).await?;
            if let Settlement::Discard(offset) = *waiting {
                if bookmark.is_settled(partition, offset) {
                    return Ok(Some(vec![offset]));
                }
                // This changes nothing if the shipment has ended meanwhile.
                self.settle(partition, &Settlement::Finish(other.id, vec![offset])).await?;
                return Ok(Bookmark::read(self.admin, &self.group).await?.is_settled(partition, offset).then(Vec::new));
            }
            in_doubt.retain(|letter| !bookmark.is_settled(partition, *letter));
            if !in_doubt.is_empty() && self.decide(Doubt::new(partition, &in_doubt, cause))? == Decision::Discard {
                written.extend(in_doubt);
            }
        }
        self.end(partition, other.id, written).await?;
        Ok(None)
    }

    async fn end(&mut self, partition: &TopicPartition, id: i64, written: Vec<i64>) -> Result<(), Failed> {
        if self.settle(partition, &Settlement::Finish(id, written)).await?.is_some() {
            self.settle(partition, &Settlement::End(id)).await?;
        }
        Ok(())
    }

    async fn settle(&mut self, partition: &TopicPartition, settlement: &Settlement) -> Result<Option<Settled>, Failed> {
        if let Some(start) = self.unbegun.remove(partition)
            // Kafka would reset a bookmark that another command has begun meanwhile.
            && Bookmark::read(self.admin, &self.group).await?.start(partition).is_none()
        {
            bookmark::begin(self.admin, &self.group, partition, start).await.map_err(|error| self.failed(error))?;
        }
        settlement::settle(self.admin.client(), &self.group, partition, settlement)
            .await
            .map_err(|error| self.failed(error))
    }

    fn failed(&self, error: ClientError) -> Failed {
        Failed::new(format!("record in group {} which dead letters were redriven", self.group), error)
    }
}
