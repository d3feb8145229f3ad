//! The editions 2023 and 2024. The libraries know only proto2 and proto3, so a file is translated for each of them.
//!
//! | file | owns |
//! |---|---|
//! | `declarations` | the new parts of `google/protobuf` |
//! | `text` | a text as proto2, for the parser |
//! | `descriptor` | the fields of a descriptor that `prost-types` lacks |
//! | `features` | the features as labels, types and options of proto3, for the linker |
//!
//! A written file holds the new constructs in places that are otherwise unused:
//!
//! | construct | place |
//! |---|---|
//! | the edition | `syntax`, as its year |
//! | `import option` | a weak import, which edition 2024 does not have |
//! | `export` or `local` before a message or an enum | its option `visibility` |
//!
//! Visibility and naming styles are kept, but not enforced: they do not affect payloads.

pub(super) mod declarations;
pub(super) mod descriptor;
pub(super) mod features;
pub(super) mod text;

use prost_reflect::prost_types::{FileDescriptorProto, UninterpretedOption};

use super::literal;

/// The name of the option that stands for `export` or `local`.
const VISIBILITY: &str = "visibility";
/// The visibility keywords, with their numbers in a descriptor.
const VISIBILITIES: [(&str, i32); 2] = [("local", 1), ("export", 2)];

/// A supported edition, with its number in a descriptor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Edition {
    Of2023 = 1000,
    Of2024 = 1001,
}

impl Edition {
    const ALL: [Self; 2] = [Self::Of2023, Self::Of2024];

    /// The edition of a written file; `None` for proto2 and proto3.
    pub(super) fn of(file: &FileDescriptorProto) -> Option<Self> {
        Self::named(file.syntax())
    }

    fn named(year: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.year() == year)
    }

    pub(super) fn year(self) -> &'static str {
        match self {
            Self::Of2023 => "2023",
            Self::Of2024 => "2024",
        }
    }
}

fn unsupported(edition: &str) -> String {
    format!("the edition {edition:.40} is not supported: use 2023 or 2024")
}

/// Whether `file` can have `import option`, `export` and `local`.
pub(super) fn is_since_2024(file: &FileDescriptorProto) -> bool {
    Edition::of(file) >= Some(Edition::Of2024)
}

/// The index of the option that stands for `export` or `local`.
pub(super) fn find_visibility(options: &[UninterpretedOption]) -> Option<usize> {
    let is_keyword = |value| VISIBILITIES.iter().any(|(keyword, _)| *keyword == value);
    options.iter().position(|it| is_keyword(it.aggregate_value()) && literal::name(it) == VISIBILITY)
}
