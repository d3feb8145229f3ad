//! StreamsGroupHeartbeat v0–v1: a member joins with its topology, tells what has changed, learns its tasks, or leaves.
//!
//! The first member's topology becomes the group's. As in Kafka 4.4, no later member can change it.

use std::sync::Arc;

use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::streams_group_heartbeat_request::TopicInfo;
use weir_protocol::messages::streams_group_heartbeat_response::TaskIds;
use weir_protocol::messages::{StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse};

use super::{Application, Draft, request as told};
use crate::group::epochs::STATIC_LEAVE_EPOCH;
use crate::group::epochs::reconcile::Reconciliation;
use crate::group::ids::{GroupId, MemberId};
use crate::group::rebalance_cause::RebalanceCause;
use crate::group::record::{CoordinatorRecord, Role, StreamsRecord, Task, Tasks, Topology, TopologyRecord};
use crate::group::shard::epochs::membership::{self, Predecessor};
use crate::group::shard::{Effects, GroupCoordinatorShard, GroupError, GroupView, JoinContext, Now};
use crate::group::streams::validate::validate;

/// First version in which a member can be asked for the topology's description.
const DESCRIPTION_VERSION: i16 = 1;
/// Interval at which members report the offsets of their tasks. Kafka's key for it is internal.
const TASK_OFFSET_INTERVAL_MS: i32 = 60_000;
/// The lag below which a member counts a task as caught up. Kafka's key for it is internal.
const ACCEPTABLE_RECOVERY_LAG: i64 = 10_000;

/// The result of a heartbeat.
#[derive(Debug)]
pub struct StreamsAnswer {
    /// The answer to the member.
    pub response: StreamsGroupHeartbeatResponse,
    /// The internal topics that the caller is to create, with the member's rights.
    pub missing_topics: Vec<TopicInfo>,
}

/// A heartbeat whose group and member are found.
struct Admitted {
    draft: Draft,
    member_id: MemberId,
    predecessor: Option<Predecessor>,
    topology: Arc<Topology>,
    owned: Option<Tasks>,
    /// Whether the group had no members.
    is_first: bool,
}

impl GroupCoordinatorShard {
    /// Handles a heartbeat whose fields the caller has checked, except for the topology.
    pub fn streams_heartbeat(
        &mut self,
        now: Now,
        context: &JoinContext<'_>,
        request: &StreamsGroupHeartbeatRequest,
        effects: &mut Effects,
    ) -> Result<StreamsAnswer, GroupError> {
        if request.member_epoch < 0 {
            let response = self.streams_leave(now, request, effects)?;
            return Ok(StreamsAnswer { response, missing_topics: Vec::new() });
        }
        if request.member_epoch == 0 {
            self.before_first_member(&request.group_id);
        }
        let mut admitted = self.admit_to_streams(now, request)?;
        let (id, is_first) = (admitted.draft.id.clone(), admitted.is_first);
        let mut application = self.soft.applications.remove(&id).filter(|_| !is_first).unwrap_or_default();
        application.refresh(&admitted.draft, &admitted.topology, &*self.cluster);
        if is_first {
            application.delayed_until_ms = Some(now.monotonic_ms + application.settings.initial_delay_ms);
        }
        let answer = self.follow_streams_member(&mut admitted, &mut application, context, request);
        if answer.is_ok() || !is_first {
            self.soft.applications.insert(id.clone(), application);
        }
        if answer.is_ok() {
            // An empty classic group may still expect members to which it has given ids.
            self.end_group(now, &id, ErrorCode::InconsistentGroupProtocol, effects);
            self.emit(admitted.draft, effects);
        }
        answer
    }

