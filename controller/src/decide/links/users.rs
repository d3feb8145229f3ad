//! Copies the SCRAM credentials of a source. A user follows the source while it has the password that was last copied, or none.
//!
//! A user is copied whole or not at all, so that no user of this cluster gets a second password for another mechanism.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_protocol::crc::crc32c;
use weir_protocol::ordered::Ordered;
use weir_protocol::sasl::{ScramCredential, ScramMechanism};

use super::{Changes, put, refused};
use crate::decide::delegation_tokens::with_tokens_of_deleted_users;
use crate::decide::security_version::check_security_version;
use crate::decide::{ApiError, CredentialChange, scram_credentials};
use crate::image::MetadataImage;
use crate::record::{Link, MetadataRecord, UserScramCredentialRecord};

/// The most users of a source.
const MAX_USERS: usize = 10_000;

/// The credentials of one user.
pub(super) type Password<'a> = BTreeMap<ScramMechanism, &'a ScramCredential>;

/// The `spared` users stay as they are, and no longer follow the source.
pub(super) fn follow(
    image: &MetadataImage,
    name: &Arc<str>,
    link: &Link,
    credentials: &[UserScramCredentialRecord],
    spared: &BTreeSet<Arc<str>>,
    returning: &BTreeSet<Arc<str>>,
) -> Result<Changes, ApiError> {
    check_security_version(image)?;
    let mut wanted = by_user(credentials);
    if wanted.len() > MAX_USERS {
        return Err(refused(format!("a link copies at most {MAX_USERS} users")));
    }
    for user in link.users.keys() {
        wanted.entry(user).or_default();
    }
    let mut changes = Changes::default();
    let mut users = BTreeMap::new();
    let mut found_users = BTreeMap::new();
    for (user, wanted) in wanted.into_iter().filter(|(user, _)| !spared.contains(*user)) {
        let is_new_match = password_of(image, user) == wanted && !is_as_copied(image, link, user);
        if !wanted.is_empty() && (is_new_match || was_found(link, user, &wanted)) {
            found_users.insert(user.clone(), fingerprint(&wanted));
        }
        match check_follows(image, link, user, &wanted, returning.contains(user))
            .and_then(|()| records_of(image, user, &wanted))
        {
            Ok(records) => {
                changes.records.extend(records);
                // An original must not follow its own copy.
                let is_original = returning.contains(user) && !is_as_copied(image, link, user);
                users.extend((!wanted.is_empty() && !is_original).then(|| (user.clone(), fingerprint(&wanted))));
            }
            Err(_) if wanted.is_empty() => {}
            Err(error) => changes.refused.push((user.to_string(), error)),
        }
    }
    if link.users != users || link.found_users != found_users {
        changes.records.push(put(name, Link { users, found_users, ..link.clone() }));
    }
    Ok(changes)
}

/// The users among a source's `credentials` that `link` leaves as they are, each with the reason.
pub fn users_with_own_password(
    image: &MetadataImage,
    link: &Link,
    credentials: &[UserScramCredentialRecord],
    returning: &BTreeSet<Arc<str>>,
) -> Vec<(String, ApiError)> {
    let users = by_user(credentials).into_iter();
    users
        .filter_map(|(user, wanted)| {
            Some((user.to_string(), check_follows(image, link, user, &wanted, returning.contains(user)).err()?))
        })
        .collect()
}

fn check_follows(
    image: &MetadataImage,
    link: &Link,
    user: &str,
    wanted: &Password<'_>,
    is_returning: bool,
) -> Result<(), ApiError> {
    let here = password_of(image, user);
    if here.is_empty() && is_returning {
        return Err(refused(
            "the source has only a copy of it, from this cluster or from another link's source".to_owned(),
        ));
    }
    if here.is_empty() && was_found(link, user, wanted) {
        return Err(refused("it was deleted here, and the source may have its password from this cluster".to_owned()));
    }
    if here.is_empty() || here == *wanted || is_as_copied(image, link, user) {
        return Ok(());
    }
    Err(refused("it has a password of its own here, which stays".to_owned()))
}

fn was_found(link: &Link, user: &str, password: &Password<'_>) -> bool {
    link.found_users.get(user) == Some(&fingerprint(password))
}

/// Whether a user has the password that `link` has last copied.
pub(super) fn is_as_copied(image: &MetadataImage, link: &Link, user: &str) -> bool {
    link.users.get(user) == Some(&fingerprint(&password_of(image, user)))
}

/// The records that give a user exactly these credentials.
pub(super) fn records_of(
    image: &MetadataImage,
    user: &Arc<str>,
    wanted: &Password<'_>,
) -> Result<Vec<MetadataRecord>, ApiError> {
    let here = password_of(image, user);
    let changed = ScramMechanism::ALL.into_iter().filter(|mechanism| here.get(mechanism) != wanted.get(mechanism));
    let records = changed.map(|mechanism| {
        let credential = wanted.get(&mechanism).map(|it| ScramCredential::clone(it));
        scram_credentials::record(
            image,
            &CredentialChange { user: user.clone(), mechanism: Some(mechanism), credential },
        )
    });
    Ok(with_tokens_of_deleted_users(image, records.collect::<Result<_, _>>()?))
}

fn by_user(credentials: &[UserScramCredentialRecord]) -> BTreeMap<&Arc<str>, Password<'_>> {
    let mut users = BTreeMap::<_, Password<'_>>::new();
    for it in credentials {
        users.entry(&it.name).or_default().insert(it.mechanism, &it.credential);
    }
    users
}

fn password_of<'a>(image: &'a MetadataImage, user: &str) -> Password<'a> {
    let mechanisms = ScramMechanism::ALL.into_iter();
    mechanisms.filter_map(|mechanism| Some((mechanism, &**image.accounts().credential(user, mechanism)?))).into_map()
}

/// Tells one password from the next by its random salts, which are no secret.
fn fingerprint(password: &Password<'_>) -> u32 {
    crc32c(&Vec::from_iter(password.values().flat_map(|credential| credential.salt.iter().copied())))
}
