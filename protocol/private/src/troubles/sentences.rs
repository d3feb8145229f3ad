//! The words by which releases without [`Facts`] classify a trouble, and the only code that parses them.
//!
//! These words must not change: `weir security check` of such a release would miss the trouble, and report that all is well.

use weir_protocol::ids::BrokerId;

use super::{Facts, Kind};

/// The first words of each trouble of [`Kind::Tls`].
pub const ABOUT_TLS: &str = "TLS settings";
/// The whole sentence of [`Kind::WithoutMasterKey`].
pub const WITHOUT_MASTER_KEY: &str = "no master key";
/// The words before the place of [`Kind::InTheClear`].
pub const IN_THE_CLEAR: &str = "in the clear: ";
/// The words before the place of [`Kind::UnderFormerKey`].
pub const UNDER_FORMER_KEY: &str = "under a former master key: ";

const ON_CONTROLLER: &str = " on controller ";
/// `weir health` continues the sentence with the brokers that have passed the trouble on.
const REPORTED_BY: &str = ", reported by";

pub(super) fn of_controller(what: &str, id: BrokerId) -> String {
    format!("{what}{ON_CONTROLLER}{id}{REPORTED_BY}")
}

/// Recovers the facts from the sentence of a node that sends none.
pub(super) fn facts_of_earlier_release(what: &str) -> Facts {
    let passed_on = what.strip_suffix(REPORTED_BY).and_then(|what| what.rsplit_once(ON_CONTROLLER));
    let node = passed_on.and_then(|(_, id)| id.parse().ok()).map(BrokerId);
    let what = passed_on.map_or(what, |(what, _)| what);
    let facts = if let Some(place) = what.strip_prefix(IN_THE_CLEAR) {
        Facts::at(Kind::InTheClear, place)
    } else if let Some(place) = what.strip_prefix(UNDER_FORMER_KEY) {
        Facts::at(Kind::UnderFormerKey, place)
    } else if what == WITHOUT_MASTER_KEY {
        Facts::of(Kind::WithoutMasterKey)
    } else if what.starts_with(ABOUT_TLS) {
        Facts::of(Kind::Tls)
    } else {
        Facts::default()
    };
    Facts { node, ..facts }
}
