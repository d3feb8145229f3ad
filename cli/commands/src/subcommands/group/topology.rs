//! The part of `weir group describe` that only a streams group has: its subtopologies, and the tasks of its members.

use serde::Serialize;
use weir_client::StreamsDetails;

use crate::output::{self, words};

#[derive(Debug, Serialize)]
pub(super) struct Topology {
    subtopologies: Vec<Subtopology>,
    tasks: Vec<Tasks>,
}

#[derive(Debug, Serialize)]
struct Subtopology {
    id: String,
    source_topics: Vec<String>,
    changelog_topics: Vec<String>,
}

/// The tasks of one member, each as subtopology and partition: `0_3`.
#[derive(Debug, Serialize)]
struct Tasks {
    member_id: String,
    process_id: String,
    /// `application.server`.
    endpoint: Option<String>,
    active: Vec<String>,
    standby: Vec<String>,
}

impl From<StreamsDetails> for Topology {
    fn from(details: StreamsDetails) -> Self {
        let subtopologies = details.subtopologies.into_iter().map(|it| Subtopology {
            id: it.id,
            source_topics: it.sources,
            changelog_topics: it.changelogs,
        });
        let tasks = details.members.into_iter().map(|(member_id, it)| Tasks {
            member_id,
            process_id: it.process_id,
            endpoint: it.endpoint,
            active: it.active_tasks,
            standby: it.standby_tasks,
        });
        Self { subtopologies: subtopologies.collect(), tasks: tasks.collect() }
    }
}

impl Topology {
    /// The tables that have rows.
    pub(super) fn tables(&self) -> Vec<String> {
        let joined = |names: &[String]| if names.is_empty() { "-".to_owned() } else { names.join(",") };
        let mut tables = Vec::new();
        if !self.tasks.is_empty() {
            let row = |it: &Tasks| {
                [it.member_id.clone(), output::or_dash(it.endpoint.as_ref()), joined(&it.active), joined(&it.standby)]
            };
            let columns = ["MEMBER", "ENDPOINT", "ACTIVE TASKS", "STANDBY TASKS"].map(words);
            tables.push(output::table(columns, self.tasks.iter().map(row)));
        }
        if !self.subtopologies.is_empty() {
            let row = |it: &Subtopology| [it.id.clone(), joined(&it.source_topics), joined(&it.changelog_topics)];
            let columns = ["SUBTOPOLOGY", "SOURCES", "CHANGELOGS"].map(words);
            tables.push(output::table(columns, self.subtopologies.iter().map(row)));
        }
        tables
    }
}
