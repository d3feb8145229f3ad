//! `weir apply` of a named set with 5,000 topics and 20,000 ACLs: on a new broker, and again without changes.

use std::process::Command;
use std::time::Instant;
use std::{fs, io};

use weir_tests::paths;
use weir_tests::process::output_of;

use super::Bench;
use crate::report::{Measured, Sheet};
use crate::subject::{Stopped, Subject};

const TOPICS: usize = 5000;
const ACLS: usize = 20_000;
const AUTHORISER: [&str; 2] =
    ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"];

pub(super) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let file = tempfile::NamedTempFile::new_in(bench.work_dir)?;
    fs::write(&file, declaration())?;
    let applied = format!("applied {} changes", 2 * TOPICS + ACLS);
    // As in `topics`, no round pays for the deletion of the last one's files.
    let mut done = Vec::new();
    for _ in 0..bench.options.repeat() {
        let subject = Subject::start(measured, bench.work_dir, &AUTHORISER)?;
        let mut command = Command::new(paths::weir_binary());
        command.arg("apply").arg(file.path()).args(["--bootstrap", &subject.bootstrap()]);
        for (key, expected) in [("apply.first", applied.as_str()), ("apply.unchanged", "no changes")] {
            let started = Instant::now();
            if !output_of(&mut command)?.trim_end().ends_with(expected) {
                return Err(io::Error::other(format!("`weir apply` does not print {expected:?}")));
            }
            sheet.add(key, measured, started.elapsed().as_secs_f64());
        }
        done.push(subject.stop()?.1);
    }
    done.into_iter().try_for_each(Stopped::discard)
}

fn declaration() -> String {
    let topics =
        (0..TOPICS).map(|it| format!("- {{name: topic-{it}, partitions: 1, settings: {{retention.ms: 1d}}}}\n"));
    let acls = (0..ACLS).map(|it| format!("- {{principal: user-{it}, topic: topic-{}, allow: read}}\n", it % TOPICS));
    format!("set: bench\ntopics:\n{}acls:\n{}", String::from_iter(topics), String::from_iter(acls))
}
