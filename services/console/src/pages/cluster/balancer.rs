//! The state of the balancer, with the reason for each of its moves.

use maud::{Html, html};
use weir_admin::brokers::{self, Unanswered};
use weir_client::host::Resource;
use weir_private::balancer::{DescribeBalancer, State, Status};
use weir_protocol::acl::Operation;

use super::scaling::decisions;
use crate::problem::Problem;
use crate::ui::{Tone, figures, parts, text};
use crate::visit::Visit;

/// `None` while the balancer is off. Its reasons name any topic, so only administrators see them.
pub(super) async fn ask(visit: &Visit) -> Option<Status> {
    if !visit.caller.may(Operation::Alter, Resource::Cluster) {
        return None;
    }
    let status = match brokers::ask_any(visit.client(), &DescribeBalancer {}).await {
        Err(Unanswered::Closed) => return None,
        status => status.map_err(|error| Problem::coded(error.code(), error)),
    };
    visit.optional("state of the balancer", status).filter(|status| status.state != State::Off)
}

pub(super) fn section(visit: &Visit, status: &Status) -> Html {
    let content = html! {
        @for problem in &status.problems { (parts::notice(Tone::Warning, problem, "")) }
        dl.facts {
            (parts::fact("State", text::sentence(&format!("{}: {}", status.state.name(), status.reason))))
            (parts::fact("Waiting to move", figures::counted(status.waiting_partitions, "partition")))
            (parts::fact("Pinned by operators", figures::counted(status.pinned_partitions, "partition")))
        }
        (decisions(visit, &status.decisions, "The active controller remembers no moves."))
    };
    parts::section_with("Balancer", html! { code { "weir cluster balancer" } }, content)
}
