//! `weir delivery describe`.

use weir_admin::finding::counted;
use weir_client::Client;
use weir_delivery::api::{self, Description, Status};
use weir_delivery::settings::{self, Takes};

use super::pattern;
use super::shown::{self, Shown};
use crate::admin::deliveries::failed;
use crate::error::CommandError;
use crate::output::{self, Format, numbers, or_dash, words};

pub(super) async fn run(client: &Client, name: &str, format: Format) -> Result<(), CommandError> {
    let delivery = api::describe(client, name).await;
    let delivery = &delivery.map_err(|error| failed(format!("describe delivery {name}"), error))?;
    match format {
        Format::Json => output::print_json(&Shown::from(delivery)),
        Format::Table => {
            let mut sections =
                vec![head(delivery), delivery.topics.as_deref().map_or_else(|| partitions(delivery), pattern::table)];
            sections.extend(matches(delivery));
            sections.push(options(delivery));
            output::print(&sections.join("\n\n"))
        }
    }
}

fn head(delivery: &Description) -> String {
    let Description { name, topic, owner, status, .. } = delivery;
    let source = if delivery.topics.is_some() { "each topic that matches" } else { "topic" };
    let mut lines = vec![
        format!("delivery {name} is {}", status.name()),
        format!("from {source} {topic} to {}, with the rights of {owner}", shown::destination(delivery)),
        shown::totals(delivery),
    ];
    lines.extend(delivery.parent.as_ref().map(|parent| format!("it belongs to the pattern of delivery {parent}")));
    lines.extend(delivery.advanced_ms.map(|time_ms| format!("it last advanced {} ago", shown::age(time_ms))));
    lines.extend(delivery.redrive.as_ref().map(shown::redrive));
    if let Some(erasure) = &delivery.erasure {
        lines.push(erasure.to_string());
        lines.extend(erasure.remains.iter().map(|cause| format!("  {cause}")));
    }
    if delivery.unsigned_letters > 0 {
        let letters = counted(delivery.unsigned_letters as usize, "dead letter");
        let command = format!("weir topic redrive {} --to {}", delivery.dead_letter_topic, delivery.topic);
        lines.push(format!("it has {letters} without a signature, which only `{command}` accepts"));
    }
    if delivery.letters_to_redrive > 0 {
        let letters = counted(delivery.letters_to_redrive as usize, "dead letter");
        lines.push(format!("`weir delivery redrive {name}` retries {letters}, except any that retention has deleted"));
    }
    lines.extend(delivery.matching.overruled_partitions());
    lines.extend(delivery.misfits.iter().map(|misfit| format!("field {misfit}")));
    lines.extend(delivery.obstacles.iter().map(shown::obstacle));
    lines.extend(delivery.matching.warnings().map(shown::warning));
    if *status == Status::Paused {
        lines.push(format!("`weir delivery resume {name}` resumes it"));
    }
    if !delivery.silent_nodes.is_empty() {
        lines.push(format!("nodes that have not answered: {}", output::joined(&delivery.silent_nodes)));
    }
    lines.join("\n")
}

fn partitions(delivery: &Description) -> String {
    let rows = delivery.partitions.iter();
    let rows = rows.map(|it| [it.partition.to_string(), or_dash(it.node), it.offset.to_string(), or_dash(it.lag)]);
    output::table(["PARTITION", "NODE", "OFFSET", "LAG"].map(numbers), rows)
}

fn matches(delivery: &Description) -> Option<String> {
    let matches = &delivery.matching.matches;
    let rows = matches
        .iter()
        .map(|it| [it.matched.to_string(), it.checked.to_string(), format!("--{} {}", it.option, it.value)]);
    (!matches.is_empty())
        .then(|| output::table([numbers("MATCHED"), numbers("CHECKED"), words("MASK OR FILTER")], rows))
}

/// Lays out the options that were given, and the defaults of the others.
fn options(Description { options, matching, .. }: &Description) -> String {
    let mut rows = Vec::new();
    for flag in settings::flags().filter(|flag| options.admits(flag)) {
        let values = match options.0.get(flag.name) {
            Some(_) if flag.takes == Takes::File => vec!["(given)".to_owned()],
            Some(_) if options.is_switched_on(flag.name) => vec!["on".to_owned()],
            Some(values) => values.clone(),
            None if flag.name == "partition-by" && !matching.own_partitions.is_empty() => Vec::new(),
            None => flag.default.iter().map(|default| format!("{default} (default)")).collect(),
        };
        rows.extend(values.into_iter().map(|value| [format!("--{}", flag.name), value]));
    }
    output::table([words("OPTION"), words("VALUE")], rows)
}