    fn admit_to_streams(&self, now: Now, request: &StreamsGroupHeartbeatRequest) -> Result<Admitted, GroupError> {
        let (instance_id, owned) = (request.instance_id.as_deref(), told::owned(request));
        let Some(offered) = request.topology.as_ref().filter(|_| request.member_epoch == 0) else {
            let (id, group) = self.group_of(&request.group_id)?;
            let draft: Draft = self.draft(now, id.clone(), group.clone());
            let member_id = draft.known(&request.member_id, instance_id)?;
            membership::check_epoch(&draft.member(&member_id), request.member_epoch, owned.as_ref())?;
            // A load has skipped the record if it could not read it. The member brings the topology when it joins again.
            let topology = draft.group.topology().cloned().ok_or(ErrorCode::FencedMemberEpoch)?;
            return Ok(Admitted { draft, member_id, predecessor: None, topology, owned, is_first: false });
        };
        let offered =
            validate(offered).map_err(|message| GroupError::new(ErrorCode::StreamsInvalidTopology, message))?;
        let mut draft = self.draft_for_streams_join(now, &request.group_id)?;
        let (is_first, member_id) = (draft.group.is_empty(), MemberId::from(request.member_id.as_str()));
        draft.check_room(&member_id, instance_id, self.config.streams_max_size)?;
        let topology = draft.adopt(offered)?;
        let predecessor = instance_id.map(|instance_id| draft.succeed(&member_id, instance_id, false)).transpose()?;
        Ok(Admitted { draft, member_id, predecessor: predecessor.flatten(), topology, owned, is_first })
    }

    /// A classic group without members gives way to a streams group, which keeps its offsets.
    fn draft_for_streams_join(&self, now: Now, group_id: &str) -> Result<Draft, GroupError> {
        match self.view(group_id) {
            Some(view @ (GroupView::Live(_) | GroupView::Stored(_))) if view.is_empty() => {
                let mut draft: Draft = self.draft(now, GroupId::from(group_id), Arc::default());
                draft.records.push(CoordinatorRecord::GroupMetadata { group: draft.id.clone(), value: None });
                Ok(draft)
            }
            _ => self.draft_or_new(now, group_id),
        }
    }

    fn follow_streams_member(
        &mut self,
        Admitted { draft, member_id, predecessor, topology, owned, .. }: &mut Admitted,
        application: &mut Application,
        context: &JoinContext<'_>,
        request: &StreamsGroupHeartbeatRequest,
    ) -> Result<StreamsAnswer, GroupError> {
        let (joins, before) = (request.member_epoch == 0, draft.member(member_id));
        owned.iter().try_for_each(|owned| told::check_owned(owned, &before, &application.layout))?;
        application.hear(draft, member_id, request, topology);
        let updated = told::updated_subscription(&before.subscription, context, request);
        draft.subscribe(member_id, updated, topology, application);
        draft.assign_if_due(topology, application);

        let (member, owned) = (draft.member(member_id), owned.as_ref());
        let next = Reconciliation {
            group: &draft.group,
            member: &member,
            owned,
            has_resubscribed: false,
            subscribes: &|_| true,
        }
        .next();
        let current = next.as_ref().unwrap_or(&member.current);
        if next.is_some() {
            draft.write(StreamsRecord::Current(member_id.clone(), next.clone()));
        }
        if let Some(old_id) = predecessor {
            self.soft.forget_member(&draft.id, old_id);
        }
        self.soft.follow(draft, (member_id, &member), (joins || next.is_some()).then_some(current));

        // A member that reports other tasks than it is to have may have missed an answer.
        let tells = joins
            || next.as_ref().is_some_and(|next| next.assigned != member.current.assigned)
            || owned.is_some_and(|owned| !owned.iter().eq(current.assigned.keys()));
        let [active, standby, warmup] = Role::ALL.map(|role| tells.then(|| task_ids(current.assigned.keys(), role)));
        application.endpoints.refresh(draft, topology);
        let endpoints = &application.endpoints;
        let lacks_endpoints = request.endpoint_information_epoch != endpoints.epoch;
        let lacks_description = draft.group.description().is_none() && !application.has_refused_description;
        let can_describe =
            context.api_version >= DESCRIPTION_VERSION && member.subscription.topology_epoch == topology.epoch();
        let response = StreamsGroupHeartbeatResponse::default()
            .with_member_id(member_id.to_wire())
            .with_member_epoch(current.epoch)
            .with_heartbeat_interval_ms(draft.watch.timing.heartbeat_interval_ms)
            .with_task_offset_interval_ms(TASK_OFFSET_INTERVAL_MS)
            .with_acceptable_recovery_lag(ACCEPTABLE_RECOVERY_LAG)
            .with_status(Some(application.statuses(draft, &member.subscription, context.api_version)))
            .with_active_tasks(active)
            .with_standby_tasks(standby)
            .with_warmup_tasks(warmup)
            .with_topology_description_required(lacks_description && can_describe)
            .with_endpoint_information_epoch(endpoints.epoch)
            .with_partitions_by_user_endpoint(lacks_endpoints.then(|| endpoints.map.clone()));
        Ok(StreamsAnswer { response, missing_topics: application.layout.missing.clone() })
    }

