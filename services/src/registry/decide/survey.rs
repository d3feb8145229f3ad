//! A copy of all that a request with a schema depends on. The slow work is done on the copy, without a lock, and its result
//! holds as long as a new survey equals the old one.

use std::sync::Arc;

use weir_schema::limits::MAX_IMPORTS;

use super::annotations;
use crate::registry::api::{Reference, SchemaRequest};
use crate::registry::state::{Config, Entry, Imports, Mode, Shown, State};
use crate::registry::{errors, names};
use crate::web::Refusal;

/// A request with a schema.
pub(crate) struct Proposal {
    pub(crate) body: SchemaRequest,
    /// The parameter `normalize`.
    pub(super) normalizes: bool,
}

impl Proposal {
    /// Checks the limits that bound the work of a survey.
    pub(crate) fn new(body: SchemaRequest, normalizes: bool) -> Result<Self, Refusal> {
        if body.references.len() > MAX_IMPORTS {
            return Err(errors::invalid_schema(format_args!("it has more than {MAX_IMPORTS} references")));
        }
        annotations::check_size(&(&body.references, &body.metadata, &body.rule_set))?;
        Ok(Self { body, normalizes })
    }

    /// The version that it asks for. Clients send 0 or -1 for none.
    pub(super) fn version(&self) -> Option<i32> {
        self.body.version.filter(|version| *version > 0)
    }

    /// Whether it only gives the latest schema other metadata or rules.
    fn only_annotates(&self) -> bool {
        self.body.schema.trim().is_empty() && (self.body.metadata.is_some() || self.body.rule_set.is_some())
    }
}

/// The surroundings of a proposal.
#[derive(PartialEq, Eq)]
pub(crate) struct Survey {
    pub(crate) subject: Arc<str>,
    pub(crate) versions: Vec<Arc<Entry>>,
    pub(super) config: Config,
    pub(super) mode: Mode,
    /// The version whose schema a proposal without one takes.
    pub(super) base: Option<Arc<Entry>>,
    /// The references, each with a fixed version.
    pub(super) references: Vec<Reference>,
    /// The first of them whose target is soft-deleted.
    pub(super) dead_reference: Option<Reference>,
    pub(super) imports: Imports,
    /// The id that the proposal asks for.
    pub(super) id: Option<i32>,
    /// A version that has this id already.
    pub(super) holder: Option<Arc<Entry>>,
    next_version: Option<i32>,
}

impl Survey {
    pub(crate) fn of(state: &State, subject: &str, proposal: &Proposal) -> Result<Self, Refusal> {
        let (context, mode) = (names::context_of(subject), state.mode(subject));
        let base = state.version(subject, None, Shown::Live).ok().filter(|_| proposal.only_annotates());
        let wanted = base.map_or(&proposal.body.references, |base| &base.content.extras().references);
        let (mut references, mut dead_reference) = (Vec::new(), None);
        for reference in wanted {
            if reference.name.is_empty() {
                return Err(errors::invalid_schema("a reference has no name"));
            }
            let target = Self::target(state, context, reference);
            let target = target.ok_or_else(|| errors::invalid_schema(reference.missing()))?;
            if target.is_deleted {
                dead_reference.get_or_insert_with(|| reference.clone());
            }
            references.push(Reference { version: target.version, ..reference.clone() });
        }
        // Clients send 0 or -1 for no id, but other registries have given out 0.
        let id = proposal.body.id.filter(|id| *id > 0 || (*id == 0 && mode == Mode::Import));
        let last = state.versions(subject).last().map_or(0, |last| last.version);
        Ok(Self {
            next_version: (last..=i32::MAX).skip(1).find(|version| !state.is_reserved(subject, *version)),
            subject: subject.into(),
            versions: state.versions(subject).to_vec(),
            config: state.config(subject),
            mode,
            base: base.cloned(),
            imports: state.imports(context, &references).map_err(errors::invalid_schema)?,
            references,
            dead_reference,
            id,
            holder: id.and_then(|id| state.holders(context, id).first().cloned()),
        })
    }

    /// The version that a reference of a request names.
    pub(crate) fn target<'a>(state: &'a State, context: &str, reference: &Reference) -> Option<&'a Arc<Entry>> {
        let version = Some(reference.version).filter(|version| *version != -1);
        state.version(&names::qualify(context, &reference.subject), version, Shown::All).ok()
    }

    /// The live versions, the latest first.
    pub(super) fn live(&self) -> impl Iterator<Item = &Arc<Entry>> {
        self.versions.iter().rev().filter(|entry| !entry.is_deleted)
    }

    pub(super) fn next_version(&self) -> Result<i32, Refusal> {
        let used_up = || errors::not_permitted("The subject has the highest possible version: use another subject");
        self.next_version.ok_or_else(used_up)
    }
}
