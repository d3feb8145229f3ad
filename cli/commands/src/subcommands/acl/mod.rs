//! `weir acl`: who may do what. Replaces `kafka-acls.sh`.

mod selection;

use clap::{Args, Subcommand, ValueEnum};
use serde::Serialize;
use weir_admin::access::acls::principal;
use weir_admin::access::overlaps;
use weir_admin::text::acl_words::{operation_word, resource_option, resources, sentence};
use weir_client::{Admin, ClientError};
use weir_protocol::acl::{Acl, AclFilter, PatternType, Permission};
use weir_protocol::error_code::ErrorCode;

use crate::connection::ClusterOptions;
use crate::error::{CommandError, Failure};
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::losses;
use crate::output::{self, Format, words};
use crate::terminal;

/// Most ACLs that the question before a deletion spells out.
const SHOWN_IN_QUESTION: usize = 20;

/// Manage the ACLs of topics, groups and the cluster.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir acl allow alice --producer --topic orders", "weir acl list"])]
pub(crate) struct Arguments {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List ACLs: all, those of some principals, or those that apply to a resource.
    #[command(aliases = ["ls", "get"], after_help = examples!["weir acl list", "weir acl list alice --topic orders -o json"])]
    List(Existing),
    /// Allow operations on resources.
    #[command(after_help = examples![
        "weir acl allow alice --producer --topic orders",
        "weir acl allow bob --consumer --topic orders --group billing",
        "weir acl allow alice --operation create,write --topic shop. --prefix",
    ])]
    Allow(New),
    /// Deny operations on resources, whatever other ACLs allow.
    #[command(after_help = examples!["weir acl deny '*' --operation all --topic orders --host 192.0.2.7"])]
    Deny(New),
    /// Delete the ACLs that have exactly these values; an option that is left out matches every value.
    #[command(alias = "rm", after_help = examples!["weir acl delete alice --producer --topic orders", "weir acl delete bob --yes"])]
    Delete {
        #[command(flatten)]
        existing: Existing,
        /// Succeed if there is no such ACL.
        #[arg(long)]
        if_exists: bool,
        #[command(flatten)]
        confirmation: Confirmation,
    },
}

#[derive(Debug, Args)]
struct New {
    /// Users, as alice or User:alice; '*' for every client.
    #[arg(required = true, value_name = "PRINCIPAL", value_parser = principal)]
    principals: Vec<String>,
    #[command(flatten)]
    options: selection::Options,
}

#[derive(Debug, Args)]
struct Existing {
    /// Users, as alice or User:alice; '*' for the ACLs that name every client.
    #[arg(value_name = "PRINCIPAL", value_parser = principal)]
    principals: Vec<String>,
    #[command(flatten)]
    options: selection::Options,
    /// Only the ACLs that allow, or only those that deny.
    #[arg(long, value_enum, value_name = "KIND")]
    permission: Option<PermissionWord>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum PermissionWord {
    Allow,
    Deny,
}

/// An ACL in JSON, in the words of the options.
#[derive(Debug, Serialize)]
struct Listed<'a> {
    principal: &'a str,
    permission: String,
    operation: String,
    resource_type: &'static str,
    name: &'a str,
    prefix: bool,
    host: &'a str,
}

#[derive(Debug, thiserror::Error)]
#[error("there is no such ACL")]
struct NoSuchAcl;

impl Failure for NoSuchAcl {
    fn hint(&self) -> Option<String> {
        Some("`weir acl list` shows what there is; the ACL of a prefix needs --prefix".to_owned())
    }
}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    let format = arguments.cluster.output;
    let connect = async || arguments.cluster.connect().await.map(Admin::new);
    match &arguments.action {
        Action::List(existing) => list(&existing.find(&connect().await?, true).await?, format),
        Action::Allow(new) | Action::Deny(new) => {
            let permission =
                if matches!(arguments.action, Action::Allow(_)) { Permission::Allow } else { Permission::Deny };
            let acls = new.options.selection().acls(&new.principals, permission);
            let acls = acls.map_err(|fault| CommandError::Usage(fault.to_string()))?;
            let admin = connect().await?;
            admin.create_acls(&acls).await.map_err(|error| failed("create the ACLs", error))?;
            let warnings = overlaps::of_creation(&acls, &present(&admin).await);
            report("set", &acls, format).map(|()| warn(&warnings))
        }
        Action::Delete { existing, if_exists, confirmation } => {
            if existing.principals.is_empty() && existing.options.selection().resources.is_empty() {
                return Err(CommandError::Usage("name the principal or the resource of the ACLs to delete".to_owned()));
            }
            let admin = connect().await?;
            let acls = existing.find(&admin, false).await?;
            match (acls.is_empty(), if_exists, format) {
                (true, false, _) => return Err(NoSuchAcl.into()),
                (true, true, Format::Table) => return output::print("there was no such ACL"),
                (true, true, Format::Json) => {}
                (false, ..) => losses::ask(&admin, *confirmation, (&question(&acls), &[]), false).await?,
            }
            admin.delete_acls(&acls).await.map_err(|error| failed("delete the ACLs", error))?;
            let warnings = overlaps::of_deletion(&acls, &present(&admin).await);
            report("deleted", &acls, format).map(|()| warn(&warnings))
        }
    }
}

