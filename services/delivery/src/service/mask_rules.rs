//! The masks and changes of keys that `create` and `alter` refuse or warn of. Pure.
//!
//! These checks are not part of the parsing of options, because a stored delivery must go on running.

use std::collections::BTreeSet;
use std::sync::Arc;

use weir_admin::text::nearest::{did_you_mean, nearest};
use weir_schema::{Format, Schema};
use weir_table::entry::Part;
use weir_table::mask::{Mask, Root, SchemaRule};

use crate::settings::{Target, Version};

/// The most messages of one Protobuf file that are searched for a path.
const MAX_MESSAGES: u32 = 100;
/// The most fields among which a similar one is looked for.
const MAX_FIELD_PATHS: usize = 10_000;
/// Signs that other tools put between names or paths.
const FOREIGN_SIGNS: [char; 7] = ['/', '\\', ';', '|', '>', '"', '\''];

/// The fields of the schemas that are registered for a topic.
#[derive(Default)]
pub(super) struct Declared {
    /// The indexes of the paths that they can match.
    possible: BTreeSet<usize>,
    /// The paths of the key's fields and of the value's; `None` without a schema.
    fields: [Option<BTreeSet<String>>; 2],
}

impl Declared {
    pub(super) fn add(&mut self, mask: &Mask, part: Part, schema: &Arc<Schema>) {
        let messages = if schema.format() == Format::Protobuf { MAX_MESSAGES } else { 1 };
        for rule in (0..messages).filter_map(|message| SchemaRule::new(mask, part, schema, &[message], &[])) {
            self.possible.extend(rule.possible_paths());
            let fields = self.fields[part as usize].get_or_insert_default();
            fields.extend(rule.field_paths().into_iter().take(MAX_FIELD_PATHS - fields.len()));
        }
    }

    /// Whether a schema has the field of the path with this index.
    pub(super) fn has(&self, index: usize) -> bool {
        self.possible.contains(&index)
    }

    /// Refuses a path that has matched no record of a sample, if it is spelled for another tool or no schema has it.
    pub(super) fn check(&self, index: usize, option: &str, path: &str) -> Result<(), String> {
        if self.has(index) {
            return Ok(());
        }
        if path.contains(FOREIGN_SIGNS) || path.contains(char::is_whitespace) {
            return Err(format!(
                "--{option} {path:?} is not the path of one field: join names by dots, repeat --{option} for each field, \
                 and write _ for a space or sign inside a name"
            ));
        }
        let (root, names) = Root::split(path);
        let (part, prefix) = match root {
            Root::Key => (Part::Key, "key."),
            Root::Value => (Part::Value, ""),
            Root::Headers => return Ok(()),
        };
        let (Some(fields), Some(last)) = (&self.fields[part as usize], names.last()) else { return Ok(()) };
        let mut near = nearest(&format!("{:.200}", names.join(".")), fields.iter().map(String::as_str));
        if near.is_empty() {
            near.extend(fields.iter().filter(|field| field.rsplit('.').next() == Some(*last)).take(3).cloned());
        }
        let near = did_you_mean(&Vec::from_iter(near.iter().map(|field| format!("{prefix}{field}"))));
        let advice = if near.is_empty() { ": correct the path, or first register a schema that has it" } else { &near };
        Err(format!("--{option} {path}: the topic's {part} schema has no such field{advice}"))
    }
}

/// Refuses a new mask that could give different records the same key.
pub(super) fn check_new(option: &str, path: &str, target: &Target) -> Result<(), String> {
    match Root::split(path) {
        (Root::Key, names)
            if option == "omit" && target.may_replace_by_key() && !matches!(names[..], [] | ["schema"]) =>
        {
            Err(format!(
                "--omit {path} could make different keys equal, and their records would replace each other: use --hash \
             {path}, or --omit value.{path} for a field of the value"
            ))
        }
        _ => Ok(()),
    }
}

/// Refuses a change after which a key would no longer replace or delete its earlier records. Returns warnings.
pub(super) fn check_change(old: Version<'_>, new: Version<'_>, has_decoded_keys: bool) -> Result<Vec<String>, String> {
    if let Some(change) = old.key_change(new, has_decoded_keys) {
        return Err(format!(
            "{change} would change the form of keys, so each would be there twice: create another delivery, with a new \
             table, index or topic"
        ));
    }
    let mut notes = Vec::new();
    if old.options.has("hash") && new.options.has("hash") && old.settings.mask.hash(b"") != new.settings.mask.hash(b"")
    {
        notes.push("The hashes of new records differ from the earlier ones.".to_owned());
    }
    let has_other_format = old.settings.formats[Part::Key as usize] != new.settings.formats[Part::Key as usize];
    if new.settings.has_keys() && has_other_format {
        notes.push("A key that was delivered in decoded form does not replace its earlier records.".to_owned());
    } else if new.settings.has_keys() && old.settings.subjects != new.settings.subjects {
        notes.push("Keys with a schema id that was delivered before keep their form, decoded or not.".to_owned());
    }
    Ok(notes)
}

