//! Decides the changes that give a cluster the declared items. Pure.
//!
//! `difference` compares one item, `ownership` decides about claims and deletions, and `change` is a line of the plan.
//! `notes` has the remarks that change nothing.

mod change;
mod difference;
mod notes;
mod ownership;
#[cfg(test)]
mod tests;

pub(crate) use change::{Action, Change};
pub(super) use difference::is_same_value;
use ownership::Fate;
use weir_admin::finding::{counted, some};

use super::claim::{ClaimUpdate, Claims};
use super::files::{Declaration, Mistake};
use super::item::{Actual, Cluster, Item, Scope, Wanted};

/// The changes that are made only on request.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Options {
    pub(crate) prune: bool,
    pub(crate) reset_secrets: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Plan {
    pub(crate) changes: Vec<Change>,
    /// Sentences about what stays as it is.
    pub(crate) notes: Vec<String>,
    /// The updates of claims that need no change of their items.
    pub(super) claims: Vec<ClaimUpdate>,
}

/// Fails with the declarations that no change can fulfil.
pub(super) fn plan(
    declaration: &Declaration,
    cluster: &Cluster,
    claims: &Claims,
    options: Options,
) -> Result<Plan, Vec<Mistake>> {
    let mut plan = Plan::default();
    let mut mistakes = Vec::new();
    let mut keeps_secrets = false;
    for (item, declared) in &declaration.items {
        let Some(actual) = cluster.items.get(item) else {
            plan.changes.push(Change::new(item, Action::Create(declared.wanted.clone()), None));
            continue;
        };
        let grows = matches!(item, Item::Topic(name) if declaration.lets_grow(name));
        let difference = difference::between(declared, actual, grows, options).unwrap_or_else(|mistake| {
            mistakes.push(mistake);
            None
        });
        let stored = claims.own.get(item);
        let claim =
            ownership::of_declared(stored, cluster.instance_of(item), declaration).with_value(Some(&declared.wanted));
        if stored != Some(&claim) {
            plan.claims.push((item.clone(), Some(claim)));
        }
        keeps_secrets |= declared.wanted.has_secret() && difference.is_none();
        plan.changes.extend(difference.map(|wanted| Change::new(item, Action::Update(wanted), Some(actual))));
    }
    if keeps_secrets {
        plan.notes.push("existing secrets are not compared; --reset-secrets sets them again".to_owned());
    }
    plan.add_undeclared(declaration, cluster, claims, options);
    plan.add_repetitions(declaration, cluster, claims);
    plan.notes.extend(notes::of_copies(&plan.changes, cluster));
    plan.notes.extend(notes::of_dead_letters(&plan.changes, declaration, cluster));
    plan.notes.extend(notes::of_further_acls(declaration, cluster));
    plan.notes.extend(notes::of_pruned_users(&plan.changes));
    mistakes.extend(plan.users_without_topic(declaration, cluster));
    if mistakes.is_empty() { Ok(plan) } else { Err(mistakes) }
}

impl Plan {
    /// Rejects a plan that changes the brokers' cleanup policy, and also removes or tightens a setting of a topic. Between
    /// the two steps, the topic could lose records that both the old and the new settings keep. Needs the losses.
    pub(super) fn check_policy(&self, declaration: &Declaration) -> Result<(), Mistake> {
        let policy = Item::Setting(Scope::Cluster, "log.cleanup.policy".to_owned());
        if !self.changes.iter().any(|change| change.item == policy && !change.losses.is_empty()) {
            return Ok(());
        }
        for change in &self.changes {
            if let Item::Setting(Scope::Topic(name), _) = &change.item
                && (change.action == Action::Delete || !change.losses.is_empty())
                && let Some(topic) = declaration.items.get(&Item::Topic(name.clone()))
            {
                return Err(topic.place.mistake(
                    &format!(
                        "topic {name} could lose records between the changes of its settings and of log.cleanup.policy"
                    ),
                    "use two runs: in the first, let the topic state its present cleanup.policy and keep its settings",
                ));
            }
        }
        Ok(())
    }

    /// Finds the deliveries that the files seem to have renamed.
    fn add_repetitions(&mut self, declaration: &Declaration, cluster: &Cluster, claims: &Claims) {
        for change in &mut self.changes {
            let Action::Create(Wanted::Delivery(new)) = &change.action else { continue };
            for (item, actual) in &cluster.items {
                if let Actual::Delivery(old) = actual
                    && !declaration.items.contains_key(item)
                    && new.has_route_of(old)
                    && (claims.own.contains_key(item) || old.options.0.get("filter") == new.options.0.get("filter"))
                {
                    change.is_repetition = true;
                    change.losses.push(format!(
                        "It takes over neither the position nor the masks of {item}, so records may be delivered twice."
                    ));
                }
            }
        }
    }

    /// The declared queues and deliveries whose source will not exist after these changes, or whose target is pruned.
    fn users_without_topic(&self, declaration: &Declaration, cluster: &Cluster) -> Vec<Mistake> {
        let is_pruned = |topic: &Item| self.changes.iter().any(|it| it.action == Action::Delete && it.item == *topic);
        let stays = |topic: &Item| {
            declaration.items.contains_key(topic) || cluster.items.contains_key(topic) && !is_pruned(topic)
        };
        let mistakes = declaration.items.iter().filter_map(|(item, declared)| {
            let source = declared.wanted.source_topic(item).map(|name| Item::Topic(name.to_owned()));
            let mut targets = declared.wanted.target_topics(item).into_iter().map(Item::Topic);
            let topic = source.filter(|topic| !stays(topic)).or_else(|| targets.find(is_pruned))?;
            Some(declared.place.mistake(&format!("{topic} would not exist"), "declare it under `topics`"))
        });
        mistakes.collect()
    }

    fn add_undeclared(&mut self, declaration: &Declaration, cluster: &Cluster, claims: &Claims, options: Options) {
        let mut prunable = Vec::new();
        let mut of_folder = 0;
        for (item, claim) in claims.own.iter().filter(|(item, _)| !declaration.items.contains_key(item)) {
            match ownership::of_undeclared(item, claim, declaration, cluster, claims) {
                Fate::Prune if options.prune => {
                    self.changes.push(Change::new(item, Action::Delete, cluster.items.get(item)));
                }
                Fate::Prune => prunable.push(item),
                Fate::OfFolder => of_folder += 1,
                Fate::WithTopic => {}
                Fate::Manual(advice) => {
                    self.notes.push(format!("{item} is no longer declared, and is never pruned: {advice}"));
                    // The claim stays until then, so that the run with --prune has this note too.
                    self.claims.extend(options.prune.then(|| (item.clone(), None)));
                }
                Fate::Forget => self.claims.push((item.clone(), None)),
                Fate::Release(reason) => {
                    self.notes.push(format!("{item} is no longer declared, and stays: {reason}"));
                    self.claims.push((item.clone(), None));
                }
            }
        }
        if !prunable.is_empty() {
            self.notes.push(format!("no longer declared, and deleted only with --prune: {}", some(&prunable)));
        }
        if of_folder > 0 && options.prune {
            self.notes.push(format!("only the set's folder can prune its {}", counted(of_folder, "other item")));
        }
    }
}
