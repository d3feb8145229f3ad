//! The words of the console for targets, for options and for their sections. An option without a label here gets its name.

use weir_delivery::settings::{Kind, flag};

/// The options that most deliveries need or should consider. The form shows them unfolded, in this order.
const COMMON: [&str; 10] =
    ["table-name", "upsert", "file-format", "index", "id", "event", "bearer-token-file", "to", "interval", "from"];

const OPTIONS: &[(&str, &str)] = &[
    ("to-topic", "Target topic"),
    ("http", "Endpoint URL"),
    ("lambda", "Function"),
    ("opensearch", "OpenSearch URL"),
    ("exclude-topic", "Excluded topics"),
    ("from", "Start at"),
    ("schema-subject", "Further subjects"),
    ("filter", "Filters"),
    ("omit", "Omitted fields"),
    ("hash", "Hashed fields"),
    ("hash-key-file", "Hash key"),
    ("optional-masks", "Masked fields may be absent"),
    ("dead-letters", "Dead-letter topic"),
    ("to", "Bucket or folder"),
    ("interval", "Commit interval"),
    ("upsert", "Mirror each key"),
    ("columns", "Source of columns"),
    ("column", "Declared columns"),
    ("keep-snapshots", "Keep snapshots for"),
    ("keep-rows", "Keep rows for"),
    ("catalog", "REST catalog"),
    ("oauth-client", "OAuth client"),
    ("oauth-secret-file", "OAuth secret"),
    ("oauth-url", "OAuth token URL"),
    ("oauth-scope", "OAuth scope"),
    ("prefix", "Path prefix"),
    ("fields", "CSV columns"),
    ("event", "Event format"),
    ("signing-key-file", "Signing key"),
    ("batch-records", "Records per call"),
    ("window", "Batch window"),
    ("max-calls", "Concurrent calls"),
    ("max-attempts", "Attempts"),
    ("max-age", "Maximum age"),
    ("bisect", "Halve failed batches"),
    ("id", "Document id"),
    ("basic-user", "User"),
    ("basic-password-file", "Password"),
    ("api-key-file", "API key"),
    ("ca-file", "CA certificates"),
    ("bearer-token-file", "Bearer token"),
    ("sigv4", "SigV4 service"),
    ("endpoint", "AWS endpoint"),
    ("region", "AWS region"),
    ("secret-key-file", "Secret access key"),
];

/// The common options of a target. A table needs a token only for another catalog.
pub(super) fn common(kind: Kind) -> Vec<&'static str> {
    COMMON.into_iter().filter(|name| kind != Kind::Table || *name != "bearer-token-file").collect()
}

/// The label of the option `name`.
pub(super) fn option(name: &str) -> String {
    let capitalised =
        || name.chars().take(1).flat_map(char::to_uppercase).chain(name.chars().skip(1)).collect::<String>();
    OPTIONS
        .iter()
        .find(|(known, _)| *known == name)
        .map_or_else(|| capitalised().replace('-', " "), |it| it.1.to_owned())
}

/// Puts its label before each flag in a message, except in quoted commands.
pub(super) fn in_message(message: &str) -> String {
    let mut pieces = message.split("--");
    let mut labelled = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let end = piece.find(|it: char| !it.is_ascii_alphanumeric() && it != '-').unwrap_or(piece.len());
        let (name, rest) = piece.split_at(end);
        let begins_word = labelled.is_empty() || labelled.ends_with([' ', '(']);
        let is_prose = labelled.matches('`').count().is_multiple_of(2);
        if begins_word && is_prose && (name == "topic" || flag(name).is_some()) {
            labelled.push_str(&format!("“{}” (--{name}){rest}", option(name)));
        } else {
            labelled.push_str(&format!("--{piece}"));
        }
    }
    labelled
}

/// The title of the section with this heading in the help.
pub(super) fn section(heading: &str) -> &str {
    match heading {
        "Records" => "Filters, masks and formats",
        "Tables" => "Columns, retention and catalog",
        "Files" => "Layout of the files",
        "Calls" => "Batches and retries",
        "Indexes" => "Login to the index",
        "Access to the target" => "Credentials and TLS",
        other => other,
    }
}

pub(super) fn target(kind: Kind) -> &'static str {
    match kind {
        Kind::Table => "Table",
        Kind::Files => "Files",
        Kind::Topic => "Topic",
        Kind::Http => "HTTP",
        Kind::Lambda => "Lambda",
        Kind::Search => "OpenSearch",
    }
}

/// A sentence on what a target does, and on its guarantee.
pub(super) fn promise(kind: Kind) -> &'static str {
    match kind {
        Kind::Table => "Writes each selected record exactly once to an Iceberg table, which SQL engines can query.",
        Kind::Files => "Writes each selected record exactly once to files of JSON lines, CSV or Parquet.",
        Kind::Topic => "Writes each selected record exactly once to another topic.",
        Kind::Http => "Posts the records to an endpoint in batches, at least once.",
        Kind::Lambda => "Invokes a function with the records in batches, at least once.",
        Kind::Search => "Indexes the records in OpenSearch or Elasticsearch.",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_flag_in_prose_gets_its_label() {
        let rest = ": a--to has no --such, see `weir delivery alter a --from end`";
        assert_eq!(in_message(&format!("--window{rest}")), format!("“Batch window” (--window){rest}"));
    }
}
