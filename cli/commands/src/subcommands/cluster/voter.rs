//! `weir cluster add-voter` and `remove-voter` (KIP-853).
//!
//! A voter is a node and a directory. The quorum knows the directories of its members, so the node alone is enough
//! unless it has several.

use std::fmt;
use std::str::FromStr;

use clap::Args;
use uuid::Uuid;
use weir_client::{Address, Admin};
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::describe_quorum_response::PartitionData;
use weir_storage::identity::{format_uuid, parse_uuid};

use crate::error::{CommandError, Failure};
use crate::input::help::examples;
use crate::output::{self, Format};

/// Add a running controller as a voter of the metadata quorum.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir cluster add-voter 4"])]
pub(super) struct AddArguments {
    /// The controller's `node.id`.
    voter: i32,
    /// The id of its metadata log's directory, as `weir cluster quorum` shows it; needed where the node has several.
    #[arg(long, value_name = "ID")]
    directory: Option<DirectoryId>,
    /// The address of its controller listener. Only Apache Kafka needs this option.
    #[arg(long, value_name = "NAME=HOST:PORT")]
    listener: Vec<Listener>,
}

#[derive(Debug, Args)]
#[command(after_help = examples!["weir cluster remove-voter 4"])]
pub(super) struct RemoveArguments {
    /// The controller's `node.id`.
    voter: i32,
    /// The id of its metadata log's directory, as `weir cluster quorum` shows it; needed where the node has several.
    #[arg(long, value_name = "ID")]
    directory: Option<DirectoryId>,
}

/// A directory's id, as `meta.properties` has it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct DirectoryId(pub(super) Uuid);

impl FromStr for DirectoryId {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let id = parse_uuid(text).map(Self);
        id.ok_or_else(|| "it is not an id: write it as `weir cluster quorum` and meta.properties show it".to_owned())
    }
}

impl fmt::Display for DirectoryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format_uuid(&self.0))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Listener(String, Address);

impl FromStr for Listener {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, address) = text.split_once('=').ok_or("write NAME=HOST:PORT, such as CONTROLLER=host:9093")?;
        let address = address.parse().map_err(|error: weir_client::InvalidAddress| error.to_string())?;
        Ok(Self(name.to_owned(), address))
    }
}

pub(super) async fn add(admin: &Admin, arguments: AddArguments, format: Format) -> Result<(), CommandError> {
    let voter = arguments.voter;
    let directory = directory_of(admin, voter, arguments.directory, Role::Observer).await?;
    let listeners: Vec<_> = arguments.listener.into_iter().map(|Listener(name, address)| (name, address)).collect();
    let done = admin.add_voter(BrokerId(voter), directory, &listeners).await;
    done.map_err(|error| CommandError::client(format!("add node {voter} as a voter"), error))?;
    output::done(format, &format!("node {voter} is a voter"))
}

pub(super) async fn remove(admin: &Admin, arguments: &RemoveArguments, format: Format) -> Result<(), CommandError> {
    let voter = arguments.voter;
    let directory = directory_of(admin, voter, arguments.directory, Role::Voter).await?;
    let done = admin.remove_voter(BrokerId(voter), directory).await;
    done.map_err(|error| CommandError::client(format!("remove node {voter} as a voter"), error))?;
    output::done(format, &format!("node {voter} is no longer a voter; `weir cluster add-voter {voter}` adds it again"))
}

/// Why a node's directory cannot be told from the node alone.
#[derive(Debug, thiserror::Error)]
enum MemberError {
    /// The node has several directories, and the command does not name one.
    #[error("node {node} is {role} with several directories: {}", .directories.join(", "))]
    SeveralDirectories { node: i32, role: &'static str, directories: Vec<String> },
    /// The node does not have the role in the quorum that the command needs.
    #[error("node {node} is no {role} of the metadata quorum")]
    NotInRole { node: i32, role: &'static str },
}

impl Failure for MemberError {
    fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::SeveralDirectories { .. } => "--directory ID says which is meant",
            Self::NotInRole { .. } => "`weir cluster quorum` shows its members and their roles",
        };
        Some(hint.to_owned())
    }
}

/// The role of a node in the quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    Voter,
    Observer,
}

impl Role {
    fn name(self) -> &'static str {
        match self {
            Self::Voter => "voter",
            Self::Observer => "observer",
        }
    }
}

/// The directory `named` by the caller, or else the only one that the quorum knows of the node in this role.
async fn directory_of(admin: &Admin, node: i32, named: Option<DirectoryId>, role: Role) -> Result<Uuid, CommandError> {
    if let Some(DirectoryId(directory)) = named {
        return Ok(directory);
    }
    let quorum = admin.describe_quorum().await;
    let quorum = quorum.map_err(|error| CommandError::client("describe the metadata quorum", error))?;
    Ok(only_directory(&quorum, node, role)?)
}

fn only_directory(quorum: &PartitionData, node: i32, role: Role) -> Result<Uuid, MemberError> {
    let members = match role {
        Role::Voter => &quorum.current_voters,
        Role::Observer => &quorum.observers,
    };
    let found = members.iter().filter(|member| member.replica_id.0 == node);
    let found: Vec<Uuid> = found.map(|member| member.replica_directory_id).collect();
    let role = role.name();
    match found[..] {
        [directory] => Ok(directory),
        [] => Err(MemberError::NotInRole { node, role }),
        _ => {
            let directories = found.into_iter().map(|id| DirectoryId(id).to_string()).collect();
            Err(MemberError::SeveralDirectories { node, role, directories })
        }
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::messages::describe_quorum_response::ReplicaState;

    use super::*;

    #[test]
    fn a_node_is_enough_where_the_quorum_knows_one_directory_of_it() {
        let member = |node, directory| {
            let state = ReplicaState::default().with_replica_id(weir_protocol::messages::BrokerId(node));
            state.with_replica_directory_id(Uuid::from_u128(directory))
        };
        let quorum = PartitionData::default().with_current_voters(vec![member(1, 11)]).with_observers(vec![
            member(2, 21),
            member(3, 31),
            member(3, 32),
        ]);
        assert_eq!(only_directory(&quorum, 1, Role::Voter).unwrap(), Uuid::from_u128(11));
        assert_eq!(only_directory(&quorum, 2, Role::Observer).unwrap(), Uuid::from_u128(21));
        let no_voter = only_directory(&quorum, 2, Role::Voter).unwrap_err().to_string();
        assert_eq!(no_voter, "node 2 is no voter of the metadata quorum");
        let several = only_directory(&quorum, 3, Role::Observer).unwrap_err().to_string();
        assert!(several.contains("several directories"), "{several}");
    }

    #[test]
    fn a_listener_has_a_name_and_an_address() {
        let listener = "CONTROLLER=host:9093".parse();
        assert_eq!(listener, Ok(Listener("CONTROLLER".into(), Address::new("host", 9093))));
        assert!("host:9093".parse::<Listener>().unwrap_err().contains("NAME=HOST:PORT"));
        assert!("C=host".parse::<Listener>().unwrap_err().contains("host:port"));
    }
}
