//! The options of `--opensearch`.

use super::values::Values;
use super::{Address, Aws, CallSettings, Flag, Kind, Part, Secret, Section, Takes, Template, access};

const SEARCH: &[Kind] = &[Kind::Search];
const MAX_INDEX_BYTES: usize = 255;
const SIGNS_NOT_IN_INDEX: &str = "\\/*?\"<>|,#: ";

pub(super) const SECTION: Section = Section {
    heading: "Indexes",
    flags: &[
        Flag::new(
            "index",
            Takes::One("TEMPLATE"),
            SEARCH,
            "The index, such as orders-{yyyy}.{MM}; by default the topic's name",
        ),
        Flag::new(
            "id",
            Takes::Choice(&["key", "offset"]),
            SEARCH,
            "A document for each key, or for each record; by default key, unless the index has a time",
        )
        .fixed(),
        Flag::new("basic-user", Takes::One("NAME"), SEARCH, "Log in to the index as this user"),
        Flag::new("basic-password-file", Takes::Secret, SEARCH, "The password of that user"),
        Flag::new("api-key-file", Takes::Secret, SEARCH, "Log in with this API key of Elasticsearch"),
    ],
};

/// The settings of an index.
#[derive(Clone)]
pub struct SearchSettings {
    /// The server, without a slash at the end.
    pub url: Address,
    /// The index of a record: text and parts of the time.
    pub index: Template,
    /// The source of a document's id, if the user chose one.
    pub id: Option<DocumentId>,
    /// The login, if the server needs one.
    pub login: Option<SearchLogin>,
    /// The keys and the region for SigV4.
    pub aws: Aws,
    /// The batches.
    pub calls: CallSettings,
}

/// The source of a document's id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DocumentId {
    /// The record's key: a later record replaces the document, and a tombstone deletes it.
    Key,
    /// The record's place in the topic.
    Offset,
}

/// The login to a search server.
#[derive(Clone)]
pub enum SearchLogin {
    /// HTTP's Basic scheme.
    Basic {
        /// The user.
        user: String,
        /// The password.
        password: Secret,
    },
    /// An API key of Elasticsearch.
    ApiKey(Secret),
    /// Signatures for this service of AWS.
    SigV4(String),
}

impl SearchSettings {
    /// Whether a record's key is the id of its document.
    pub fn is_keyed(&self) -> bool {
        let is_one_index = self.index.parts().iter().all(|part| matches!(part, Part::Text(_)));
        self.id.map_or(is_one_index, |id| id == DocumentId::Key)
    }

    pub(super) fn read(values: &Values<'_>, topic: &str) -> Result<Self, String> {
        let id = values.text("id").map(|_| values.choice("id", &[DocumentId::Key, DocumentId::Offset]));
        let name = values.string("index").unwrap_or_else(|| topic.to_ascii_lowercase());
        Ok(Self {
            url: values.get("opensearch", Address::parse_base)?,
            index: index(&name).map_err(|cause| format!("--index: {cause}"))?,
            id: id.transpose()?,
            login: login(values)?,
            aws: Aws::read(values)?,
            calls: CallSettings::read(values)?,
        })
    }
}

fn login(values: &Values<'_>) -> Result<Option<SearchLogin>, String> {
    values.at_most_one(&["basic-user", "api-key-file", "sigv4"])?;
    values.need(&["basic-user"], "basic-password-file")?;
    values.need(&["basic-password-file"], "basic-user")?;
    values.need(&["region", "access-key-id"], "sigv4")?;
    if let Some((user, password)) = values.string("basic-user").zip(values.secret("basic-password-file")?) {
        return Ok(Some(SearchLogin::Basic { user, password }));
    }
    let signed = values.optional("sigv4", access::aws_name)?.map(SearchLogin::SigV4);
    Ok(values.secret("api-key-file")?.map(SearchLogin::ApiKey).or(signed))
}

fn index(text: &str) -> Result<Template, String> {
    let template = Template::parse(text)?;
    // A producer could otherwise create indexes without limit.
    if template.parts().iter().any(|part| matches!(part, Part::Field(_))) {
        return Err("the name of an index takes only {yyyy}, {MM}, {dd} and {HH}".to_owned());
    }
    let sample = template.sample();
    if sample.contains(|letter: char| letter.is_uppercase() || SIGNS_NOT_IN_INDEX.contains(letter)) {
        return Err(format!("write a name without capitals, spaces and {}", SIGNS_NOT_IN_INDEX.trim_end()));
    }
    if sample.starts_with(['_', '-', '+', '.']) || sample.len() > MAX_INDEX_BYTES {
        return Err(format!("write a name of up to {MAX_INDEX_BYTES} bytes that begins with a letter or a digit"));
    }
    Ok(template)
}
