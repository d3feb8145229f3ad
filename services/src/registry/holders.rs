//! The subjects that have an id, and their versions, for deliveries. These calls check no rights.

use std::sync::Arc;

use hyper::StatusCode;
use weir_schema::Schema;
use weir_schema::frame::SchemaId;

use super::names::{self, ANY_CONTEXT, DEFAULT_CONTEXT};
use super::state::{Entry, State};
use super::{Registry, errors};
use crate::web::Refusal;

/// The most versions that are parsed at each end of a subject's history.
const MAX_END_VERSIONS: usize = 100;

/// A subject, in its relation to the subjects that the caller calls its own.
pub(crate) struct Holder {
    /// Its name with its context.
    pub(crate) subject: Arc<str>,
    pub(crate) is_own: bool,
    /// Whether an own subject refers to it.
    pub(crate) is_referenced: bool,
}

impl Holder {
    fn of(state: &State, entry: &Entry, own: &[String]) -> Self {
        Self {
            subject: entry.subject.clone(),
            is_own: is_among(state, &entry.subject, own),
            is_referenced: state.referrers(entry).any(|referrer| is_among(state, &referrer.subject, own)),
        }
    }

    /// Its name without its context.
    pub(crate) fn name(&self) -> &str {
        names::split(&self.subject).1
    }
}

impl Registry {
    /// The schema with `id`, and the subjects that have it, also in soft-deleted versions. If one of `own` has it, only
    /// that subject is returned, and decides the context. Otherwise the context is that of the first of `own`.
    pub(crate) async fn holders(
        self: &Arc<Self>,
        id: SchemaId,
        own: &[String],
    ) -> Result<(Arc<Schema>, Vec<Holder>), Refusal> {
        let in_own = |state: &State| {
            let first = |subject: &String| {
                state.find(id, &state.unalias(&names::qualify(DEFAULT_CONTEXT, subject))).next().cloned()
            };
            let entry = own.iter().filter_map(first).find(|entry| is_among(state, &entry.subject, own))?;
            Some((entry.clone(), vec![Holder::of(state, &entry, own)]))
        };
        let context = names::qualify(own.first().map_or(DEFAULT_CONTEXT, |subject| names::context_of(subject)), "");
        let anywhere = |state: &State| {
            let entry = state.find(id, &context).next().ok_or_else(|| errors::no_id(id))?;
            Ok((entry.clone(), state.find(id, &context).map(|entry| Holder::of(state, entry, own)).collect()))
        };
        // An own subject may have got the id a moment ago, so only a hit needs no request.
        let hit = self.store.state().ok().and_then(|state| in_own(&state));
        let (entry, holders) = match hit {
            Some(hit) => hit,
            None => self.store.read(|state| in_own(state).map_or_else(|| anywhere(state), Ok)).await?,
        };
        Ok((self.parser.schema(&entry).await?, holders))
    }

    /// The subjects of all contexts that are among `own`, or whose names `is_wanted`.
    pub(crate) async fn subjects_like(
        self: &Arc<Self>,
        own: &[String],
        is_wanted: impl Fn(&str) -> bool,
    ) -> Result<Vec<Holder>, Refusal> {
        let question = |state: &State| {
            let all = state.subjects(ANY_CONTEXT).filter_map(|versions| Some(Holder::of(state, versions.last()?, own)));
            Ok(all.filter(|holder| holder.is_own || is_wanted(holder.name())).collect())
        };
        self.store.read(question).await
    }

    /// The oldest and the newest versions of a subject, the soft-deleted ones too, by what this node has applied.
    pub(crate) async fn versions(self: &Arc<Self>, subject: &str) -> Result<Vec<Arc<Schema>>, Refusal> {
        let entries = self.store.state().map(|state| {
            let all = state.versions(subject);
            let (oldest, rest) = all.split_at(all.len().min(MAX_END_VERSIONS));
            [oldest, &rest[rest.len().saturating_sub(MAX_END_VERSIONS)..]].concat()
        })?;
        let mut schemas = Vec::new();
        for entry in entries {
            match self.parser.schema(&entry).await {
                Err(refusal) if refusal.status() == StatusCode::UNPROCESSABLE_ENTITY => {}
                parsed => schemas.push(parsed?),
            }
        }
        Ok(schemas)
    }
}

/// Whether `subject` is one of `own` or its alias. A name without a context stands for that name in every context.
fn is_among(state: &State, subject: &str, own: &[String]) -> bool {
    own.iter().any(|name| {
        let name = names::qualify(DEFAULT_CONTEXT, name);
        let name = state.unalias(&name);
        name == subject || name == names::split(subject).1
    })
}
