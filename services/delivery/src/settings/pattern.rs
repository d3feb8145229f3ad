//! The options of a pattern of topics, and those of the child deliveries that follow from them.

use std::borrow::Cow;

use super::records::MAX_TOPIC_BYTES;
use super::{Flag, Kind, Options, Section, Takes};

const PATTERN: &str = "topic-pattern";
const EXCLUDE: &str = "exclude-topic";
/// Stands for each topic in `--table-name`.
const PLACEHOLDER: &str = "{topic}";
/// The topic in the name of the table with which a pattern's target is checked. That table is never created.
const TRIAL_TOPIC: &str = "trial_of_a_topic_pattern";
const KINDS: &[Kind] = &[Kind::Table, Kind::Files];

pub(super) const SECTION: Section = Section {
    heading: "Several topics",
    flags: &[
        Flag::new(
            PATTERN,
            Takes::Many("GLOB"),
            KINDS,
            "Deliver each present and future topic that matches, such as 'shop.*'; may be repeated",
        ),
        Flag::new(EXCLUDE, Takes::Many("GLOB"), KINDS, "Leave out the topics that match; may be repeated"),
    ],
};

impl Flag {
    /// Whether it selects the topics of a pattern.
    pub fn selects_topics(&self) -> bool {
        matches!(self.name, PATTERN | EXCLUDE)
    }
}

impl Options {
    /// Whether they describe a pattern of topics.
    pub fn is_pattern(&self) -> bool {
        self.has(PATTERN)
    }

    pub(crate) fn globs(&self) -> &[String] {
        self.all(PATTERN)
    }

    pub(crate) fn matches_topic(&self, topic: &str) -> bool {
        let has_match = |name| self.all(name).iter().any(|glob| is_match(glob, topic));
        has_match(PATTERN) && !has_match(EXCLUDE)
    }

    /// The options with which a pattern's child for `topic` is created.
    pub(crate) fn of_child(&self, topic: &str) -> Self {
        let mut child = self.clone();
        child.0.retain(|name, _| name != PATTERN && name != EXCLUDE);
        if self.has(Kind::Table.name()) {
            let template = self.get("table-name").unwrap_or(PLACEHOLDER);
            let name = template.replace(PLACEHOLDER, &topic.replace(['.', '-'], "_"));
            child.0.insert("table-name".to_owned(), vec![name]);
        }
        if let Some(to) = self.get("to") {
            child.0.insert("to".to_owned(), vec![format!("{}/{topic}", to.trim_end_matches('/'))]);
        }
        child
    }

    /// The options of this pattern's `child` that hold data back, and that differ from the pattern's.
    pub(crate) fn own_restrictions(&self, child: &Self) -> Vec<&'static str> {
        let is_own = |name: &&str| child.has(name) && child.all(name) != self.all(name);
        ["omit", "hash", "hash-key-file", "filter", "keep-rows"].into_iter().filter(is_own).collect()
    }

    /// The exclusions that `old` lacks, and that leave out none of `topics`.
    pub(crate) fn idle_exclusions(&self, old: Option<&Self>, topics: &[String]) -> Vec<&String> {
        let is_selected = |topic: &&String| self.globs().iter().any(|glob| is_match(glob, topic));
        let new = self.all(EXCLUDE).iter().filter(|glob| old.is_none_or(|old| !old.all(EXCLUDE).contains(glob)));
        new.filter(|glob| !topics.iter().filter(is_selected).any(|topic| is_match(glob, topic))).collect()
    }

    /// The part of an `alter` of this pattern that applies to a child. The child keeps the masks that a user has added to it,
    /// and the key of their hashes.
    pub(crate) fn change_of_child(&self, child: &Self, set: &Self, unset: &[String]) -> (Self, Vec<String>) {
        let is_shared = |name: &str| !matches!(name, PATTERN | EXCLUDE | "table-name" | "to");
        let mut set = set.clone();
        let mut unset = unset.to_vec();
        set.0.retain(|name, _| is_shared(name));
        unset.retain(|name| is_shared(name));
        let mut keeps_own_hash = false;
        for (option, path) in child.masks().filter(|own| !self.masks().any(|shared| shared == *own)) {
            keeps_own_hash |= option == "hash";
            if set.has(option) || unset.iter().any(|name| name == option) {
                unset.retain(|name| name != option);
                let paths = set.0.entry(option.to_owned()).or_default();
                if !paths.iter().any(|known| known == path) {
                    paths.push(path.to_owned());
                }
            }
        }
        unset.retain(|name| name != "hash-key-file" || !keeps_own_hash);
        (set, unset)
    }
}

/// Checks the options of a pattern, and returns those of a trial child. Other options are returned as they are.
pub(super) fn for_parsing(options: &Options) -> Result<Cow<'_, Options>, String> {
    if !options.is_pattern() {
        if options.has(EXCLUDE) {
            return Err(format!("--{EXCLUDE} needs --{PATTERN}"));
        }
        return Ok(Cow::Borrowed(options));
    }
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "._-*".contains(letter);
    let is_glob =
        |text: &String| text.len() <= MAX_TOPIC_BYTES && text.chars().all(is_allowed) && !text.starts_with(".*");
    for name in [PATTERN, EXCLUDE] {
        if !options.all(name).iter().all(is_glob) {
            return Err(format!(
                "--{name} is no regular expression or list: write a topic's name with * for any text, such as 'shop.*', \
                 and repeat the option for another"
            ));
        }
    }
    let conflicts = [("from", "is read from its beginning"), ("dead-letters", "has its own dead-letter topic")];
    if let Some((name, reason)) = conflicts.iter().find(|(name, _)| options.has(name)) {
        return Err(format!("each topic of a pattern {reason}: leave out --{name}"));
    }
    if options.get("table-name").is_some_and(|name| !name.contains(PLACEHOLDER)) {
        return Err(format!("each topic of a pattern has its own table: put {PLACEHOLDER} into --table-name"));
    }
    let mut trial = options.of_child(TRIAL_TOPIC);
    trial.0.extend(options.0.get("to").map(|to| ("to".to_owned(), to.clone())));
    Ok(Cow::Owned(trial))
}

