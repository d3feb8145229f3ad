//! The `NAME=VALUE` of a setting on the command line. The value may be a duration or a size with a unit.

use std::str::FromStr;

use weir_admin::text::quantity;

/// A config's name and value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NameValue {
    pub name: String,
    pub value: String,
}

impl FromStr for NameValue {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.split_once('=') {
            Some((name, value)) if !name.trim().is_empty() => {
                let name = name.trim();
                Ok(Self { name: name.to_owned(), value: quantity::value_of_setting(name, value) })
            }
            _ => Err("write NAME=VALUE, such as retention.ms=7d".to_owned()),
        }
    }
}

/// Reads the name of a setting to remove. `NAME=VALUE` is refused: the value would be printed as part of the name.
pub fn name_alone(text: &str) -> Result<String, &'static str> {
    if text.contains(['=', ':']) { Err("write the name alone, such as retention.ms") } else { Ok(text.to_owned()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_may_be_empty_or_hold_an_equals_sign() {
        let parse = |text: &str| text.parse::<NameValue>().map(|it| (it.name, it.value));
        assert_eq!(parse("a=b=c"), Ok(("a".to_owned(), "b=c".to_owned())));
        assert_eq!(parse("a="), Ok(("a".to_owned(), String::new())));
        assert!(parse("a").is_err() && parse("=b").is_err());
    }
}
