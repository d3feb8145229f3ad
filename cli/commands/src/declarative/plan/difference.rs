//! Compares a declared item with the item in the cluster.

use weir_delivery::settings;

use super::Options;
use crate::declarative::files::{Declared, Mistake};
use crate::declarative::item::{Actual, Shape, Subject, Wanted, WantedDelivery};
use crate::declarative::links::WantedLink;

/// The part of the declared state that the item lacks. `grows` says that the cluster adds partitions to it.
pub(super) fn between(
    declared: &Declared,
    actual: &Actual,
    grows: bool,
    options: Options,
) -> Result<Option<Wanted>, Mistake> {
    let Declared { wanted, place } = declared;
    let differs = match (wanted, actual) {
        (Wanted::Topic(shape), Actual::Topic(topic)) => {
            let present = topic.partitions;
            if !grows && shape.partitions.is_some_and(|count| count < present) {
                let problem = format!("the topic has {present} partitions, and partitions cannot be removed");
                return Err(place.mistake(&problem, &format!("write `partitions: {present}`, or leave the key out")));
            }
            let is_due = |factor: &i16| *factor != topic.replication_factor || topic.is_changing;
            let lacking = Shape {
                partitions: shape.partitions.filter(|count| *count > present),
                replication_factor: shape.replication_factor.filter(is_due),
            };
            return Ok((lacking != Shape::default()).then_some(Wanted::Topic(lacking)));
        }
        (Wanted::Schema(subject), Actual::Schema(present)) => {
            let definition = subject.definition.clone().filter(|_| subject.definition != present.definition);
            let level = subject.level.clone().filter(|_| subject.level != present.level);
            return Ok(
                (definition.is_some() || level.is_some()).then_some(Wanted::Schema(Subject { definition, level }))
            );
        }
        (Wanted::Link(link), Actual::Link(present)) => {
            let lacking = link.lacking_in(present, options.reset_secrets);
            if lacking.drops_security_of(present) {
                return Err(place.mistake(
                    "the link would lose its TLS or its login",
                    "add commandConfig, or use `weir link alter`",
                ));
            }
            return Ok((lacking != WantedLink::default()).then(|| Wanted::Link(Box::new(lacking))));
        }
        (_, Actual::Setting(None)) => {
            let problem = "the cluster hides this value, because the key is secret or unknown";
            return Err(place.mistake(problem, "check the key, or remove it and use `weir config set`"));
        }
        (Wanted::Setting(value), Actual::Setting(Some(present))) => !is_same_value(value, present),
        (Wanted::Quota(value), Actual::Quota(present)) => value != present,
        (Wanted::Delivery(delivery), Actual::Delivery(present)) => {
            if delivery.topic != present.topic {
                return Err(place.mistake("the delivery reads another topic", "give the new delivery another name"));
            }
            if let Some(restriction) = lifted_restriction(delivery, &present.options) {
                let remedy = "declare it, or lift it with `weir delivery alter`";
                return Err(place.mistake(&format!("the delivery would no longer {restriction}"), remedy));
            }
            !delivery.differences(&present.options).is_empty()
        }
        _ => false,
    };
    Ok((differs || options.reset_secrets && wanted.has_secret()).then(|| wanted.clone()))
}

/// A way in which the delivery holds data back today, and that the files leave out.
fn lifted_restriction(wanted: &WantedDelivery, present: &settings::Options) -> Option<String> {
    let dropped = |names: &[&str]| {
        let is_kept =
            |value: &String| names.iter().filter_map(|it| wanted.options.0.get(*it)).any(|it| it.contains(value));
        names.iter().filter_map(|name| present.0.get(*name)).flatten().find(|value| !is_kept(value))
    };
    let is_removed =
        |name: &&str| present.has(name) && !wanted.options.has(name) && !wanted.secrets.contains_key(*name);
    dropped(&["omit", "hash"])
        .map(|field| format!("mask {field}"))
        .or_else(|| dropped(&["omit"]).map(|field| format!("omit {field}")))
        .or_else(|| dropped(&["exclude-topic"]).map(|topic| format!("exclude {topic}")))
        .or_else(|| ["filter", "hash-key-file"].into_iter().find(is_removed).map(|name| format!("have a {name}")))
}

pub(crate) fn is_same_value(one: &str, other: &str) -> bool {
    elements(one).eq(elements(other))
}

/// A list or a single value in one spelling. Brokers print numbers, booleans and lists in their own way.
fn elements(value: &str) -> impl Iterator<Item = String> {
    value.split(',').map(str::trim).map(|text| {
        if let Ok(integer) = text.parse::<i64>() {
            integer.to_string()
        } else if let Ok(number) = text.parse::<f64>() {
            number.to_string()
        } else if let Ok(flag) = text.to_ascii_lowercase().parse::<bool>() {
            flag.to_string()
        } else {
            text.to_owned()
        }
    })
}
