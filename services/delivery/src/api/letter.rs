//! Single dead letters of any writer, for `weir dead-letter` and the console.
//!
//! A delivery keeps the state of its letters itself, and sends a retry to its target alone. All other letters have a bookmark,
//! and go back to their queue or topic ([`weir_admin::queues::redrive::single`]).

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};
use weir_admin::queues::bookmark::Bookmark;
use weir_admin::queues::dead_letters::Owner;
use weir_admin::queues::letter::Letter;
use weir_admin::queues::redrive::single::{LetterState, Place, PlannedRetry, Retry, Single, SingleError};
use weir_admin::text::base64;
use weir_client::{Admin, Client};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;
use weir_protocol::records::Record;

use super::calls::call;
use super::{ApiError, Command, RedriveAnswer, RedriveState, RedriveStatus, describe, list_unless_kafka};

/// The largest corrected value for a delivery. It must fit a command.
const MAX_CORRECTION_BYTES: usize = 512 << 10;
/// Most deliveries, and most bookmarks, that one call asks.
const MAX_KEEPERS: usize = 8;
const POLL: Duration = Duration::from_millis(200);
/// The longest search for the letter of a failed retry.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(3);

/// One failure of a record in a delivery. Copies of a letter have the same id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct LetterId {
    /// The place of the record.
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    /// The stamp of the letter.
    pub(crate) round: u32,
    pub(crate) redrive: u32,
}

impl LetterId {
    /// The id that a letter's headers claim. Only the delivery can verify it.
    fn claimed_by(record: &Record) -> Option<Self> {
        let letter = Letter::of(record)?;
        let origin = letter.origin()?;
        let mut numbers = letter.signature()?.split('.').skip(1);
        let round = numbers.next()?.parse().ok()?;
        let redrive = numbers.next()?.parse().ok()?;
        Some(Self { partition: origin.partition.partition.get(), offset: origin.offset, round, redrive })
    }
}

/// A letter as a client has read it.
#[derive(Serialize, Deserialize)]
pub(crate) struct SeenLetter {
    pub(crate) id: LetterId,
    pub(crate) place: Place,
    pub(crate) written_ms: i64,
}

/// The command that retries or discards a delivery's letter.
#[derive(Serialize, Deserialize)]
pub(crate) struct LetterOrder {
    pub(crate) name: String,
    /// The dead-letter topic, as the caller knows it.
    pub(crate) topic: String,
    pub(crate) place: Place,
    /// `None` discards the letter.
    pub(crate) retry: Option<RetryOrder>,
}

/// A [`Retry`] as JSON.
#[derive(Serialize, Deserialize)]
pub(crate) struct RetryOrder {
    pub(crate) value_base64: Option<String>,
    pub(crate) stale_header: Option<String>,
    pub(crate) includes_superseded: bool,
}

/// The keeper of a letter's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Keeper<'a> {
    /// The delivery of this name.
    Delivery(&'a str),
    /// The bookmark of this owner. It also has the letters of a delivery that is gone, and unsigned ones.
    Bookmark(Owner<'a>),
}

/// A letter's keeper, and its answer.
#[derive(Clone, Copy, Debug)]
pub struct Standing<'a> {
    /// The keeper.
    pub keeper: Keeper<'a>,
    /// `None` if the keeper has not told it, as to a user without the right.
    pub state: Option<LetterState>,
}

