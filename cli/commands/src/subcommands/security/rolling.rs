//! The steps that take a plaintext cluster to the secured design while it serves. Reads and writes no file.
//!
//! Nodes of two steps that follow each other work together, so one node restarts at a time:
//!
//! | step | a node listens | a node dials and is dialled | anonymous clients |
//! |---|---|---|---|
//! | open | in plaintext and secured | in plaintext | may do everything |
//! | switch | in plaintext and secured | secured | may do everything |
//! | close | secured | secured | cannot connect |

use std::path::Path;

use weir_client::Address;
use weir_config::definition::list;
use weir_config::{ListenerConfig, SecurityProtocol, key};
use weir_protocol::acl::{self, ANONYMOUS};
use weir_protocol::ordered::Ordered;
use weir_quorum::ConfiguredVoters;

use super::design::{BROKERS, CLIENTS, CONTROLLERS, Ports, Shared, find, joined, set_listeners};
use super::node_file::NodeFile;
use super::present::PresentNode;
use super::{SetupError, web};

/// The number of the last step of a cluster of several nodes.
pub(super) const MOST_STEPS: u32 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Open,
    Switch,
    Close,
}

impl Step {
    pub(super) fn effect(self) -> &'static str {
        match self {
            Self::Open => "opens the secured listeners beside the plaintext ones",
            Self::Switch => "makes the nodes talk to each other over TLS",
            Self::Close => "closes the plaintext listeners",
        }
    }
}

/// The nodes of a cluster, each with the listeners that it gets.
pub(super) struct Rolling {
    pub(super) nodes: Vec<(PresentNode, Vec<ListenerConfig>)>,
}

impl Rolling {
    pub(super) fn new(mut nodes: Vec<PresentNode>, mut ports: Ports) -> Result<Self, SetupError> {
        nodes.sort_by_key(PresentNode::id);
        check_one_cluster(&nodes)?;
        for node in &nodes {
            let http = node.config.http_listener.as_ref().and_then(|it| it.parse::<Address>().ok()).map(|it| it.port);
            node.listeners().map(|listener| listener.port).chain(http).for_each(|port| ports.reserve(None, port));
            if let Some(web) = node.config.web.as_ref().filter(|_| node.file.get(web::LISTENER).is_some()) {
                let hosts = node.listeners().filter_map(|listener| node.host_of(listener).ok());
                hosts.for_each(|host| ports.reserve(Some(&host), web.address.port));
            }
        }
        let nodes = nodes.into_iter().map(|node| added_listeners(&node, &mut ports).map(|added| (node, added)));
        let mut nodes = nodes.collect::<Result<Vec<_>, _>>()?;
        // A web listener that the operator has set up keeps its address. Any other needs a login from the first step on.
        for (node, added) in &mut nodes {
            if [web::LISTENER, web::SECURED_AS].iter().all(|key| node.file.get(key).is_none()) {
                web::set_listener(&mut node.file, added, &mut ports, web::DEFAULT_PORT)?;
            }
        }
        Ok(Self { nodes })
    }

