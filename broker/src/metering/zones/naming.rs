//! Finds the zone that a client names in its `client.id`, such as `billing,zone=eu-west-1a`.
//!
//! Libraries append to the id: Java `-producer-1`, MirrorMaker `|source->target|…`. Zones contain hyphens too, so only
//! the list of the cluster's zones tells where the name ends.

use std::sync::Arc;

/// Weir's key, and those of other systems, so that their clients need no change.
const KEYS: [&str; 5] = ["zone", "diskless_az", "automq_az", "warpstream_az", "ws_az"];
/// The characters that end a name in any case.
const SEPARATORS: [char; 5] = [',', ';', '&', '|', ' '];
/// The most bytes that are kept of a name that no broker has.
const MAX_NAME_BYTES: usize = 64;

/// The zone of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ClientZone {
    /// The zone of a registered broker.
    Known(Arc<str>),
    /// A name that no registered broker has, which is usually misspelt.
    Unmatched(Arc<str>),
    /// The client names none.
    Unnamed,
}

impl ClientZone {
    /// The zone in a client id. If several `zones` fit, the longest is meant.
    pub(crate) fn in_client_id<'z>(client_id: &str, zones: impl Iterator<Item = &'z Arc<str>>) -> Self {
        let Some(text) = after_key(client_id) else { return Self::Unnamed };
        let fits = |zone: &str| text.strip_prefix(zone).is_some_and(|rest| !rest.starts_with(char::is_alphanumeric));
        match zones.filter(|zone| fits(zone)).max_by_key(|zone| zone.len()) {
            Some(zone) => Self::Known(zone.clone()),
            None => Self::unmatched(text.split(SEPARATORS).next().unwrap_or_default()),
        }
    }

    /// The zone of exactly this name, as `client.rack` or a listener gives it.
    pub(crate) fn named<'z>(name: &str, mut zones: impl Iterator<Item = &'z Arc<str>>) -> Self {
        zones.find(|zone| ***zone == *name).map_or_else(|| Self::unmatched(name), |zone| Self::Known(zone.clone()))
    }

    fn unmatched(name: &str) -> Self {
        match &name[..name.floor_char_boundary(MAX_NAME_BYTES)] {
            "" => Self::Unnamed,
            name => Self::Unmatched(name.into()),
        }
    }

    /// The first of the two that is known, or else the first that is named.
    pub(crate) fn or(self, other: Self) -> Self {
        match (&self, &other) {
            (Self::Unnamed, _) | (Self::Unmatched(_), Self::Known(_)) => other,
            _ => self,
        }
    }
}

/// The text after the first key that is a whole word, unlike the end of `time_zone=`.
fn after_key(client_id: &str) -> Option<&str> {
    client_id.match_indices('=').find_map(|(at, _)| {
        let word = client_id[..at].rsplit(|letter: char| !letter.is_alphanumeric() && letter != '_').next()?;
        KEYS.contains(&word).then(|| &client_id[at + 1..])
    })
}

#[cfg(test)]
mod tests {
    use super::ClientZone::{Known, Unmatched, Unnamed};
    use super::*;

    fn zone(client_id: &str) -> ClientZone {
        ClientZone::in_client_id(client_id, ["eu", "eu-1a", "b"].map(Arc::<str>::from).iter())
    }

    #[test]
    fn a_zone_is_found_whatever_a_library_puts_around_it() {
        for id in [
            "zone=eu-1a",
            "shop,zone=eu-1a,team=b",
            "shop-zone=eu-1a-StreamThread-1-producer",
            "diskless_az=eu-1a|source->target|connector",
            "automq_type=producer&automq_az=eu-1a",
            "time_zone=b;warpstream_az=eu-1a",
            "é ws_az=eu-1a",
        ] {
            assert_eq!(zone(id), Known("eu-1a".into()), "{id}");
        }
    }

    #[test]
    fn other_words_name_no_zone() {
        for id in ["", "=", "b", "ozone=b", "time_zone=b", "zone=", "zone=,b"] {
            assert_eq!(zone(id), Unnamed, "{id}");
        }
    }

    #[test]
    fn a_misspelt_zone_is_kept_within_a_limit_and_yields_to_a_known_one() {
        assert_eq!(zone("zone=bb|x").or(Unnamed), Unmatched("bb".into()));
        assert_eq!(zone(&format!("zone={}", "€".repeat(99))), Unmatched("€".repeat(21).into()));
        assert_eq!(zone("zone=bb").or(zone("zone=b")).or(zone("zone=eu")), Known("b".into()));
    }
}
