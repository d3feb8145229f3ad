//! Checks that an id means the written schema to the readers of a topic. Each context of a registry has its own ids.
//!
//! The rule is that of a node's `Registry::check_id`, with the questions that any registry answers.

use weir_admin::schemas::context::{MisreadId, context_of, split};
use weir_schema::frame::SchemaId;

use crate::error::CommandError;
use crate::registry::{Registry, Stored, Version};

/// Fails if readers, which ask with `usual_subject`, get another schema for the id of `written`, or may get one later.
pub(super) async fn check_id(
    registry: &Registry,
    subject: &str,
    written: &Stored,
    usual_subject: &str,
) -> Result<(), CommandError> {
    let Some(id) = written.id else { return Ok(()) };
    // The registry names the subject behind an alias.
    let subject = written.subject.as_deref().unwrap_or(subject);
    let is_safe = match registry.by_id(SchemaId::Number(id), Some(usual_subject)).await {
        Ok(read) => {
            let holder = read.subject.as_deref().unwrap_or(usual_subject);
            let is_copy = read.definition == written.definition
                && read.definition.references.iter().all(|it| it.place(holder) == it.place(subject));
            (context_of(holder) == context_of(subject) || is_copy)
                && !is_fallback(registry, holder, usual_subject).await?
        }
        Err(error) if error.is_absence() || error.status() == Some(403) => {
            context_of(subject) == context_of(usual_subject)
        }
        Err(error) => return Err(error.at(format!("get schema {id}"))),
    };
    if is_safe { Ok(()) } else { Err(CommandError::Usage(MisreadId::new(id, subject, usual_subject).to_string())) }
}

/// Whether readers reach `holder` only for as long as `usual_subject` lacks the id: it has that name in another context, and
/// no alias leads there.
async fn is_fallback(registry: &Registry, holder: &str, usual_subject: &str) -> Result<bool, CommandError> {
    if !is_namesake(holder, usual_subject) {
        return Ok(false);
    }
    match registry.version(usual_subject, Version::Latest).await {
        Ok(latest) => Ok(latest.subject.as_deref() != Some(holder)),
        Err(error) if error.is_absence() => Ok(true),
        Err(error) => Err(error.at(format!("get the latest version of {usual_subject}"))),
    }
}

/// For a topic whose settings cannot be read: fails if another context has one of its `subjects` too, and so may be the topic's.
pub(super) async fn check_only_context(
    registry: &Registry,
    subjects: [&str; 2],
    topic: &str,
) -> Result<(), CommandError> {
    let all = registry.subjects(true).await.map_err(|error| error.at("list the subjects".to_owned()))?;
    let Some(other) = all.iter().find(|other| subjects.iter().any(|it| is_namesake(other, it))) else { return Ok(()) };
    Err(CommandError::Usage(format!(
        "topic {topic} may use the context of {other}, which has other ids: get DescribeConfigs on the topic, or write over HTTP"
    )))
}

fn is_namesake(other: &str, subject: &str) -> bool {
    context_of(other) != context_of(subject) && split(other).1 == subject
}
