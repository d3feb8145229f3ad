//! Decides when a streams group needs an epoch, and computes its members' targets. They are empty while the topology cannot run.

use weir_protocol::messages::StrBytes;
use weir_protocol::ordered::Ordered;

use super::{Application, Draft};
use crate::group::ids::MemberId;
use crate::group::rebalance_cause::RebalanceCause;
use crate::group::record::{AssignmentBasis, Role, StreamsRecord, StreamsSubscription, Task, Topology};
use crate::group::streams::assignor::{self, Candidate};

impl Draft {
    /// Stores what a member tells about itself, and begins an epoch if that, the topics or the settings need one.
    pub(super) fn subscribe(
        &mut self,
        member_id: &MemberId,
        updated: Option<StreamsSubscription>,
        topology: &Topology,
        application: &Application,
    ) {
        let old = self.group.member(member_id).map(|(_, member)| &member.subscription);
        let of_member = match (old, &updated) {
            (None, _) => Some(RebalanceCause::Joined(member_id.clone())),
            (Some(old), Some(new)) if (&old.process_id, &old.tags) != (&new.process_id, &new.tags) => {
                Some(RebalanceCause::Resubscribed(member_id.clone()))
            }
            _ => None,
        };
        if old.is_none() || updated.is_some() {
            self.write(StreamsRecord::Subscription(member_id.clone(), Some(updated.unwrap_or_default())));
        }
        let basis = basis(topology, application);
        let cause = of_member
            .or_else(|| self.find_outdated_targets(|draft| draft.has_complete_targets(application)))
            .or_else(|| match &self.group.epoch().basis {
                old if old.configs != basis.configs => Some(RebalanceCause::SettingsChanged),
                old => (*old != basis).then_some(RebalanceCause::TopicsChanged),
            });
        if let Some(cause) = cause {
            self.begin_epoch_on(basis, &cause);
        }
    }

    /// Whether each member has a target, and together they have as many active tasks as the topology.
    fn has_complete_targets(&self, application: &Application) -> bool {
        let active =
            self.group.members().flat_map(|(_, member)| member.targeted()).filter(|it| it.role == Role::Active);
        self.group.members().all(|(_, member)| member.target.is_some())
            && active.count() == application.layout.tasks.values().map(|count| *count as usize).sum::<usize>()
    }

    /// Writes new targets if the present ones are outdated and old enough, and the initial delay is over.
    pub(super) fn assign_if_due(&mut self, topology: &Topology, application: &Application) {
        if !self.group.needs_target() || !self.may_assign() || application.is_in_initial_delay(self) {
            return;
        }
        let (mut stateful, mut stateless) = (Vec::new(), Vec::new());
        for (id, count) in &application.layout.tasks {
            let has_state = topology.subtopology(id).is_some_and(|it| !it.state_changelog_topics.is_empty());
            let tasks = (0..*count).map(|partition| Task { role: Role::Active, subtopology: id.clone(), partition });
            let list = if has_state { &mut stateful } else { &mut stateless };
            list.extend(tasks);
        }
        let settings = &application.settings;
        let members = self.group.members().map(|(id, member)| Candidate {
            process_id: &member.subscription.process_id,
            tags: settings.rack_tags.iter().map(|tag| member.subscription.tags.get(tag.as_bytes())).collect(),
            previous: member.target.as_ref(),
            offsets: application.reports.get(id).map(|report| &report.offsets),
        });
        let targets = assignor::assign(&members.collect::<Vec<_>>(), &stateful, &stateless, settings.standby_replicas);
        self.write_targets(assignor::NAME, targets);
    }
}

fn basis(topology: &Topology, application: &Application) -> AssignmentBasis {
    let settings = &application.settings;
    let configs = [
        ("num.standby.replicas", settings.standby_replicas.to_string()),
        ("rack.aware.assignment.tags", settings.rack_tags.join(",")),
    ];
    let set = configs.into_iter().filter(|(_, value)| !value.is_empty());
    AssignmentBasis {
        validated_topology_epoch: application.layout.obstacle.is_none().then(|| topology.epoch()),
        configs: set.map(|(key, value)| (StrBytes::from_static_str(key), StrBytes::from_string(value))).into_map(),
    }
}
