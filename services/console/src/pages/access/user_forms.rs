//! Creates users, changes their passwords and deletes them. A password is in no page, plan or command.

use std::collections::BTreeMap;

use maud::{Html, html};
use weir_admin::access::users::{delete_access_key, user_name, user_text};
use weir_protocol::sasl::{ScramMechanism, Secret};

use super::form;
use super::users::{Account, accounts, problem_with_keys};
use crate::link::Link;
use crate::problem::Problem;
use crate::ui::{Command, Field, Plan, Reply, figures, text};
use crate::visit::Visit;

pub(crate) async fn create(visit: &Visit) -> Result<Reply, Problem> {
    let name = Field::new(visit, "name", "Name").example("alice").hint("ACLs give the new user its rights.");
    let fields = html! { (name.required().text()) (password_fields(visit)) };
    let both = ScramMechanism::ALL.map(|mechanism| (mechanism, ScramMechanism::MIN_ITERATIONS));
    let action = |name: String| async move { set_password(visit, &name, both.into()).await };
    form(visit, "Users", "Create a user", fields).run(visit, plan_creation(visit).await, action).await
}

async fn plan_creation(visit: &Visit) -> Result<Plan<String>, Problem> {
    let name = visit.parsed("name", user_name)?.ok_or_else(|| Problem::input("Give the user a name."))?;
    if visit.admin().scram_users().await?.contains_key(&name) {
        return Err(Problem::input(format_args!("The user {name} exists already. Change its password instead.")));
    }
    Ok(Plan::new(name.clone(), command("user create", &name).flag("ask")))
}

pub(crate) async fn password(visit: &Visit) -> Result<Reply, Problem> {
    let name = visit.name("user");
    let mechanisms = visit.admin().scram_users().await?.remove(name);
    let mechanisms = mechanisms.ok_or_else(|| Problem::not_found(format_args!("No user {name} has a password.")))?;
    let plan = Plan::new(mechanisms, command("user password", name).flag("ask")).destroys(format!(
        "The old password of {name} stops working, and its connections and its sessions in the console end."
    ));
    let form = form(visit, "Users", "Change the password", password_fields(visit));
    form.run(visit, Ok(plan), |mechanisms| set_password(visit, name, mechanisms)).await
}

pub(crate) async fn delete(visit: &Visit) -> Result<Reply, Problem> {
    let name = visit.name("user");
    let account = accounts(visit).await?.remove(name);
    let account = account.ok_or_else(|| Problem::not_found(format_args!("There is no user {name}.")))?;
    let own = if name == visit.caller.name() { " This is your own user: you cannot sign in again." } else { "" };
    let password = if account.mechanisms.is_empty() { "" } else { "its password and " };
    let loss = format!("Delete {name}, with {password}{}.{own}", figures::counted(account.keys.len(), "access key"));
    let fields = html! {
        p {
            "The " a href=(visit.link("acls").with("principal", format_args!("User:{name}"))) { "ACLs" } " and quotas of "
            (text::name(name)) " stay, for a new user of that name."
        }
    };
    let action = |account: Account| async move {
        for key in &account.keys {
            delete_access_key(visit.client(), &key.id).await.map_err(problem_with_keys)?;
        }
        for mechanism in account.mechanisms.into_keys() {
            visit.admin().delete_password(name, mechanism).await?;
        }
        Ok(visit.link("users"))
    };
    let plan = Plan::new(account, command("user delete", name)).destroys(loss);
    form(visit, "Users", "Delete the user", fields).run(visit, Ok(plan), action).await
}

/// The commands drop one `User:` before a name, so a name that begins so needs another.
fn command(words: &'static str, name: &str) -> Command {
    Command::new(words).word(user_text(name))
}

fn password_fields(visit: &Visit) -> Html {
    html! {
        div.row {
            (Field::new(visit, "password", "New password").required().password())
            (Field::new(visit, "again", "The same again").required().password())
        }
    }
}

/// The password is checked here and not in the plan: the browser sends it only with the button.
async fn set_password(visit: &Visit, name: &str, mechanisms: BTreeMap<ScramMechanism, i32>) -> Result<Link, Problem> {
    let password = visit.field("password").ok_or_else(|| Problem::input("Type a password, twice."))?;
    if visit.field("again") != Some(password) {
        return Err(Problem::input("The two passwords differ. Type them again."));
    }
    for (mechanism, iterations) in mechanisms {
        visit.admin().set_password(name, mechanism, &Secret::new(password), iterations).await?;
    }
    Ok(visit.link("users").with("q", name))
}
