//! Adds ACLs, with the shortcuts of `weir acl`, and removes one.

use maud::{Html, html};
use weir_admin::access::acls::{Fault, Selection, operation, principal};
use weir_admin::access::overlaps;
use weir_admin::text::acl_words::{operation_word, resource_option, sentence};
use weir_private::refusals::Denial;
use weir_protocol::acl::{Acl, AclFilter, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType};

use super::acls::{all, covers};
use super::form;
use super::known_names::KnownNames;
use crate::link::Link;
use crate::problem::Problem;
use crate::ui::{Command, Field, Plan, Reply, Tone, parts, text};
use crate::visit::Visit;

const PREFIX_LABEL: &str = "The names are prefixes";
const SHORTCUTS: [(&str, &str); 3] =
    [("producer", "Producer: write"), ("consumer", "Consumer: read"), ("both", "Producer and consumer")];

/// The forms that give `user` the right which it lacked, each with the label of its button. A client asks for Describe first, and
/// would be refused again with only that right.
pub(crate) fn links_to_allow(visit: &Visit, user: &str, denial: &Denial) -> Vec<(&'static str, Link)> {
    let link = |right: &str| {
        let link = visit.link("new-acl").with("principal", format_args!("User:{user}")).with("operation", right);
        link.with(resource_option(denial.resource_type), denial.name.as_deref().unwrap_or_default())
    };
    let consumer = || ("Allow as consumer", link("consumer"));
    let producer = || ("Allow as producer", link("producer"));
    match (denial.operation, denial.resource_type) {
        (Operation::Describe, ResourceType::Topic) => vec![consumer(), producer()],
        (Operation::Describe, ResourceType::Group) => vec![consumer()],
        (Operation::Describe, ResourceType::TransactionalId) => vec![producer()],
        (operation, _) => vec![("Allow", link(&operation_word(operation)))],
    }
}

/// The form that removes exactly this ACL.
pub(crate) fn link_to_delete(visit: &Visit, acl: &Acl) -> Link {
    fields_of(acl).fold(visit.link("acls").join("delete"), |link, (name, value)| link.with(name, value))
}

fn fields_of(acl: &Acl) -> impl Iterator<Item = (&'static str, String)> {
    let fields = [
        ("principal", acl.principal.to_string()),
        ("permission", acl.permission.name().to_lowercase()),
        ("operation", operation_word(acl.operation)),
        (resource_option(acl.resource_type), acl.name.to_string()),
        ("host", acl.host.to_string()),
    ];
    fields.into_iter().chain((acl.pattern_type == PatternType::Prefixed).then(|| ("prefix", "on".to_owned())))
}

pub(crate) async fn create(visit: &Visit) -> Result<Reply, Problem> {
    let action = |acls: Vec<Acl>| async move {
        visit.admin().create_acls(&acls).await?;
        Ok(visit.link("acls").with("principal", acls.first().map_or("", |acl| &acl.principal)))
    };
    let known = KnownNames::ask(visit).await;
    let present = visit.optional("ACLs", all(visit).await).flatten().unwrap_or_default();
    form(visit, "ACLs", "Add ACLs", fields(visit)).run(visit, plan_creation(visit, &known, &present), action).await
}

fn fields(visit: &Visit) -> Html {
    let field = |name, label| Field::new(visit, name, label);
    let single = Operation::VALUES.iter().map(|it| (operation_word(*it), it.name()));
    let rights = SHORTCUTS.map(|(value, label)| (value.to_owned(), label)).into_iter().chain(single);
    html! {
        div.row {
            (field("principal", "User").hint("* stands for every client.").text())
            (field("permission", "Permission").select([("allow", "Allow"), ("deny", "Deny")]))
            (field("operation", "Right").hint("To allow read or write also allows describe.").select(rights))
        }
        div.row {
            (field("topic", "Topic").hint("* stands for all.").text())
            (field("group", "Group").hint("A consumer needs its group, too.").text())
            (field("transactional-id", "Transactional id").text())
        }
        // Only a refusal leads to these two.
        @for (name, label) in [("token", "Delegation token"), ("token-owner", "Owner of tokens")] {
            @if visit.field(name).is_some() { (field(name, label).text()) }
        }
        (field("prefix", PREFIX_LABEL).hint("They stand for every name that begins with them.").checkbox())
        (field("cluster", "The cluster itself").hint("Its settings, users, ACLs and brokers.").checkbox())
        (field("host", "Host").example("any").hint("An IP address, or a range such as 10.0.0.0/8.").text())
    }
}

fn plan_creation(visit: &Visit, known: &KnownNames, present: &[Acl]) -> Result<Plan<Vec<Acl>>, Problem> {
    let principal = visit.parsed_as("principal", "User", principal)?.ok_or_else(|| Problem::input("Name the user."))?;
    let (permission, command) = match visit.field("permission") {
        None | Some("allow") => (Permission::Allow, "acl allow"),
        Some("deny") => (Permission::Deny, "acl deny"),
        Some(_) => return Err(Problem::input("The permission is allow or deny.")),
    };
    let (command, selection) = (Command::new(command).word(&principal), selection(visit)?);
    let acls = selection.acls(&[principal], permission).map_err(problem)?;
    let is_first = |new: &Acl| !present.iter().any(|old| covers(old, new.resource_type, &new.name));
    let preview = html! {
        (preview(&acls))
        @for warning in overlaps::of_creation(&acls, present) { (parts::notice(Tone::Warning, &warning, "")) }
        @if acls.iter().any(is_first) {
            p.muted { "If allow.everyone.if.no.acl.found is set, the first ACL on a resource closes it to all users that no ACL allows." }
        }
        (known.remarks(visit, &acls))
    };
    let plan = Plan::new(acls, with_options(command, &selection)).preview(preview);
    Ok(match permission {
        Permission::Allow => plan,
        Permission::Deny => plan
            .destroys("Running clients lose these rights at once, whatever other ACLs allow. Super users keep them."),
    })
}

