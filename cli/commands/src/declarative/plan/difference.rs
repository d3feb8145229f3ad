//! Compares a declared item with the item in the cluster.

use super::Options;
use crate::declarative::files::{Declared, Mistake};
use crate::declarative::item::{Actual, Shape, Wanted};

/// The part of the declared state that the item lacks.
pub(super) fn between(declared: &Declared, actual: &Actual, options: Options) -> Result<Option<Wanted>, Mistake> {
    let Declared { wanted, place } = declared;
    let differs = match (wanted, actual) {
        (Wanted::Topic(shape), Actual::Topic(topic)) => {
            let present = topic.partitions;
            if shape.partitions.is_some_and(|count| count < present) {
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
        (_, Actual::Setting(None)) => {
            let problem = "the cluster hides this value, because the key is secret or unknown";
            return Err(place.mistake(problem, "check the key, or remove it and use `weir config set`"));
        }
        (Wanted::Setting(value), Actual::Setting(Some(present))) => !elements(value).eq(elements(present)),
        (Wanted::Quota(value), Actual::Quota(present)) => value != present,
        (Wanted::Credential(_), _) => options.reset_passwords,
        _ => false,
    };
    Ok(differs.then(|| wanted.clone()))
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
