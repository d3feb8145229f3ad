//! `weir security init`: everything that a secured cluster needs, in one folder, and a context for it.
//!
//! ```text
//! authority/   ca.key ca.pem secrets.key; with --encrypt also master.key, as in each node's folder
//! node-N/      node.pem ca.pem secrets.key, and server.properties or step-N.properties
//! clients/     ca.pem admin.password client.properties librdkafka.properties
//! start stop   for a new cluster on this machine
//! steps.txt    for a running cluster
//! ```

use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;
use weir_admin::text::base64;
use weir_admin::text::shell::quoted;
use weir_client::{Address, Admin};
use weir_config::ListenerConfig;
use weir_protocol::sasl::random_bytes;

use super::authority::{Authority, NODE_PRINCIPAL};
use super::clients::{self, Administrator, CLIENTS_FOLDER};
use super::design::{
    self, CLIENTS, CONTROLLERS, FIRST_PORT, KEY_STORE, MASTER_KEY, NewNode, Ports, SECRETS_KEY, Shared, TRUST_STORE,
};
use super::design::{find, folder_of, is_loopback, joined};
use super::folder::{self, Folder, Mode};
use super::node_file::NodeFile;
use super::rolling::{Rolling, Step};
use super::{SetupError, present, web};
use crate::connection::{ClusterOptions, ConfigFile, Connection};
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format, words};

pub(super) const DEFAULT_DIR: &str = "secured";
pub(super) const AUTHORITY_FOLDER: &str = "authority";
pub(super) const AUTHORITY_KEY: &str = "ca.key";
pub(super) const NODE_FILE: &str = "server.properties";

const OFFER_MASTER_KEY: &str = "This makes no master key. With --encrypt, the nodes also encrypt what they store.";
const KEEP_MASTER_KEY: &str = "Keep a copy of authority/master.key: without it, no data can be read. On each host, keep it on \
                               another disk than the data.";
const WEB_IN_STEPS: &str = "The web listener follows the best secured listener: from step 1 on, clients of schemas and of records \
                            over HTTP\nneed https and a login. To put that off until the last step, name a plaintext listener \
                            in\nweb.security.listener.name in the files of the other steps.\n";

/// Number of controllers in a new cluster of at least as many nodes. A smaller cluster has one, because a quorum of two
/// survives no failure either.
const CONTROLLERS_OF_MANY: usize = 3;

/// Make certificates, configuration files and an administrator, for a new cluster or a running one.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir security init",
    "weir security init --encrypt",
    "weir security init --hosts one,two,three --install-dir /srv/weir",
    "weir security init --from one.properties two.properties three.properties",
])]
pub(super) struct Arguments {
    /// The folder to make. Its name is the name of the context.
    #[arg(long, value_name = "FOLDER", default_value = DEFAULT_DIR)]
    dir: PathBuf,
    /// A new cluster of this many nodes on this machine [default: 3].
    #[arg(long, value_name = "COUNT", group = "cluster_kind", value_parser = clap::value_parser!(u8).range(1..))]
    nodes: Option<u8>,
    /// A new cluster with a node on each of these hosts, with commas between. The first three are its controllers.
    #[arg(long, value_name = "HOST", group = "cluster_kind", value_delimiter = ',', value_parser = design::host)]
    hosts: Vec<String>,
    /// A running plaintext cluster, by the present files of all its nodes.
    #[arg(long, value_name = "FILE", group = "cluster_kind", num_args = 1..)]
    from: Vec<PathBuf>,
    /// A running plaintext cluster, by the settings that its brokers report; --bootstrap names it.
    #[arg(long, group = "cluster_kind")]
    from_cluster: bool,
    /// The folder of each host into which its node's folder will be copied [default: the path of --dir].
    #[arg(long, value_name = "FOLDER")]
    install_dir: Option<PathBuf>,
    /// The first port of each host's new listeners. Ports that the nodes use now are skipped.
    #[arg(long, value_name = "PORT", default_value_t = FIRST_PORT, value_parser = clap::value_parser!(u16).range(1..))]
    first_port: u16,
    /// The name of the first administrator.
    #[arg(long, value_name = "NAME", default_value = "admin", value_parser = clients::name)]
    admin: String,
    /// Also make a master key, with which the nodes encrypt what they store.
    #[arg(long)]
    encrypt: bool,
}

/// The keys that all nodes of a cluster get a part of.
pub(super) struct Keys {
    pub(super) authority: Authority,
    pub(super) certificate: String,
    /// The content of `secrets.key.file`.
    pub(super) secrets: String,
    /// The content of `encryption.key.file`, if the nodes have one.
    pub(super) master: Option<String>,
}