/// A list replaces the stored one, so a user who means to add a glob would drop the others.
pub(super) fn check_change(old: &Options, new: &Options) -> Result<(), String> {
    if old.is_pattern() != new.is_pattern() {
        return Err(format!("--{PATTERN} cannot be added or removed: create another delivery"));
    }
    for name in [PATTERN, EXCLUDE] {
        let has_new_glob = new.all(name).iter().any(|glob| !old.all(name).contains(glob));
        if has_new_glob && let Some(glob) = old.all(name).iter().find(|glob| !new.all(name).contains(glob)) {
            return Err(format!(
                "--{name} replaces the whole list, and would drop {glob:?}: name the present globs too; a later change \
                 that adds none may drop them"
            ));
        }
    }
    Ok(())
}

fn is_match(glob: &str, topic: &str) -> bool {
    let Some((first, rest)) = glob.split_once('*') else { return glob == topic };
    let (middle, last) = rest.rsplit_once('*').unwrap_or(("", rest));
    let Some(inside) = topic.strip_prefix(first).and_then(|rest| rest.strip_suffix(last)) else { return false };
    middle.split('*').try_fold(inside, |rest, piece| Some(rest.split_once(piece)?.1)).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::Settings;
    use crate::settings::tests::options;

    #[test]
    fn a_glob_covers_the_whole_name_and_its_dots_are_dots() {
        for (glob, topic) in [("a", "a"), ("*", "a"), ("a.*", "a.b.c"), ("a*b*c", "abc"), ("*.b.*.d", "a.b.c.d")] {
            assert!(is_match(glob, topic), "{glob} {topic}");
        }
        for (glob, topic) in [("a", "ab"), ("a.*", "axb"), ("a.*", "xa.b"), ("a*a", "a"), ("*b*a*", "ab"), ("A*", "a")]
        {
            assert!(!is_match(glob, topic), "{glob} {topic}");
        }
        let pattern = options("topic-pattern=a* topic-pattern=b exclude-topic=*x");
        assert_eq!(["ab", "b", "ax", "c"].map(|topic| pattern.matches_topic(topic)), [true, true, false, false]);
    }

    #[test]
    fn each_child_has_its_own_table_and_folder() {
        for (pattern, child) in [
            ("table exclude-topic=x omit=a", "table omit=a table-name=a_b_c"),
            ("table table-name=n.all_{topic} to=s3://b/", "table table-name=n.all_a_b_c to=s3://b/a.b-c"),
            ("files to=/lake", "files to=/lake/a.b-c"),
        ] {
            assert_eq!(options(&format!("topic-pattern=* {pattern}")).of_child("a.b-c"), options(child));
        }
    }

    #[test]
    fn options_that_fit_only_one_topic_are_rejected() {
        for (line, words) in [
            ("table exclude-topic=a", "needs --topic-pattern"),
            (r"table topic-pattern=a\..*", "no regular expression"),
            ("table topic-pattern=* exclude-topic=.*a.*", "no regular expression"),
            ("table topic-pattern=* exclude-topic=a,b", "repeat the option"),
            ("table topic-pattern=* from=end", "leave out --from"),
            ("files topic-pattern=* dead-letters=a", "leave out --dead-letters"),
            ("table topic-pattern=* table-name=a", "put {topic}"),
            ("table topic-pattern=* table-name={topic}/a", "--table-name: write"),
            ("to-topic=a topic-pattern=*", "is for --table or --files"),
        ] {
            let error = Settings::parse("d", "t", &options(line)).err().unwrap_or_default();
            assert!(error.contains(words), "{line}: {error}");
        }
    }

    #[test]
    fn a_further_glob_drops_no_other() {
        let old = options("table topic-pattern=a* exclude-topic=ab");
        let is_accepted = |change| old.altered(&options(change), &[]).is_ok();
        assert_eq!(["exclude-topic=ac", "exclude-topic=ab exclude-topic=ac"].map(is_accepted), [false, true]);
        assert!(old.altered(&options(""), &[PATTERN.to_owned(), EXCLUDE.to_owned()]).is_err());
        assert!(options("table").altered(&options("topic-pattern=a"), &[]).is_err());
    }

    #[test]
    fn a_hash_of_the_child_alone_keeps_its_key() {
        let pattern = options("files topic-pattern=* hash=a hash-key-file=k");
        let unset = ["hash", "hash-key-file"].map(str::to_owned);
        let change = |child| pattern.change_of_child(&options(child), &options(""), &unset);
        assert_eq!(change("files hash=a hash=own hash-key-file=k"), (options("hash=own"), Vec::new()));
        assert_eq!(change("files hash=a hash-key-file=k"), (options(""), unset.to_vec()));
    }

    #[test]
    fn a_change_of_the_pattern_removes_no_mask_of_the_child_alone() {
        let pattern = options("table topic-pattern=* omit=a");
        let child = options("table omit=a omit=own");
        let change = |set, unset: &[String]| pattern.change_of_child(&child, &options(set), unset);
        assert_eq!(change("omit=a omit=b exclude-topic=x", &[]), (options("omit=a omit=b omit=own"), Vec::new()));
        assert_eq!(change("", &["omit".to_owned()]), (options("omit=own"), Vec::new()));
        assert_eq!(change("interval=1s", &[]), (options("interval=1s"), Vec::new()));
    }
}