/// The standing of each record in `topic`, which comes with the index of its partition. `None` for one that is no letter.
pub async fn standings<'a>(admin: &Admin, topic: &str, records: &[(i32, &'a Record)]) -> Vec<Option<Standing<'a>>> {
    let mut standings = Vec::new();
    let mut by_delivery = BTreeMap::<&'a str, (Vec<usize>, Vec<SeenLetter>)>::new();
    for (index, &(partition, record)) in records.iter().enumerate() {
        let letter = Letter::of(record);
        let owner = letter.as_ref().and_then(Owner::of);
        standings.push(owner.map(|owner| Standing { keeper: Keeper::Bookmark(owner), state: None }));
        if let Some((name, id)) = letter.and_then(|it| it.delivery()).zip(LetterId::claimed_by(record)) {
            let (indexes, letters) = by_delivery.entry(name).or_default();
            indexes.push(index);
            let place = Place { partition, offset: record.offset };
            letters.push(SeenLetter { id, place, written_ms: record.timestamp });
        }
    }
    for (number, (name, (indexes, letters))) in by_delivery.into_iter().enumerate() {
        let mut states: Vec<Option<LetterState>> = Vec::new();
        if number < MAX_KEEPERS {
            let command = Command::LetterStates { name: name.to_owned(), topic: topic.to_owned(), letters };
            match call(admin.client(), command).await {
                Ok(told) => states = told,
                Err(ApiError::Refused(refused)) if refused.code == ErrorCode::ResourceNotFound => continue,
                Err(_) => {}
            }
        }
        for (place, index) in indexes.into_iter().enumerate() {
            let state = match states.get(place).copied() {
                // A deleted delivery of this name has written it.
                Some(None) => continue,
                told => told.flatten(),
            };
            standings[index] = Some(Standing { keeper: Keeper::Delivery(name), state });
        }
    }
    let mut bookmarks = BTreeMap::<Owner<'a>, Option<Bookmark>>::new();
    for (index, &(partition, record)) in records.iter().enumerate() {
        let Some(Standing { keeper: keeper @ Keeper::Bookmark(owner), .. }) = standings[index] else { continue };
        if !bookmarks.contains_key(&owner) && bookmarks.len() < MAX_KEEPERS {
            let bookmark = Bookmark::read(admin, &owner.bookmark_group()).await.ok();
            bookmarks.insert(owner, bookmark);
        }
        if let Some(Some(bookmark)) = bookmarks.get(&owner) {
            let is_settled = bookmark.is_settled(&TopicPartition::new(topic, partition), record.offset);
            let state = if is_settled { LetterState::Settled } else { LetterState::Dead };
            standings[index] = Some(Standing { keeper, state: Some(state) });
        }
    }
    standings
}

/// The standing of one letter.
pub async fn standing<'a>(admin: &Admin, letter: &'a Single<'_>) -> Result<Standing<'a>, SingleError> {
    let records = [(letter.place.partition, &letter.record)];
    standings(admin, letter.topic, &records).await.pop().flatten().ok_or(SingleError::NoLetter)
}

/// The deliveries whose dead-letter topic is `topic`, each with the time of its creation.
pub async fn writers_of(client: &Client, topic: &str) -> Result<BTreeMap<String, i64>, ApiError> {
    let all = list_unless_kafka(client).await?.into_iter();
    Ok(all.filter(|it| it.dead_letter_topic == topic).map(|it| (it.name, it.created_ms)).into_map())
}

