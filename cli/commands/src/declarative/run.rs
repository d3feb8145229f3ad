//! One application of a set of files: plan, validate, and take each step between two writes of its claims.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use weir_client::Admin;

use super::claim::{Claim, ClaimUpdate, Claims, Origin};
use super::execute::{Executor, Mode, Outcome};
use super::files::Declaration;
use super::item::{Cluster, Item};
use super::ledger::Ledger;
use super::plan::{Action, Change, Options, Plan, plan};
use super::steps::{Request, Step, steps};
use super::{losses, subjects, survey};
use crate::admin::moving::MoveOptions;
use crate::error::CommandError;
use crate::process::interrupted;
use crate::registry::Registry;

/// The longest wait until a broker shows the changes. They are made either way.
const VISIBLE_WITHIN: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(50);
/// Validation reports no more errors than this: one cause often fails every topic.
const MAX_FAILURES: usize = 20;
/// The time that a creation gets after a signal. An item whose claim stays pending is never pruned.
const SIGNAL_GRACE: Duration = Duration::from_secs(30);

/// The process that applies the files.
#[derive(Clone, Copy)]
pub(crate) enum Actor {
    Command(MoveOptions),
    /// It moves no replicas, and handles its signals itself.
    StartingBroker,
}

pub(crate) struct Run<'a> {
    pub(crate) plan: Plan,
    admin: &'a Admin,
    registry: Option<&'a Registry>,
    declaration: &'a Declaration,
    cluster: Cluster,
}

impl<'a> Run<'a> {
    /// Makes the plan. Changes nothing.
    pub(crate) async fn prepare(
        admin: &'a Admin,
        registry: Option<&'a Registry>,
        declaration: &'a Declaration,
        options: Options,
    ) -> Result<Self, CommandError> {
        declaration.check_cluster(admin.client().metadata().cluster_id.as_deref())?;
        let claims = Ledger::new(admin, declaration.set.as_deref()).read().await?;
        let undeclared = claims.own.keys().filter(|item| !declaration.items.contains_key(item));
        let mut cluster = survey::of(admin, declaration, &Vec::from_iter(undeclared)).await?;
        survey::check_visible(admin, &cluster, claims.own.keys()).await?;
        subjects::add_declared(registry, declaration, &mut cluster).await?;
        let mut plan = plan(declaration, &cluster, &claims, options)
            .map_err(|mistakes| CommandError::Several(mistakes.into_iter().map(CommandError::from).collect()))?;
        losses::add(admin, &cluster, &mut plan).await?;
        plan.check_policy(declaration)?;
        Ok(Self { plan, admin, registry, declaration, cluster })
    }

    /// A change that `is_meant`, with a loss that concerns existing records. A client may have created a topic just before the files.
    pub(crate) async fn harmful_change(&self, is_meant: fn(&Change) -> bool) -> Result<Option<&Change>, CommandError> {
        for change in self.plan.changes.iter().filter(|change| !change.losses.is_empty() && is_meant(change)) {
            let is_harmless = match (&change.item, change.item.topic()) {
                (Item::Delivery(_), _) => change.before.is_none() && !change.is_repetition,
                (_, Some(topic)) => losses::spans(self.admin, &self.cluster, &[topic]).await? == [Some(0)],
                _ => false,
            };
            if !is_harmless {
                return Ok(Some(change));
            }
        }
        Ok(None)
    }

    /// Validates all steps, and then takes them until one fails.
    /// `report` gets the changes of each step that has succeeded.
    pub(crate) async fn carry_out(&self, actor: Actor, report: &dyn Fn(&Change)) -> Result<(), CommandError> {
        let subjects = Vec::from_iter(subjects::in_order(self.declaration).into_iter().map(|(name, _)| name));
        let steps = steps(&self.plan.changes, &self.cluster, &subjects);
        let moving = match actor {
            Actor::Command(moving) => Some(moving),
            Actor::StartingBroker => None,
        };
        let mut executor = Executor {
            admin: self.admin,
            registry: self.registry,
            declaration: self.declaration,
            cluster: &self.cluster,
            changes: &self.plan.changes,
            versions: self.cluster.versions.clone(),
            moving,
            secrets: BTreeMap::new(),
        };
        let mut failures = Vec::new();
        for step in &steps {
            failures.extend(executor.take(step, Mode::Validate).await.failures);
        }
        failures.dedup_by_key(|failure| failure.to_string());
        failures.truncate(MAX_FAILURES);
        CommandError::all(failures)?;

        let mut ledger = Ledger::new(self.admin, self.declaration.set.as_deref());
        ledger.write(&self.plan.claims).await?;
        for step in &steps {
            let pending = self.claims_before(step);
            let taken = async {
                ledger.write(&pending).await?;
                let outcome = executor.take(step, Mode::Change).await;
                let settled = Vec::from_iter(step.changes.iter().filter_map(|it| self.claim_after(step, it, &outcome)));
                CommandError::both(CommandError::all(outcome.failures), ledger.write(&settled).await)
            };
            match actor {
                Actor::Command(_) if !pending.is_empty() => interrupted::deferred(SIGNAL_GRACE, taken).await?,
                _ => taken.await?,
            }
            step.changes.iter().copied().for_each(report);
        }
        let deadline = Instant::now() + VISIBLE_WITHIN;
        while !steps.is_empty() && self.shows_former_state().await && Instant::now() < deadline {
            sleep(PAUSE).await;
        }
        Ok(())
    }

    fn claim(&self, origin: Origin, change: &Change) -> Claim {
        Claim::new(origin, self.cluster.instance_of(&change.item), self.declaration).with_value(change.wanted())
    }

    fn claims_before(&self, step: &Step<'_>) -> Vec<ClaimUpdate> {
        let creations = step.changes.iter().filter(|change| matches!(change.action, Action::Create(_)));
        creations.map(|change| (change.item.clone(), Some(self.claim(Origin::Pending, change)))).collect()
    }

    /// `None` if the claim stays.
    fn claim_after(&self, step: &Step<'_>, change: &Change, outcome: &Outcome) -> Option<ClaimUpdate> {
        let created = self.claim(Origin::Created, change);
        let name = match step.request {
            Request::CreateTopics => change.item.topic(),
            Request::ChangeDelivery(name) => Some(name),
            _ => None,
        };
        let is_done = outcome.failures.is_empty() && name.is_none();
        let claim = match (&change.action, name.and_then(|name| outcome.created.get(name))) {
            (Action::Create(_), Some(instance)) => Some(Claim { instance: Some((*instance)?), ..created }),
            (Action::Create(_), None) if is_done => {
                Some(Claim { instance: outcome.acl_ids.get(&change.item).copied().or(created.instance), ..created })
            }
            (Action::Create(_), None) if !outcome.is_in_doubt => None,
            (Action::Delete, _) if is_done => None,
            _ => return None,
        };
        Some((change.item.clone(), claim))
    }

    /// A broker applies a change a moment after the controller has answered. The next command must not see drift.
    async fn shows_former_state(&self) -> bool {
        let deleted = self.plan.changes.iter().filter(|it| it.action == Action::Delete).map(|it| &it.item);
        let deleted = Vec::from_iter(deleted);
        let Ok(cluster) = survey::of(self.admin, self.declaration, &deleted).await else { return false };
        let rest = plan(self.declaration, &cluster, &Claims::default(), Options::default());
        rest.is_ok_and(|rest| rest.changes.iter().any(|it| !matches!(it.item, Item::Schema(_))))
            || deleted.into_iter().any(|it| cluster.items.contains_key(it))
    }
}
