//! The columns of a delivery's Parquet. They are kept in the state, so that a name has one type in the files of all nodes.

use serde::{Deserialize, Serialize};
use weir_table::types::Schema;

use crate::halt::Halt;
use crate::job::Job;
use crate::settings::Target;

const KEY: &str = "files/columns";

#[derive(Serialize, Deserialize)]
struct Columns {
    /// The values of `--omit` and `--hash`. Others begin anew, since a hashed field changes its type.
    mask: [Option<Vec<String>>; 2],
    schema: Schema,
}

pub(super) fn load(job: &Job) -> Result<Schema, Halt> {
    Ok(current(job, job.node.state.get(&job.definition.key(KEY))?).schema)
}

/// Adds the `needed` columns, and returns all. `None` if another node has given one of them another type.
pub(super) async fn extend(job: &Job, needed: &Schema) -> Result<Option<Schema>, Halt> {
    let key = job.definition.key(KEY);
    let update = job.node.state.update(|transaction| {
        job.confirm(transaction)?;
        let Columns { mask, schema } = current(job, transaction.get(&key)?);
        let Ok(union) = schema.union(needed, schema.highest_id()) else { return Ok(None) };
        if union != schema {
            transaction.put(&key, &Columns { mask, schema: union.clone() });
        }
        Ok(Some(union))
    });
    update.await
}

fn current(job: &Job, stored: Option<Columns>) -> Columns {
    let mask = ["omit", "hash"].map(|option| job.definition.options.0.get(option).cloned());
    let mut schema = stored.filter(|stored| stored.mask == mask).map(|stored| stored.schema).unwrap_or_default();
    if let Target::Files(files) = &job.settings.target {
        schema = files.declared.applied_to(&schema, 0).without_retired();
    }
    Columns { mask, schema }
}
