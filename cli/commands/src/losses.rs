//! The questions before a deletion that the brokers may undo, and the errors of an undo. Several commands share them.

use weir_admin::brokers::Unanswered;
use weir_admin::log_position::LogPosition;
use weir_admin::setting::settings;
use weir_admin::topics::losses::{Changes, is_final, losses};
use weir_admin::topics::trim::Trim;
use weir_admin::undo::Undo;
use weir_client::{Admin, ConfigChange, ConfigResource};
use weir_private::undo::ChangeId;
use weir_protocol::clock::now_ms;

use crate::admin::topic_lookup;
use crate::error::{CommandError, Failure};
use crate::input::confirm::Confirmation;

/// Asks before `deletion`, such as "delete topic orders", and says whether it can be undone. With `is_final` it cannot.
pub(crate) async fn ask(
    admin: &Admin,
    confirmation: Confirmation,
    (deletion, topics): (&str, &[String]),
    is_final: bool,
) -> Result<(), CommandError> {
    if !confirmation.will_ask() {
        return Ok(());
    }
    let undo = if is_final { Undo::Impossible } else { Undo::of(admin.client(), topics).await };
    confirmation.ask_with(&format!("{deletion}?"), &undo)
}

/// `all 25 records` of these topics, without the number if a leader does not tell it.
pub(crate) async fn all_records(admin: &Admin, topics: &[String]) -> String {
    let mut records = Some(0);
    for topic in topics {
        records = records.zip(count(admin, topic, LogPosition::Latest).await).map(|(sum, count)| sum + count);
    }
    records.map_or_else(|| "all records".to_owned(), |count| format!("all {count} records"))
}

/// The number of a topic's records before `position`, if the leaders tell it.
pub(crate) async fn count(admin: &Admin, topic: &str, position: LogPosition) -> Option<i64> {
    let partitions = topic_lookup::partitions(admin, topic, &[]).await.ok()?;
    Some(Trim::plan(admin.client(), partitions, position).await.ok()?.offsets())
}

/// Asks before a change of a topic's settings that deletes records.
pub(crate) async fn ask_before_settings(
    admin: &Admin,
    confirmation: Confirmation,
    topic: &str,
    changes: &[(String, ConfigChange)],
) -> Result<(), CommandError> {
    if !confirmation.will_ask() {
        return Ok(());
    }
    let present = settings(admin, &ConfigResource::Topic(topic.to_owned())).await?;
    let value = |name: &str, change: &ConfigChange| {
        let list = present.iter().find(|it| it.name == name).and_then(|it| it.value.as_deref()).unwrap_or_default();
        match change {
            ConfigChange::Set(value) => Some(value.clone()),
            ConfigChange::Delete => None,
            ConfigChange::Append(word) => Some(format!("{list},{word}")),
            ConfigChange::Subtract(word) => {
                Some(Vec::from_iter(list.split(',').filter(|it| it.trim() != word)).join(","))
            }
        }
    };
    let changes = Changes::from_iter(changes.iter().map(|(name, change)| (name.clone(), value(name, change))));
    let losses = losses(&present, &changes);
    if losses.is_empty() {
        return Ok(());
    }
    let retention_ms =
        changes.get("retention.ms").and_then(|ms| ms.as_ref()?.parse::<i64>().ok()).filter(|ms| *ms >= 0);
    let position = retention_ms.map_or(LogPosition::Latest, |ms| LogPosition::At(now_ms().saturating_sub(ms).max(0)));
    let records = count(admin, topic, position).await.map_or_else(String::new, |count| match retention_ms {
        Some(_) => format!(", of which {count} records are older by now"),
        None => format!(", which has {count} records"),
    });
    crate::output::remark(&losses.join(" "));
    let question = format!("change the settings of topic {topic}{records}");
    ask(admin, confirmation, (&question, &[topic.to_owned()]), is_final(&present, &changes)).await
}

/// A request about undoable changes has failed.
#[derive(Debug, thiserror::Error)]
#[error("cannot {doing}: {source}")]
pub(crate) struct Undoing {
    doing: String,
    source: Unanswered,
}

impl Undoing {
    pub(crate) fn failed(doing: impl Into<String>) -> impl Fn(Unanswered) -> Self {
        let doing = doing.into();
        move |source| Self { doing: doing.clone(), source }
    }
}

impl Failure for Undoing {
    fn hint(&self) -> Option<String> {
        matches!(self.source, Unanswered::Closed).then(|| "only Weir can undo a deletion".to_owned())
    }
}

/// A deleted topic cannot come back under its name.
#[derive(Debug, thiserror::Error)]
#[error("a new topic {name} has been created since, perhaps by a producer")]
pub(crate) struct NameTaken {
    pub(crate) id: ChangeId,
    pub(crate) name: String,
}

impl Failure for NameTaken {
    fn hint(&self) -> Option<String> {
        let Self { id, name } = self;
        Some(format!(
            "`weir undo {id} --as {name}-before` brings the deleted one back beside it, and `weir undo {id} --replace` in its place"
        ))
    }
}
