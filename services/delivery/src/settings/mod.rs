//! The options of a delivery. They travel and are stored as text, [`Options`], and are read as [`Settings`]. Pure.
//!
//! | file | owns |
//! |---|---|
//! | `kind` | the kinds of targets |
//! | `flag` | a row of the one table, from which the command's flags, their help and the console's form are made |
//! | `options` | the options as text: their check against the table, their change, and the form in which they are shown |
//! | `values` | reads single options, with their defaults and ranges |
//! | `address`, `template` | URLs, which may hold a secret; the templates of `--prefix` and `--index` |
//! | `records`, `access` | the options that targets share: the choice of records; places and credentials |
//! | `pattern` | the options of a pattern of topics, and those of its children |
//! | `keys` | the options on which the form of a delivered key depends |
//! | `table`, `files`, `calls`, `search` | the options of each target |

mod access;
mod address;
mod calls;
mod files;
mod flag;
mod keys;
mod kind;
mod options;
mod pattern;
mod records;
mod search;
mod table;
mod template;
#[cfg(test)]
mod tests;
mod values;

pub use access::{Aws, AwsKeys, Secret};
pub use address::Address;
pub use calls::{CallSettings, EventShape, HttpSettings, LambdaSettings, SchemaFormat};
pub use files::{Compression, FileFormat, FilesSettings, MAX_FOLDER_VALUE_BYTES};
pub use flag::{Flag, Section, Takes};
pub(crate) use keys::Version;
pub use kind::Kind;
pub use options::{MAX_VALUE_BYTES, Options};
pub use records::Start;
pub(crate) use records::{ANY_SUBJECT, HASH_KEY, OPTIONAL_MASKS, is_internal};
pub use search::{DocumentId, SearchLogin, SearchSettings};
pub use table::{CatalogLogin, CatalogSettings, Columns, NAMESPACE, OAuth, TableSettings};
pub use template::{Field, Part, Template};
use values::Values;
use weir_table::entry::PartFormat;
use weir_table::mask::Mask;

use crate::filter::Filter;

/// The table of all options, in the order of the help.
pub const SECTIONS: [Section; 9] = [
    kind::SECTION,
    pattern::SECTION,
    records::SECTION,
    access::PLACE_SECTION,
    table::SECTION,
    files::SECTION,
    calls::SECTION,
    search::SECTION,
    access::SECTION,
];

/// Returns all rows of the table.
pub fn flags() -> impl Iterator<Item = &'static Flag> {
    SECTIONS.into_iter().flat_map(|section| section.flags)
}

/// Returns the row of the option `name`, which has no dashes in front.
pub fn flag(name: &str) -> Option<&'static Flag> {
    flags().find(|flag| flag.name == name)
}

/// The checked options of a delivery, with defaults filled in.
pub struct Settings {
    /// The first record. It counts only at `create` and `alter`, which turn it into offsets.
    pub from: Start,
    /// The records that are delivered.
    pub filters: Filter,
    /// The fields that are left out or hashed.
    pub mask: Mask,
    /// The formats of keys and of values.
    pub formats: [PartFormat; 2],
    /// The subjects whose schemas are used besides those of the topic.
    pub subjects: Vec<String>,
    /// The topic for records that are set aside.
    pub dead_letters: String,
    /// The certificates (PEM) of the private CAs that the target is trusted by.
    pub ca_pem: Option<String>,
    /// The target.
    pub target: Target,
}

/// A target with its own settings.
pub enum Target {
    /// An Iceberg table.
    Table(TableSettings),
    /// Files in a bucket or a folder.
    Files(FilesSettings),
    /// The topic of this name.
    Topic(String),
    /// An HTTP endpoint.
    Http(HttpSettings),
    /// A function behind Lambda's Invoke API.
    Lambda(LambdaSettings),
    /// An index of OpenSearch or Elasticsearch.
    Search(SearchSettings),
}

impl Settings {
    /// Reads the options, with their secrets opened, of the delivery `name` from `topic`.
    ///
    /// The error names the option and the remedy, and shows no secret.
    pub fn parse(name: &str, topic: &str, options: &Options) -> Result<Self, String> {
        records::check_name(name)?;
        let kind = options.kind()?;
        options.check(kind)?;
        let options = pattern::for_parsing(options)?;
        let values = &Values(&options);
        let mask = records::mask(values, kind)?;
        table::check_hashed(&table::declared(values)?, &mask, options.is_mirror())?;
        Ok(Self {
            from: records::start(values, kind)?,
            filters: records::filters(values)?,
            formats: records::formats(values, &mask)?,
            subjects: values.all("schema-subject").to_vec(),
            mask,
            dead_letters: records::dead_letters(values, name, topic)?,
            ca_pem: access::ca_pem(values)?,
            target: match kind {
                Kind::Table => Target::Table(TableSettings::read(values, name)?),
                Kind::Files => Target::Files(FilesSettings::read(values)?),
                Kind::Topic => Target::Topic(records::target_topic(values, name, topic)?),
                Kind::Http => Target::Http(HttpSettings::read(values)?),
                Kind::Lambda => Target::Lambda(LambdaSettings::read(values)?),
                Kind::Search => Target::Search(SearchSettings::read(values, topic)?),
            },
        })
    }
}

impl Target {
    /// Whether a record that arrives late would replace a newer one of its key. A redrive then skips such a record.
    /// `None` if that depends on the consumers.
    pub fn keeps_state_by_key(&self) -> Option<bool> {
        match self {
            Self::Table(table) => Some(table.is_mirror),
            Self::Files(_) => Some(false),
            Self::Topic(_) | Self::Http(_) | Self::Lambda(_) => None,
            Self::Search(search) => Some(search.is_keyed()),
        }
    }

    /// Whether a later record replaces the one with the same key: in an index by key, or in a table's newest rows.
    pub(crate) fn is_keyed(&self) -> bool {
        matches!(self, Self::Table(_)) || matches!(self, Self::Search(search) if search.is_keyed())
    }

    /// Returns its kind.
    pub fn kind(&self) -> Kind {
        match self {
            Self::Table(_) => Kind::Table,
            Self::Files(_) => Kind::Files,
            Self::Topic(_) => Kind::Topic,
            Self::Http(_) => Kind::Http,
            Self::Lambda(_) => Kind::Lambda,
            Self::Search(_) => Kind::Search,
        }
    }
}
