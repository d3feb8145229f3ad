//! Reads single options, with the defaults of the table. Each error names its option.

use std::ops::RangeInclusive;
use std::time::Duration;

use weir_admin::text::quantity::{self, rough_duration};

use super::{Options, Secret, Takes, flag};

/// Options that have passed [`Options::check`].
pub(super) struct Values<'a>(pub(super) &'a Options);

impl Values<'_> {
    pub(super) fn text(&self, name: &str) -> Option<&str> {
        let flag = flag(name).expect("the table has every option that is read");
        self.0.get(name).or(flag.default)
    }

    pub(super) fn string(&self, name: &str) -> Option<String> {
        self.text(name).map(str::to_owned)
    }

    pub(super) fn all(&self, name: &str) -> &[String] {
        self.0.0.get(name).map_or(&[], Vec::as_slice)
    }

    pub(super) fn optional<T>(
        &self,
        name: &str,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Result<Option<T>, String> {
        self.text(name).map(parse).transpose().map_err(|cause| format!("--{name}: {cause}"))
    }

    pub(super) fn get<T>(&self, name: &str, parse: impl Fn(&str) -> Result<T, String>) -> Result<T, String> {
        self.optional(name, parse)?.ok_or_else(|| format!("--{name} is missing"))
    }

    /// Returns the one of `meanings` that stands where the given word stands in the option's row.
    pub(super) fn choice<T: Copy>(&self, name: &str, meanings: &[T]) -> Result<T, String> {
        let Some(Takes::Choice(words)) = flag(name).map(|flag| flag.takes) else { unreachable!("{name} has words") };
        assert_eq!(words.len(), meanings.len());
        self.get(name, |text| {
            let index = words.iter().position(|word| *word == text);
            index.map(|index| meanings[index]).ok_or_else(|| format!("say {}", words.join(" or ")))
        })
    }

    pub(super) fn secret(&self, name: &str) -> Result<Option<Secret>, String> {
        self.optional(name, Secret::parse)
    }

    /// Refuses each of `names` unless `needed` is given too.
    pub(super) fn need(&self, names: &[&str], needed: &str) -> Result<(), String> {
        match names.iter().find(|name| self.0.has(name)) {
            Some(name) if !self.0.has(needed) => Err(format!("--{name} needs --{needed}")),
            _ => Ok(()),
        }
    }

    pub(super) fn at_most_one(&self, names: &[&str]) -> Result<(), String> {
        let mut given = names.iter().filter(|name| self.0.has(name));
        match (given.next(), given.next()) {
            (Some(one), Some(other)) => Err(format!("--{one} and --{other} do not go together: leave one out")),
            _ => Ok(()),
        }
    }
}

pub(super) const DAY_SECONDS: u64 = 86_400;

/// Returns a parser of durations within `range`.
pub(super) fn seconds(range: RangeInclusive<u64>) -> impl Fn(&str) -> Result<Duration, String> {
    let (least, most) = (Duration::from_secs(*range.start()), Duration::from_secs(*range.end()));
    move |text| {
        let within = Some(quantity::duration(text)?).filter(|duration| (least..=most).contains(duration));
        within.ok_or_else(|| format!("give a duration from {} to {}", rough_duration(least), rough_duration(most)))
    }
}

/// Returns a parser of numbers from 1 to `most`.
pub(super) fn count(most: u32) -> impl Fn(&str) -> Result<u32, String> {
    move |text| {
        let within = text.parse().ok().filter(|number| (1..=most).contains(number));
        within.ok_or_else(|| format!("give a number from 1 to {most}"))
    }
}

/// Returns a parser of names that need no escape in a path, a host name or a header.
pub(super) fn word(max_bytes: usize, signs: &'static str) -> impl Fn(&str) -> Result<String, String> {
    move |text| {
        let is_plain = text.chars().all(|letter| letter.is_ascii_alphanumeric() || signs.contains(letter));
        if !is_plain || !(1..=max_bytes).contains(&text.len()) {
            return Err(format!("write 1 to {max_bytes} letters, digits and signs of \"{signs}\""));
        }
        if text.starts_with(['.', '-']) {
            return Err("begin with a letter or a digit".to_owned());
        }
        Ok(text.to_owned())
    }
}
