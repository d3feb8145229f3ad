//! Quotes the words of the command lines that hints suggest.

/// Quotes `word` so that a shell reads it as one word.
pub fn quoted(word: &str) -> String {
    shlex::try_quote(word).map_or_else(|_| word.to_owned(), String::from)
}
