//! Checks the paths of `--column` against the topic's newest records, before a new table gets its columns for good.

use std::time::Duration;

use tokio::time::timeout;
use weir_private::Refused;
use weir_table::rows::{Mode, Rows};
use weir_table::types::{Declared, Schema};

use super::commands::{Session, invalid};
use super::topic;
use crate::settings::{Settings, Target};
use crate::source::Sampler;
use crate::tables;

/// Time for the sample. Without one, `describe` still names a declaration that matches nothing.
const TIMEOUT: Duration = Duration::from_secs(5);

impl Session {
    /// Returns a warning.
    pub(super) async fn check_columns(&self, name: &str, settings: &Settings) -> Result<Option<String>, Refused> {
        let (declared, rows) = match &settings.target {
            Target::Table(table) if !table.declared.is_empty() => {
                (&table.declared, tables::new_rows(&Schema::default(), settings))
            }
            Target::Files(files) if !files.declared.is_empty() => {
                (&files.declared, Rows::new(&Schema::default(), &settings.mask, Mode::Auto).with_types(&files.declared))
            }
            _ => return Ok(None),
        };
        let client = topic::quick_client(self.caller.client());
        let sampler =
            Sampler { node: &self.node, caller: &*self.caller, client: &client, topic: name, takes_any_subject: false };
        let sample = async { sampler.fields(&topic::all_ends(&client, name).await.ok()?, settings, rows).await.ok() };
        let fields = timeout(TIMEOUT, sample).await.ok().flatten().unwrap_or_default();
        judge(declared, &fields).map_err(invalid)
    }
}

/// Rejects a path that names one of the `fields` as only a mask may, and warns of the others that name none.
fn judge(declared: &Declared, fields: &[String]) -> Result<Option<String>, String> {
    let mut unmatched = Vec::new();
    for path in declared.paths().filter(|path| !fields.is_empty() && !fields.iter().any(|field| field == path)) {
        let lower = path.to_lowercase();
        let spellings = ["", "value.", "after.", "payload."].map(|prefix| lower.strip_prefix(prefix));
        let is_meant = |field: &&String| spellings.contains(&Some(field.to_lowercase().as_str()));
        // A stored table may have Connect's wrapper in its paths.
        match fields.iter().find(is_meant) {
            Some(_) if lower.starts_with("payload.") => {}
            Some(field) => {
                return Err(format!(
                    "--column: the newest records have no field {path:?}, and a path has the exact names without a \
                     prefix: write {field:?}"
                ));
            }
            None => unmatched.push(format!("--column {}", path.escape_debug())),
        }
    }
    Ok((!unmatched.is_empty()).then(|| {
        format!(
            "No value among the topic's newest records: {:.500}. A field with another path does not get that type.",
            unmatched.join(", ")
        )
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_near_spelling_is_rejected_and_an_unknown_path_is_named() {
        let fields = ["total", "box", "box.Width"].map(str::to_owned);
        let judged = |path: &str, fields| judge(&Declared::parse(&[format!("{path}=string")]).unwrap(), fields);
        for (path, meant) in [("Total", "total"), ("value.total", "total"), ("after.box.width", "box.Width")] {
            assert!(judged(path, &fields[..]).unwrap_err().ends_with(&format!("write {meant:?}")));
        }
        assert!(judged("totl", &fields[..]).unwrap().unwrap().contains("--column totl"));
        assert_eq!([judged("box.Width", &fields[..]), judged("Total", &[])], [Ok(None), Ok(None)]);
    }
}
