//! Operations that add rows to a table or remove rows from it. Each has a topic and a table of its own.

use std::io;
use std::time::SystemTime;

use rand::RngExt;
use rand::rngs::StdRng;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;

use weir_tests::bucket::Partition;
use weir_tests::queue_load::origin_of;
use weir_wait::{PATIENCE, try_until};

use super::letters::settle;
use super::queues::kill_midway;
use super::{Effect, Outcome, one_of};
use crate::crossings::deliveries::reading;
use crate::crossings::deliveries::rules::{self, Entry};
use crate::crossings::stage::{Stage, require};

const PARTITIONS: i32 = 2;
const RECORDS_PER_PARTITION: i32 = 30;
const HOUR_MS: i64 = 3_600_000;
/// The keys of the records that are dead letters, that are erased, and that are too old.
const TEXT: &str = "text";
const SECRET: &str = "SECRET";
const OLD: &str = "old";

/// A table with the committed records of its topic.
struct Table<'a> {
    stage: &'a Stage,
    name: &'a str,
    records: Vec<Entry>,
}

/// Removes the mask that cannot be applied to text, and redrives twice.
pub(super) fn redrive(stage: &Stage, random: &mut StdRng) -> Outcome {
    with_table(stage, random, "--omit card --optional-masks", |table, random| {
        table.until_it_has(|record| record.key != TEXT)?;
        stage.insist(&format!("delivery alter {} --unset omit", table.name))?;
        let line = format!("delivery redrive {}", table.name);
        kill_midway(stage, random, &line)?;
        stage.insist(&line)?;
        stage.insist(&line)?;
        table.until_it_has(|_| true)
    })
}

/// Discards the first dead letter, retries the second, and redrives the rest.
pub(super) fn single_letters(stage: &Stage, random: &mut StdRng) -> Outcome {
    with_table(stage, random, "--omit card --optional-masks", |table, random| {
        let name = table.name;
        table.until_it_has(|record| record.key != TEXT)?;
        let partition = Partition::new(&stage.bootstrap(), &format!("{name}.dead-letters"), 0);
        let letters = try_until(PATIENCE, || partition.read())?;
        let [first, second, ..] = &letters[..] else {
            return Err(io::Error::other(format!("{name} lacks dead letters")));
        };
        let discarded = origin_of(first)?;
        let retried = origin_of(second)?;
        stage.insist(&format!("delivery alter {name} --unset omit"))?;
        settle(stage, random, &format!("discard {} --delivery {name} --yes", first.offset))?;
        settle(stage, random, &format!("retry {} --delivery {name}", second.offset))?;
        table.until_it_has(|record| record.key != TEXT || record.place == retried)?;
        // The first run may only wait for the end of the retry.
        stage.insist(&format!("delivery redrive {name}"))?;
        stage.insist(&format!("delivery redrive {name}"))?;
        table.until_it_has(|record| record.place != discarded)
    })
}

pub(super) fn erase(stage: &Stage, random: &mut StdRng) -> Outcome {
    let layout = one_of(random, ["--partition-by none", "--partition-by hour"]);
    with_table(stage, random, layout, |table, random| {
        table.until_it_has(|_| true)?;
        let folder = stage.destinations.table_folder(table.name);
        let traces = || try_until(PATIENCE, || reading::files_with(SECRET, &folder).map_err(io::Error::other));
        require(!traces()?.is_empty(), || format!("no file of {} has the key before its erasure", table.name))?;
        let line = format!("delivery erase {} --key {SECRET}", table.name);
        kill_midway(stage, random, &line)?;
        stage.insist(&line)?;
        let left = traces()?;
        require(left.is_empty(), || format!("the erased key is in {left:?}"))?;
        table.until_it_has(|record| record.key != SECRET)
    })
}

/// Files with old rows are rewritten in one layout, and dropped in the other.
pub(super) fn keep(stage: &Stage, random: &mut StdRng) -> Outcome {
    let layout = one_of(random, ["--partition-by none", "--partition-by hour"]);
    with_table(stage, random, layout, |table, _| {
        table.until_it_has(|_| true)?;
        stage.insist(&format!("delivery alter {} --keep-rows 1d", table.name))?;
        table.until_it_has(|record| record.key != OLD)
    })
}

fn with_table(
    stage: &Stage,
    random: &mut StdRng,
    options: &str,
    work: impl FnOnce(&Table<'_>, &mut StdRng) -> io::Result<()>,
) -> Outcome {
    let name = format!("rows_{}", random.random::<u32>());
    let replicas = stage.sites.len().min(3);
    stage.insist(&format!("topic create {name} -p {PARTITIONS} -r {replicas} --if-not-exists"))?;
    let mut records = Vec::new();
    for index in 0..PARTITIONS {
        records.extend(fill(&Partition::new(&stage.bootstrap(), &name, index))?);
    }
    let target = stage.destinations.table_options(&name);
    stage.insist(&format!("delivery create {name} {target} --columns bytes --wait 0s {options}"))?;
    work(&Table { stage, name: &name, records }, random)?;
    stage.insist(&format!("delivery delete {name} --if-exists --yes"))?;
    stage.insist(&format!("topic delete {name} {name}.dead-letters --if-exists --yes"))?;
    Ok(Effect::Taken)
}

/// Writes records of each kind, and returns what the partition has. A repeated request may have doubled them.
fn fill(partition: &Partition) -> io::Result<Vec<Entry>> {
    let now_ms = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64;
    // A row may outlive a retention of 24 hours by a quarter.
    let kinds = [(TEXT, 0), (SECRET, 0), (OLD, 31), ("young", 23), ("new", 0)];
    let mut batch = BatchBuilder::new(Codec::None);
    for (number, (key, age_hours)) in (0..RECORDS_PER_PARTITION).zip(kinds.into_iter().cycle()) {
        let value = if key == TEXT { format!("text {number}") } else { format!(r#"{{"n":{number}}}"#) };
        let timestamp_ms = now_ms - age_hours * HOUR_MS;
        batch.append(timestamp_ms, Some(key.as_bytes()), Some(value.as_bytes()), &[]).map_err(io::Error::other)?;
    }
    partition.append(&batch.build().map_err(io::Error::other)?.freeze())?;
    let records = try_until(PATIENCE, || partition.read())?;
    Ok(records.iter().map(|record| Entry::of(partition.index, record)).collect())
}

impl Table<'_> {
    /// Waits until the table has one row for each record that `is_due`, and no other.
    fn until_it_has(&self, is_due: impl Fn(&Entry) -> bool) -> io::Result<()> {
        let expected: Vec<_> = self.records.iter().filter(|record| is_due(record)).cloned().collect();
        let matches = try_until(PATIENCE, || {
            let rows = reading::entries(self.stage.registry.any_node(), self.name).map_err(io::Error::other)?;
            rules::none_of(&rules::differences(&rows, &expected))
        });
        matches.map_err(|error| io::Error::other(format!("{}: {error}", self.name)))
    }
}