    /// The steps in their order. A node that is a cluster by itself dials no other.
    pub(super) fn steps(&self) -> &'static [Step] {
        if self.nodes.iter().any(|(node, _)| node.config.quorum.is_some()) {
            &[Step::Open, Step::Switch, Step::Close]
        } else {
            &[Step::Open, Step::Close]
        }
    }

    /// What the operator must know about added brokers, if the cluster is in serverless mode.
    pub(super) fn added_brokers(&self) -> Option<String> {
        let brokers = self.nodes.iter().filter(|(node, _)| node.config.roles.broker).count();
        let advice = match self.nodes.iter().find_map(|(node, _)| node.provisioner())? {
            "process" => {
                "Added brokers need no step: the cluster restarts them with the new settings, and `weir health` waits for that.".to_owned()
            }
            _ => format!(
                "Added brokers keep their settings, so have none during the steps: run\n\
                 `weir config set brokers serverless.brokers.min={brokers} serverless.brokers.max={brokers}`, and wait until \
                 `weir cluster autoscale` lists none.\n\
                 After the last step, give new brokers the key files (docs/reference/provisioners.md), and put both settings back."
            ),
        };
        Some(format!("The files keep serverless mode. {advice}\n"))
    }

    /// The file of one of [`Rolling::nodes`] in a step. `folder` is the node's own, on its host.
    pub(super) fn file(&self, place: usize, step: Step, shared: &Shared, folder: &Path) -> NodeFile {
        let (node, added) = &self.nodes[place];
        let (mut file, settings) = (node.file.clone(), &node.config.settings);
        let old_names: Vec<String> =
            list(settings.text(key!("controller.listener.names"))).map(str::to_ascii_uppercase).collect();
        let (old_names, new_name) = match node.config.quorum {
            Some(_) => (&old_names[..], vec![(CONTROLLERS, SecurityProtocol::Ssl)]),
            None => (&[][..], Vec::new()),
        };
        let old_names: Vec<_> = old_names.iter().map(|name| (name.as_str(), SecurityProtocol::Plaintext)).collect();
        let (old, new): (Vec<_>, _) = (node.listeners().cloned().collect(), added.clone());
        // Others dial the first controller listener of a node.
        match step {
            Step::Open => set_listeners(&mut file, &[old, new].concat(), &[old_names, new_name].concat()),
            Step::Switch => set_listeners(&mut file, &[new, old].concat(), &[new_name, old_names].concat()),
            Step::Close => set_listeners(&mut file, &new, &new_name),
        }
        file.remove(|key| key == "security.inter.broker.protocol");
        match (step, find(added, BROKERS)) {
            _ if !node.config.roles.broker => {}
            (Step::Open, _) => file.set("inter.broker.listener.name", &node.config.inter_broker_listener),
            (_, Some(_)) => file.set("inter.broker.listener.name", BROKERS),
            (_, None) => file.set("inter.broker.listener.name", CLIENTS),
        }
        if step != Step::Open {
            self.set_controllers(node, &mut file);
        }
        shared.secure(&mut file, folder);
        let (anonymous, before): (Vec<_>, Vec<_>) =
            acl::super_users(settings.text(key!("super.users"))).partition(|it| *it == ANONYMOUS);
        let super_users = shared.super_users.iter().map(String::as_str).chain(before);
        // ACLs that limit clients in plaintext today stay in force.
        let has_acls = ["StandardAuthorizer", "AclAuthorizer"]
            .iter()
            .any(|it| settings.text(key!("authorizer.class.name")).ends_with(it));
        let was_open = !has_acls || !anonymous.is_empty();
        let super_users = super_users.chain((step != Step::Close && was_open).then_some(ANONYMOUS)).into_set();
        file.set("super.users", Vec::from_iter(super_users).join(";"));
        if step == Step::Close {
            file.remove(|key| key == "allow.everyone.if.no.acl.found" || key == web::SECURED_AS);
        }
        file
    }

    /// Names the controllers at their secured listeners, by the key that the node uses.
    fn set_controllers(&self, node: &PresentNode, file: &mut NodeFile) {
        let controllers =
            self.nodes.iter().filter_map(|(it, added)| Some((it.config.node_id, find(added, CONTROLLERS)?)));
        match node.config.quorum.as_ref().map(|quorum| &quorum.voters) {
            Some(ConfiguredVoters::Named(voters)) => {
                let voters = controllers.filter(|(id, _)| voters.contains_key(id));
                file.set("controller.quorum.voters", joined(voters.map(|(id, address)| format!("{id}@{address}"))));
            }
            Some(ConfiguredVoters::Bootstrap(_)) => {
                file.set("controller.quorum.bootstrap.servers", joined(controllers.map(|(_, address)| address)));
            }
            None => {}
        }
    }
}