/// The warning that `alter` gives for new masks.
pub(super) fn earlier_records(target: &Target) -> &'static str {
    if matches!(target, Target::Table(_)) {
        "Masks apply to new rows only: earlier rows keep these fields. To remove them, delete the delivery with --purge and \
         create it again, which loses the rows that the topic no longer has."
    } else {
        "Masks apply to new records only: those that were delivered earlier keep these fields."
    }
}

#[cfg(test)]
mod tests {
    use weir_schema::Origin;

    use super::*;
    use crate::settings::{Options, Settings};

    fn options(text: &str) -> Options {
        let mut options = Options::default();
        for (name, value) in text.split(' ').map(|it| it.split_once('=').unwrap_or((it, ""))) {
            options.0.entry(name.to_owned()).or_default().extend((!value.is_empty()).then(|| value.to_owned()));
        }
        options
    }

    #[test]
    fn a_path_that_no_schema_has_is_refused_with_the_nearest() {
        let schema =
            r#"syntax="proto3"; message O { C customer=1; map<string,string> tags=2; } message C { string email=1; }"#;
        let schema = Arc::new(Schema::parse(Format::Protobuf, schema, &[], Origin::New).unwrap());
        for (path, refusal) in [
            ("customer.email", None),
            ("tags.any", None),
            ("headers.token", None),
            ("key.id", None),
            ("customer.emial", Some("did you mean customer.email?")),
            ("address.email", Some("did you mean customer.email or email?")),
            ("phone", Some("correct the path")),
            ("/customer/email", Some("join names by dots")),
            ("email phone", Some("repeat --omit")),
        ] {
            let mut declared = Declared::default();
            declared.add(&Mask::new(&[path.to_owned()], &[], None).unwrap(), Part::Value, &schema);
            let error = declared.check(0, "omit", path).err();
            assert!(
                error.is_some() == refusal.is_some() && error.iter().zip(refusal).all(|(a, b)| a.contains(b)),
                "{error:?}"
            );
        }
    }

    #[test]
    fn the_keys_of_a_keyed_target_keep_their_form() {
        let [one, two] = ["hash-key-file=the-first-long-secret", "hash-key-file=another-long-secret"];
        for (old, new, notes) in [
            (format!("table hash=key {one}"), format!("table hash=_key {one}"), Some(0)),
            (format!("table hash=key {one}"), format!("table hash=key {two}"), None),
            (format!("table hash=key.a {one}"), "table hash=key.a".to_owned(), None),
            (format!("table hash=a {one}"), "table hash=a".to_owned(), Some(1)),
            (format!("files hash=key {one}"), format!("files hash=key {two}"), Some(1)),
            ("opensearch=http://a".to_owned(), "opensearch=http://a hash=key".to_owned(), None),
            ("table".to_owned(), "table key-format=long".to_owned(), None),
            ("table".to_owned(), "table key-format=bytes".to_owned(), Some(1)),
            ("table key-format=long".to_owned(), "table key-format=bytes".to_owned(), None),
            ("table".to_owned(), "table omit=key.schema".to_owned(), None),
            ("table".to_owned(), "table omit=key".to_owned(), Some(0)),
            ("table columns=bytes".to_owned(), r#"table columns=bytes filter={"key":["a"]}"#.to_owned(), None),
            ("to-topic=u".to_owned(), r#"to-topic=u filter={"key":["a"]}"#.to_owned(), Some(0)),
        ] {
            let both = [options(&old), options(&new)];
            let settings = both.each_ref().map(|options| Settings::parse("d", "t", options).unwrap());
            let [before, after] = [0, 1].map(|index| Version { options: &both[index], settings: &settings[index] });
            assert_eq!(check_change(before, after, false).ok().map(|notes| notes.len()), notes, "{old} to {new}");
            assert!(!new.contains("key-format") || check_change(before, after, true).is_err(), "{old} to {new}");
        }
    }
}