    fn streams_leave(
        &mut self,
        now: Now,
        request: &StreamsGroupHeartbeatRequest,
        effects: &mut Effects,
    ) -> Result<StreamsGroupHeartbeatResponse, GroupError> {
        let (id, group) = self.existing(&request.group_id)?;
        let draft: Draft = self.draft(now, id.clone(), group.clone());
        let member_id = draft.known(&request.member_id, request.instance_id.as_deref())?;
        let response = StreamsGroupHeartbeatResponse::default()
            .with_member_id(member_id.to_wire())
            .with_member_epoch(request.member_epoch)
            .with_status(Some(Vec::new()));
        if request.shutdown_application {
            self.soft.applications.entry(draft.id.clone()).or_default().shut_down_by.get_or_insert(member_id.clone());
        }
        if request.member_epoch == STATIC_LEAVE_EPOCH {
            self.keep_place(draft, member_id, effects);
        } else {
            self.dismiss(draft, member_id, RebalanceCause::Left, effects);
        }
        Ok(response)
    }
}

impl Draft {
    /// The group's topology, which is the `offered` one if it had none. A member with an older one may join.
    fn adopt(&mut self, offered: Topology) -> Result<Arc<Topology>, GroupError> {
        match self.group.topology() {
            Some(own) if own.epoch() > offered.epoch() || **own == offered => Ok(Arc::clone(own)),
            Some(_) => Err(GroupError::invalid("Topology updates are not supported yet.")),
            None => {
                let topology = Arc::new(offered);
                self.write(StreamsRecord::Own(TopologyRecord::Topology(Some(Arc::clone(&topology)))));
                Ok(topology)
            }
        }
    }
}

impl Application {
    /// Keeps those parts of a heartbeat that the log does not.
    fn hear(
        &mut self,
        draft: &Draft,
        member_id: &MemberId,
        request: &StreamsGroupHeartbeatRequest,
        topology: &Topology,
    ) {
        if request.shutdown_application {
            self.shut_down_by.get_or_insert_with(|| member_id.clone());
        }
        if request.member_epoch == 0 {
            self.reports.retain(|id, _| draft.group.member(id).is_some());
        }
        if let Some(reported) = &request.task_offsets {
            self.reports.entry(member_id.clone()).or_default().offsets = told::offsets(reported, topology);
        }
        if let Some(reported) = &request.task_end_offsets {
            self.reports.entry(member_id.clone()).or_default().end_offsets = told::offsets(reported, topology);
        }
    }
}

fn task_ids<'a>(tasks: impl Iterator<Item = &'a Task>, role: Role) -> Vec<TaskIds> {
    let subtopologies = Task::by_subtopology(tasks, role).into_iter();
    subtopologies
        .map(|(id, partitions)| TaskIds::default().with_subtopology_id(id).with_partitions(partitions))
        .collect()
}
