//! `kafka-storage info`: fails until a node's directories are formatted or used, so scripts ask it before they format.

use weir_config::BrokerConfig;
use weir_node::server::Formatted;
use weir_storage::identity::{MetaProperties, Owner, inspect};

use crate::error::CommandError;
use crate::output;

pub(super) fn run(config: &BrokerConfig) -> Result<(), CommandError> {
    let (mut found, mut problems, mut first) = (Vec::new(), Vec::new(), None);
    // A format leaves one file for all directories.
    let formatted = Formatted::read(&config.metadata_log_dir).ok().filter(|it| *it != Formatted::default());
    let mut dirs = config.directories();
    dirs.sort();
    for dir in dirs {
        let cluster_id = first.as_ref().and_then(|meta: &MetaProperties| meta.cluster_id.clone());
        match inspect(&dir, &Owner { node_id: config.node_id, cluster_id, boot_id: None }) {
            Ok(Some(meta)) => first = first.or(Some(meta)),
            Ok(None) if formatted.is_some() => {}
            Ok(None) if dir.exists() => problems.push(format!("{} is not formatted.", dir.display())),
            Ok(None) => problems.push(format!("{} does not exist", dir.display())),
            Err(error) => problems.push(error.to_string()),
        }
        found.extend(dir.is_dir().then(|| dir.display().to_string()));
    }
    let to_be = formatted.map(|it| {
        let cluster_id = config.cluster_id.clone().or(it.cluster_id);
        MetaProperties {
            cluster_id,
            node_id: config.node_id,
            directory_id: None,
            metadata_log_id: None,
            ring_key: None,
        }
    });
    print(["log directory", "log directories"], &found)?;
    if let Some(meta) = first.or(to_be) {
        output::print(&format!("Found metadata: {{{}}}\n", meta.format().trim_end().replace('\n', ", ")))?;
    }
    print(["problem", "problems"], &problems)?;
    if problems.is_empty() { Ok(()) } else { Err(CommandError::Told) }
}

fn print([one, several]: [&str; 2], lines: &[String]) -> Result<(), CommandError> {
    match lines {
        [] => Ok(()),
        [line] => output::print(&format!("Found {one}:\n  {line}\n")),
        _ => output::print(&format!("Found {several}:\n  {}\n", lines.join("\n  "))),
    }
}
