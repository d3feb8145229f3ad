//! The commands and their rights. A change needs Alter on the cluster and Read on the topic. A delivery whose topic the
//! caller may not describe is treated as absent.

use std::fmt::Display;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde::Serialize;
use tokio::time::timeout;
use weir_admin::text::nearest::{did_you_mean, nearest};
use weir_client::host::{Caller, Resource};
use weir_private::{MAX_QUESTION_BYTES, Question, Refused};
use weir_protocol::acl::Operation;
use weir_protocol::error_code::ErrorCode;

use super::board::{Board, Report};
use super::identity;
use super::patterns::Pattern;
use super::{rules, survey};
use crate::api::letter::LetterOrder;
use crate::api::{Asked, Changed, Command, Description, Excerpt, ExcerptRequest, Obstacle};
use crate::halt::Halt;
use crate::job::{DEFINITIONS, Definition, Node};
use crate::state::Transaction;

/// Time for which a description waits for a state that is known to be away.
const OUTAGE_WAIT: Duration = Duration::from_secs(4);

/// Reads a command, and checks the right on the cluster.
pub(super) fn admit(caller: &dyn Caller, version: i16, body: &[u8]) -> Result<Command, Refused> {
    let is_readable = version == Asked::<()>::VERSION && body.len() <= MAX_QUESTION_BYTES;
    // The parser's message could quote a secret.
    let Some(Ok(command)) = is_readable.then(|| serde_json::from_slice(body)) else {
        let message = "this broker does not know the command: use the `weir` of its release";
        return Err(refused(ErrorCode::InvalidRequest, message));
    };
    let is_question = matches!(
        command,
        Command::List
            | Command::Describe { .. }
            | Command::LetterStates { .. }
            | Command::TableNames
            | Command::Tables { .. }
            | Command::Table { .. }
            | Command::Excerpt(_)
            | Command::Report
            | Command::KnowsPatterns
            | Command::Export
    );
    if !is_question && !caller.authorise(Operation::Alter, Resource::Cluster) {
        let message = format!("{} needs Alter on the cluster to change deliveries", caller.name());
        return Err(refused(ErrorCode::ClusterAuthorizationFailed, message));
    }
    Ok(command)
}

/// The outcome in a cluster that has never had a delivery: an empty list or a refusal. `None` if the command needs threads.
pub(super) fn without_state(command: &Command) -> Option<Result<Vec<()>, Refused>> {
    match command {
        Command::Create(_) | Command::TryMasks(_) | Command::Excerpt(_) => None,
        Command::List
        | Command::TableNames
        | Command::Tables { .. }
        | Command::Table { .. }
        | Command::Report
        | Command::KnowsPatterns
        | Command::Export => Some(Ok(Vec::new())),
        Command::Alter(alter) => Some(Err(unknown(&alter.name, &[]))),
        Command::Pause { name }
        | Command::Resume { name }
        | Command::Delete { name, .. }
        | Command::Redrive { name, .. }
        | Command::SettleLetter(LetterOrder { name, .. })
        | Command::LetterStates { name, .. }
        | Command::Erase { name, .. }
        | Command::Describe { name } => Some(Err(unknown(name, &[]))),
    }
}

/// The work on one command.
pub(super) struct Session {
    pub(super) node: Arc<Node>,
    pub(super) caller: Arc<dyn Caller>,
    board: Arc<Board>,
}

impl Session {
    pub(super) fn new(node: Arc<Node>, board: Arc<Board>, caller: Arc<dyn Caller>) -> Self {
        Self { node, caller, board }
    }