/// Why a letter is not retried or discarded.
#[derive(Debug, thiserror::Error)]
pub enum KeeperError {
    /// The failure for a letter whose state is in a bookmark, such as a queue's.
    #[error(transparent)]
    Bookmark(#[from] SingleError),
    /// The failure for a delivery's letter.
    #[error(transparent)]
    Delivery(#[from] ApiError),
    /// The correction does not fit a command.
    #[error("a delivery takes a corrected value of {} KiB at most", MAX_CORRECTION_BYTES >> 10)]
    TooLarge,
}

/// The outcome of a retry.
#[derive(Debug)]
pub enum Retried {
    /// Its queue has the original in this partition again.
    Revived(TopicPartition),
    /// This partition has a new record.
    Appended(TopicPartition),
    /// The delivery has taken the letter in a redrive of its own.
    Ordered {
        /// That redrive at the end of the wait.
        redrive: Option<RedriveStatus>,
        /// Warnings in whole sentences.
        notes: Vec<String>,
        /// `None` unless the record has failed again, and its letter was found.
        new_letter: Option<NewLetter>,
    },
}

/// The letter of a record that has failed in a retry.
#[derive(Debug)]
pub struct NewLetter {
    /// Its place.
    pub place: Place,
    /// The cause of the failure, without control characters.
    pub cause: String,
}

impl Retried {
    /// Carries out the retry of a letter that has a bookmark.
    pub async fn by(planned: PlannedRetry<'_>) -> Result<Self, SingleError> {
        let retried = if planned.appends() { Self::Appended } else { Self::Revived }(planned.target.clone());
        planned.send().await.map(|()| retried)
    }
}

impl Keeper<'_> {
    /// Retries a letter, and marks it. For a delivery, it waits for the outcome for `wait` at most.
    pub async fn retry(
        self,
        admin: &Admin,
        letter: &Single<'_>,
        retry: &Retry,
        wait: Duration,
    ) -> Result<Retried, KeeperError> {
        let name = match self {
            Self::Bookmark(owner) => return Ok(Retried::by(letter.plan_retry(admin, owner, retry).await?).await?),
            Self::Delivery(name) => name,
        };
        let correction = retry.correction.as_ref();
        if correction.is_some_and(|it| it.value.len() > MAX_CORRECTION_BYTES) {
            return Err(KeeperError::TooLarge);
        }
        let retry = RetryOrder {
            value_base64: correction.map(|it| base64::encode(&it.value)),
            stale_header: correction.and_then(|it| it.stale_header.clone()),
            includes_superseded: retry.includes_superseded,
        };
        let RedriveAnswer { mut redrive, notes, .. } = order(admin.client(), name, letter, Some(retry)).await?;
        let mut new_letter = None;
        if let Some(redrive) = &mut redrive {
            // The delivery goes on with it after the wait.
            let _ = timeout(wait, follow(admin.client(), name, redrive)).await;
            if redrive.counts.failed > 0 {
                let search = Box::pin(find_new_letter(admin, name, letter, redrive.number));
                new_letter = timeout(SEARCH_TIMEOUT, search).await.ok().flatten();
            }
        }
        Ok(Retried::Ordered { redrive, notes, new_letter })
    }

    /// Marks a letter, so that no redrive takes it. It stays in its topic.
    pub async fn discard(self, admin: &Admin, letter: &Single<'_>) -> Result<(), KeeperError> {
        match self {
            Self::Bookmark(owner) => letter.discard(admin, owner).await?,
            Self::Delivery(name) => {
                order(admin.client(), name, letter, None).await?;
                // Once the delivery is deleted, and on a standby, `weir topic redrive` takes its letters. The user may lack
                // the right to that bookmark, and the letter is discarded either way.
                if let Some(owner) = Letter::of(&letter.record).as_ref().and_then(Owner::of) {
                    let _ = letter.discard(admin, owner).await;
                }
            }
        }
        Ok(())
    }
}

async fn order(
    client: &Client,
    name: &str,
    letter: &Single<'_>,
    retry: Option<RetryOrder>,
) -> Result<RedriveAnswer, ApiError> {
    let order = LetterOrder { name: name.to_owned(), topic: letter.topic.to_owned(), place: letter.place, retry };
    call(client, Command::SettleLetter(order)).await
}

/// The letter that delivery `name` has written for the record of `old` in the redrive with this `number`.
async fn find_new_letter(admin: &Admin, name: &str, old: &Single<'_>, number: u32) -> Option<NewLetter> {
    let id = LetterId::claimed_by(&old.record)?;
    let wanted = (id.partition, id.offset, number);
    let is_new = |record: &Record| {
        Letter::of(record).is_some_and(|it| it.delivery() == Some(name))
            && LetterId::claimed_by(record).is_some_and(|it| (it.partition, it.offset, it.redrive) == wanted)
    };
    let record = old.find_later(admin, &is_new).await.ok().flatten()?;
    let cause = String::from_utf8_lossy(Letter::of(&record)?.cause()?).replace(char::is_control, " ");
    Some(NewLetter { place: Place { offset: record.offset, ..old.place }, cause })
}

/// Keeps `redrive` up to date while it runs.
async fn follow(client: &Client, name: &str, redrive: &mut RedriveStatus) {
    while redrive.state == RedriveState::Running {
        sleep(POLL).await;
        match describe(client, name).await.ok().and_then(|delivery| delivery.redrive) {
            Some(latest) if latest.number == redrive.number => *redrive = latest,
            Some(latest) if latest.number > redrive.number => return,
            _ => {}
        }
    }
}
