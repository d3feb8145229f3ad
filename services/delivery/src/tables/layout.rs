//! The partitions of a table, and the tables that a user has made. Pure.
//!
//! A table's own spec governs. `--partition-by` gives a spec only to a table that has never had one with fields, as soon
//! as all of its columns exist.

use std::slice;

use weir_table::iceberg::metadata::{FIRST_PARTITION_FIELD_ID, Metadata, PartitionSpec};
use weir_table::iceberg::{Term, Transform, Unbound};
use weir_table::mask::Rule;
use weir_table::types::{Conflict, Period, Schema, names};

use super::register::{OTHER_NAME, refusal, table_of};
use crate::halt::Halt;
use crate::place::is_in_s3_tables;
use crate::settings::{Settings, TableSettings};

/// The spec of a new table. It has no fields while a column is missing.
pub(super) fn first_spec(schema: &Schema, settings: &TableSettings) -> PartitionSpec {
    let by_day = [Term::by_time(Period::Day)];
    let terms = settings.partition_by.as_deref().unwrap_or(if settings.is_mirror { &[] } else { &by_day });
    let spec = PartitionSpec::of_terms(terms, schema, FIRST_PARTITION_FIELD_ID);
    spec.unwrap_or(PartitionSpec { spec_id: 0, fields: Vec::new() })
}

/// The table's schema with the columns of `needed`. Athena shows no table of S3 Tables that has a column with a capital.
pub(super) fn united(table: &Metadata, needed: &Schema) -> Result<Schema, Conflict> {
    let lowered = is_in_s3_tables(&table.location).then(|| needed.clone().in_lower_case());
    table.schema().union(lowered.as_ref().unwrap_or(needed), table.last_column_id)
}

/// The terms that the table still lacks.
pub(super) fn pending<'a>(table: Option<&Metadata>, settings: &'a TableSettings) -> &'a [Term] {
    let has_spec = table.is_some_and(|it| it.partition_specs.iter().any(|spec| !spec.fields.is_empty()));
    settings.partition_by.as_deref().filter(|_| !has_spec).unwrap_or_default()
}

/// The spec that is due once the table has `schema`. An unfit column stops the delivery before it gets that type.
pub(super) fn due_spec(
    table: &Metadata,
    schema: &Schema,
    settings: &TableSettings,
) -> Result<Option<PartitionSpec>, Halt> {
    match table.next_spec(pending(Some(table), settings), schema) {
        Ok(spec) => Ok(Some(spec).filter(|spec| !spec.fields.is_empty())),
        Err(Unbound::Missing(_)) => Ok(None),
        Err(unfit) => {
            let next = "declare the type with --column PATH=TYPE, or create the delivery with another --partition-by";
            Err(refusal(settings, &unfit.to_string(), next))
        }
    }
}

/// The path of each term of `--partition-by`, and whether the table has stopped waiting for its column.
pub(super) fn found_columns<'a>(table: &Metadata, settings: &'a TableSettings) -> Vec<(&'a str, bool)> {
    let is_pending = !pending(Some(table), settings).is_empty();
    let is_missing = |term| matches!(table.next_spec(slice::from_ref(term), table.schema()), Err(Unbound::Missing(_)));
    settings.partition_by.iter().flatten().map(|term| (term.path.as_str(), !(is_pending && is_missing(term)))).collect()
}

/// Refuses a `--partition-by` that can never apply.
pub(super) fn check(found: Option<&Metadata>, settings: &Settings) -> Result<(), Halt> {
    let table = table_of(settings);
    for term in pending(found, table).iter().filter(|term| !names::OURS.contains(&term.path.as_str())) {
        let option = match (term.names().fold(settings.mask.value(), Rule::field), term.transform) {
            (Rule::Omit, _) => "--omit",
            (Rule::Hash, Transform::Time(_)) => "--hash",
            _ => continue,
        };
        let cause = format!("cannot be partitioned by {}, which {option} masks", term.path);
        return Err(refusal(table, &cause, "partition by another field"));
    }
    found.map_or(Ok(()), |found| due_spec(found, &retyped(found, table)?, table).map(drop))
}

/// The table's schema with the types of `--column`.
///
/// A partition column cannot be replaced: the spec would stay with the old column, which new rows leave null, and Iceberg's
/// Java library rejects a spec whose field has the name of another column.
pub(super) fn retyped(table: &Metadata, settings: &TableSettings) -> Result<Schema, Halt> {
    let changed = settings.declared.applied_to(table.schema(), table.last_column_id);
    if changed == *table.schema() {
        return Ok(changed);
    }
    let is_retired = |schema: &Schema, id: i32| {
        schema.leaves().iter().any(|leaf| leaf.id == id && leaf.path.iter().any(|field| field.is_retired()))
    };
    let mut fields = table.partition_specs.iter().flat_map(|spec| &spec.fields);
    match fields.find(|it| is_retired(&changed, it.source_id) && !is_retired(table.schema(), it.source_id)) {
        None => Ok(changed),
        Some(field) => {
            let cause = format!("is partitioned by {:.200}, whose column can only be widened", field.name);
            Err(refusal(settings, &cause, &format!("leave out that --column, or {OTHER_NAME}")))
        }
    }
}

/// Refuses an empty table of a user's, if Weir cannot write its partitions or add the columns `ours`.
pub(super) fn check_adoption(found: &Metadata, ours: &Schema, settings: &TableSettings) -> Result<(), Halt> {
    if let Err(conflict) = united(found, ours) {
        let cause = format!("does not fit Weir's columns ({conflict})");
        return Err(refusal(settings, &cause, "rename or drop that column"));
    }
    if settings.is_mirror && !found.spec().fields.is_empty() {
        let next = format!("remove its partitions, or {OTHER_NAME}");
        return Err(refusal(settings, "has partitions, which a mirror cannot have", &next));
    }
    if !found.is_writable(found.default_spec_id) {
        let cause = format!("has partitions that Weir cannot write ({:.200})", described(found.spec()));
        let next = "partition by strings, integers, dates or booleans, or by the hour, day, month or year of a time";
        return Err(refusal(settings, &cause, next));
    }
    Ok(())
}

/// The remark for a `--partition-by` that differs from the table's spec.
pub(super) fn overruled(found: &Metadata, settings: &TableSettings) -> Option<String> {
    let own = own_partitions(found, settings).filter(|_| settings.partition_by.is_some())?;
    Some(format!("--partition-by has no effect: the table keeps its partitions ({own})"))
}

/// The table's partitions in words, if they differ from `--partition-by` or its default.
pub(super) fn own_partitions(found: &Metadata, settings: &TableSettings) -> Option<String> {
    if settings.is_mirror || !pending(Some(found), settings).is_empty() {
        return None;
    }
    let by_day = [Term::by_time(Period::Day)];
    let terms = settings.partition_by.as_deref().unwrap_or(&by_day);
    let essence =
        |spec: &PartitionSpec| Vec::from_iter(spec.fields.iter().map(|it| (it.source_id, it.transform.clone())));
    let is_same = found.next_spec(terms, found.schema()).is_ok_and(|spec| essence(&spec) == essence(found.spec()));
    (!is_same).then(|| format!("{:.200}", described(found.spec())))
}

fn described(spec: &PartitionSpec) -> String {
    let fields = Vec::from_iter(spec.fields.iter().map(|field| format!("{}: {}", field.name, field.transform)));
    if fields.is_empty() { "none".to_owned() } else { fields.join(", ") }
}
