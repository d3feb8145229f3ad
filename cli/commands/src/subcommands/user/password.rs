//! `weir user create` and `weir user password`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Args;
use serde_json::json;
use weir_admin::text::shell::quoted;
use weir_client::Admin;
use weir_protocol::sasl::{ScramMechanism, Secret};

use super::{UserError, unknown, user_name, users};
use crate::error::CommandError;
use crate::input::password;
use crate::output::{self, Format};

/// A user and its new password.
#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// The user's name.
    #[arg(value_parser = user_name)]
    name: String,
    /// The file with the new password. Without it and --ask, a random password is made and printed once.
    #[arg(long, value_name = "FILE")]
    new_password_file: Option<PathBuf>,
    /// Ask for the new password on the terminal.
    #[arg(long, conflicts_with = "new_password_file")]
    ask: bool,
    /// Rounds of the hash over the password, 4096 to 16384 [default: as before, or 4096].
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(i32).range(4096..=16_384))]
    iterations: Option<i32>,
}

/// Creates a user with credentials for both mechanisms.
pub(super) async fn create(
    admin: &Admin,
    arguments: &Arguments,
    if_not_exists: bool,
    format: Format,
) -> Result<(), CommandError> {
    let name = &arguments.name;
    match (users(admin).await?.contains_key(name), if_not_exists, format) {
        (true, false, _) => return Err(UserError::Exists(name.clone()).into()),
        (true, true, Format::Json) => return output::print_json(&json!({ "name": name, "password": null })),
        (true, true, Format::Table) => {
            output::remark(&format!("user {name} exists already"));
            return Ok(());
        }
        (false, ..) => {}
    }
    let both = ScramMechanism::ALL.map(|mechanism| (mechanism, ScramMechanism::MIN_ITERATIONS));
    let next = format!("`weir acl allow {} --producer --topic NAME` lets it write", quoted(name));
    set(admin, arguments, &both.into(), &format!("created user {name}; {next}"), format).await
}

/// Replaces every credential of a user, so that the old password opens none.
pub(super) async fn change(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let (name, users) = (&arguments.name, users(admin).await?);
    let credentials = users.get(name).ok_or_else(|| unknown(name, &users))?;
    set(
        admin,
        arguments,
        credentials,
        &format!("changed the password of {name}; its clients must log in again"),
        format,
    )
    .await
}

async fn set(
    admin: &Admin,
    arguments: &Arguments,
    credentials: &BTreeMap<ScramMechanism, i32>,
    done: &str,
    format: Format,
) -> Result<(), CommandError> {
    let name = &arguments.name;
    let (password, generated) = arguments.password()?;
    let (mut outcome, mut may_be_set) = (Ok(()), false);
    for (mechanism, iterations) in credentials {
        let answer = admin.set_password(name, *mechanism, &password, arguments.iterations.unwrap_or(*iterations)).await;
        may_be_set |= answer.as_ref().map_or_else(|error| error.is_outcome_unknown(), |()| true);
        if let Err(error) = answer {
            outcome = Err(CommandError::client(format!("set the password of {name} for {}", mechanism.name()), error));
            break;
        }
    }
    // A password that may be in force is told, even if a later request failed.
    match (format, generated) {
        _ if !may_be_set => {}
        (Format::Json, generated) => output::print_json(&json!({ "name": name, "password": generated }))?,
        (Format::Table, Some(generated)) => {
            let done = if outcome.is_ok() { done } else { "the new password may already apply to some mechanisms" };
            output::remark(&format!("{done}\nthe password is shown only now:"));
            output::print(&generated)?;
        }
        (Format::Table, None) if outcome.is_ok() => output::print(done)?,
        (Format::Table, None) => {}
    }
    outcome
}

impl Arguments {
    /// The new password, and its text if it was made here.
    fn password(&self) -> Result<(Secret, Option<String>), CommandError> {
        if let Some(path) = &self.new_password_file {
            return Ok((password::read(path)?, None));
        }
        if !self.ask {
            let generated = password::generate();
            return Ok((Secret::new(&generated), Some(generated)));
        }
        let first = password::ask(&format!("new password of {}", self.name)).ok_or(UserError::NotTyped)?;
        match password::ask("the same again") {
            Some(second) if second == first => Ok((first, None)),
            _ => Err(UserError::Mistyped.into()),
        }
    }
}
