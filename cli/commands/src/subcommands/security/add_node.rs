//! `weir security add-node`: the folder of one more broker. The other nodes need no change, because the new certificate
//! has the principal that they all have.

use std::fs;
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;
use weir_admin::text::shell::quoted;
use weir_client::Address;
use weir_config::encryption::KEY_FILE;

use super::authority::Authority;
use super::design::{self, MASTER_KEY, NewNode, Ports, SECRETS_KEY, TRUST_STORE, folder_of};
use super::folder::{Folder, Mode};
use super::init::{AUTHORITY_FOLDER, AUTHORITY_KEY, DEFAULT_DIR, Keys, NODE_FILE, step_file};
use super::node_file::NodeFile;
use super::rolling::MOST_STEPS;
use super::{SetupError, web};
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format};

/// Settings that a new node does not take from another, beside those that it gets anew.
const OF_ONE_NODE: [&str; 5] = ["broker.id", "broker.rack", "log.dir", "metadata.log.dir", "http.listener"];

/// Make the files of one more broker for a cluster that init has secured.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir security add-node four"])]
pub(super) struct Arguments {
    /// The name or IP address at which nodes and clients reach it.
    #[arg(value_parser = design::host)]
    host: String,
    /// The folder that init has made.
    #[arg(long, value_name = "FOLDER", default_value = DEFAULT_DIR)]
    dir: PathBuf,
    /// Its node.id [default: the highest in the folder plus 1].
    #[arg(long, value_name = "ID", value_parser = clap::value_parser!(i32).range(0..))]
    node_id: Option<i32>,
    /// The first port of its listeners; those of other nodes on its host are skipped [default: the others' first].
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    first_port: Option<u16>,
}

pub(super) fn run(arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let dir = &arguments.dir;
    let keys = read_keys(&dir.join(AUTHORITY_FOLDER))?;
    let (mut used, mut model, mut highest) = (Vec::new(), None, 0);
    for (id, path) in node_files(dir)? {
        let file = NodeFile::read(&path)?;
        let config = file.config().map_err(|reason| SetupError::new(format!("{}: {reason}", path.display())))?;
        let addresses: Vec<Address> = config.all_listeners().map(design::address).collect();
        let http = file.get("http.listener").and_then(|it| it.parse::<Address>().ok()).zip(addresses.first());
        used.extend(http.map(|(http, own)| Address::new(&own.host, http.port)));
        let web_port = config.web.as_ref().map(|web| web.address.port);
        used.extend(web_port.zip(addresses.first()).map(|(port, own)| Address::new(&own.host, port)));
        if let Some(first) =
            addresses.first().filter(|_| model.is_none() && config.roles.broker && config.quorum.is_some())
        {
            model = Some((file, first.clone(), web_port));
        }
        used.extend(addresses);
        highest = id;
    }
    let (mut file, first, web_port) = model
        .ok_or_else(|| SetupError::new(format!("{} has no broker of a cluster of several nodes", dir.display())))?;
    if design::is_loopback(&first.host) != design::is_loopback(&arguments.host) {
        let reason = format!(
            "nodes at {} and at {} cannot reach each other: one is a loopback address",
            first.host, arguments.host
        );
        return Err(SetupError::new(reason).into());
    }
    let mut ports = Ports::from(arguments.first_port.unwrap_or(first.port));
    used.iter().for_each(|address| ports.reserve(Some(&address.host), address.port));
    let node =
        NewNode::new(arguments.node_id.unwrap_or(highest.saturating_add(1)), &arguments.host, false, &mut ports)?;
    let install_dir = file.get("ssl.keystore.location").and_then(|store| Path::new(store).ancestors().nth(2));
    let installed = install_dir.unwrap_or(dir).join(folder_of(node.id));
    file.remove(|key| OF_ONE_NODE.contains(&key));
    node.describe(&mut file, &installed);
    if let Some(port) = web_port.filter(|port| *port != 0) {
        web::set_listener(&mut file, &node.listeners, &mut ports, arguments.first_port.map_or(port, web::lowest_port))?;
    }
    // The operator may have moved the master key to another place, or into a key service.
    let keys = Keys { master: keys.master.filter(|_| names_own_master_key(&file)), ..keys };
    design::set_paths(&mut file, &installed, keys.master.is_some());

    let (mut folder, own) = (Folder::default(), dir.join(folder_of(node.id)));
    folder.add(NODE_FILE, Mode::Secret, file.text(&format!("Node {}, made by `weir security add-node`.", node.id))?);
    keys.add_node(&mut folder, Path::new(""), &node.listeners)?;
    let files = folder.write(&own).map_err(|error| error.hinting("--node-id chooses another node"))?;
    let next = match dir.join("start") {
        start if start.is_file() => format!("Next: {}", quoted(&start.display().to_string())),
        _ => format!(
            "Next: Copy it to {} on {}, for the user that runs the node. There, run\n  weir serve --config {}",
            installed.display(),
            arguments.host,
            quoted(&installed.join(NODE_FILE).display().to_string())
        ),
    };
    let url = web::url(&file);
    match format {
        Format::Json => output::print_json(
            &json!({ "node_id": node.id, "dir": own, "files": files, "registry": url, "next": next }),
        ),
        Format::Table => output::print(&format!(
            "made {}: {NODE_FILE}, certificate and keys of broker {}{}\n{next}",
            own.display(),
            node.id,
            url.map(|url| format!("; {url}")).unwrap_or_default()
        )),
    }
}

/// Whether the node's master key lies beside its certificate, where init puts it.
fn names_own_master_key(file: &NodeFile) -> bool {
    let beside = file.get("ssl.keystore.location").map(|store| Path::new(store).with_file_name(MASTER_KEY));
    beside.is_some() && beside == file.get(KEY_FILE).map(PathBuf::from)
}

/// The keys in the authority's folder.
pub(super) fn read_keys(dir: &Path) -> Result<Keys, CommandError> {
    let read = |name: &str| {
        let unreadable = |source| CommandError::File { path: dir.join(name), source };
        let hint = "--dir names the folder that `weir security init` has made".to_owned();
        fs::read_to_string(dir.join(name)).map_err(|source| unreadable(source).with_hint(Some(hint)))
    };
    let no_key = |_| SetupError::new(format!("{} holds no private key", dir.join(AUTHORITY_KEY).display()));
    let authority = Authority::from_key_pem(&read(AUTHORITY_KEY)?).map_err(no_key)?;
    let master = dir.join(MASTER_KEY).exists().then(|| read(MASTER_KEY)).transpose()?;
    Ok(Keys { authority, certificate: read(TRUST_STORE)?, secrets: read(SECRETS_KEY)?, master })
}

/// The file with which each node of the folder runs in the end, in the order of the ids.
pub(super) fn node_files(dir: &Path) -> Result<Vec<(i32, PathBuf)>, CommandError> {
    let entries = fs::read_dir(dir).map_err(|source| CommandError::File { path: dir.to_owned(), source })?;
    let node = |entry: fs::DirEntry| {
        let id = entry.file_name().to_str()?.strip_prefix("node-")?.parse().ok()?;
        let names = [NODE_FILE.to_owned()].into_iter().chain((1..=MOST_STEPS).rev().map(step_file));
        Some((id, names.map(|name| entry.path().join(name)).find(|path| path.is_file())?))
    };
    let mut files: Vec<_> = entries.flatten().filter_map(node).collect();
    files.sort_unstable();
    Ok(files)
}
