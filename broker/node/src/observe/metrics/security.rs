//! The metrics of logins, ACLs and the audit log.

use prometheus_client::encoding::DescriptorEncoder;
use weir_broker::cluster::administration::Administration;

use super::table;

pub(super) fn encode(encoder: &mut DescriptorEncoder<'_>, node: &Administration) -> std::fmt::Result {
    let counters = &node.security.counters;
    table::LOGINS.write(encoder, &counters.logins)?;
    table::LOGIN_FAILURES.write(encoder, &counters.failed_logins)?;
    table::DENIALS.write(encoder, &counters.denials)?;
    table::AUDIT_EVENTS_DROPPED.write(encoder, &node.security.audit.dropped)?;
    table::ACLS.write(encoder, node.image().acls().count())
}