/// A fault in the words of the form.
fn problem(fault: Fault) -> Problem {
    let noun = |kind: ResourceType| resource_option(kind).replace('-', " ");
    Problem::input(match fault {
        Fault::NoResource => "Name a topic, a group or a transactional id, or tick the cluster.".to_owned(),
        Fault::NoRight => "Choose a right.".to_owned(),
        Fault::Host(host, reason) => format!("The host {host} {reason}."),
        Fault::UnusedResource(kind) => {
            let rights: Vec<_> = kind.operations().iter().map(|it| it.name()).collect();
            format!("The rights on a {} are {}. Choose one of them.", noun(kind), rights.join(", "))
        }
        Fault::UnusedOperation(right) => format!("None of these resources has the right {right}. Choose another."),
        Fault::EmptyName(kind) => format!("Name the {}. * stands for all.", noun(kind)),
        Fault::WildcardAsPrefix(_) => format!("* stands for all only if “{PREFIX_LABEL}” is not ticked."),
        Fault::TrailingStar(_, start) => format!("Write {start} and tick “{PREFIX_LABEL}”: a star matches only alone."),
        Fault::TopicName(name) => format!("No topic can be called {name}. Name one topic at a time."),
    })
}

fn selection(visit: &Visit) -> Result<Selection, Problem> {
    let right = visit.field("operation").unwrap_or("producer");
    let (producer, consumer) = (matches!(right, "producer" | "both"), matches!(right, "consumer" | "both"));
    let resources = ResourceType::VALUES.iter().filter_map(|&kind| {
        let name = visit.field(resource_option(kind))?;
        Some((kind, if kind == ResourceType::Cluster { CLUSTER_NAME } else { name }.to_owned()))
    });
    Ok(Selection {
        resources: resources.collect(),
        prefix: visit.field("prefix").is_some(),
        operations: Vec::from_iter(if producer || consumer { None } else { visit.parsed("operation", operation)? }),
        producer,
        consumer,
        hosts: Vec::from_iter(visit.field("host").map(|host| host.trim().to_owned())),
    })
}

fn with_options(mut command: Command, selection: &Selection) -> Command {
    for (kind, name) in &selection.resources {
        let option = resource_option(*kind);
        command = if *kind == ResourceType::Cluster { command.flag(option) } else { command.option(option, name) };
    }
    let flags = [("prefix", selection.prefix), ("producer", selection.producer), ("consumer", selection.consumer)];
    let command = flags.iter().filter(|(_, is_set)| *is_set).fold(command, |command, (flag, _)| command.flag(flag));
    command
        .options("operation", selection.operations.iter().copied().map(operation_word))
        .options("host", &selection.hosts)
}

fn preview(acls: &[Acl]) -> Html {
    html! { div.card { @for acl in acls { p { (text::sentence(&sentence(acl))) } } } }
}

pub(crate) async fn delete(visit: &Visit) -> Result<Reply, Problem> {
    let acl = named_acl(visit).await?;
    let fields = html! { @for (name, value) in fields_of(&acl) { input type="hidden" name=(name) value=(value); } };
    let command = with_options(Command::new("acl delete").word(&acl.principal), &Selection::of(&acl));
    let command = command.option("permission", acl.permission.name().to_lowercase());
    let loss = match acl.permission {
        Permission::Allow => {
            "Running clients lose this right at once, unless another ACL, super.users or \
             allow.everyone.if.no.acl.found gives it."
        }
        Permission::Deny => "Clients get this right at once, if another ACL allows it and no other denies it.",
    };
    let present = visit.optional("ACLs", all(visit).await).flatten().unwrap_or_default();
    let acls = [acl];
    let preview = html! {
        (preview(&acls))
        @for warning in overlaps::of_deletion(&acls, &present) { (parts::notice(Tone::Warning, &warning, "")) }
    };
    let plan = Plan::new(acls, command).preview(preview).destroys(loss);
    let action = |acls: [Acl; 1]| async move {
        visit.admin().delete_acls(&acls).await?;
        Ok(visit.link("acls"))
    };
    form(visit, "ACLs", "Remove the ACL", fields).run(visit, Ok(plan), action).await
}

/// The ACL whose fields are exactly those of the request. It may be one that [`Selection::acls`] would refuse.
async fn named_acl(visit: &Visit) -> Result<Acl, Problem> {
    let filter = AclFilter { principal: visit.field("principal").map(Into::into), ..Default::default() };
    let is_named = |acl: &Acl| {
        fields_of(acl).all(|(name, value)| visit.field(name).unwrap_or_default() == value)
            && (acl.pattern_type == PatternType::Prefixed) == visit.field("prefix").is_some()
    };
    let found = visit.admin().describe_acls(&filter).await?.into_iter().find(is_named);
    found.ok_or_else(|| Problem::not_found("There is no such ACL. Choose one in the list of ACLs."))
}
