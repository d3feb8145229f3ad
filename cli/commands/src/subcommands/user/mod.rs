//! `weir user`: users with their passwords (SCRAM credentials, KIP-554) and access keys.
//!
//! A user exists as long as it has a credential or a key. ACLs and quotas name users, and outlive them.

mod key;
mod password;

use std::collections::BTreeMap;

use clap::{Args, Subcommand};
use serde::Serialize;
use weir_admin::access::users::{delete_access_key, user_name};
use weir_admin::text::nearest::{did_you_mean, nearest};
use weir_admin::text::shell::quoted;
use weir_client::{Admin, Login, ScramUsers};
use weir_private::accounts::AccessKeyListing;
use weir_protocol::acl::AclFilter;
use weir_protocol::ordered::Ordered;
use weir_protocol::sasl::Mechanism;

use crate::connection::ClusterOptions;
use crate::error::{CommandError, Failure};
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::losses;
use crate::output::deletions::Deletions;
use crate::output::{self, Format, numbers, words};

/// Create, list and delete users, and change their passwords and access keys.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir user create alice > alice.password", "weir user list"])]
pub(crate) struct Arguments {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the users that have a password or an access key.
    #[command(aliases = ["ls", "get"], after_help = examples!["weir user list"])]
    List,
    /// Create a user with a password, for SCRAM-SHA-512 and SCRAM-SHA-256.
    #[command(after_help = examples![
        "weir user create alice > alice.password",
        "weir user create bob --new-password-file bob.password",
    ])]
    Create {
        #[command(flatten)]
        new: password::Arguments,
        /// Succeed, and change nothing, if the user exists.
        #[arg(long)]
        if_not_exists: bool,
    },
    /// Give a user a new password.
    #[command(after_help = examples!["weir user password bob --new-password-file bob.password"])]
    Password(password::Arguments),
    /// Issue, list and delete access keys for AWS_MSK_IAM.
    #[command(alias = "keys")]
    Key(key::Arguments),
    /// Delete users, with their passwords and access keys. To delete its own user, a script needs --yes.
    #[command(alias = "rm", after_help = examples!["weir user delete bob"])]
    Delete {
        /// Their names.
        #[arg(required = true, value_parser = user_name)]
        names: Vec<String>,
        /// Succeed if a user does not exist.
        #[arg(long)]
        if_exists: bool,
        #[command(flatten)]
        confirmation: Confirmation,
    },
}

#[derive(Debug, Default, Serialize)]
struct Listed<'a> {
    name: &'a str,
    /// Iterations by mechanism.
    mechanisms: BTreeMap<&'static str, i32>,
    access_keys: Vec<&'a str>,
}

#[derive(Debug, thiserror::Error)]
enum UserError {
    #[error("there is no user {name} with a password{}", did_you_mean(.nearest))]
    Unknown { name: String, nearest: Vec<String> },
    #[error("user {0} exists already")]
    Exists(String),
    #[error("no password was typed")]
    NotTyped,
    #[error("the two passwords differ")]
    Mistyped,
}

impl Failure for UserError {
    fn hint(&self) -> Option<String> {
        match self {
            Self::Unknown { .. } => Some("`weir user list` shows the users".to_owned()),
            Self::Exists(name) => Some(format!("`weir user password {}` gives it a new password", quoted(name))),
            Self::NotTyped => Some("--ask needs a terminal; --new-password-file FILE does without".to_owned()),
            Self::Mistyped => None,
        }
    }
}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    let (format, admin) = (arguments.cluster.output, Admin::new(arguments.cluster.connect().await?));
    match &arguments.action {
        Action::List => list(&users(&admin).await?, &key::all(admin.client()).await?, format),
        Action::Create { new, if_not_exists } => password::create(&admin, new, *if_not_exists, format).await,
        Action::Password(new) => password::change(&admin, new, format).await,
        Action::Key(key) => key::run(admin.client(), key, format).await,
        Action::Delete { names, if_exists, confirmation } => {
            let own = admin.client().config().login.as_ref().and_then(Login::user);
            let mut deletion = format!("delete {}, with the password and all access keys", names.join(", "));
            // Only a deletion of the own user can leave no administrator: any other leaves this one.
            if let Some(own) = own.filter(|own| names.iter().any(|name| name.as_str() == *own)) {
                deletion +=
                    &format!(", although you are logged in as {own} and no other administrator may be left to undo it");
                confirmation.require(&deletion)?;
            }
            losses::ask(&admin, *confirmation, (&deletion, &[]), false).await?;
            let (users, keys) = (users(&admin).await?, key::all(admin.client()).await?);
            let mut deletions = Deletions::of("user");
            // Deleting the command's own user ends its connections.
            let mut names = Vec::from_iter(names);
            names.sort_by_key(|name| own == Some(name.as_str()));
            for name in names {
                let exists = users.contains_key(name) || keys.iter().any(|key| key.user == *name);
                match (exists, if_exists) {
                    (false, true) => deletions.absent(name.clone()),
                    (false, false) => deletions.failed(unknown(name, &users)),
                    (true, _) => match delete(&admin, name, &users, &keys).await {
                        Ok(()) => deletions.deleted(name.clone()),
                        Err(error) => deletions.failed(error),
                    },
                }
            }
            deletions.report(format)
        }
    }
}

