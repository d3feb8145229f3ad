//! Rules for topic names, shared by several APIs.

use weir_controller::decide::check_topic_name;

pub(in crate::api) use weir_coordinator::is_internal;

/// Whether a topic may have this name.
pub(super) fn is_valid_topic_name(name: &str) -> bool {
    check_topic_name(name).is_ok()
}