    pub(super) async fn answer(self, command: Command) -> Option<Bytes> {
        let changes_target = matches!(
            command,
            Command::Create(_)
                | Command::Alter(_)
                | Command::Resume { .. }
                | Command::Redrive { .. }
                | Command::SettleLetter(_)
                | Command::Erase { .. }
                | Command::Delete { purge: true, .. }
        );
        if changes_target && let Err(halt) = identity::check(&self.node) {
            return encode(Err::<(), _>(invalid(halt.to_string())));
        }
        if let Err(refused) = self.refuse_for_copy(&command).await {
            return encode(Err::<(), _>(refused));
        }
        if !matches!(command, Command::Resume { .. })
            && let Some(outcome) = Box::pin(self.change_pattern(&command)).await.transpose()
        {
            return encode(outcome);
        }
        match command {
            Command::Create(create) => encode(self.create(&create).await),
            Command::TryMasks(create) => encode(Box::pin(self.try_masks(&create)).await),
            Command::Alter(alter) => encode(self.alter(&alter).await),
            Command::Pause { name } => encode(self.set_paused(&name, true).await),
            Command::Resume { name } => encode(Box::pin(self.resume(&name)).await),
            Command::Delete { name, purge } => encode(self.delete(&name, purge).await),
            Command::Redrive { name, action, options } => encode(self.redrive(&name, action, options).await),
            Command::SettleLetter(order) => encode(Box::pin(self.settle_letter(&order)).await),
            Command::LetterStates { name, topic, letters } => {
                encode(Box::pin(self.letter_states(&name, &topic, &letters)).await)
            }
            Command::Erase { name, keys } => encode(self.erase(&name, &keys).await),
            Command::List => encode(self.list().await),
            Command::Describe { name } => encode(self.describe(&name).await),
            Command::TableNames => {
                let may_read = |topic: &str| self.caller.may(Operation::Read, Resource::Topic(topic));
                encode(crate::tables::names(&self.node, &may_read).await.map_err(Refused::from))
            }
            Command::Tables { only } => {
                let may_read = |topic: &str| self.caller.may(Operation::Read, Resource::Topic(topic));
                encode(crate::tables::listing(&self.node, &may_read, only.as_deref()).await.map_err(Refused::from))
            }
            Command::Table { name, lists_bucket } => {
                let listing = crate::tables::up_to_now(&self.node, &*self.caller, &name, lists_bucket);
                encode(Box::pin(listing).await.map_err(Refused::from))
            }
            Command::Excerpt(request) => encode(Box::pin(self.excerpt(request)).await),
            Command::Report => {
                let mut reports = self.board.reports();
                reports.retain(|report| self.sees(&report.topic));
                encode(Ok(reports))
            }
            Command::KnowsPatterns => encode(Ok(Vec::<()>::new())),
            Command::Export => encode(self.export().await),
        }
    }

    async fn excerpt(&self, request: ExcerptRequest) -> Result<Excerpt, Refused> {
        self.need(Operation::Read, &request.topic)?;
        Ok(crate::source::excerpt(&self.node, &*self.caller, request).await?)
    }

    async fn list(&self) -> Result<Vec<Description>, Refused> {
        let outage = self.catch_up_or_outage().await?;
        self.descriptions(None, outage).await
    }

    async fn describe(&self, name: &str) -> Result<Description, Refused> {
        let outage = self.catch_up_or_outage().await?;
        if self.known_pattern(name)?.is_none() {
            self.known(name).map_err(|unknown| outage.clone().map_or(unknown, |it| it.halt.into()))?;
        }
        let described = self.descriptions(Some(name), outage).await?;
        described.into_iter().find(|description| description.name == name).ok_or_else(|| unknown(name, &[]))
    }

    /// A description is needed most while the state is away. This node's copy then serves, together with the cause.
    async fn catch_up_or_outage(&self) -> Result<Option<Obstacle>, Halt> {
        let mut catch_up = pin!(self.node.state.catch_up());
        loop {
            if let Ok(outcome) = timeout(OUTAGE_WAIT, &mut catch_up).await {
                return outcome.map(|()| None);
            }
            let outage = self.board.obstacle.lock().clone();
            if outage.is_some() && !self.visible()?.is_empty() {
                return Ok(outage);
            }
        }
    }

    pub(super) async fn set_paused(&self, name: &str, is_paused: bool) -> Result<Changed, Refused> {
        let old = self.find(name).await?;
        self.need(Operation::Read, &old.topic)?;
        let mut new = self.paused(&old, is_paused);
        let is_changed = new != old;
        new.revision += 1;
        let line = format!("{} delivery {name}", if is_paused { "paused" } else { "resumed" });
        self.change(&line, &|transaction| replace(transaction, Some(&old), &new)).await?;
        Ok(self.settle(&new, is_changed).await)
    }

    /// Resuming also ends a stop. The new revision makes a delivery that waits try at once.
    pub(super) fn paused(&self, old: &Definition, is_paused: bool) -> Definition {
        let mut new = Definition { is_paused, ..old.clone() };
        if !is_paused {
            (new.stop, new.restores) = (None, self.node.host.restores());
        }
        if !is_paused && identity::step_back(&self.node, old).is_some() {
            new.date_round(weir_protocol::clock::now_ms());
        }
        new
    }

