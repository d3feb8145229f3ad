//! One alternative for a scalar: a literal, or an operator such as `{"prefix": "a"}`.

use std::borrow::Cow;
use std::cmp::Ordering::{self, Equal, Greater, Less};
use std::net::IpAddr;

use weir_json::{Json, Kind};

use super::like::Like;
use super::order::Bound;

/// A value without others inside.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Scalar<'a> {
    Text(Cow<'a, str>),
    /// A number, a boolean or null, as it was written.
    Word(Cow<'a, str>),
}

impl<'a> Scalar<'a> {
    pub(super) fn of(json: Json<'a>) -> Option<Self> {
        match json.kind() {
            Kind::Array | Kind::Object => None,
            Kind::String => json.as_str().map(Self::Text),
            Kind::Null | Kind::Boolean | Kind::Number => Some(Self::Word(json.text().into())),
        }
    }
}

#[derive(Clone, Debug)]
pub(super) enum Comparison {
    Equals(Scalar<'static>),
    /// The pieces of a text, with anything between them.
    Like {
        pieces: Vec<String>,
        ignores_case: bool,
    },
    /// The same for a query, which also looks into numbers.
    Resembles(Like),
    /// Bounds, each with the sides that it allows.
    Numeric(Vec<(&'static [Ordering], f64)>),
    /// The same for a query, which also compares times, texts, and numbers in quotes.
    Ordered(&'static [Ordering], Bound),
    Network {
        address: IpAddr,
        prefix_bits: u32,
    },
    AnythingBut(Vec<Comparison>),
    /// A value other than null that none of these accepts. Only queries have it.
    Incomparable(Vec<Comparison>),
    Exists(bool),
}

impl Comparison {
    pub(super) fn parse(json: Json<'_>) -> Result<Self, String> {
        let Some((operator, operand)) = operation(json) else {
            return literal(json).ok_or_else(|| format!("{} is neither a value nor one operator", json.text()));
        };
        let (parsed, example) = match &*operator {
            "prefix" | "suffix" | "equals-ignore-case" => (like(&operator, operand), r#""text""#),
            "wildcard" => (like(&operator, operand), r#""*.png""#),
            "numeric" => (numeric(operand), r#"[">", 10, "<=", 20]"#),
            "cidr" => (network(operand), r#""10.0.0.0/24""#),
            "anything-but" => (anything_but(operand), r#"["a", "b"]"#),
            "exists" => (operand.text().parse().ok().map(Self::Exists), "true"),
            _ => {
                return Err(format!(
                    "there is no operator {operator:?}: use prefix, suffix, equals-ignore-case, wildcard, numeric, cidr, \
                     anything-but or exists"
                ));
            }
        };
        parsed.ok_or_else(|| format!("{} is not valid: write it like {{{operator:?}: {example}}}", json.text()))
    }

    /// `None` stands for a field that is absent, or is no scalar.
    pub(super) fn accepts(&self, scalar: Option<&Scalar<'_>>) -> bool {
        match (self, scalar) {
            (Self::Exists(exists), _) => *exists == scalar.is_some(),
            (Self::Equals(Scalar::Word(wanted)), Some(Scalar::Word(word))) => {
                wanted == word || is_same_number(wanted, word)
            }
            (Self::Equals(wanted), Some(scalar)) => wanted == scalar,
            (Self::Incomparable(_), Some(Scalar::Word(word))) if word == "null" => false,
            (Self::AnythingBut(refused) | Self::Incomparable(refused), Some(_)) => {
                !refused.iter().any(|it| it.accepts(scalar))
            }
            (Self::Like { pieces, ignores_case: false }, Some(Scalar::Text(text))) => is_like(pieces, text),
            (Self::Like { pieces, ignores_case: true }, Some(Scalar::Text(text))) => {
                is_like(pieces, &text.to_lowercase())
            }
            (Self::Resembles(like), Some(Scalar::Text(text))) => like.matches(text),
            (Self::Resembles(like), Some(Scalar::Word(word))) => word != "null" && like.matches(word),
            (Self::Numeric(bounds), Some(Scalar::Word(word))) => word.parse().is_ok_and(|number: f64| {
                bounds.iter().all(|(sides, bound)| number.partial_cmp(bound).is_some_and(|side| sides.contains(&side)))
            }),
            (Self::Ordered(sides, bound), Some(scalar)) => bound.side_of(scalar).is_some_and(|it| sides.contains(&it)),
            (Self::Network { address, prefix_bits }, Some(Scalar::Text(text))) => {
                text.parse().is_ok_and(|other| common_bits(*address, other) >= Some(*prefix_bits))
            }
            _ => false,
        }
    }
}

/// Whether two numbers have exactly the same value, as 300 and 3.0e2 do. Doubles would merge long ids.
fn is_same_number(a: &str, b: &str) -> bool {
    let has_other_spellings = |text: &str| text.contains(['.', 'e', 'E']) || text == "-0";
    (has_other_spellings(a) || has_other_spellings(b)) && normalized(a).is_some_and(|a| Some(a) == normalized(b))
}

/// Whether a number is negative, its digits without outer zeros, and the power of ten of the last digit.
pub(super) fn normalized(number: &str) -> Option<(bool, String, i64)> {
    let unsigned =
        Some(number.trim_start_matches('-')).filter(|it| it.starts_with(|first: char| first.is_ascii_digit()))?;
    let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let all = [whole, fraction].concat();
    let digits = all.trim_end_matches('0');
    if digits.is_empty() {
        return Some((false, String::new(), 0));
    }
    let power = exponent.parse::<i64>().ok()?.checked_add(whole.len() as i64 - digits.len() as i64)?;
    Some((number.starts_with('-'), digits.trim_start_matches('0').to_owned(), power))
}

/// The only member of an object.
fn operation(json: Json<'_>) -> Option<(Cow<'_, str>, Json<'_>)> {
    let mut members = json.members();
    let (name, operand) = members.next().filter(|_| members.next().is_none())?;
    Some((name.as_str()?, operand))
}

fn literal(json: Json<'_>) -> Option<Comparison> {
    Some(Comparison::Equals(match Scalar::of(json)? {
        Scalar::Text(text) => Scalar::Text(text.into_owned().into()),
        Scalar::Word(word) => Scalar::Word(word.into_owned().into()),
    }))
}

fn like(operator: &str, operand: Json<'_>) -> Option<Comparison> {
    let (operand, ignores_case) = match operation(operand) {
        Some((inner, operand)) if inner == "equals-ignore-case" => (operand, true),
        _ => (operand, operator == "equals-ignore-case"),
    };
    let text = if ignores_case { operand.as_str()?.to_lowercase() } else { operand.as_str()?.into_owned() };
    let pieces = match operator {
        "prefix" => vec![text, String::new()],
        "suffix" => vec![String::new(), text],
        "equals-ignore-case" => vec![text],
        "wildcard" => between_stars(&text)?,
        _ => return None,
    };
    Some(Comparison::Like { pieces, ignores_case })
}

fn between_stars(text: &str) -> Option<Vec<String>> {
    let (mut pieces, mut letters) = (vec![String::new()], text.chars());
    while let Some(letter) = letters.next() {
        match letter {
            '*' => pieces.push(String::new()),
            '\\' => pieces.last_mut()?.push(letters.next().filter(|escaped| matches!(escaped, '*' | '\\'))?),
            _ => pieces.last_mut()?.push(letter),
        }
    }
    Some(pieces)
}

fn is_like(pieces: &[String], text: &str) -> bool {
    let [first, middle @ .., last] = pieces else { return pieces == [text] };
    let Some(inside) = text.strip_prefix(first).and_then(|rest| rest.strip_suffix(last)) else { return false };
    middle.iter().try_fold(inside, |rest, piece| Some(rest.split_once(piece)?.1)).is_some()
}

/// The sides of a bound that a sign allows.
pub(super) fn sides_of(sign: &str) -> Option<&'static [Ordering]> {
    let sides: &[Ordering] = match sign {
        "<" => &[Less],
        "<=" => &[Less, Equal],
        "=" => &[Equal],
        ">=" => &[Greater, Equal],
        ">" => &[Greater],
        _ => return None,
    };
    Some(sides)
}

fn numeric(operand: Json<'_>) -> Option<Comparison> {
    let (mut items, mut bounds) = (operand.items(), Vec::new());
    while let Some(sign) = items.next() {
        bounds.push((sides_of(&sign.as_str()?)?, items.next()?.text().parse::<f64>().ok()?));
    }
    let is_range = matches!(bounds[..], [([Greater, ..], low), ([Less, ..], high)] if low < high);
    (bounds.len() == 1 || is_range).then_some(Comparison::Numeric(bounds))
}

fn network(operand: Json<'_>) -> Option<Comparison> {
    let text = operand.as_str()?;
    let (address, prefix_bits) = text.split_once('/')?;
    let (address, prefix_bits) = (address.parse().ok()?, prefix_bits.parse().ok()?);
    (prefix_bits <= common_bits(address, address)?).then_some(Comparison::Network { address, prefix_bits })
}

fn common_bits(a: IpAddr, b: IpAddr) -> Option<u32> {
    match (a, b) {
        (IpAddr::V4(a), IpAddr::V4(b)) => Some((a.to_bits() ^ b.to_bits()).leading_zeros()),
        (IpAddr::V6(a), IpAddr::V6(b)) => Some((a.to_bits() ^ b.to_bits()).leading_zeros()),
        _ => None,
    }
}

fn anything_but(operand: Json<'_>) -> Option<Comparison> {
    let (operator, list) = operation(operand).map_or((None, operand), |(operator, list)| (Some(operator), list));
    let items = if list.items().next().is_some() { list.items().collect() } else { vec![list] };
    let parse = |item| operator.as_ref().map_or_else(|| literal(item), |operator| like(operator, item));
    items.into_iter().map(parse).collect::<Option<_>>().map(Comparison::AnythingBut)
}
