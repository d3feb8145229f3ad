//! The options of `kafka-configs` that say whose settings are meant.

use std::fmt;

use clap::{ArgMatches, Args, Command, FromArgMatches, ValueEnum};
use weir_protocol::quota::{CLIENT_ID, IP, USER};

use super::super::ToolError;

/// A value of `--entity-type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Kind {
    Topics,
    Brokers,
    Groups,
    Users,
    Clients,
    Ips,
    ClientMetrics,
    #[value(hide = true)]
    BrokerLoggers,
}

/// Which entities of a kind are meant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Name {
    Every,
    Default,
    One(String),
}

/// An owner of settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Entity {
    pub(super) kind: Kind,
    pub(super) name: Name,
}

/// The options as clap reads them.
#[derive(Debug, Args)]
struct Typed {
    /// The owner of the settings; users and clients may be given together.
    #[arg(long, value_enum, value_name = "TYPE")]
    entity_type: Vec<Kind>,
    /// Its name; with --describe all by default.
    #[arg(long, value_name = "NAME")]
    entity_name: Vec<String>,
    /// In place of a name: the default of brokers, users, clients or ips.
    #[arg(long, num_args = 0, default_missing_value = "", action = clap::ArgAction::Append)]
    entity_default: Vec<String>,
    /// A topic.
    #[arg(long, value_name = "NAME")]
    topic: Option<String>,
    /// A broker.
    #[arg(long, value_name = "ID")]
    broker: Option<String>,
    /// The defaults of all brokers.
    #[arg(long)]
    broker_defaults: bool,
    /// A consumer group.
    #[arg(long, value_name = "NAME")]
    group: Option<String>,
    /// A user.
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// The defaults of all users.
    #[arg(long)]
    user_defaults: bool,
    /// A client id.
    #[arg(long, value_name = "ID")]
    client: Option<String>,
    /// The defaults of all client ids.
    #[arg(long)]
    client_defaults: bool,
    /// An address of clients.
    #[arg(long, value_name = "ADDRESS")]
    ip: Option<String>,
    /// The defaults of all addresses.
    #[arg(long)]
    ip_defaults: bool,
    /// A subscription to the metrics of clients.
    #[arg(long, value_name = "NAME")]
    client_metrics: Option<String>,
    #[arg(long, value_name = "ID", hide = true)]
    broker_logger: Option<String>,
}

/// The options, with the order of `--entity-name` and `--entity-default`: it says which type each belongs to.
#[derive(Debug)]
pub(super) struct EntityOptions {
    typed: Typed,
    names: Vec<Name>,
}

impl EntityOptions {
    /// One entity, or a user and a client.
    pub(super) fn entities(&self) -> Result<Vec<Entity>, ToolError> {
        let flagged = self.typed.flagged();
        let mut names = self.names.iter().cloned();
        let typed =
            self.typed.entity_type.iter().map(|&kind| Entity { kind, name: names.next().unwrap_or(Name::Every) });
        let entities: Vec<_> = typed.chain(flagged.iter().cloned()).collect();
        let kinds: Vec<_> = entities.iter().map(|entity| entity.kind).collect();
        let wrong = match kinds[..] {
            [] => "At least one entity type must be specified",
            _ if !flagged.is_empty() && (flagged.len() < entities.len() || !self.names.is_empty()) => {
                "--entity-{type,name,default} should not be used in conjunction with specific entity flags"
            }
            _ if names.next().is_some() => "More entity names specified than entity types",
            [Kind::BrokerLoggers] => {
                "a broker's loggers cannot be changed while it runs: WEIR_LOG sets their levels at its start"
            }
            [_] | [Kind::Users, Kind::Clients] | [Kind::Clients, Kind::Users] => return Ok(entities),
            _ => "Only 'users' and 'clients' entity types may be specified together",
        };
        Err(ToolError(wrong.to_owned()))
    }
}

