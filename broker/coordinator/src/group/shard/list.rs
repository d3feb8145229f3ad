//! ListGroups v0–v5: the groups of this shard, by state and type.

use weir_protocol::messages::list_groups_response::ListedGroup;
use weir_protocol::messages::{GroupId as WireGroupId, ListGroupsRequest, StrBytes};

use super::GroupCoordinatorShard;

/// The filters of a ListGroups; empty lists ask for everything.
#[derive(Clone, Debug, Default)]
pub struct ListFilter {
    states: Vec<String>,
    types: Vec<String>,
}

impl ListFilter {
    /// The request's filters. Names are compared in any case, and `not_ready` is `NotReady`; an unknown name matches nothing.
    pub fn of(request: &ListGroupsRequest) -> Self {
        let lower = |names: &[StrBytes]| names.iter().map(|name| name.trim().to_lowercase().replace('_', "")).collect();
        ListFilter { states: lower(&request.states_filter), types: lower(&request.types_filter) }
    }
}

impl GroupCoordinatorShard {
    /// Adds this shard's groups to `listed`.
    pub fn list_groups(&self, filter: &ListFilter, listed: &mut Vec<ListedGroup>) {
        for (group_id, group) in self.durable.groups() {
            let group_type = group.group_type();
            if !filter.types.is_empty() && !filter.types.iter().any(|name| group_type.is_named(name)) {
                continue;
            }
            let Some(view) = self.view(group_id) else { continue };
            let state = view.state();
            if !filter.states.is_empty() && !filter.states.iter().any(|name| name.eq_ignore_ascii_case(&state)) {
                continue;
            }
            listed.push(
                ListedGroup::default()
                    .with_group_id(WireGroupId(group_id.to_wire()))
                    .with_protocol_type(view.protocol_type().unwrap_or_default())
                    .with_group_state(state)
                    .with_group_type(StrBytes::from_static_str(group_type.name())),
            );
        }
    }
}
