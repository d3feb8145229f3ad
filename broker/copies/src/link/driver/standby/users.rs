//! Copies the SCRAM credentials of the source's users. No remark, error or log line has more of them than a user's name.
//!
//! The source decides whether this connection gets them (`node/api/security/scram_credentials.rs`), and the controller which
//! users here follow it (`controller/decide/links/users.rs`).

use std::collections::BTreeSet;
use std::sync::Arc;

use weir_client::{Admin, ClientError};
use weir_controller::decide::{LinkChange, right_id};
use weir_controller::record::{Origins, UserScramCredentialRecord};
use weir_private::accounts::{AccountsRequest, AccountsResponse};
use weir_private::numbers::CREDENTIALS_TAG;
use weir_protocol::link::Extra;
use weir_protocol::messages::DescribeUserScramCredentialsRequest;
use weir_protocol::ordered::Ordered;
use weir_protocol::sasl::ScramMechanism;

use super::{EARLIER_LINK, Linked, Outcome};
use crate::link::driver::describe::quoted;
use crate::link::driver::origins;
use crate::link::of_controller;
use crate::link::source::explain;

pub(super) async fn copy(linked: Linked<'_>, is_preview: bool) -> Outcome {
    let Linked { links, name, link, source, .. } = linked;
    if !link.settings.copies(Extra::Users) {
        return Outcome::default();
    }
    // Without their ACLs, the source's users could have other rights here.
    let Some(authoriser) = &links.parts.node.security.authoriser else {
        return leave_all(linked, "this cluster has no authorizer, and would allow its users everything").await;
    };
    if !link.copies_access() {
        return leave_all(linked, "users have been this cluster's own since a promotion").await;
    }
    if !link.settings.copies(Extra::Acls) {
        return leave_all(linked, "the link copies no ACLs, and so no passwords").await;
    }
    if !link.knows_standby_kinds {
        return leave_all(linked, &format!("{EARLIER_LINK}; {}", linked.opting_in())).await;
    }
    let (mut credentials, told) = match read(linked).await {
        Ok(exported) => exported,
        Err(reason) => return leave_all(linked, &reason).await,
    };
    let names: BTreeSet<Arc<str>> = credentials.iter().map(|it| it.name.clone()).into_set();
    let is_super_user = |name: &&Arc<str>| authoriser.has_super_user(name);
    let spared: BTreeSet<_> = names.iter().chain(link.users.keys()).filter(is_super_user).cloned().into_set();
    credentials.retain(|it| !spared.contains(&it.name));
    let mut outcome = Outcome::default();
    for user in names.intersection(&spared).filter(|user| !exists_here(linked, user)) {
        leave(&mut outcome, user, "it is a super user here, whose password no source may choose");
    }
    let image = links.image();
    let offered = origins::offered(linked, &image, Extra::Users, &told);
    let detoured = offered.detoured();
    let returning = names.iter().filter(|user| detoured.contains(&right_id(user))).cloned().into_set();
    let refused = if is_preview {
        weir_controller::decide::users_with_own_password(&image, link, &credentials, &returning)
    } else {
        let to_store = offered.origins_to_store(names.difference(&spared).map(right_id));
        let change = LinkChange::Users { credentials, spared: spared.clone(), returning };
        let changed = async {
            origins::store(linked, Extra::Users, to_store).await?;
            links.change(name, change).await
        };
        match changed.await {
            Ok(refused) => refused,
            Err(error) => {
                return leave_all(linked, &format!("this cluster has not stored the passwords: {error}")).await;
            }
        }
    };
    let is_copied = |user: &&Arc<str>| refused.iter().all(|(name, _)| **name != ***user);
    outcome.copied = names.difference(&spared).filter(is_copied).map(|user| user.to_string()).collect();
    for (user, error) in refused {
        if !exists_here(linked, &user) {
            leave(&mut outcome, &user, &of_controller(error).message);
            continue;
        }
        let next =
            format!("none, unless it should follow the source: then run `weir user delete {}` here", quoted(&user));
        outcome.leave(format!("user {user}"), of_controller(error).message, next);
    }
    if let Ok(AccountsResponse::AccessKeys(keys)) = source.client.ask_accounts(&AccountsRequest::ListAccessKeys).await {
        let image = links.image();
        let mut users = keys.into_iter().map(|key| key.user).into_set();
        for key in image.accounts().access_keys() {
            users.remove(&*key.user);
        }
        for user in users {
            let next = format!("`weir user key create {}` issues one here", quoted(&user));
            outcome.leave(format!("the access keys of {user}"), "their secrets never leave the source", next);
        }
    }
    outcome
}

/// The credentials and the origins of their users, or the reason why it keeps them.
async fn read(linked: Linked<'_>) -> Result<(Vec<UserScramCredentialRecord>, Origins), String> {
    let request = DescribeUserScramCredentialsRequest::default().with_users(Some(Vec::new()));
    let request = request.with_unknown_tagged_fields(origins::asking());
    let request = request.with_unknown_tagged_field(CREDENTIALS_TAG, Default::default());
    let unread = |error: ClientError| format!("the source does not report passwords: {}", explain(&error));
    let response = linked.source.client.ask_any(&request).await.map_err(unread)?;
    let json = response.unknown_tagged_fields.get(&CREDENTIALS_TAG);
    let json = json.ok_or("the source exports no passwords: only a recent release of Weir does")?;
    // The parser's error could quote a key.
    let answer: Result<_, String> =
        serde_json::from_slice(json).map_err(|_| "the source exports passwords in the format of a later release")?;
    let credentials = answer.map_err(|reason| format!("the source exports no passwords, because {reason}"))?;
    Ok((credentials, origins::told_in(&response.unknown_tagged_fields).unwrap_or_default()))
}

/// Names the source's users that do not exist here. Those that were copied earlier stay as they are.
async fn leave_all(linked: Linked<'_>, reason: &str) -> Outcome {
    let mut outcome = Outcome::default();
    match Admin::new(linked.source.client.clone()).scram_users().await {
        Ok(users) => {
            users.keys().filter(|user| !exists_here(linked, user)).for_each(|user| leave(&mut outcome, user, reason));
        }
        Err(error) if error.is_unsupported() => {}
        Err(error) => outcome.leave(
            "users",
            format!("the source does not report them: {}", explain(&error)),
            "allow the link's login Describe on the cluster there, or use `weir user create`",
        ),
    }
    if linked.link.copies_access() && !linked.link.users.is_empty() {
        let next = "remove that cause, or `weir link alter --without users` leaves them to this cluster";
        outcome.leave("changes and deletions of the copied users", reason, next);
    }
    outcome
}

fn leave(outcome: &mut Outcome, user: &str, reason: &str) {
    outcome.leave(format!("user {user}"), reason, format!("`weir user create {}`", quoted(user)));
}

fn exists_here(linked: Linked<'_>, user: &str) -> bool {
    let image = linked.links.image();
    ScramMechanism::ALL.iter().any(|mechanism| image.accounts().credential(user, *mechanism).is_some())
}
