//! `weir security renew`: new keys and certificates for the nodes, from the authority that `init` has made.
//!
//! The authority keeps its key and its name, so old and new certificates trust each other and nodes take theirs in any
//! order. Renewing all nodes also prolongs the authority's own certificate.

use std::fs::{self, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;
use weir_admin::finding::counted;

use super::SetupError;
use super::add_node::{node_files, read_keys};
use super::clients::CLIENTS_FOLDER;
use super::design::{self, KEY_STORE, TRUST_STORE, folder_of};
use super::init::{AUTHORITY_FOLDER, DEFAULT_DIR, no_certificate};
use super::node_file::NodeFile;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format};

/// Replace the keys and certificates of the nodes that init has secured.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir security renew"])]
pub(super) struct Arguments {
    /// The folder that init has made.
    #[arg(long, value_name = "FOLDER", default_value = DEFAULT_DIR)]
    dir: PathBuf,
    /// Only this node [default: all in the folder].
    #[arg(long, value_name = "ID")]
    node_id: Option<i32>,
}

pub(super) fn run(arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let dir = &arguments.dir;
    let keys = read_keys(&dir.join(AUTHORITY_FOLDER))?;
    let mut nodes = node_files(dir)?;
    nodes.retain(|(id, _)| arguments.node_id.is_none_or(|wanted| wanted == *id));
    if nodes.is_empty() {
        let folder = arguments.node_id.map_or_else(|| "node-N".into(), folder_of);
        return Err(SetupError::new(format!("{} has no configuration file", dir.join(folder).display())).into());
    }
    // Everything is made before anything is replaced.
    let mut files = Vec::new();
    for (id, path) in &nodes {
        let config = NodeFile::read(path)?.config();
        let config = config.map_err(|reason| SetupError::new(format!("{}: {reason}", path.display())))?;
        let hosts = design::certified_hosts(&Vec::from_iter(config.all_listeners().cloned()));
        files.push((dir.join(folder_of(*id)).join(KEY_STORE), keys.authority.node_pem(hosts).map_err(no_certificate)?));
    }
    if arguments.node_id.is_none() {
        let prolonged = keys.authority.certificate_pem().map_err(no_certificate)?;
        let folders = nodes.iter().map(|(id, _)| dir.join(folder_of(*id)));
        for folder in folders.chain([CLIENTS_FOLDER, AUTHORITY_FOLDER].map(|name| dir.join(name))) {
            // A trust store keeps the certificates that were added to it.
            let present = fs::read_to_string(folder.join(TRUST_STORE)).ok().filter(|it| it.contains(&keys.certificate));
            files.extend(present.map(|it| (folder.join(TRUST_STORE), it.replace(&keys.certificate, &prolonged))));
        }
    }
    for (path, content) in &files {
        replace(path, content).map_err(|error| SetupError::new(format!("cannot write {}: {error}", path.display())))?;
    }
    let next = format!(
        "Next: Copy {KEY_STORE} and {TRUST_STORE} of each node-N to its host, unless the node runs from this folder. \
         No restart is needed.\nClients continue with their {TRUST_STORE} until it expires."
    );
    let paths: Vec<_> = files.iter().map(|(path, _)| path).collect();
    match format {
        Format::Json => output::print_json(&json!({ "files": paths, "next": next })),
        Format::Table => {
            output::print(&format!("renewed the certificates of {}\n{next}", counted(nodes.len(), "node")))
        }
    }
}

/// Replaces a file at once, because a node may read it at any time. Its owner and permissions stay.
fn replace(path: &Path, content: &str) -> io::Result<()> {
    let mut new = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(Path::new(".")))?;
    if let Ok(old) = fs::metadata(path) {
        fchown(&new, Some(old.uid()), Some(old.gid()))?;
        new.as_file().set_permissions(Permissions::from_mode(old.mode()))?;
    }
    new.write_all(content.as_bytes())?;
    new.as_file().sync_all()?;
    new.persist(path)?;
    Ok(())
}