/// The secured listeners of a node. Each is bound and reached as the one whose work it takes over.
fn added_listeners(node: &PresentNode, ports: &mut Ports) -> Result<Vec<ListenerConfig>, SetupError> {
    let (config, mut added) = (&node.config, Vec::new());
    let is_for_brokers = |listener: &&ListenerConfig| listener.name == config.inter_broker_listener;
    let for_brokers = config.listeners.iter().find(is_for_brokers);
    let for_clients = config.listeners.iter().find(|listener| !is_for_brokers(listener)).or(for_brokers);
    let for_controllers = config.quorum.as_ref().and_then(|quorum| quorum.listeners.first());
    let for_brokers = for_brokers.filter(|_| config.quorum.is_some());
    for (name, old) in [(CLIENTS, for_clients), (BROKERS, for_brokers), (CONTROLLERS, for_controllers)] {
        let Some(old) = old else { continue };
        let host = node.voter_host().filter(|_| name == CONTROLLERS).map_or_else(|| node.host_of(old), Ok)?;
        // All of a node's host names lead to one machine.
        added.iter().for_each(|earlier: &ListenerConfig| ports.reserve(Some(&host), earlier.port));
        added.push(ports.listener(name, &old.host, &host)?);
    }
    Ok(added)
}

/// Checks that the nodes, which are sorted by id, are one cluster with all its controllers and a broker.
fn check_one_cluster(nodes: &[PresentNode]) -> Result<(), SetupError> {
    let refused = |reason: String| {
        Err(SetupError::new(reason)
            .hinting("--from needs the file of every node, with all settings that the node runs with"))
    };
    if let Some(pair) = nodes.windows(2).find(|pair| pair[0].id() == pair[1].id()) {
        return refused(format!("two files have node.id={}", pair[0].id()));
    }
    let controllers = nodes.iter().filter(|it| it.config.roles.controller).map(|it| it.config.node_id).into_set();
    for node in nodes {
        match node.config.quorum.as_ref().map(|quorum| &quorum.voters) {
            None if nodes.len() > 1 => return refused(format!("node {} is a cluster by itself", node.id())),
            Some(ConfiguredVoters::Named(voters)) => {
                if let Some(id) = voters.keys().find(|id| !controllers.contains(id)) {
                    return refused(format!("the file of controller {id} is missing"));
                }
            }
            Some(ConfiguredVoters::Bootstrap(servers)) if servers.len() > controllers.len() => {
                return refused(format!(
                    "node {} names {} controllers, and files of some are missing",
                    node.id(),
                    servers.len()
                ));
            }
            _ => {}
        }
    }
    if nodes.iter().any(|node| node.config.roles.broker) {
        Ok(())
    } else {
        refused("none of the nodes is a broker".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rolling(files: &[&str]) -> Result<Rolling, String> {
        let node = |text: &&str| {
            let mut file = NodeFile::default();
            text.split_whitespace()
                .filter_map(|pair| pair.split_once('='))
                .for_each(|(key, value)| file.set(key, value));
            PresentNode::new(file, None)
        };
        Rolling::new(files.iter().map(node).collect::<Result<_, _>>()?, Ports::from(9092)).map_err(|it| it.reason)
    }

    fn file(rolling: &Rolling, place: usize, step: Step) -> NodeFile {
        let shared =
            Shared { super_users: vec!["User:admin".into()], first_credentials: String::new(), has_master_key: false };
        let file = rolling.file(place, step, &shared, Path::new("/n"));
        file.config().unwrap();
        file
    }

    const CONTROLLER: &str = "process.roles=controller node.id=1 controller.quorum.voters=1@one:9093 \
                              controller.listener.names=C listeners=C://:9093";
    const BROKER: &str = "process.roles=broker node.id=2 controller.quorum.voters=1@one:9093 controller.listener.names=C \
                          listeners=IN://:9092,OUT://:9094 advertised.listeners=IN://two:9092,OUT://two.example:9094 \
                          listener.security.protocol.map=C:PLAINTEXT,IN:PLAINTEXT,OUT:PLAINTEXT \
                          inter.broker.listener.name=IN allow.everyone.if.no.acl.found=true";

    #[test]
    fn each_secured_listener_is_reached_as_the_one_that_it_replaces() {
        let rolling = rolling(&[BROKER, CONTROLLER]).unwrap();
        let [open, switch, close] = [Step::Open, Step::Switch, Step::Close].map(|step| file(&rolling, 1, step));
        assert_eq!(open.get("controller.quorum.voters"), Some("1@one:9093"));
        assert_eq!(switch.get("controller.quorum.voters"), Some("1@one:9095"));
        assert_eq!(switch.get("super.users"), Some("User:ANONYMOUS;User:admin"));
        assert_eq!(close.get("advertised.listeners"), Some("CLIENTS_TLS://two.example:9095,BROKERS_TLS://two:9096"));
        assert_eq!((close.get("super.users"), close.get("allow.everyone.if.no.acl.found")), (Some("User:admin"), None));
        assert_eq!(file(&rolling, 0, Step::Close).get("listeners"), Some("CONTROLLERS_TLS://:9095"));
    }

    #[test]
    fn the_web_listener_takes_the_logins_of_clients_from_the_first_step_unless_it_names_another() {
        let secured_as = |more: &str| {
            let rolling = rolling(&[&format!("{BROKER} {more}"), CONTROLLER]).unwrap();
            [Step::Open, Step::Switch, Step::Close]
                .map(|step| file(&rolling, 1, step).config().unwrap().web.unwrap().secured_as.name)
        };
        assert_eq!(secured_as(""), [CLIENTS; 3]);
        assert_eq!(secured_as("web.security.listener.name=OUT"), ["OUT", "OUT", CLIENTS]);
    }

    #[test]
    fn a_web_listener_keeps_the_address_that_it_was_given_or_else_gets_a_port_of_its_own() {
        let neighbour = BROKER.replace("node.id=2", "node.id=3").replace("9092", "8092").replace("9094", "8094");
        for (more, ports) in [
            ("", [Some(9080), Some(9081)]),
            ("web.listener=0.0.0.0:9095", [Some(9095), Some(9080)]),
            ("web.listener=127.0.0.1:9080", [None, Some(9081)]),
            ("web.listener=", [None, Some(9080)]),
        ] {
            let rolling = rolling(&[CONTROLLER, &format!("{BROKER} {more}"), &neighbour]).unwrap();
            let urls = [1, 2].map(|place| web::url(&file(&rolling, place, Step::Close)));
            assert_eq!(urls, ports.map(|port| port.map(|port| format!("https://two.example:{port}"))), "{more}");
            assert!(rolling.nodes[1].1.iter().all(|added| Some(added.port) != ports[0]), "{more}");
        }
    }

    #[test]
    fn a_node_by_itself_needs_two_steps() {
        let rolling = rolling(&[""]).unwrap();
        assert_eq!(rolling.steps(), [Step::Open, Step::Close]);
        assert_eq!(file(&rolling, 0, Step::Close).get("listeners"), Some("CLIENTS_TLS://127.0.0.1:9093"));
    }

    #[test]
    fn added_brokers_that_outlive_their_node_must_go_before_the_steps() {
        let advice = |file: &str| rolling(&[file]).unwrap().added_brokers();
        assert_eq!(advice(""), None);
        assert!(advice("serverless.enable=true").unwrap().contains("need no step"));
        let of_containers = advice("serverless.enable=true serverless.provisioner=docker").unwrap();
        assert!(of_containers.contains("serverless.brokers.max=1`"), "{of_containers}");
    }

    #[test]
    fn files_that_are_no_whole_plaintext_cluster_are_refused() {
        let reason = |files: &[&str]| rolling(files).err().unwrap();
        assert!(reason(&[BROKER]).contains("controller 1 is missing"));
        assert!(reason(&[BROKER, BROKER]).contains("node.id=2"));
        assert!(reason(&["listeners=SSL://a:1"]).contains("uses SSL already"));
        assert!(reason(&["listeners=PLAINTEXT://:9092"]).contains("no host name"));
    }
}
