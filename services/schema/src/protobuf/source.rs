//! Reads one file without its imports. Serializers for Java and Go send text, those for Python and JavaScript a descriptor.

use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine};
use prost_reflect::DescriptorPool;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;
use protox::file::File;

use super::options::Options;
use super::{check, editions, literal, normalize, print, tokens, tree};

/// The name of a file in a registry's descriptors. Clients replace it with the name of the reference.
const FILE_NAME: &str = "default";

/// A file as a client sends it.
pub(super) enum SubmittedFile<'a> {
    Text(&'a str),
    /// An encoded `FileDescriptorProto`.
    Descriptor(Vec<u8>),
}

impl<'a> SubmittedFile<'a> {
    /// Tells the forms apart. Each statement has a `;` or a `{`, so no `.proto` text is base64.
    pub(super) fn of(text: &'a str) -> Self {
        match BASE64_STANDARD_NO_PAD.decode(text.trim().trim_end_matches('=')) {
            Ok(bytes) if !bytes.is_empty() => Self::Descriptor(bytes),
            _ => Self::Text(text),
        }
    }

    /// The checked file. A descriptor keeps the standard options, Confluent's, and those that `pool` declares.
    pub(super) fn read(&self, pool: Option<&DescriptorPool>) -> Result<FileDescriptorProto, String> {
        match self {
            Self::Text(text) => parse(text),
            Self::Descriptor(bytes) => {
                parse(&to_text(bytes, pool)?).map_err(|reason| format!("in the text of the descriptor, {reason}"))
            }
        }
    }
}

fn parse(text: &str) -> Result<FileDescriptorProto, String> {
    let screened = tokens::screen(text)?;
    let (edition, text) = match editions::text::to_proto2(&screened)? {
        Some((edition, proto2)) => (Some(edition), proto2),
        None => (None, screened),
    };
    let parsed = File::from_source(FILE_NAME, &text).map_err(|error| {
        // Only `Debug` has the position, as `file:line:column: reason`.
        match format!("{error:?}").strip_prefix(FILE_NAME).and_then(|rest| rest.strip_prefix(':')) {
            Some(rest) if rest.starts_with(|it: char| it.is_ascii_digit()) => match rest.split_once(':') {
                // The translation of an edition moves the columns.
                Some((line, _)) if edition.is_some() => format!("line {line}: {error}"),
                _ => format!("line {rest}"),
            },
            _ => error.to_string(),
        }
    })?;
    // The linker would search all positions once for each error.
    let mut file = FileDescriptorProto { source_code_info: None, ..parsed.into() };
    if let Some(edition) = edition {
        file.syntax = Some(edition.year().to_owned());
    }
    let mut outcome = Ok(());
    tree::edit_options(&mut file, |_, _, options| {
        if outcome.is_ok() {
            outcome = options.iter_mut().try_for_each(literal::lay_out);
        }
    });
    outcome?;
    check::file(&file)?;
    Ok(file)
}

fn to_text(bytes: &[u8], pool: Option<&DescriptorPool>) -> Result<String, String> {
    let sent = FileDescriptorProto::decode(bytes)
        .map_err(|_| "it is neither the text of a .proto file nor a FileDescriptorProto in base64")?;
    match sent.syntax() {
        "" | "proto2" | "proto3" | editions::descriptor::SYNTAX => check::file(&sent)?,
        other => return Err(format!("the syntax {other:?} is unknown")),
    }
    let mut file = Options::new(pool).decode_file(bytes)?;
    normalize::drop_implied(&mut file);
    Ok(print::file(&file))
}
