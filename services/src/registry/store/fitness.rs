//! Decides whether the registry may write to the topic, and tells the operator of lasting problems.

use weir_private::troubles::{Facts, Severity, Trouble};

use super::log::{FORMAT, Topic};
use crate::host::Host;
use crate::registry::errors;
use crate::web::Refusal;

const NO_CHANGES: &str = "The schema registry accepts no changes.";

/// Refuses a change of a topic that another registry may be writing to, or that would lose it.
pub(super) fn check_writable(topic: Topic, adopts_topic: bool) -> Result<(), Refusal> {
    if topic.format == 0 && !adopts_topic {
        return Err(errors::not_permitted(
            "The registry is in read-only mode, because Weir has not created the topic _schemas: stop the registry or \
             mirror that writes to it, and set schema.registry.adopt.topic=true",
        ));
    }
    match defect(topic).filter(|defect| defect.severity == Severity::Problem) {
        Some(Trouble { what, next, .. }) => Err(errors::store(format_args!("{what}: {next}"))),
        None => Ok(()),
    }
}

fn defect(topic: Topic) -> Option<Trouble> {
    let partitions = || format!("the topic _schemas has {} partitions", topic.partitions);
    Some(if topic.format > FORMAT {
        trouble(Severity::Problem, "the topic _schemas has a later release's format", NO_CHANGES, "upgrade this node")
    } else if !topic.is_compacted {
        let what = "retention may delete schemas from the topic _schemas";
        trouble(Severity::Problem, what, NO_CHANGES, "set cleanup.policy=compact on that topic")
    } else if topic.partitions > 1 && topic.format == 0 {
        let effect = "The schema registry reads only the first, and accepts no changes.";
        trouble(Severity::Problem, &partitions(), effect, "copy its records in order into a _schemas of one partition")
    } else if topic.partitions > 1 {
        trouble(
            Severity::Note,
            &partitions(),
            "The schema registry uses only the first.",
            "write nothing to the others",
        )
    } else {
        return None;
    })
}

/// Reports the defect of the topic and the records that were skipped, or the end of either.
pub(super) fn report_topic(host: &dyn Host, topic: Option<Topic>, skipped: u64) {
    let defect = topic.and_then(|topic| {
        let defect = defect(topic)?;
        // The topic of another program does not make the cluster unhealthy.
        let is_foreign = topic.format == 0 && !host.registry_settings().adopts_topic;
        Some(if is_foreign { Trouble { severity: Severity::Note, ..defect } } else { defect })
    });
    host.report("registry topic", defect);
    let skipped = (skipped > 0).then(|| {
        let what = format!("the schema registry has skipped {skipped} of the records in _schemas");
        let effect = "They cannot be read, or name an id or a version that was taken. All others are served.";
        trouble(Severity::Note, &what, effect, "make sure that no other program writes to that topic")
    });
    host.report("registry records", skipped);
}

/// Reports the reason why the follower cannot go on, or that it can again.
pub(super) fn report_stop(host: &dyn Host, reason: Option<&str>) {
    let stop = reason.map(|reason| {
        let what = format!("the schema registry cannot read _schemas ({reason})");
        let effect = "This node accepts no schema changes, and serves at most those that it has loaded.";
        trouble(Severity::Problem, &what, effect, "remove the cause; the node retries by itself")
    });
    host.report("registry follower", stop);
}

fn trouble(severity: Severity, what: &str, effect: &str, next: &str) -> Trouble {
    Trouble {
        facts: Facts::default(),
        severity,
        what: what.to_owned(),
        effect: effect.to_owned(),
        next: next.to_owned(),
    }
}