impl Keys {
    /// Adds the keys of a node with these listeners to `folder`, below `own`.
    pub(super) fn add_node(
        &self,
        folder: &mut Folder,
        own: &Path,
        listeners: &[ListenerConfig],
    ) -> Result<(), SetupError> {
        let store = self.authority.node_pem(design::certified_hosts(listeners)).map_err(no_certificate)?;
        folder.add(own.join(KEY_STORE), Mode::Secret, store);
        folder.add(own.join(TRUST_STORE), Mode::Public, &self.certificate);
        folder.add(own.join(SECRETS_KEY), Mode::Secret, &self.secrets);
        self.master.iter().for_each(|key| folder.add(own.join(MASTER_KEY), Mode::Secret, key));
        Ok(())
    }
}

pub(super) fn no_certificate(error: rcgen::Error) -> SetupError {
    SetupError::new(format!("cannot make a certificate: {error}"))
}

/// The files so far, and what is said about them.
struct Draft {
    /// The folder, as an absolute path and as the user has typed it.
    dir: PathBuf,
    typed_dir: PathBuf,
    install_dir: PathBuf,
    context: String,
    keys: Keys,
    shared: Shared,
    folder: Folder,
    /// Names in the folder, each with its content in words.
    made: Vec<[String; 2]>,
    bootstrap: Vec<Address>,
    /// The URLs of the web listeners.
    urls: Vec<String>,
}

pub(super) async fn run(arguments: &Arguments, cluster: &ClusterOptions) -> Result<(), CommandError> {
    if cluster.names_cluster() && !arguments.from_cluster {
        return Err(CommandError::Usage(
            "only --from-cluster queries the cluster that --bootstrap or --context names".into(),
        ));
    }
    let administrator = Administrator::generate(&arguments.admin);
    let mut draft = Draft::new(arguments, &administrator)?;
    let contexts = ConfigFile::read()?;
    draft.check_context(&contexts)?;
    let ports = Ports::from(arguments.first_port);
    let next = if arguments.from_cluster {
        let nodes = present::ask(&Admin::new(cluster.connect().await?)).await?;
        draft.add_steps(&Rolling::new(nodes, ports)?)?
    } else if arguments.from.is_empty() {
        draft.add_new_cluster(&arguments.hosts(), ports, web::lowest_port(arguments.first_port))?
    } else {
        draft.add_steps(&Rolling::new(present::read(&arguments.from)?, ports)?)?
    };
    let connection = draft.add_clients(&administrator)?;
    let files = draft.folder.write(&draft.dir)?;
    contexts.set(&draft.context, &connection).inspect_err(|_| folder::remove(&draft.dir, &files))?;
    match cluster.output {
        Format::Json => output::print_json(&json!({
            "dir": draft.dir, "files": files, "context": draft.context, "bootstrap": connection.bootstrap,
            "registry": connection.registry.registry, "administrator": administrator.name, "next": next,
        })),
        Format::Table => output::print(&format!(
            "made {} and the context {}:\n\n{}\n\n{}\n\n{next}",
            draft.dir.display(),
            draft.context,
            output::table([words("NAME"), words("CONTENTS")], draft.made),
            if arguments.encrypt { KEEP_MASTER_KEY } else { OFFER_MASTER_KEY }
        )),
    }
}

impl Arguments {
    fn hosts(&self) -> Vec<String> {
        if self.hosts.is_empty() {
            vec!["127.0.0.1".to_owned(); self.nodes.map_or(CONTROLLERS_OF_MANY, usize::from)]
        } else {
            self.hosts.clone()
        }
    }
}

/// `path` from the root, if settings can name it.
fn absolute(path: &Path) -> Result<PathBuf, SetupError> {
    let whole = std::path::absolute(path).map_err(|error| SetupError::new(format!("{}: {error}", path.display())))?;
    match whole.to_str() {
        Some(text) if !text.contains(|it: char| it == ',' || it.is_control()) => Ok(whole.components().collect()),
        _ => Err(SetupError::new(format!(
            "settings cannot name {}: choose a path without a comma, in UTF-8",
            whole.display()
        ))),
    }
}

