//! The targets that are called: endpoints, functions and indexes. At least once, and in order within a partition.
//!
//! | file | owns |
//! |---|---|
//! | `item`, `outcome` | a record on its way; the meaning of an answer |
//! | `lane` | the pure core: batches, retries, turns and memory |
//! | `witness` | the difference between a slow handler and a record on which it hangs |
//! | `endpoint` | the address and the login of a target |
//! | `function`, `search` | requests and answers of handlers, and of `_bulk` |
//! | `courier`, `driver` | the shell: one task; the loop of a job |

mod courier;
mod driver;
mod endpoint;
mod function;
mod item;
mod lane;
mod outcome;
mod search;
mod witness;

use std::sync::Arc;

use crate::halt::Halt;
use crate::job::{Definition, Job, Node};
use crate::outbound;
use crate::settings::{Settings, Target};
use driver::Driver;
use endpoint::Endpoint;

/// Delivers until the job ends.
pub(crate) async fn run(job: &Arc<Job>) -> Result<(), Halt> {
    Driver::open(job).await?.run().await
}

/// Refuses settings with which no call could succeed. It makes none: the target may come later.
pub(crate) async fn check(node: &Node, definition: &Definition, settings: &Settings) -> Result<(), String> {
    let checked = match &settings.target {
        Target::Search(search) => {
            search::check(settings, search).and_then(|()| search::check_sole(node, definition, search))
        }
        target => function::check(target),
    };
    let endpoint = checked.and_then(|()| Endpoint::new(node, settings)).map_err(|halt| halt.to_string())?;
    outbound::judge(node, &endpoint.url).await
}
