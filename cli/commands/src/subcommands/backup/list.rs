//! `weir backup list`.

use std::time::Duration;

use serde_json::json;
use weir_admin::text::quantity::rough_duration;
use weir_admin::text::timestamp;
use weir_client::Client;
use weir_private::backups::{BackupAnswer, BackupList, BackupRequest, ListedBackup};
use weir_protocol::clock;

use crate::connection::backups::{ask, other_answer};
use crate::error::CommandError;
use crate::output::{self, Format, numbers, table, words};

const DOING: &str = "list the backups";

pub(super) async fn run(client: &Client, format: Format) -> Result<(), CommandError> {
    let BackupAnswer::List(list) = ask(client, &BackupRequest::List, DOING).await? else {
        return Err(other_answer(DOING));
    };
    if format == Format::Table {
        return output::print(&screen(&list, clock::now_ms()));
    }
    let BackupList { backups, retention_ms, topics_without_copy, problem } = list;
    let backups = backups.iter().map(|ListedBackup { cut_ms, generation, head_bytes, is_requested }| {
 let kept_for = is_requested.then_some("request");
        let time = timestamp::format(*cut_ms);
        json!({ "time": time, "time_ms": cut_ms, "generation": generation, "head_bytes": head_bytes, "kept_for": kept_for })
    });
    output::print_json(&json!({
        "backups": backups.collect::<Vec<_>>(),
        "retention_ms": retention_ms,
        "topics_without_copy": topics_without_copy,
        "problem": problem,
    }))
}

fn screen(list: &BackupList, now_ms: i64) -> String {
    let span = |ms: i64| rough_duration(Duration::from_millis(ms.max(0).unsigned_abs()));
    let row = |backup: &ListedBackup| {
        let note = if backup.is_requested { "made on request" } else { "" };
        [timestamp::format(backup.cut_ms), span(now_ms - backup.cut_ms), backup.generation.to_string(), note.to_owned()]
    };
    let mut paragraphs = vec![if list.backups.is_empty() {
        "The bucket has no backup of this cluster.".to_owned()
    } else {
        table([words("TIME"), numbers("AGE"), numbers("GENERATION"), words("NOTE")], list.backups.iter().map(row))
    }];
    paragraphs.push(format!("Backups are kept for {}, and thinned with age.", span(list.retention_ms)));
    paragraphs.extend(super::without_copy(&list.topics_without_copy));
    paragraphs
        .extend(list.problem.iter().map(|problem| format!("No backup is being made: {problem}. See `weir health`.")));
    paragraphs.join("\n\n")
}
