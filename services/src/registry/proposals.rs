//! The requests that carry a schema: registration, look-up and test. Each takes a survey under the state's lock, and parses
//! and compares outside it.

use std::sync::Arc;

use tokio::time::timeout_at;
use weir_protocol::acl::Operation;

use super::decide::register::{self, RegisterOutcome};
use super::decide::{Candidate, Proposal, Survey};
use super::rights::Rights;
use super::state::{Entry, Shown, State};
use super::{Registry, errors};
use crate::threads::compute;
use crate::web::Refusal;

/// The versions that a test compares with.
#[derive(Clone, Copy)]
pub(super) enum Against {
    /// Those that a registration would be compared with.
    Level,
    /// One; `None` is the latest.
    Version(Option<i32>),
}

impl Registry {
    /// Returns the version of `name` that has the schema, and adds one if there is none.
    pub(super) async fn add(
        self: &Arc<Self>,
        rights: Rights<'_>,
        name: &str,
        proposal: Proposal,
    ) -> Result<Arc<Entry>, Refusal> {
        let (proposal, deadline) = (Arc::new(proposal), self.store.deadline());
        let (mut is_current, mut lane) = (self.store.refresh().await, None);
        loop {
            match self.judge(rights, name, &proposal).await {
                // Producers that start while the topic has no leader still get their ids.
                Ok((_, RegisterOutcome::Known(entry))) => return Ok(entry),
                _ if !is_current => {
                    self.store.catch_up(deadline).await?;
                    is_current = true;
                }
                Err(refusal) => return Err(refusal),
                Ok((survey, RegisterOutcome::New(admission))) => {
                    let admit = |state: &State| register::admit(state, &proposal, &survey, &admission);
                    if let Some(entry) = self.store.commit(rights.0, deadline, admit).await? {
                        return Ok(entry);
                    }
                    let busy = || errors::timed_out("other requests keep changing the subject");
                    if !deadline.elapsed().is_zero() {
                        return Err(busy());
                    }
                    if lane.is_none() {
                        lane = Some(timeout_at(deadline, self.retry_lane.lock()).await.map_err(|_| busy())?);
                    }
                }
            }
        }
    }

    async fn judge(
        self: &Arc<Self>,
        rights: Rights<'_>,
        name: &str,
        proposal: &Arc<Proposal>,
    ) -> Result<(Survey, RegisterOutcome), Refusal> {
        let survey = self
            .store
            .state()
            .and_then(|state| survey(&state, rights, &rights.subject(&state, Operation::Write, name)?, proposal))?;
        self.examine(proposal, survey, register::judge).await
    }

    /// The version of `name` that has the schema.
    pub(super) async fn look_up(
        self: &Arc<Self>,
        rights: Rights<'_>,
        name: &str,
        mut proposal: Proposal,
        shown: Shown,
    ) -> Result<Arc<Entry>, Refusal> {
        (proposal.body.id, proposal.body.version) = (None, None);
        let proposal = Arc::new(proposal);
        let take_survey = |state: &State| {
            // A serializer looks up the schemas that its own refers to, and may have no right on their subjects.
            if !rights.may(Operation::Read, name) {
                let reached = state.versions(name).iter().filter(|entry| rights.reaches(state, entry));
                let versions: Vec<_> = reached.cloned().collect();
                if !versions.is_empty() {
                    let mut survey = survey(state, rights, name, &proposal)?;
                    survey.versions = versions;
                    return Ok(survey);
                }
            }
            let subject = rights.subject(state, Operation::Read, name)?;
            state.subject(&subject, shown)?;
            survey(state, rights, &subject, &proposal)
        };
        let question = || async {
            let survey = self.store.state().and_then(|state| take_survey(&state))?;
            self.examine(&proposal, survey, move |it| it.look_up(shown).cloned().ok_or_else(errors::no_schema)).await
        };
        self.store.ask(question).await.map(|(_, entry)| entry)
    }

    /// The reasons why the schema is not compatible. An old state could pass a bad schema, so a test needs the leader.
    pub(super) async fn test(
        self: &Arc<Self>,
        rights: Rights<'_>,
        name: &str,
        proposal: Proposal,
        against: Against,
    ) -> Result<Vec<String>, Refusal> {
        self.store.catch_up(self.store.deadline()).await?;
        let (survey, version) = self.store.state().and_then(|state| {
            let subject = rights.subject(&state, Operation::Read, name)?;
            let find = |version| state.version(&subject, version, Shown::Live).ok().cloned();
            let version = match against {
                Against::Level => None,
                Against::Version(None) => find(None),
                Against::Version(Some(number)) => Some(find(Some(number)).ok_or_else(|| errors::no_version(number))?),
            };
            Ok((survey(&state, rights, &subject, &proposal)?, version))
        })?;
        let tested = self.examine(&proposal.into(), survey, move |it| it.test(version.as_deref())).await;
        tested.map(|(_, reasons)| reasons)
    }

    async fn examine<T: Send + 'static>(
        self: &Arc<Self>,
        proposal: &Arc<Proposal>,
        survey: Survey,
        work: impl FnOnce(&Candidate<'_>) -> Result<T, Refusal> + Send + 'static,
    ) -> Result<(Survey, T), Refusal> {
        let (parser, proposal) = (self.parser.clone(), proposal.clone());
        compute(move || {
            let outcome = work(&Candidate::parse(&proposal, &survey, &*parser)?)?;
            Ok((survey, outcome))
        })
        .await
    }
}

fn survey(state: &State, rights: Rights<'_>, subject: &str, proposal: &Proposal) -> Result<Survey, Refusal> {
    rights.check_references(state, subject, &proposal.body.references)?;
    Survey::of(state, subject, proposal)
}