impl Draft {
    fn new(arguments: &Arguments, administrator: &Administrator) -> Result<Self, SetupError> {
        let dir = absolute(&arguments.dir)?;
        Folder::check_free(&dir)?;
        let authority = Authority::generate().map_err(no_certificate)?;
        let certificate = authority.certificate_pem().map_err(no_certificate)?;
        let new_key = || base64::encode(&random_bytes::<32>()) + "\n";
        let keys = Keys { authority, certificate, secrets: new_key(), master: arguments.encrypt.then(new_key) };
        let (mut folder, own) = (Folder::default(), Path::new(AUTHORITY_FOLDER));
        folder.add(own.join(AUTHORITY_KEY), Mode::Secret, keys.authority.key_pem());
        folder.add(own.join(TRUST_STORE), Mode::Public, &keys.certificate);
        folder.add(own.join(SECRETS_KEY), Mode::Secret, &keys.secrets);
        keys.master.iter().for_each(|key| folder.add(own.join(MASTER_KEY), Mode::Secret, key));
        let super_users = vec![NODE_PRINCIPAL.to_owned(), format!("User:{}", administrator.name)];
        Ok(Self {
            install_dir: absolute(arguments.install_dir.as_ref().unwrap_or(&dir))?,
            context: dir.file_name().map_or(DEFAULT_DIR.into(), |name| name.to_string_lossy().into_owned()),
            typed_dir: arguments.dir.clone(),
            dir,
            keys,
            shared: Shared {
                super_users,
                first_credentials: administrator.first_credentials(),
                has_master_key: arguments.encrypt,
            },
            folder,
            made: vec![[
                format!("{AUTHORITY_FOLDER}/"),
                "the CA, whose key makes further nodes: keep it safe, and off the nodes".into(),
            ]],
            bootstrap: Vec::new(),
            urls: Vec::new(),
        })
    }

    /// Refuses to replace a context, unless it is left from an earlier folder at this path.
    fn check_context(&self, contexts: &ConfigFile) -> Result<(), SetupError> {
        let is_left = |context: &Connection| context.tls_ca.as_ref().is_some_and(|ca| ca.starts_with(&self.dir));
        match contexts.contexts().get(&self.context) {
            Some(context) if !is_left(context) => {
                Err(SetupError::new(format!("the context {} exists already", self.context))
                    .hinting("the context is named after the folder: choose another with --dir"))
            }
            _ => Ok(()),
        }
    }

    fn add_node(
        &mut self,
        id: i32,
        listeners: &[ListenerConfig],
        url: Option<String>,
        files: &str,
    ) -> Result<(), SetupError> {
        let own = folder_of(id);
        self.keys.add_node(&mut self.folder, Path::new(&own), listeners)?;
        self.bootstrap.extend(find(listeners, CLIENTS));
        let addresses = listeners.iter().map(|listener| design::address(listener).to_string());
        let addresses: Vec<_> = addresses.chain(url.clone()).collect();
        self.urls.extend(url);
        self.made.push([format!("{own}/"), format!("{files}, certificate and keys; {}", addresses.join(" "))]);
        Ok(())
    }

    /// Adds the nodes of a new cluster. Returns the next steps in words.
    fn add_new_cluster(&mut self, hosts: &[String], mut ports: Ports, web_port: u16) -> Result<String, SetupError> {
        let is_local = hosts.iter().all(|host| is_loopback(host));
        if !is_local && hosts.iter().any(|host| is_loopback(host)) {
            return Err(SetupError::new(
                "nodes on other hosts cannot reach a loopback address: name every host as they do",
            ));
        }
        let controllers = if hosts.len() < CONTROLLERS_OF_MANY { 1 } else { CONTROLLERS_OF_MANY };
        let nodes = (1..).zip(hosts).map(|(id, host)| NewNode::new(id, host, id as usize <= controllers, &mut ports));
        let nodes = nodes.collect::<Result<Vec<_>, _>>()?;
        let voters =
            joined(nodes.iter().filter_map(|it| Some(format!("{}@{}", it.id, find(&it.listeners, CONTROLLERS)?))));
        for node in &nodes {
            let (own, mut file) = (folder_of(node.id), NodeFile::default());
            node.describe(&mut file, &self.install_dir.join(&own));
            web::set_listener(&mut file, &node.listeners, &mut ports, web_port)?;
            file.set("controller.quorum.voters", &voters);
            self.shared.secure(&mut file, &self.install_dir.join(&own));
            let text = file.text(&format!("Node {} of a cluster that `weir security init` has made.", node.id))?;
            self.folder.add(Path::new(&own).join(NODE_FILE), Mode::Secret, text);
            self.add_node(node.id, &node.listeners, web::url(&file), NODE_FILE)?;
        }
        let context = format!("--context {}", quoted(&self.context));
        let first_uses = format!("echo hello | weir produce greetings --create {context}\n  weir console {context}");
        if is_local && self.install_dir == self.dir {
            let program = std::env::current_exe().map_or("weir".into(), |path| path.display().to_string());
            self.folder.add("start", Mode::Script, include_str!("start.sh").replace("@WEIR@", &quoted(&program)));
            self.folder.add("stop", Mode::Script, include_str!("stop.sh"));
            self.made.push(["start, stop".into(), "scripts that start and stop all nodes on this machine".into()]);
            return Ok(format!(
                "Next:\n  {}\n  {first_uses}",
                quoted(&self.typed_dir.join("start").display().to_string())
            ));
        }
        let file = self.install_dir.join("node-N").join(NODE_FILE);
        let serve = format!("weir serve --config {}", quoted(&file.display().to_string()));
        Ok(format!("Next: {} There, run\n  {serve}\nOnce all nodes run:\n  {first_uses}", self.copying()))
    }

