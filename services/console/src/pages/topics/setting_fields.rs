//! The inputs for a topic's settings. An empty one changes nothing, so an old form undoes no change of another user.

use std::collections::BTreeMap;

use maud::{Html, html};
use weir_admin::setting::Setting;
use weir_admin::text::quantity::value_of_setting;

use super::is_only_compacted;
use crate::problem::Problem;
use crate::ui::{Field, Tone, parts};
use crate::visit::Visit;

/// The most settings in one form. A topic has fewer keys.
pub(super) const MAX_SETTINGS: usize = 100;
/// The longest key or value that the protocol carries.
const MAX_TEXT_BYTES: usize = i16::MAX as usize;
/// A smaller limit without a unit was meant as days or gigabytes, and would delete records at once.
const LEAST_PLAIN_LIMIT: u64 = 1000;
pub(super) const POLICY: &str = "cleanup.policy";
/// The key, label and hint of each limit.
const LIMITS: [(&str, &str, &str); 2] = [
    ("retention.ms", "Retention time", "Such as 12h or 30d; -1 is no limit."),
    ("retention.bytes", "Retention size", "Of a partition, such as 10GB."),
];

/// The inputs, with the `present` values of a topic that exists.
pub(super) fn show(visit: &Visit, present: &[Setting]) -> Html {
    let present =
        |key| present.iter().find(|it| it.name == key).map_or("default".into(), |it| format!("now {}", it.shown()));
    let policies = [
        ("", &*present(POLICY)),
        ("delete", "Delete old records"),
        ("compact", "Keep the last of each key"),
        ("compact,delete", "Both"),
    ];
    let others = Field::new(visit, "settings", "Other settings").example("segment.bytes=64MiB");
    html! {
        div.row {
            (Field::new(visit, POLICY, "Cleanup").select(policies))
            @for (key, label, hint) in LIMITS {
                (Field::new(visit, key, label).example(&present(key)).hint(hint).text())
            }
        }
        (others.hint("One KEY=VALUE a line.").area(3))
    }
}

/// The values that the user has written, in the units of their keys. `key` and `value` name one more.
pub(super) fn read(visit: &Visit) -> Result<BTreeMap<String, String>, Problem> {
    for (key, label, hint) in LIMITS {
        let number = visit.field(key).and_then(|it| it.trim().parse::<u64>().ok());
        if number.is_some_and(|it| (1..LEAST_PLAIN_LIMIT).contains(&it)) {
            return Err(Problem::input(format_args!("The field “{label}” needs a unit. {hint}")));
        }
    }
    let keys = LIMITS.iter().map(|(key, ..)| *key).chain([POLICY]);
    let single =
        keys.filter_map(|key| Some((key, visit.field(key)?))).chain(visit.field("key").zip(visit.field("value")));
    let lines = visit.field("settings").unwrap_or_default().lines().filter(|line| !line.trim().is_empty());
    let mut settings = BTreeMap::new();
    for pair in single.map(Some).chain(lines.map(|line| line.split_once('='))) {
        let pair = pair.map(|(key, value)| (key.trim(), value.trim())).filter(|(key, _)| !key.is_empty());
        let (key, value) =
            pair.ok_or_else(|| Problem::input("Write each setting as KEY=VALUE, such as segment.ms=1d."))?;
        if key.len().max(value.len()) > MAX_TEXT_BYTES {
            return Err(Problem::input(format_args!("A setting is too long: it has {MAX_TEXT_BYTES} bytes at most.")));
        }
        if settings.insert(key.to_owned(), value_of_setting(key, value)).is_some() {
            return Err(twice(key));
        }
        if settings.len() > MAX_SETTINGS {
            return Err(too_many());
        }
    }
    Ok(settings)
}

/// A warning for each limit that the form sets, and that `policy` ignores.
pub(super) fn ignored_limits(policy: &str, is_set: impl Fn(&str) -> bool) -> Html {
    html! {
        @for (key, _, _) in LIMITS {
            @if is_only_compacted(policy) && is_set(key) {
                (parts::notice(Tone::Warning, &format!("{key} deletes nothing while {POLICY} is only compact."), ""))
            }
        }
    }
}

pub(super) fn twice(key: &str) -> Problem {
    Problem::input(format_args!("The form has {key} twice. Remove one."))
}

pub(super) fn too_many() -> Problem {
    Problem::input(format_args!("A form accepts {MAX_SETTINGS} settings at most."))
}

/// The settings as a command takes them.
pub(super) fn arguments(settings: &BTreeMap<String, String>) -> impl Iterator<Item = String> {
    settings.iter().map(|(key, value)| format!("{key}={value}"))
}
