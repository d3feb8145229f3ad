//! The values that a shell offers for an argument at a Tab: names from the cluster, contexts, and fixed words.

use std::sync::OnceLock;
use std::time::Duration;

use clap_complete::engine::{ArgValueCandidates, CompletionCandidate};
use weir_admin::queues::readers;
use weir_client::{Admin, one_thread_runtime};
use weir_config::topic_keys::{TOPIC_KEYS, UNLISTED_TOPIC_KEYS};

use super::{ConfigFile, ConnectionOptions};

/// Longest wait for the cluster after a Tab.
const PATIENCE: Duration = Duration::from_millis(500);

/// Finds the cluster to ask for names. A static, because clap passes no argument to the functions that list them.
static FIND_CLUSTER: OnceLock<fn() -> Option<ConnectionOptions>> = OnceLock::new();

/// Sets the function that finds the cluster to ask for topics and groups. Without it, there are no such candidates.
pub fn find_cluster_with(find: fn() -> Option<ConnectionOptions>) {
    FIND_CLUSTER.get_or_init(|| find);
}

/// Completes the names of topics.
pub fn topics() -> ArgValueCandidates {
    ArgValueCandidates::new(|| {
        from_cluster(async |admin| {
            let topics = admin.list_topics().await.ok()?;
            Some(topics.into_iter().filter(|(_, it)| !it.is_internal).map(|(name, _)| name.to_string()).collect())
        })
    })
}

/// Completes the names of consumer groups.
pub fn groups() -> ArgValueCandidates {
    ArgValueCandidates::new(|| {
        from_cluster(async |admin| {
            let groups = admin.list_groups().await.ok()?;
            Some(groups.into_keys().collect())
        })
    })
}

/// Completes the names of queues.
pub fn queues() -> ArgValueCandidates {
    ArgValueCandidates::new(|| from_cluster(async |admin| Some(readers::names(admin).await.ok()?.queues)))
}

/// Completes the names of deliveries.
pub fn deliveries() -> ArgValueCandidates {
    ArgValueCandidates::new(|| {
        listed(async |options| {
            let deliveries = weir_delivery::api::list(&options.connect().await.ok()?).await.ok()?;
            Some(deliveries.into_iter().map(|delivery| delivery.name).collect())
        })
    })
}

/// Completes the names of links.
pub fn links() -> ArgValueCandidates {
    ArgValueCandidates::new(|| {
        listed(async |options| {
            let links = weir_admin::links::list(&options.connect().await.ok()?).await.ok()?;
            Some(links.into_iter().map(|link| link.name).collect())
        })
    })
}

/// Completes the names of contexts.
pub fn contexts() -> ArgValueCandidates {
    ArgValueCandidates::new(|| {
        let file = ConfigFile::read();
        file.map_or_else(|_| Vec::new(), |file| file.contexts().keys().map(CompletionCandidate::new).collect())
    })
}

/// Completes the name of a topic's setting, with `end` behind it: `=` where a value follows.
pub fn topic_settings(end: &'static str) -> ArgValueCandidates {
    ArgValueCandidates::new(move || {
        let candidate = |name: &str| CompletionCandidate::new(format!("{name}{end}"));
        let validation = UNLISTED_TOPIC_KEYS.iter().filter(|key| key.definition.name.starts_with("schema.validation."));
        TOPIC_KEYS.iter().chain(validation).map(|key| candidate(key.definition.name)).collect()
    })
}

/// Completes these words of an option that takes other values too.
pub fn words(words: &'static [&'static str]) -> ArgValueCandidates {
    ArgValueCandidates::new(move || words.iter().map(CompletionCandidate::new).collect())
}

/// The names that the cluster lists; none if it does not answer.
fn from_cluster(list: impl AsyncFn(&Admin) -> Option<Vec<String>>) -> Vec<CompletionCandidate> {
    listed(async |options| list(&Admin::new(options.connect().await.ok()?)).await)
}

/// The names that `list` finds in time, given the options of the line that is being completed.
pub(crate) fn listed(list: impl AsyncFn(ConnectionOptions) -> Option<Vec<String>>) -> Vec<CompletionCandidate> {
    let names = async { list(FIND_CLUSTER.get()?()?).await };
    let Ok(runtime) = one_thread_runtime() else { return Vec::new() };
    let names = runtime.block_on(async { tokio::time::timeout(PATIENCE, names).await });
    // The lookup of a host's name may still block a thread.
    runtime.shutdown_background();
    names.ok().flatten().unwrap_or_default().into_iter().map(CompletionCandidate::new).collect()
}
