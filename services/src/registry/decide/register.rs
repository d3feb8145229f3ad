//! A registration, in two steps: [`judge`] works on a survey and may take long, and [`admit`] gives out the id.

use std::sync::Arc;

use weir_schema::frame::SchemaId;

use super::{Candidate, Change, Proposal, Survey, annotations, check_writable};
use crate::registry::api::Reference;
use crate::registry::errors;
use crate::registry::names::{self, DEFAULT_CONTEXT};
use crate::registry::state::{Content, Entry, Fact, Mode, State};
use crate::web::Refusal;

/// The outcome of [`judge`].
pub(crate) enum RegisterOutcome {
    /// The subject has the schema already.
    Known(Arc<Entry>),
    New(Admission),
}

/// A version that may be added.
pub(crate) struct Admission {
    version: i32,
    /// Its id, if the request or a soft-deleted version determines it.
    id: Option<i32>,
    content: Arc<Content>,
}

pub(crate) fn judge(candidate: &Candidate<'_>) -> Result<RegisterOutcome, Refusal> {
    if let Some(known) = candidate.registered() {
        return Ok(RegisterOutcome::Known(known.clone()));
    }
    let Survey { subject, mode, id, .. } = candidate.survey;
    names::check_subject(subject)?;
    check_writable(subject, *mode)?;
    annotations::check_size(candidate.content.extras())?;
    let wrong_mode = |fault| Err(errors::not_permitted(format!("Subject {subject} is not in {fault}")));
    match (mode, id) {
        (Mode::Import, Some(id)) => judge_import(candidate, Some(*id)).map(RegisterOutcome::New),
        // AWS Glue has no ids, and its records name a schema by its GUID alone.
        (Mode::Import, None) if candidate.proposal.body.guid.is_some() => {
            judge_import(candidate, None).map(RegisterOutcome::New)
        }
        (Mode::Import, None) => wrong_mode("read-write mode: an import needs an id"),
        (_, Some(_)) => wrong_mode("import mode: leave out the id"),
        (_, None) => judge_successor(candidate).map(RegisterOutcome::New),
    }
}

fn judge_successor(candidate: &Candidate<'_>) -> Result<Admission, Refusal> {
    let survey = candidate.survey;
    if let Some(flaw) = candidate.flaw.clone().or_else(|| survey.dead_reference.as_ref().map(Reference::missing)) {
        return Err(errors::invalid_schema(flaw));
    }
    candidate.sent.rule_set.iter().try_for_each(annotations::check_rule_set)?;
    let version = survey.next_version()?;
    if candidate.proposal.version().is_some_and(|wanted| wanted != version) {
        let fault = format!("Version is not one more than previous version: the next one is {version}");
        return Err(errors::invalid_schema(fault));
    }
    let objections = candidate.objections();
    if !objections.is_empty() {
        return Err(errors::incompatible(&survey.subject, &objections));
    }
    let deleted = candidate.deleted();
    let content = deleted.map_or(&candidate.content, |entry| &entry.content).clone();
    Ok(Admission { version, id: deleted.map(|entry| entry.id), content })
}

fn judge_import(candidate: &Candidate<'_>, id: Option<i32>) -> Result<Admission, Refusal> {
    let survey = candidate.survey;
    let content = match survey.holder.as_ref().zip(id) {
        None => candidate.content.clone(),
        Some((holder, _)) if candidate.equals(holder) => holder.content.clone(),
        Some((_, id)) => {
            return Err(errors::not_permitted(format!("Overwrite new schema with id {id} is not permitted.")));
        }
    };
    let version = candidate.proposal.version().map_or_else(|| survey.next_version(), Ok)?;
    match (survey.versions.iter().find(|entry| entry.version == version && Some(entry.id) != id), id) {
        (None, _) => Ok(Admission { version, id, content }),
        (Some(taken), Some(id)) if candidate.equals(taken) => Err(errors::other_id(taken.id, id)),
        _ => Err(errors::not_permitted(format!("Version {version} has another schema: delete it permanently"))),
    }
}

/// Adds the version. The answer is `None` if the `survey` that it was judged on is out of date.
pub(crate) fn admit(
    state: &State,
    proposal: &Proposal,
    survey: &Survey,
    admission: &Admission,
) -> Result<Change<Option<Arc<Entry>>>, Refusal> {
    if !Survey::of(state, &survey.subject, proposal).is_ok_and(|now| now == *survey) {
        return Ok(Change::none(None));
    }
    let (subject, version, content) = (survey.subject.clone(), admission.version, admission.content.clone());
    if state.is_reserved(&subject, version) {
        let fault = format!("A soft-deleted schema refers to an earlier version {version}: delete it permanently");
        return Err(errors::not_permitted(fault));
    }
    let has_other_text = |holders: &[Arc<Entry>]| holders.first().is_some_and(|it| it.content.text != content.text);
    if survey.mode == Mode::Import && state.holders_of_guid(content.guid).any(has_other_text) {
        return Err(errors::not_permitted(format!("The GUID {} names another schema", content.guid)));
    }
    let context = names::context_of(&survey.subject);
    let id = admission.id.or_else(|| choose_id(state, &subject, &content));
    let id = id.ok_or_else(|| errors::not_permitted("The context has the highest possible id: use another context"))?;
    let summary = format!("registered version {version} of subject {subject} with id {id}");
    let entry = Entry { subject, version, id, timestamp_ms: 0, is_deleted: false, content };
    let mut change = Change::new(Some(entry.clone().into()), summary);
    if context != DEFAULT_CONTEXT && !state.is_declared(context) {
        change = change.with(Fact::Context(context.into()));
    }
    // The new version replaces soft-deleted ones of the same schema, unless another schema still needs them.
    let is_replaced = |old: &&Arc<Entry>| {
        survey.mode != Mode::Import && old.is_deleted && old.id == id && state.referrers(old).next().is_none()
    };
    Ok(change.with(Fact::Schema(entry)).without_versions(state, survey.versions.iter().filter(is_replaced)))
}

/// The id that the context has for this schema, or else its next one. Readers of a topic without a context try its subject in
/// every context before the other subjects of the default one. So a topic's subject skips their ids, which its records may have
/// already.
fn choose_id(state: &State, subject: &str, content: &Content) -> Option<i32> {
    let (context, name) = names::split(subject);
    let may_hide = context != DEFAULT_CONTEXT && (name.ends_with("-key") || name.ends_with("-value"));
    let would_hide =
        |id| !state.holders(DEFAULT_CONTEXT, id).is_empty() && state.holder_in(name, SchemaId::Number(id)).is_none();
    let unused = state.highest_id(context).checked_add(1).into_iter().flat_map(|next| next..=i32::MAX);
    state.id_of(context, content).into_iter().chain(unused).find(|&id| !(may_hide && would_hide(id)))
}
