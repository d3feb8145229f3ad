//! How often masks and filters have matched, and the warnings that follow from it.

use serde::{Deserialize, Serialize};

/// The most masks that one warning names.
const MAX_NAMED_MASKS: usize = 5;

/// The effect of a delivery's masks, filters and formats, on all nodes together.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Matching {
    /// Its masks, and then its filters.
    pub matches: Vec<MatchCount>,
    /// The values of `--column` whose field has never had a value.
    pub unmatched_columns: Vec<String>,
    /// The columns of `--partition-by` that the table's rows have not brought.
    pub missing_partition_columns: Vec<String>,
    /// The partitions that the table has had instead of those of `--partition-by` or its default, in words.
    pub own_partitions: Vec<String>,
    /// Keys that were delivered as bytes although they fit a schema, because that does not belong to the topic.
    pub undecoded_keys: u64,
    /// The same for values.
    pub undecoded_values: u64,
}

/// The counts of one mask or filter, since it was added.
#[derive(Debug, Serialize, Deserialize)]
pub struct MatchCount {
    /// `omit`, `hash` or `filter`.
    pub option: String,
    /// The path or the pattern.
    pub value: String,
    /// The records that had the field, or matched the pattern.
    pub matched: u64,
    /// The records that it was tried on. Masks get only those that have passed the filters.
    pub checked: u64,
}

/// An option that may not do what its user wants.
pub struct Warning {
    /// The finding, as a clause.
    pub what: String,
    /// Its consequence, as a sentence.
    pub effect: &'static str,
    /// The remedy, as a clause.
    pub next: String,
}

impl Matching {
    /// All warnings.
    pub fn warnings(&self) -> impl Iterator<Item = Warning> {
        self.of_masks().into_iter().chain(self.of_schemas()).chain(self.of_columns()).chain(self.of_partitions())
    }

    /// The clause about a table that does not follow `--partition-by`.
    pub fn overruled_partitions(&self) -> Option<String> {
        let own = &self.own_partitions;
        (!own.is_empty())
            .then(|| format!("the table's own partitions ({:.500}) have overruled --partition-by", own.join("; ")))
    }

    fn of_partitions(&self) -> Option<Warning> {
        let path = self.missing_partition_columns.first()?;
        Some(Warning {
            what: format!("the table has no column {:.200} for --partition-by", path.escape_debug().to_string()),
            effect: "Rows are delivered without partitions.",
            next: "wait for a record with that field, or create the delivery again with another --partition-by"
                .to_owned(),
        })
    }

    fn of_columns(&self) -> Option<Warning> {
        let (first, others) = self.unmatched_columns.split_first()?;
        let more = if others.is_empty() { " has".to_owned() } else { format!(" and {} more have", others.len()) };
        Some(Warning {
            what: format!("--column {:.200}{more} matched no value", first.escape_debug().to_string()),
            effect: "If the field has another path, its column has another type.",
            next: "compare the path with the names of the fields, and correct it with `weir delivery alter`".to_owned(),
        })
    }

    fn of_masks(&self) -> Option<Warning> {
        let idle = self.matches.iter().filter(|it| it.option != "filter" && it.matched == 0 && it.checked > 0);
        let idle: Vec<_> =
            idle.map(|it| format!("--{} {:.200}", it.option, it.value.escape_debug().to_string())).collect();
        let named = idle[..idle.len().min(MAX_NAMED_MASKS)].join(", ");
        let what = match idle.len() {
            0 => return None,
            1 => format!("{named} has matched no record"),
            2..=MAX_NAMED_MASKS => format!("{named} have matched no record"),
            count => format!("{named} and {} more masks have matched no record", count - MAX_NAMED_MASKS),
        };
        Some(Warning {
            what,
            effect: "If the field has another path, it is delivered unmasked.",
            next: "compare the path with the topic's records, and correct it with `weir delivery alter`".to_owned(),
        })
    }

    /// The warnings about schemas that were not used.
    pub fn of_schemas(&self) -> impl Iterator<Item = Warning> {
        let parts = [("key", self.undecoded_keys), ("value", self.undecoded_values)];
        parts.into_iter().filter(|(_, count)| *count > 0).map(|(part, count)| Warning {
            what: format!("{part}s name a schema that is not registered for the topic ({count} so far)"),
            effect: if part == "key" {
                "They are not decoded. In a table or an index they keep that form, so only a new one can decode them."
            } else {
                "They are not decoded."
            },
            next: format!(
                "give --schema-subject SUBJECT to decode them, or --{part}-format bytes if they have no schema"
            ),
        })
    }
}