    /// Makes an update, and tells the audit log unless it has surely failed.
    pub(super) async fn change(&self, line: &str, decide: &Decision<'_>) -> Result<(), Refused> {
        let outcome = self.node.state.update(|transaction| Ok(decide(transaction))).await;
        outcome.map_err(|halt| {
            self.caller.note_change(&format!("{line} (not confirmed)"));
            refused(ErrorCode::RequestTimedOut, format!("the change is not confirmed, and may still be made: {halt}"))
        })??;
        self.caller.note_change(line);
        Ok(())
    }

    /// Waits until no node runs an earlier revision than that of `definition`.
    pub(super) async fn settle(&self, definition: &Definition, is_changed: bool) -> Changed {
        let is_current = |report: &Report| report.follows(definition);
        let notes = survey::settle(&*self.caller, &|reports| reports.iter().any(is_current)).await;
        Changed { name: definition.name.clone(), is_changed, notes }
    }

    pub(super) async fn find(&self, name: &str) -> Result<Definition, Refused> {
        self.node.state.catch_up().await?;
        self.known(name)
    }

    pub(super) fn known(&self, name: &str) -> Result<Definition, Refused> {
        let visible = self.visible()?;
        visible.iter().find(|definition| definition.name == name).cloned().ok_or_else(|| unknown(name, &visible))
    }

    pub(super) fn need(&self, operation: Operation, topic: &str) -> Result<(), Refused> {
        if self.caller.authorise(operation, Resource::Topic(topic)) {
            return Ok(());
        }
        let message = format!("{} needs {operation:?} on the topic {topic}", self.caller.name());
        Err(refused(ErrorCode::TopicAuthorizationFailed, message))
    }

    fn visible(&self) -> Result<Vec<Definition>, Halt> {
        Ok(Definition::all(&self.node.state)?.into_iter().filter(|definition| self.sees(&definition.topic)).collect())
    }

    pub(super) fn sees(&self, topic: &str) -> bool {
        self.caller.may(Operation::Describe, Resource::Topic(topic))
    }
}

/// The reads and writes of a command. It writes nothing before it refuses.
pub(super) type Decision<'a> = dyn Fn(&mut Transaction<'_>) -> Result<(), Refused> + Sync + 'a;

/// Stores `new`, unless another command has changed the delivery since `old`.
pub(super) fn replace(
    transaction: &mut Transaction<'_>,
    old: Option<&Definition>,
    new: &Definition,
) -> Result<(), Refused> {
    let all = transaction.scan::<Definition>(DEFINITIONS)?.into_iter().map(|(_, definition)| definition);
    let (stored, others): (Vec<_>, Vec<_>) = all.partition(|definition| definition.name == new.name);
    if stored.first().map(Definition::version) != old.map(Definition::version) {
        return Err(overtaken());
    }
    if old.is_none() && transaction.get::<Pattern>(&Pattern::key_of(&new.name))?.is_some() {
        let message = format!("delivery {} exists, with a pattern of topics: give another name and --topic", new.name);
        return Err(refused(ErrorCode::DuplicateResource, message));
    }
    rules::check_among(new, &others).map_err(invalid)?;
    transaction.put(Definition::key_of(&new.name), new);
    Ok(())
}

pub(super) fn encode<T: Serialize>(outcome: Result<T, Refused>) -> Option<Bytes> {
    serde_json::to_vec(&outcome).ok().map(Bytes::from)
}

impl From<Halt> for Refused {
    fn from(halt: Halt) -> Self {
        refused(ErrorCode::BrokerNotAvailable, halt)
    }
}

pub(super) fn refused(code: ErrorCode, message: impl Display) -> Refused {
    Refused { code, message: message.to_string() }
}

pub(super) fn invalid(message: String) -> Refused {
    refused(ErrorCode::InvalidConfig, message)
}

pub(super) fn failed(cause: impl Display) -> Refused {
    refused(ErrorCode::UnknownServerError, format_args!("the broker cannot carry out the command: {cause}"))
}

pub(super) fn overtaken() -> Refused {
    refused(ErrorCode::InvalidUpdateVersion, "another command has changed the deliveries meanwhile: try again")
}

fn unknown(name: &str, known: &[Definition]) -> Refused {
    let name = format!("{name:.250}");
    let near = did_you_mean(&nearest(&name, known.iter().map(|definition| definition.name.as_str())));
    refused(ErrorCode::ResourceNotFound, format_args!("there is no delivery {name:?}{near}"))
}
