//! Shows a stranger's text: escaped, cut, and with visible control characters, direction characters and broken UTF-8.

use maud::{Html, html};

/// The most bytes of a name that are shown. The name of any topic fits.
const MAX_NAME_BYTES: usize = 256;
/// The most bytes of a sentence, which may quote names.
const MAX_SENTENCE_BYTES: usize = 2048;

/// A name. Right-to-left letters in it do not reorder its neighbours.
pub(crate) fn name(text: &str) -> Html {
    html! { bdi { (plain(text)) } }
}

/// A name for an attribute, a title or an option.
pub(crate) fn plain(text: &str) -> String {
    line(text.as_bytes(), MAX_NAME_BYTES)
}

/// A sentence that may quote a stranger's text.
pub(crate) fn sentence(text: &str) -> String {
    lines(text.as_bytes(), MAX_SENTENCE_BYTES)
}

/// One line of about `max_bytes` at most.
pub(crate) fn line(bytes: &[u8], max_bytes: usize) -> String {
    visible(bytes, max_bytes, &[])
}

/// The same with line breaks and tabs.
pub(crate) fn lines(bytes: &[u8], max_bytes: usize) -> String {
    visible(bytes, max_bytes, &['\n', '\t'])
}

/// Whether a letter is invisible or changes the direction of its neighbours. Joiners are spared: scripts and emoji need them.
pub(crate) fn is_hidden(letter: char) -> bool {
    letter.is_control()
        || matches!(letter, '\u{ad}' | '\u{61c}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{feff}')
        || matches!(letter, '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}')
}

fn visible(bytes: &[u8], max_bytes: usize, kept: &[char]) -> String {
    // The limit is reached before the letter that this may cut.
    let head = &bytes[..bytes.len().min(max_bytes.saturating_add(size_of::<char>()))];
    let mut shown = String::new();
    for piece in head.utf8_chunks().flat_map(|it| it.valid().chars().map(Ok).chain(it.invalid().iter().map(Err))) {
        match piece {
            _ if shown.len() >= max_bytes => return shown + "…",
            Ok(letter) if is_hidden(letter) && !kept.contains(&letter) => shown.extend(letter.escape_default()),
            Ok(letter) => shown.push(letter),
            Err(byte) => shown.extend(byte.escape_ascii().map(char::from)),
        }
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hidden_letters_and_broken_bytes_become_visible() {
        assert_eq!(name("<b>\u{202e}\n").into_string(), r"<bdi>&lt;b&gt;\u{202e}\n</bdi>");
        assert_eq!(lines(b"a\n\0\xff", 99), "a\n\\u{0}\\xff");
    }

    #[test]
    fn a_long_text_is_cut_between_letters() {
        assert_eq!([3, 4, 8].map(|max| line("ääää".as_bytes(), max)), ["ää…", "ää…", "ääää"]);
        assert_eq!(line(&vec![0xff; 1 << 20], 8), r"\xff\xff…");
    }
}
