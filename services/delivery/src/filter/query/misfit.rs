//! Recognises the values that a condition cannot compare, such as `"50%"` with a number.

use std::cmp::Ordering::{self, Equal, Greater, Less};

use memchr::memmem::Finder;
use memchr::{memchr2, memchr3};

use crate::filter::comparison::{Comparison, Scalar};
use crate::filter::order::Bound;
use crate::filter::pattern::Rule;

/// Every value of a bound's kind is on one of these sides.
pub(super) const ALL_SIDES: &[Ordering] = &[Less, Equal, Greater];
const BOOLEANS: [&str; 2] = ["true", "false"];

/// The test for a single value of another kind than a condition's operands.
#[derive(Clone)]
pub(super) struct Misfit {
    pub(super) rule: Rule,
    /// The kinds of the operands, for the user.
    kinds: Vec<&'static str>,
}

impl Misfit {
    pub(super) fn of(operands: impl IntoIterator<Item = Bound>) -> Self {
        let mut kinds = Vec::new();
        let mut comparable = Vec::new();
        for operand in operands {
            let is_boolean = matches!(&operand, Bound::Text(text) if BOOLEANS.contains(&text.as_str()));
            let kind = if is_boolean { "a boolean" } else { operand.kind() };
            if kinds.contains(&kind) {
                continue;
            }
            kinds.push(kind);
            if is_boolean {
                comparable.extend(BOOLEANS.map(|it| Comparison::Equals(Scalar::Word(it.into()))));
                comparable.extend(BOOLEANS.map(|it| Comparison::Equals(Scalar::Text(it.into()))));
            } else {
                comparable.push(Comparison::Ordered(ALL_SIDES, operand));
            }
        }
        Self { rule: Rule::OneOf(vec![Comparison::Incomparable(comparable)]), kinds }
    }

    /// The comparison as the user is told of it.
    pub(super) fn label(&self, name: &str) -> String {
        format!("{name} with {}", self.kinds.join(" or "))
    }

    /// Whether a member of `json` at any depth, whose name `name_end` finds, may be one. This spares most records a parser.
    pub(super) fn may_be_in(&self, json: &[u8], name_end: &Finder<'_>) -> bool {
        name_end
            .find_iter(json)
            .filter_map(|at| json[at + name_end.needle().len()..].trim_ascii_start().strip_prefix(b":"))
            .any(|rest| leading_scalar(rest.trim_ascii_start()).is_none_or(|it| self.rule.accepts(Some(&it))))
    }
}

/// Finds the last of `names` with its closing quote. `None` if that may be an index, or be written with escapes.
pub(super) fn name_end(names: &[String]) -> Option<Finder<'static>> {
    let name = names.last()?;
    let is_plain = name.bytes().all(|it| it.is_ascii_alphanumeric() || b"_-@$ ".contains(&it));
    (is_plain && name.parse::<usize>().is_err()).then(|| Finder::new(&format!("{name}\"")).into_owned())
}

/// The value at the start of `json`. `None` if it needs a parser.
fn leading_scalar(json: &[u8]) -> Option<Scalar<'_>> {
    match json {
        [b'[' | b'{', ..] => None,
        [b'"', rest @ ..] => {
            let end = memchr2(b'"', b'\\', rest).filter(|end| rest[*end] == b'"')?;
            Some(Scalar::Text(str::from_utf8(&rest[..end]).ok()?.into()))
        }
        _ => {
            let end = memchr3(b',', b'}', b'\n', json)?;
            Some(Scalar::Word(str::from_utf8(json[..end].trim_ascii_end()).ok()?.into()))
        }
    }
}