impl Existing {
    async fn find(&self, admin: &Admin, is_wide: bool) -> Result<Vec<Acl>, CommandError> {
        let permission = self.permission.map(|word| match word {
            PermissionWord::Allow => Permission::Allow,
            PermissionWord::Deny => Permission::Deny,
        });
        let principal = self.principals.first().filter(|_| self.principals.len() == 1).map(|it| it.as_str().into());
        let found = admin.describe_acls(&AclFilter { principal, permission, ..AclFilter::default() }).await;
        let mut acls = found.map_err(|error| failed("list the ACLs", error))?;
        acls.retain(|acl| self.principals.is_empty() || self.principals.iter().any(|it| **it == *acl.principal));
        let selection = self.options.selection();
        acls.retain(|acl| selection.selects(acl, is_wide));
        acls.sort_by(|one, other| one.principal.cmp(&other.principal));
        Ok(acls)
    }
}

/// All ACLs, for the warnings. The change is made by now, and may have taken away the right to list them.
async fn present(admin: &Admin) -> Vec<Acl> {
    admin.describe_acls(&AclFilter::default()).await.unwrap_or_default()
}

fn warn(warnings: &[String]) {
    warnings.iter().for_each(|line| output::remark(&terminal::escaped(line, &[])));
}

fn failed(doing: &str, error: ClientError) -> CommandError {
    let hint = "ACLs need authorizer.class.name on every node; `weir security check` shows what is open";
    let hint = (error.code() == Some(ErrorCode::SecurityDisabled)).then(|| hint.to_owned());
    CommandError::client(doing, error).with_hint(hint)
}

fn question(acls: &[Acl]) -> String {
    let lines = acls.iter().take(SHOWN_IN_QUESTION).map(|acl| terminal::escaped(&sentence(acl), &[]) + "\n");
    let count = if acls.len() == 1 { "this ACL".to_owned() } else { format!("{} ACLs", acls.len()) };
    format!("{}delete {count}", lines.collect::<String>())
}

fn list(acls: &[Acl], format: Format) -> Result<(), CommandError> {
    if format == Format::Json {
        return print_json(acls);
    }
    let row = |acl: &Acl| {
        let permission = acl.permission.name().to_ascii_lowercase();
        [acl.principal.to_string(), permission, operation_word(acl.operation), resources(acl), acl.host.to_string()]
    };
    let columns = ["PRINCIPAL", "PERMISSION", "OPERATION", "RESOURCE", "HOST"].map(words);
    output::print(&output::table(columns, acls.iter().map(row)))
}

fn report(done: &str, acls: &[Acl], format: Format) -> Result<(), CommandError> {
    let line = |acl| output::print(&format!("{done}: {}", terminal::escaped(&sentence(acl), &[])));
    match format {
        Format::Json => print_json(acls),
        Format::Table => acls.iter().try_for_each(line),
    }
}

fn print_json(acls: &[Acl]) -> Result<(), CommandError> {
    let listed = acls.iter().map(|acl| Listed {
        principal: &acl.principal,
        permission: acl.permission.name().to_ascii_lowercase(),
        operation: operation_word(acl.operation),
        resource_type: resource_option(acl.resource_type),
        name: &acl.name,
        prefix: acl.pattern_type == PatternType::Prefixed,
        host: &acl.host,
    });
    output::print_json(&listed.collect::<Vec<_>>())
}