impl Typed {
    /// The entities that have an option of their own, in the order of Kafka's tool.
    fn flagged(&self) -> Vec<Entity> {
        let named = [
            (Kind::Topics, &self.topic),
            (Kind::Clients, &self.client),
            (Kind::Users, &self.user),
            (Kind::Brokers, &self.broker),
            (Kind::BrokerLoggers, &self.broker_logger),
            (Kind::Ips, &self.ip),
            (Kind::ClientMetrics, &self.client_metrics),
            (Kind::Groups, &self.group),
        ];
        let defaults = [
            (Kind::Clients, self.client_defaults),
            (Kind::Users, self.user_defaults),
            (Kind::Brokers, self.broker_defaults),
            (Kind::Ips, self.ip_defaults),
        ];
        let named = named.into_iter().filter_map(|(kind, name)| Some(Entity { kind, name: Name::new(name.as_ref()?) }));
        let defaults = defaults.into_iter().filter(|(_, is_given)| *is_given);
        named.chain(defaults.map(|(kind, _)| Entity { kind, name: Name::Default })).collect()
    }
}

impl Name {
    /// An empty name is the default, as in Kafka.
    fn new(text: &str) -> Self {
        if text.is_empty() { Self::Default } else { Self::One(text.to_owned()) }
    }
}

impl Kind {
    /// The entity type in quotas; `None` for a kind that has configs.
    pub(super) fn quota_type(self) -> Option<&'static str> {
        match self {
            Self::Users => Some(USER),
            Self::Clients => Some(CLIENT_ID),
            Self::Ips => Some(IP),
            _ => None,
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_possible_value().map_or(Ok(()), |value| f.write_str(value.get_name()))
    }
}

impl FromArgMatches for EntityOptions {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let typed = Typed::from_arg_matches(matches)?;
        let places = |id| matches.indices_of(id).into_iter().flatten();
        let mut names: Vec<_> = places("entity_name")
            .zip(&typed.entity_name)
            .chain(places("entity_default").zip(&typed.entity_default))
            .collect();
        names.sort_unstable();
        let names = names.into_iter().map(|(_, name)| Name::new(name)).collect();
        Ok(Self { typed, names })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|read| *self = read)
    }
}

impl Args for EntityOptions {
    fn augment_args(command: Command) -> Command {
        Typed::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Typed::augment_args_for_update(command)
    }
}

#[cfg(test)]
mod tests {
    use super::super::Arguments;
    use super::*;

    fn entities(line: &str) -> Result<Vec<(Kind, Name)>, String> {
        let entities = Arguments::of_line(&format!("--describe {line}")).entities.entities();
        Ok(entities.map_err(|error| error.to_string())?.into_iter().map(|it| (it.kind, it.name)).collect())
    }

    #[test]
    fn an_entity_has_two_ways_to_be_named() {
        for (flag, typed) in [
            ("--topic t", "--entity-type topics --entity-name t"),
            ("--broker-defaults", "--entity-default --entity-type brokers"),
            ("--ip ::1", "--entity-type ips --entity-name ::1"),
            (
                "--user-defaults --client c",
                "--entity-type clients --entity-name c --entity-type users --entity-default",
            ),
        ] {
            assert_eq!(entities(flag).unwrap(), entities(typed).unwrap(), "{flag}");
        }
    }

    #[test]
    fn names_and_defaults_belong_to_the_types_in_their_order() {
        let named = |names: &str| {
            let entities = entities(&format!("--entity-type users --entity-type clients {names}")).unwrap();
            entities.into_iter().map(|(_, name)| name).collect::<Vec<_>>()
        };
        assert_eq!(named("--entity-default --entity-name c"), [Name::Default, Name::new("c")]);
        assert_eq!(named("--entity-name u --entity-default"), [Name::new("u"), Name::Default]);
        assert_eq!(named("--entity-default --entity-default"), [Name::Default, Name::Default]);
        assert_eq!(named("--entity-name u"), [Name::new("u"), Name::Every]);
    }

    #[test]
    fn what_names_no_owner_is_refused_with_the_reason() {
        for (line, said) in [
            ("--all", "At least one"),
            ("--topic t --user u", "Only 'users' and 'clients'"),
            ("--user u --user-defaults", "Only 'users' and 'clients'"),
            ("--user u --entity-type clients", "in conjunction"),
            ("--entity-type users --entity-name a --entity-name b", "More entity names"),
            ("--broker-logger 1", "WEIR_LOG"),
        ] {
            assert!(entities(line).unwrap_err().contains(said), "{line}");
        }
    }
}
