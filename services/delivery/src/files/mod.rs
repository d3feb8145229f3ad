//! Files of JSON lines, CSV, Parquet or bare values: exactly once, in a store without conditional writes.
//!
//! | step | does | after a failure, the next run |
//! |---|---|---|
//! | stage | stores all files of a commit as one hidden object, the bundle | deletes it, and reads the records again |
//! | commit | stores the positions and an intent, in one update of the state | publishes the bundle's files |
//! | publish | stores each file under its name | stores the same bytes under the same names |
//! | settle | removes the intent, and then the bundle | deletes the bundle |
//!
//! A repetition needs neither the topic nor the options, so compaction, retention and `alter` cannot change a file. The
//! price is that each byte is uploaded twice.
//!
//! | file | owns |
//! |---|---|
//! | `texts`, `prefix` | the masked text of a key or value; the folder of a record |
//! | `csv`, `exact`, `values` | a record as a row of CSV, as an exact line of JSON, and as its value alone |
//! | `open_files`, `pending` | the files of the next commit; all else that it covers |
//! | `bundle`, `ledger` | the staged object; the runs that may commit, and their intents |
//! | `columns` | the columns of Parquet, on which all nodes agree |
//! | `stage` | the steps in the store, and their repetition |
//! | `writer` | one run of a job |

mod bundle;
mod columns;
mod csv;
mod exact;
mod ledger;
mod open_files;
mod pending;
mod prefix;
mod stage;
#[cfg(test)]
mod tests;
mod texts;
mod values;
mod writer;

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use weir_bucket::FILES_FOLDER;

use self::stage::Stage;
pub(crate) use self::stage::has_unpublished;
use self::writer::Writer;
use crate::Folder;
use crate::halt::Halt;
use crate::job::{Definition, Job, Node, Progress};
use crate::place::{self, Access};
use crate::position::Positions;
use crate::settings::{FilesSettings, Settings, Target};
use crate::state::Transaction;

/// A folder that takes longer to list is not empty.
const LIST_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) async fn run(job: &Arc<Job>) -> Result<(), Halt> {
    let stage = Stage::new(&job.node, &job.definition, open(&job.node, &job.definition, &job.settings)?)?;
    Writer::new(job, own(&job.settings), stage).run().await
}

/// Tries the place of a delivery that is created or altered.
pub(crate) async fn check(node: &Node, definition: &Definition, settings: &Settings) -> Result<(), String> {
    async { place::try_out(&open(node, definition, settings)?).await }.await.map_err(|halt| halt.to_string())
}

/// Publishes the committed files of a delivery that is about to be deleted, and leaves nothing staged.
pub(crate) async fn forget(node: &Node, definition: &Definition, settings: &Settings) -> Result<(), Halt> {
    let stage = Stage::new(node, definition, open(node, definition, settings)?)?;
    let depose = stage.update(|ledger, _| {
        ledger.depose_all();
        Ok(())
    });
    depose.await?;
    stage.tidy().await
}

/// The records that deleted deliveries have written to a place, without a gap.
#[derive(Serialize, Deserialize)]
struct Retired {
    start: Positions,
    end: Positions,
}

/// Whether any partition is at a lower offset in `one`.
fn is_before(one: &Positions, other: &Positions) -> bool {
    other.range(0..).any(|(partition, other)| one.get(partition).map_or(0, |it| it.offset) < other.offset)
}

/// Keeps the positions of a delivery that is being deleted, for the next one that writes its topic to this place.
pub(crate) fn retire(transaction: &mut Transaction<'_>, definition: &Definition, place: &str) -> Result<(), Halt> {
    let key = retired_key(definition, place);
    let own = &definition.start;
    let continued =
        transaction.get::<Retired>(&key)?.filter(|it| !is_before(&it.end, own) && !is_before(own, &it.start));
    let start = continued.map_or_else(|| own.clone(), |earlier| earlier.start);
    let end = definition.start_after(&Progress::read(transaction, definition)?.positions).split_off(&0);
    transaction.put(key, &Retired { start, end });
    Ok(())
}

/// Lets a new delivery begin after the records that a deleted one has written, unless the files are gone. Returns a remark.
pub(crate) async fn continue_earlier(
    node: &Node,
    new: &mut Definition,
    settings: &Settings,
) -> Result<Option<String>, Halt> {
    let Target::Files(_) = settings.target else { return Ok(None) };
    let folder = open(node, new, settings)?;
    let Some(written) = node.state.get::<Retired>(&retired_key(new, folder.url()))? else { return Ok(None) };
    let start = new.start_after(&written.end);
    if start == new.start || matches!(timeout(LIST_TIMEOUT, folder.list("")).await, Ok(Ok(files)) if files.is_empty()) {
        return Ok(None);
    }
    if is_before(&new.start, &written.start) {
        let cause =
            "the place has files of a deleted delivery that began later, so their records would be written twice";
        return Err(Halt::stop(cause, "choose another --to, or remove those files"));
    }
    new.start = start;
    Ok(Some(
        "It continues the files of a deleted delivery. To write all records again, choose another --to.".to_owned(),
    ))
}

fn retired_key(definition: &Definition, place: &str) -> String {
    format!("retired-files/{}/{place}", definition.topic_id)
}

/// The URL of the files.
pub(crate) fn place(node: &Node, definition: &Definition, settings: &Settings) -> Option<String> {
    Some(open(node, definition, settings).ok()?.url().to_owned())
}

fn open(node: &Node, definition: &Definition, settings: &Settings) -> Result<Folder, Halt> {
    let FilesSettings { to, aws, .. } = own(settings);
    let access = Access { aws, ca_pem: settings.ca_pem.as_deref() };
    place::open(node, to.as_deref(), access, &format!("{FILES_FOLDER}/{}", definition.name))
}

fn own(settings: &Settings) -> &FilesSettings {
    let Target::Files(files) = &settings.target else { unreachable!("the caller has chosen the target by its kind") };
    files
}
