//! Groups of every kind. A share group's first tab is its page in `queues`; the other tabs and the actions are here.
//!
//! | file | owns |
//! |---|---|
//! | `lookup`, `cells` | the questions to the coordinators; states, lags and members as markup |
//! | `verdict` | the verdict on a group, with its details and links |
//! | `list`, `overview`, `rebalances` | all groups; one group; its timeline |
//! | `reset`, `delete` | the actions |

pub(super) mod cells;
pub(crate) mod delete;
pub(crate) mod list;
pub(super) mod lookup;
pub(crate) mod overview;
pub(crate) mod rebalances;
pub(crate) mod reset;
mod verdict;

use maud::html;
use weir_admin::groups::verdict::GroupVerdict;
use weir_client::host::Resource;
use weir_private::groups::Group;
use weir_protocol::acl::Operation;

use crate::link::Link;
use crate::ui::Page;
use crate::visit::Visit;

/// The label and the address of the list that has this group.
fn list_of(visit: &Visit, group: &Group) -> (&'static str, Link) {
    if group.is_queue() { ("Queues", visit.link("queues")) } else { ("Groups", visit.link("groups")) }
}

/// The address of a group's first tab.
pub(super) fn home(visit: &Visit, group: &Group) -> Link {
    list_of(visit, group).1.join(&group.name)
}

/// The heading, tabs and buttons of a group. `tab` is the last segment of the path, or empty for the first tab.
pub(super) fn page(visit: &Visit, group: &Group, tab: &str) -> Page {
    let (label, list) = list_of(visit, group);
    let below = |segment| home(visit, group).join(segment);
    let can = |operation| visit.can_change(operation, Resource::Group(&group.name));
    let verdict = GroupVerdict::of(group);
    let badge = verdict.as_ref().map_or_else(|| cells::state(group), cells::verdict);
    let mut page = Page::new(&group.name)
        .below(label, list)
        .remark(html! { (badge) " " span.muted { (group.kind) " group" @if verdict.is_some() { ", " (group.state) } } })
        .button(can(Operation::Read), "Reset offsets", below("reset"))
        .button(can(Operation::Delete), "Delete", below("delete"))
        .tab("Overview", home(visit, group), tab.is_empty());
    if group.is_queue() {
        page = page.tab("Dead letters", below("dead-letters"), tab == "dead-letters");
    }
    page.tab("Rebalances", below("rebalances"), tab == "rebalances")
}

/// The page around a form that changes a group.
pub(super) fn action_page(visit: &Visit, group: &Group, title: &str) -> Page {
    let (label, list) = list_of(visit, group);
    Page::new(title).below(label, list).below(&group.name, home(visit, group))
}
