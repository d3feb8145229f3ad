//! The pattern of a query's `like` or `contains`. It ignores case.

/// The longest pattern with a `_`. Such a pattern is tried at every character of a text.
pub(super) const MAX_CHARS: usize = 128;

/// Pieces with any text between them. Each consists of literals with one character between them.
#[derive(Clone, Debug)]
pub(super) struct Like(Vec<Vec<String>>);

impl Like {
    pub(super) fn containing(text: &str) -> Self {
        Self(["", text, ""].map(|piece| vec![folded(piece)]).into())
    }

    /// `%` and `*` stand for any text, `_` for one character, and `\%` and `\_` for the signs. `None` beyond [`MAX_CHARS`].
    pub(super) fn parse(pattern: &str) -> Option<Self> {
        let pattern = folded(pattern);
        let mut pieces = vec![vec![String::new()]];
        let mut letters = pattern.chars().peekable();
        while let Some(letter) = letters.next() {
            match letter {
                '%' | '*' => pieces.push(vec![String::new()]),
                '_' if pattern.chars().count() > MAX_CHARS => return None,
                '_' => pieces.last_mut()?.push(String::new()),
                _ => {
                    let escaped = letters.next_if(|next| letter == '\\' && matches!(next, '%' | '_'));
                    pieces.last_mut()?.last_mut()?.push(escaped.unwrap_or(letter));
                }
            }
        }
        Some(Self(pieces))
    }

    pub(super) fn matches(&self, text: &str) -> bool {
        let text = folded(text);
        let [first, middle @ .., last] = &self.0[..] else { return after_prefix(&text, &self.0[0]) == Some("") };
        let inside = after_prefix(&text, first).and_then(|rest| before_suffix(rest, last));
        inside.and_then(|inside| middle.iter().try_fold(inside, |rest, piece| after_first(rest, piece))).is_some()
    }
}

fn after_prefix<'a>(text: &'a str, piece: &[String]) -> Option<&'a str> {
    let (first, others) = piece.split_first()?;
    others.iter().try_fold(text.strip_prefix(first)?, |rest, it| rest.strip_prefix(|_: char| true)?.strip_prefix(it))
}

fn before_suffix<'a>(text: &'a str, piece: &[String]) -> Option<&'a str> {
    let (last, others) = piece.split_last()?;
    others.iter().try_rfold(text.strip_suffix(last)?, |rest, it| rest.strip_suffix(|_: char| true)?.strip_suffix(it))
}

fn after_first<'a>(text: &'a str, piece: &[String]) -> Option<&'a str> {
    match piece {
        [literal] => Some(text.split_once(literal)?.1),
        _ => text.char_indices().find_map(|(at, _)| after_prefix(&text[at..], piece)),
    }
}

/// The text in lower case. Greek has a second sigma for the end of a word, which a piece of a word would get too.
pub(super) fn folded(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    // Each character stays one, for `_`.
    text.chars().filter_map(|it| if it == 'ς' { Some('σ') } else { it.to_lowercase().next() }).collect()
}
