//! The options of a delivery as text: their check against the table, their change, and the form in which they are shown.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};
use weir_admin::text::nearest::{did_you_mean, nearest};
use weir_admin::text::quantity;
use weir_protocol::ordered::Ordered;

use super::records::HASH_KEY;
use super::{Address, Flag, Kind, Takes, flag, flags, pattern};

/// Most bytes in the values of one option.
pub const MAX_VALUE_BYTES: usize = 64 * 1024;
/// Most bytes in all options, so that a definition fits into one record.
const MAX_BYTES: usize = 128 * 1024;
/// Most values of one option.
const MAX_VALUES: usize = 256;
const HIDDEN: &str = "(hidden)";
const MASKS: [&str; 2] = ["omit", "hash"];

/// The values of the options that were given, by their names without dashes in front.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Options(pub BTreeMap<String, Vec<String>>);

impl Options {
    /// Returns whether the option is given.
    pub fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// Returns the option's first value.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.first().map(String::as_str)
    }

    /// Returns the kind of the one target that is chosen.
    pub fn kind(&self) -> Result<Kind, String> {
        let mut chosen = Kind::ALL.iter().filter(|kind| self.has(kind.name()));
        match (chosen.next(), chosen.next()) {
            (Some(kind), None) => Ok(*kind),
            (Some(one), Some(other)) => Err(format!(
                "a delivery has one target: create one with --{} and another with --{}",
                one.name(),
                other.name()
            )),
            (None, _) => Err(
                "name a target: --table, --files, --to-topic TOPIC, --http URL, --lambda FUNCTION or --opensearch URL"
                    .to_owned(),
            ),
        }
    }

    /// Returns whether an option without a value is given, other than the target's own.
    pub fn is_switched_on(&self, name: &str) -> bool {
        self.0.get(name).is_some_and(Vec::is_empty) && self.kind().map(Kind::name) != Ok(name)
    }

    /// Returns whether the target is a mirror.
    pub fn is_mirror(&self) -> bool {
        self.has("upsert")
    }

    /// Returns whether there are hashes, and no key for them.
    pub(crate) fn lacks_hash_key(&self) -> bool {
        self.has("hash") && !self.has(HASH_KEY)
    }

    /// Returns whether an option, or its default, can have an effect on the chosen target.
    pub fn admits(&self, flag: &Flag) -> bool {
        let is_excluded = self.is_mirror() && matches!(flag.name, "partition-by" | "keep-rows");
        !is_excluded && self.kind().is_ok_and(|kind| flag.kinds.contains(&kind))
    }

    /// Returns the options without their secrets: fit to be shown, and to be stored in the clear.
    pub fn shown(&self) -> Self {
        let show = |name: &str, value: &String| match flag(name).map(|flag| flag.takes) {
            Some(Takes::Secret) | None => HIDDEN.to_owned(),
            Some(Takes::Address) => Address::parse(value).map_or_else(|_| HIDDEN.to_owned(), |url| url.to_string()),
            Some(_) => value.clone(),
        };
        let shown = self.0.iter().map(|(name, all)| (name.clone(), all.iter().map(|one| show(name, one)).collect()));
        Self(shown.into_map())
    }

    /// Returns the options that [`Self::shown`] changes. Laid over its result, they restore the whole.
    pub fn secrets(&self) -> Self {
        let (shown, mut secrets) = (self.shown(), self.clone());
        secrets.0.retain(|name, values| shown.0.get(name) != Some(values));
        secrets
    }

    /// Returns the options after `alter`. The caller still has to parse them.
    pub fn altered(&self, set: &Self, unset: &[String]) -> Result<Self, String> {
        let kind = self.kind()?;
        let mut altered = self.clone();
        for name in unset {
            fitting(name, kind)?;
            if set.has(name) {
                return Err(format!("--{name} is both given and unset: leave one out"));
            }
            altered.0.remove(name);
        }
        altered.0.extend(set.0.clone());
        if altered.kind() != Ok(kind) {
            return Err(format!("the target stays --{}: create another delivery for another target", kind.name()));
        }
        // A credential that followed a new address could be collected by any user who may alter.
        let is_credential = |flag: &&Flag| flag.takes == Takes::Secret && flag.name != HASH_KEY;
        let kept = flags().filter(is_credential).find(|flag| altered.has(flag.name) && !set.has(flag.name));
        for changed in flags().filter(|flag| self.effective(flag) != altered.effective(flag)) {
            let name = changed.name;
            if changed.fixed_for.contains(&kind) {
                return Err(format!(
                    "--{name} cannot be altered, for delivered records depend on it: create another delivery"
                ));
            }
            if let Some(Flag { name: secret, .. }) = kept.filter(|_| changed.is_steering) {
                return Err(format!(
                    "a secret does not follow a change of --{name}: give --{secret} again, or --unset {secret}"
                ));
            }
        }
        self.check_masks(&altered)?;
        pattern::check_change(self, &altered)?;
        Ok(altered)
    }

    /// Returns a sentence about the rows that are lost if these options set or lower the `--keep-rows` of `before`.
    pub fn row_loss(&self, before: &Self) -> Option<String> {
        let keep = |options: &Self| quantity::duration(options.get("keep-rows")?).ok();
        let age = keep(self).filter(|new| keep(before).is_none_or(|old| *new < old)).map(quantity::rough_duration)?;
        Some(format!("All rows with a _timestamp more than {age} ago leave the table for good, now and from now on."))
    }

    /// Removes these paths from the lists of masks that `set` replaces.
    pub(crate) fn drop_masks(&mut self, paths: &BTreeSet<String>, set: &Self) {
        let replaced = self.0.iter_mut().filter(|(name, _)| MASKS.contains(&name.as_str()) && set.has(name));
        replaced.for_each(|(_, masks)| masks.retain(|path| !paths.contains(path)));
    }

    /// A list replaces the stored one, so a user who means to add a mask would uncover the other fields.
    fn check_masks(&self, altered: &Self) -> Result<(), String> {
        let is_uncovered = |field: &&String| !MASKS.iter().any(|name| altered.all(name).contains(field));
        for name in MASKS {
            let has_new_field = altered.all(name).iter().any(|field| !self.all(name).contains(field));
            if has_new_field && let Some(field) = self.all(name).iter().find(is_uncovered) {
                return Err(format!(
                    "--{name} replaces the whole list, and would unmask {field:?}: name the present fields too; a \
                     later change that adds none may drop them"
                ));
            }
        }
        Ok(())
    }

    /// Returns each mask's option and path, in the order of the paths' indexes.
    pub(crate) fn masks(&self) -> impl Iterator<Item = (&'static str, &str)> {
        MASKS.into_iter().flat_map(|name| self.all(name).iter().map(move |path| (name, path.as_str())))
    }

    pub(crate) fn all(&self, name: &str) -> &[String] {
        self.0.get(name).map(Vec::as_slice).unwrap_or_default()
    }

    /// Checks that each option exists, fits the target, and has as many values as it takes.
    pub(super) fn check(&self, kind: Kind) -> Result<(), String> {
        let mut total_bytes = 0;
        for (name, values) in &self.0 {
            match (fitting(name, kind)?.takes, values.len()) {
                (Takes::Nothing, 0) | (Takes::Many(_), 1..=MAX_VALUES) => {}
                (Takes::Nothing, _) => return Err(format!("--{name} takes no value")),
                (Takes::Many(_), _) => return Err(format!("--{name} takes 1 to {MAX_VALUES} values")),
                (_, 1) => {}
                _ => return Err(format!("--{name} takes one value")),
            }
            if values.iter().any(String::is_empty) {
                return Err(format!("--{name} is empty: give a value, or leave it out"));
            }
            let size_bytes: usize = values.iter().map(String::len).sum();
            total_bytes += size_bytes;
            if size_bytes > MAX_VALUE_BYTES || total_bytes > MAX_BYTES {
                return Err(format!(
                    "--{name} is too long: an option holds {MAX_VALUE_BYTES} bytes, and all hold {MAX_BYTES}"
                ));
            }
        }
        Ok(())
    }

    fn effective(&self, flag: &Flag) -> Option<Vec<&str>> {
        match self.0.get(flag.name) {
            Some(values) => Some(values.iter().map(String::as_str).collect()),
            None => flag.default.map(|default| vec![default]),
        }
    }
}

impl fmt::Debug for Options {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.shown().0.fmt(formatter)
    }
}

/// Returns the row of an option that fits `kind`.
fn fitting(name: &str, kind: Kind) -> Result<&'static Flag, String> {
    let Some(flag) = flag(name) else {
        let name = format!("{name:.64}");
        let near = did_you_mean(&nearest(&name, flags().map(|flag| flag.name)));
        return Err(format!("a delivery has no option {name:?}{near}"));
    };
    if !flag.kinds.contains(&kind) {
        let fits: Vec<_> = flag.kinds.iter().map(|kind| kind.name()).collect();
        return Err(format!("--{name} is for --{}, not for --{}: leave it out", fits.join(" or --"), kind.name()));
    }
    Ok(flag)
}
