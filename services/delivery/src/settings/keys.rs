//! The options on which the form of a delivered key depends. In a target that replaces or deletes by key, a key in another
//! form is another key. Pure.

use std::collections::BTreeSet;

use weir_table::entry::{Part, PartFormat};
use weir_table::mask::{Root, Rule};

use super::{Columns, EventShape, HttpSettings, LambdaSettings, Options, SchemaFormat, Settings, Target};

/// The options of a delivery at one time.
#[derive(Clone, Copy)]
pub(crate) struct Version<'a> {
    pub(crate) options: &'a Options,
    pub(crate) settings: &'a Settings,
}

impl Target {
    /// Whether a record may replace the earlier ones of its key. A target topic may be compacted, now or later.
    pub(crate) fn may_replace_by_key(&self) -> bool {
        self.is_keyed() || matches!(self, Self::Topic(_))
    }
}

impl Settings {
    /// Whether the target gets keys, and may replace records by them.
    pub(crate) fn has_keys(&self) -> bool {
        self.target.may_replace_by_key() && *self.mask.key() != Rule::Omit
    }

    /// Whether the target's keys are hashes of the whole text that the producer wrote. A mirror hashes a key's one form.
    pub(crate) fn hashes_written_keys(&self) -> bool {
        *self.mask.key() == Rule::Hash && matches!(&self.target, Target::Table(table) if !table.is_mirror)
    }

    /// Whether this part may have a schema, and anything looks inside it.
    pub(crate) fn needs_schema(&self, part: Part) -> bool {
        let takes_bytes = match &self.target {
            Target::Table(table) => matches!(table.columns, Columns::Bytes) && !table.is_mirror,
            Target::Http(HttpSettings { calls, .. }) | Target::Lambda(LambdaSettings { calls, .. }) => {
                matches!((&calls.event, &calls.schema_format), (EventShape::Lambda, SchemaFormat::Raw))
            }
            Target::Topic(_) => true,
            Target::Files(_) | Target::Search(_) => false,
        };
        self.formats[part as usize] == PartFormat::Auto
            && (!takes_bytes || self.filters.reads(part) || part.may_be_masked(&self.mask))
    }
}

impl Version<'_> {
    /// Names the option by which `new` gives keys another form. `has_decoded` tells whether a schema has decoded a key.
    pub(crate) fn key_change(self, new: Version<'_>, has_decoded: bool) -> Option<&'static str> {
        let hashed = key_paths(new.options, "hash");
        let omitted = |options| {
            let mut paths = key_paths(options, "omit");
            paths.retain(|names| !names.is_empty());
            paths
        };
        let has_other_secret = self.settings.mask.hash(b"") != new.settings.mask.hash(b"");
        let has_other_format = match [self, new].map(|it| it.settings.formats[Part::Key as usize]) {
            [PartFormat::Auto, PartFormat::Bytes] => has_decoded,
            [before, after] => before != after,
        };
        let has_other_decoding = match [self, new].map(|it| it.settings.needs_schema(Part::Key)) {
            [true, false] => has_decoded,
            [before, after] => before != after,
        };
        let changes = [
            (key_paths(self.options, "hash") != hashed, "another --hash on the key"),
            (!hashed.is_empty() && has_other_secret, "another --hash-key-file"),
            (omitted(self.options) != omitted(new.options), "another --omit on the key"),
            (has_other_format, "another --key-format"),
            (
                has_other_decoding && new.settings.target.is_keyed(),
                "another --columns, or another --filter on the key,",
            ),
        ];
        changes.into_iter().find(|(differs, _)| *differs && new.settings.has_keys()).map(|(_, option)| option)
    }
}

fn key_paths<'a>(options: &'a Options, mask: &str) -> BTreeSet<Vec<&'a str>> {
    let paths = options.all(mask).iter().map(|path| Root::split(path));
    paths.filter(|(root, _)| *root == Root::Key).map(|(_, names)| names).collect()
}