    fn copying(&self) -> String {
        format!("Copy each node-N into {} on its host, for the user that runs the node.", self.install_dir.display())
    }

    /// Adds the files of each step for a running cluster. Returns the order of the steps in words.
    fn add_steps(&mut self, rolling: &Rolling) -> Result<String, SetupError> {
        for (place, (node, added)) in rolling.nodes.iter().enumerate() {
            if self.shared.has_master_key && node.config.is_encrypted() {
                return Err(SetupError::new(format!("node {} has a master key already", node.id()))
                    .hinting("leave out --encrypt: the nodes keep their keys"));
            }
            let own = folder_of(node.id());
            for (number, step) in (1..).zip(rolling.steps()) {
                let file = rolling.file(place, *step, &self.shared, &self.install_dir.join(&own));
                let text = file.text(&format!("Node {}, step {number}, which {}.", node.id(), step.effect()))?;
                self.folder.add(Path::new(&own).join(step_file(number)), Mode::Secret, text);
            }
            let last = rolling.file(place, Step::Close, &self.shared, &self.install_dir.join(&own));
            self.add_node(node.id(), added, web::url(&last), "a file for each step")?;
        }
        let (context, ids) = (quoted(&self.context), joined(rolling.nodes.iter().map(|(node, _)| node.id())));
        let mut text = format!(
            "{}\nIn each step, restart the nodes ({ids}) one at a time with the step's file, and wait for `weir health` after each.\n\
             Variables and -o options win over a file: remove those that set listeners or voters.\n{}",
            self.copying(),
            rolling.added_brokers().unwrap_or_default()
        );
        if rolling.nodes.iter().any(|(node, _)| node.config.web.is_some()) {
            text += WEB_IN_STEPS;
        }
        for (number, step) in (1..).zip(rolling.steps()) {
            if *step == Step::Close {
                text += &format!(
                    "   Now give each client a user and its rights (`weir user create`, `weir acl allow`), and move it \
                     to\n   {}. From here on, commands need --context {context}.\n   Continue only if `weir user list \
                     --context {context}` works: an administrator that existed keeps its password.\n   Delete the \
                     users, access keys and ACLs that you did not make.\n",
                    joined(&self.bootstrap)
                );
            }
            text += &format!("{number}. {} {}.\n", step_file(number), step.effect());
        }
        text += &format!(
            "Until the last step, clients in plaintext may do everything. Then: weir security check --context {context}"
        );
        self.folder.add("steps.txt", Mode::Public, format!("{text}\n"));
        self.made.push(["steps.txt".into(), "the text below".into()]);
        Ok(text)
    }

    fn add_clients(&mut self, administrator: &Administrator) -> Result<Connection, SetupError> {
        let bootstrap = joined(&self.bootstrap).parse().map_err(SetupError::new)?;
        let registry =
            (!self.urls.is_empty()).then(|| joined(&self.urls).parse()).transpose().map_err(SetupError::new)?;
        let (name, file) = (&administrator.name, administrator.password_file());
        let holds = format!("the login of {name}: client.properties (Java), librdkafka.properties, {file}; ca.pem");
        self.made.push([format!("{CLIENTS_FOLDER}/"), holds]);
        Ok(administrator.add_files(&mut self.folder, &self.dir, bootstrap, registry, &self.keys.certificate))
    }
}

/// The name of a node's file in the step of this number.
pub(super) fn step_file(number: u32) -> String {
    format!("step-{number}.properties")
}
