//! Headers in a field of a form: a line `NAME=VALUE` for each, or the list of JSON that an export has.

use bytes::Bytes;
use weir_admin::records::{import, line};
use weir_protocol::records::Header;

use crate::ui::text::is_hidden;

/// The most headers of a record that a form writes.
const MAX_HEADERS: usize = 1000;

/// Each header as `weir produce --header` takes it; `None` if one has no such form.
pub(super) fn words(headers: &[Header]) -> Option<Vec<String>> {
    let word = |(name, value): &Header| {
        let name =
            str::from_utf8(name).ok().filter(|name| check_name(name).is_ok() && !name.contains(['=', '[', '{']))?;
        let word = match value {
            Some(value) => format!("{name}={}", str::from_utf8(value).ok()?),
            None => name.to_owned(),
        };
        Some(word).filter(|word| !word.contains(is_hidden))
    };
    headers.iter().map(word).collect()
}

pub(super) fn text(headers: &[Header]) -> String {
    words(headers).map_or_else(|| escaped_json(&line::headers_as_json(headers)), |words| words.join("\n"))
}

pub(super) fn parse(text: &str) -> Result<Vec<Header>, String> {
    let own = |text: &str| Bytes::copy_from_slice(text.as_bytes());
    let header = |line: &str| {
        let (name, value) = line.split_once('=').map_or((line, None), |(name, value)| (name, Some(own(value))));
        check_name(name).map(|()| (own(name), value)).map_err(str::to_owned)
    };
    let headers = if text.trim_start().starts_with('[') {
        import::headers(text)
    } else if text.trim_start().starts_with('{') {
        Err("write a line NAME=VALUE for each, not an object of JSON".to_owned())
    } else {
        text.lines().filter(|line| !line.trim().is_empty()).take(MAX_HEADERS + 1).map(header).collect()
    }?;
    if headers.len() > MAX_HEADERS { Err(format!("there are more than {MAX_HEADERS}")) } else { Ok(headers) }
}

/// Rejects a name that is probably a typing error in a line. The list of JSON accepts any name.
fn check_name(name: &str) -> Result<(), &'static str> {
    if name.is_empty() {
        Err("one has no name")
    } else if name.contains(": ") {
        Err("write NAME=VALUE, not NAME: VALUE")
    } else if name.trim() != name {
        Err("write NAME=VALUE without blanks around the name")
    } else {
        Ok(())
    }
}

/// The same JSON without hidden letters. It must have no other blanks between its tokens than spaces and line feeds.
pub(super) fn escaped_json(json: &str) -> String {
    let mut escaped = String::new();
    for letter in json.chars() {
        if is_hidden(letter) && letter != '\n' {
            escaped += &format!("\\u{:04x}", u32::from(letter));
        } else {
            escaped.push(letter);
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_colon_in_place_of_the_equals_sign_is_rejected() {
        assert_eq!(parse("a: b"), Err("write NAME=VALUE, not NAME: VALUE".to_owned()));
    }

    #[test]
    fn any_header_comes_back_from_its_field() {
        for name in ["a", "", " ", "a ", " a", "a=b", "a: b", " [", "{", "\u{202e}"] {
            for value in [None, Some(&b""[..]), Some(b" x=y "), Some(b"a\r\n"), Some(b"\xff\0")] {
                let headers = vec![(Bytes::from(name), value.map(Bytes::from)); 2];
                assert!(!text(&headers).replace('\n', "").contains(is_hidden));
                assert_eq!(parse(&text(&headers)), Ok(headers));
            }
        }
    }
}
