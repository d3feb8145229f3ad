//! Sets a quota, and removes one.

use maud::html;
use weir_admin::access::quotas::{self, OwnerFault, in_words, readable};
use weir_protocol::quota::{QuotaEntity, QuotaKey, USER};

use super::form;
use super::known_names::KnownNames;
use super::quotas::{meaning, owner_fields};
use crate::link::Link;
use crate::problem::Problem;
use crate::ui::{Command, Field, Plan, Reply, Tone, parts, text};
use crate::visit::Visit;

const OWNER_FIELDS: [&str; 3] = ["for-user", "for-client-id", "for-ip"];
const OWNERS: &str = "Name a user, a client id or both; or else an address alone.";

struct Change {
    entity: QuotaEntity,
    key: QuotaKey,
    /// `None` removes the quota.
    value: Option<f64>,
}

impl Change {
    /// The removal of the quota that the request names.
    fn named(visit: &Visit) -> Result<Self, Problem> {
        let entity = match OWNER_FIELDS.map(|name| visit.field(name)) {
            [Some(_), _, Some(_)] | [_, Some(_), Some(_)] => return Err(Problem::input(OWNERS)),
            [user, client_id, ip] => quotas::entity(user, client_id, ip),
        };
        let key = visit.parsed("quota", quotas::key)?.unwrap_or(QuotaKey::ProducerByteRate);
        quotas::check_owner(&entity, [key]).map_err(problem)?;
        Ok(Self { entity, key, value: None })
    }

    fn plan(self, command: Command) -> Plan<Self> {
        let command = owner_fields(&self.entity).fold(command, |command, (option, name)| command.option(&option, name));
        Plan::new(self, command)
    }

    async fn make(self, visit: &Visit) -> Result<Link, Problem> {
        visit.admin().alter_quotas(&self.entity, &[(self.key.name(), self.value)]).await?;
        Ok(visit.link("quotas"))
    }
}

/// A fault in the words of the form.
fn problem(fault: OwnerFault) -> Problem {
    Problem::input(match fault {
        OwnerFault::Missing => OWNERS,
        OwnerFault::NeedsAddress(_) => "This quota needs an address, and no user or client id.",
        OwnerFault::NeedsUserAlone(_) => "This quota needs a user, and no client id or address.",
        OwnerFault::NeedsClient(_) => "This quota needs a user or a client id, and no address.",
    })
}

pub(crate) async fn set(visit: &Visit) -> Result<Reply, Problem> {
    let field = |name, label| Field::new(visit, name, label);
    let fields = html! {
        div.row {
            (field("for-user", "User").hint("* is the default for each user.").text())
            (field("for-client-id", "Client id").hint("* is the default for each client id.").text())
            (field("for-ip", "Address").hint("Only for new connections.").text())
        }
        div.row {
            (field("quota", "Quota").select(QuotaKey::ALL.map(|key| (key.name(), meaning(key)))))
            (field("value", "Value").example("10MiB").required().text())
        }
    };
    let plan = plan_setting(visit).await;
    form(visit, "Quotas", "Set a quota", fields).run(visit, plan, |change| change.make(visit)).await
}

async fn plan_setting(visit: &Visit) -> Result<Plan<Change>, Problem> {
    let change = Change::named(visit)?;
    let value = visit.parsed("value", |text| quotas::value(change.key, text))?;
    let (value, name) = (value.ok_or_else(|| Problem::input("Give the quota a value."))?, change.key.name());
    let remark = match change.entity.name_of(USER).flatten() {
        Some(user) => KnownNames::ask(visit).await.remark_on_user(user),
        None => html! {},
    };
    let effect = format!(
        "Limits {} to {} of {name}, unless a more specific quota applies. {}.",
        in_words(&change.entity),
        readable(name, value),
        meaning(change.key)
    );
    let preview = html! {
        p { (text::sentence(&effect)) }
        @if let Some(warning) = quotas::pattern_warning(&change.entity) { (parts::notice(Tone::Warning, &warning, "")) }
        (remark)
    };
    let command =
        Command::new("quota set").word(format_args!("{name}={}", visit.field("value").unwrap_or_default().trim()));
    Ok(Change { value: Some(value), ..change }.plan(command).preview(preview))
}

pub(crate) async fn delete(visit: &Visit) -> Result<Reply, Problem> {
    let change = Change::named(visit)?;
    let (owner, name) = (in_words(&change.entity), change.key.name());
    let value = visit.admin().describe_quotas().await?.get(&change.entity).and_then(|it| it.get(name).copied());
    let value = value.ok_or_else(|| Problem::not_found(format_args!("There is no {name} for {owner}.")))?;
    let loss = format!(
        "Remove {name} of {owner}, which is {}. A less specific quota then applies, if there is one.",
        readable(name, value)
    );
    let fields = html! { @for name in OWNER_FIELDS { (Field::hidden(visit, name)) } (Field::hidden(visit, "quota")) };
    let plan = change.plan(Command::new("quota delete").word(name)).destroys(loss);
    form(visit, "Quotas", "Remove the quota", fields).run(visit, Ok(plan), |change| change.make(visit)).await
}
