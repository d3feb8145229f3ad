//! A command line up to the cursor, as a shell reads it: split into words, although a quote may still be open.

/// Stands for the cursor while the line is split, so that there is a last word behind a blank too.
const CURSOR: char = '\u{1}';
/// Characters beside letters and digits that mean nothing to a shell within a word.
const PLAIN: &str = "._-:/@%+=,";

/// A command line up to the cursor.
#[derive(Debug)]
pub(super) struct TypedLine {
    /// The words before the last one.
    pub(super) finished: Vec<String>,
    /// The word that is to be completed, without its quotes.
    pub(super) word: String,
    /// The quote that is open at the cursor, or nothing.
    quote: &'static str,
}

impl TypedLine {
    /// `None` if the cursor stands in a comment.
    pub(super) fn parse(line: &str) -> Option<Self> {
        // An open quote is found by trying each closing quote: only the matching one makes the line valid.
        let split = |quote: &'static str| Some((quote, shlex::split(&format!("{line}{CURSOR}{quote}"))?));
        let (quote, mut finished) = ["", "'", "\""].into_iter().find_map(split)?;
        let word = finished.pop()?.strip_suffix(CURSOR)?.to_owned();
        Some(Self { finished, word, quote })
    }

    /// The word without its end `replaced`, which is still quoted as it was typed.
    pub(super) fn word_before(&self, replaced: &str) -> Option<&str> {
        let replaced = Self::parse(&format!("{}{replaced}", self.quote))?.word;
        self.word.strip_suffix(&*replaced)
    }

    /// The text as it must be typed at the cursor, so that it stays text. Only `~/` still means the user's directory.
    pub(super) fn quoted(&self, text: &str) -> String {
        match self.quote {
            "'" => text.replace('\'', r"'\''"),
            "\"" => with_backslashes(text, |letter| r#"\"$`"#.contains(letter)),
            _ => {
                let home = if text.starts_with("~/") { "~/" } else { "" };
                let is_special = |letter: char| !letter.is_alphanumeric() && !PLAIN.contains(letter);
                format!("{home}{}", with_backslashes(&text[home.len()..], is_special))
            }
        }
    }
}

fn with_backslashes(text: &str, is_special: impl Fn(char) -> bool) -> String {
    let mut escaped = String::with_capacity(text.len());
    for letter in text.chars() {
        if is_special(letter) {
            escaped.push('\\');
        }
        escaped.push(letter);
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(text: &str) -> TypedLine {
        TypedLine::parse(text).expect("no comment")
    }

    #[test]
    fn the_last_word_may_be_empty_or_in_an_open_quote() {
        for (text, finished, word) in [
            ("weir ", "weir", ""),
            ("weir group describe 'my gr", "weir group describe", "my gr"),
            (r#"weir consume --group "it's"#, "weir consume --group", "it's"),
            (r"weir consume my\ gr", "weir consume", "my gr"),
            (r"weir consume my\", "weir consume", "my"),
            ("weir produce --bootstrap 'a:1' ", "weir produce --bootstrap a:1", ""),
        ] {
            let line = line(text);
            assert_eq!((&*line.finished.join(" "), &*line.word), (finished, word), "{text}");
        }
        assert!(TypedLine::parse("weir topic list # the").is_none());
    }

    #[test]
    fn a_name_stays_one_word_and_no_command() {
        let name = r#"größte a; rm "$HOME" 'b' ~"#;
        for typed in ["weir group describe ", "weir group describe '", "weir group describe \""] {
            let line = line(typed);
            let whole = format!("{typed}{}{}", line.quoted(name), line.quote);
            assert_eq!(shlex::split(&whole).expect("every quote is closed")[3..], [name], "{whole}");
        }
        assert_eq!(line("weir ").quoted("team:a-1=b/c.d"), "team:a-1=b/c.d");
        assert_eq!(line("weir ").quoted("~/a b"), r"~/a\ b");
    }

    #[test]
    fn bash_replaces_only_the_end_of_a_word() {
        assert_eq!(line("weir group describe team:a").word_before("a"), Some("team:"));
        assert_eq!(line("weir topic list --output=").word_before(""), Some("--output="));
        assert_eq!(line("weir consume --group='my gr").word_before("my gr"), Some("--group="));
        assert_eq!(line(r"weir consume my\ gr").word_before(r"my\ gr"), Some(""));
    }
}