async fn users(admin: &Admin) -> Result<ScramUsers, CommandError> {
    admin.scram_users().await.map_err(|error| CommandError::client("list the users", error))
}

fn unknown(name: &str, users: &ScramUsers) -> CommandError {
    UserError::Unknown { name: name.to_owned(), nearest: nearest(name, users.keys().map(String::as_str)) }.into()
}

fn list(users: &ScramUsers, keys: &[AccessKeyListing], format: Format) -> Result<(), CommandError> {
    let mut listed: BTreeMap<&str, Listed<'_>> = BTreeMap::new();
    for (name, credentials) in users {
        let mechanisms = credentials.iter().map(|(mechanism, iterations)| (mechanism.name(), *iterations)).into_map();
        listed.insert(name, Listed { name, mechanisms, ..Listed::default() });
    }
    for key in keys {
        listed.entry(&key.user).or_insert(Listed { name: &key.user, ..Listed::default() }).access_keys.push(&key.id);
    }
    let row = |user: &Listed<'_>| {
        let mechanisms = user.mechanisms.keys().copied().collect::<Vec<_>>().join(",");
        let mechanisms = output::or_dash(Some(mechanisms).filter(|it| !it.is_empty()));
        [user.name.to_owned(), mechanisms, user.access_keys.len().to_string()]
    };
    let columns = [words("NAME"), words("MECHANISMS"), numbers("KEYS")];
    match format {
        Format::Json => output::print_json(&listed.values().collect::<Vec<_>>()),
        Format::Table => output::print(&output::table(columns, listed.values().map(row))),
    }
}

/// The command may be logged in as this user, so the credential of its own login goes last: that ends its connections.
async fn delete(admin: &Admin, name: &str, users: &ScramUsers, keys: &[AccessKeyListing]) -> Result<(), CommandError> {
    let own = admin.client().config().login.as_ref().map(Login::mechanism);
    let mut mechanisms = Vec::from_iter(users.get(name).into_iter().flat_map(BTreeMap::keys).copied());
    mechanisms.sort_by_key(|mechanism| own == Some(Mechanism::Scram(*mechanism)));
    let delete_passwords = async || {
        for mechanism in &mechanisms {
            let deleted = admin.delete_password(name, *mechanism).await;
            deleted.map_err(|error| CommandError::client(format!("delete user {name}"), error))?;
        }
        Ok::<_, CommandError>(())
    };
    let is_by_key = own == Some(Mechanism::AwsMskIam);
    if is_by_key {
        delete_passwords().await?;
    }
    for AccessKeyListing { id, .. } in keys.iter().filter(|key| key.user == name) {
        let deleted = delete_access_key(admin.client(), id).await;
        deleted.map_err(|error| key::failed(&format!("delete the access key {id} of {name}"), error))?;
        output::remark(&format!("deleted the access key {id} of {name}"));
    }
    if !is_by_key {
        delete_passwords().await?;
    }
    let principal = format!("User:{name}");
    let filter = AclFilter { principal: Some(principal.as_str().into()), ..AclFilter::default() };
    if admin.describe_acls(&filter).await.is_ok_and(|acls| !acls.is_empty()) {
        output::remark(&format!(
            "the ACLs of {name} stay, for a new user of that name: `weir acl delete {}`",
            quoted(&principal)
        ));
    }
    Ok(())
}
