//! Translates a regular expression of Java for the `fancy-regex` crate, where the same text would mean something else.
//!
//! In Java `\d`, `\w`, `\s`, `\p{Alpha}` and `(?i)` know only ASCII, `.` matches no line end of any kind, and a
//! backslash before punctuation always stands for that character. What has no exact translation is refused, never
//! approximated.

use std::fmt::Write;
use std::iter::Peekable;
use std::str::Chars;

/// Java's `$`, which also matches before a last line end.
const END: &str = r"(?:\z|(?=(?:\r\n|[\r\x{85}\x{2028}\x{2029}])\z)|(?<!\r)(?=\n\z))";
const WORD: &str = "[0-9A-Za-z_]";

/// The pattern for the crate, or the construct that it cannot express.
pub(super) fn translate(pattern: &str) -> Result<String, &'static str> {
    let mut translator = Translator {
        input: pattern.chars().peekable(),
        out: String::new(),
        flags: Flags::default(),
        outer: Vec::new(),
    };
    while let Some(letter) = translator.input.next() {
        translator.step(letter)?;
    }
    Ok(translator.out)
}

#[derive(Clone, Copy, Default)]
struct Flags {
    ignores_case: bool,
    dot_matches_all: bool,
    is_in_look_around: bool,
}

struct Translator<'a> {
    input: Peekable<Chars<'a>>,
    out: String,
    flags: Flags,
    /// The flags outside each open group.
    outer: Vec<Flags>,
}

/// The meaning of a backslash with the characters behind it.
enum Escape {
    Letter(char),
    /// A class in the crate's syntax, and whether it is negated.
    Class(&'static str, bool),
}

impl Translator<'_> {
    fn step(&mut self, letter: char) -> Result<(), &'static str> {
        match letter {
            '\\' => self.backslash()?,
            '[' => self.class()?,
            '(' => self.group()?,
            ')' => {
                self.flags = self.outer.pop().unwrap_or_default();
                self.out.push(')');
            }
            '.' if self.flags.dot_matches_all => self.out.push_str("(?s:.)"),
            '.' => self.out.push_str(r"[^\n\r\x{85}\x{2028}\x{2029}]"),
            '*' | '+' | '?' | '{' => {
                self.out.push(letter);
                if letter == '{' {
                    let counts = self.until('}').ok_or("a { without its }")?;
                    let _ = write!(self.out, "{counts}}}");
                }
            }
            '$' => self.end(),
            '^' | '|' => self.out.push(letter),
            _ => self.letter(letter),
        }
        Ok(())
    }

    fn backslash(&mut self) -> Result<(), &'static str> {
        match self.input.next_if(|letter| "AzZbBQ123456789".contains(*letter)) {
            Some('A') => self.out.push_str(r"\A"),
            Some('z') => self.out.push_str(r"\z"),
            Some('Z') => self.end(),
            Some('b') => self.out.push_str(&format!("(?:(?<={WORD})(?!{WORD})|(?<!{WORD})(?={WORD}))")),
            Some('B') => self.out.push_str(&format!("(?:(?<={WORD})(?={WORD})|(?<!{WORD})(?!{WORD}))")),
            Some(group @ '1'..='9') => {
                if self.flags.ignores_case || self.input.peek().is_some_and(char::is_ascii_digit) {
                    return Err("a back reference that ignores case or has two digits");
                }
                self.out.extend(['\\', group]);
            }
            Some(_) => {
                while let Some(letter) = self.input.next()
                    && (letter != '\\' || self.input.next_if_eq(&'E').is_none())
                {
                    self.letter(letter);
                }
            }
            None => match self.escape()? {
                Escape::Letter(letter) => self.letter(letter),
                Escape::Class(class, is_negated) => self.named_class(class, is_negated),
            },
        }
        Ok(())
    }

    fn escape(&mut self) -> Result<Escape, &'static str> {
        let letter = self.input.next().ok_or("a backslash at its end")?;
        let class = |class| Escape::Class(class, letter.is_ascii_uppercase());
        Ok(match letter {
            'd' | 'D' => class("0-9"),
            'w' | 'W' => class("0-9A-Za-z_"),
            's' | 'S' => class("[:space:]"),
            'p' | 'P' => class(match self.until('}').as_deref() {
                Some("{Lower" | "{Upper") if self.flags.ignores_case => "[:alpha:]",
                Some("{Lower") => "[:lower:]",
                Some("{Upper") => "[:upper:]",
                Some("{Alpha") => "[:alpha:]",
                Some("{Digit") => "[:digit:]",
                Some("{Alnum") => "[:alnum:]",
                Some("{Punct") => "[:punct:]",
                Some("{Graph") => "[:graph:]",
                Some("{Print") => "[:print:]",
                Some("{Blank") => "[:blank:]",
                Some("{Space") => "[:space:]",
                Some("{XDigit") => "[:xdigit:]",
                Some("{ASCII") => "[:ascii:]",
                _ => return Err("a class of Unicode properties"),
            }),
            't' => Escape::Letter('\t'),
            'n' => Escape::Letter('\n'),
            'r' => Escape::Letter('\r'),
            'f' => Escape::Letter('\x0c'),
            'x' | 'u' => {
                let digits: String = match self.input.next_if_eq(&'{') {
                    Some(_) => self.until('}').unwrap_or_default(),
                    None => self.input.by_ref().take(if letter == 'x' { 2 } else { 4 }).collect(),
                };
                let code = u32::from_str_radix(&digits, 16).ok().and_then(char::from_u32);
                Escape::Letter(code.ok_or("an escape that names no character")?)
            }
            'k' => return Err("a back reference by name"),
            _ if letter.is_ascii_alphanumeric() => return Err("an escape of a letter without a translation"),
            _ => Escape::Letter(letter),
        })
    }

    /// Translates a class behind its `[`, with the classes within it.
    fn class(&mut self) -> Result<(), &'static str> {
        let (mut depth, mut letter) = (0_usize, '[');
        loop {
            match letter {
                '[' => {
                    depth += 1;
                    self.out.push('[');
                    self.out.extend(self.input.next_if_eq(&'^'));
                    if self.input.next_if_eq(&']').is_some() {
                        self.range_from(']')?;
                    }
                }
                ']' => {
                    self.out.push(']');
                    depth -= 1;
                    if depth == 0 {
                        return Ok(());
                    }
                }
                '&' if self.input.next_if_eq(&'&').is_some() => self.out.push_str("&&"),
                '\\' => match self.escape()? {
                    Escape::Letter(first) => self.range_from(first)?,
                    Escape::Class(class, is_negated) => self.named_class(class, is_negated),
                },
                first => self.range_from(first)?,
            }
            letter = self.input.next().ok_or("a [ without its ]")?;
        }
    }

    /// Translates a member of a class: `first` alone, or the range that it begins.
    fn range_from(&mut self, first: char) -> Result<(), &'static str> {
        let mut ahead = self.input.clone();
        let last = match (ahead.next(), ahead.next()) {
            (Some('-'), Some(last)) if !matches!(last, '[' | ']') => {
                self.input = ahead;
                match if last == '\\' { self.escape()? } else { Escape::Letter(last) } {
                    Escape::Letter(last) => last,
                    Escape::Class(..) => return Err("a range that ends in a class"),
                }
            }
            _ => first,
        };
        self.range(first, last);
        Ok(())
    }

    /// Translates the opening of a group behind its `(`, or a change of flags.
    fn group(&mut self) -> Result<(), &'static str> {
        let outer = self.flags;
        if self.input.next_if_eq(&'?').is_none() {
            self.out.push('(');
        } else if let Some(opening) = ["=", "!", "<=", "<!", ">"].into_iter().find(|opening| self.take(opening)) {
            self.flags.is_in_look_around |= opening != ">";
            let _ = write!(self.out, "(?{opening}");
        } else if self.input.next_if_eq(&'<').is_some() {
            let name = self.until('>').filter(|name| name.chars().all(|letter| letter.is_ascii_alphanumeric()));
            let _ = write!(self.out, "(?<{}>", name.ok_or("a group whose name is not of letters and digits")?);
        } else {
            let mut is_on = true;
            loop {
                match self.input.next() {
                    Some('i') => self.flags.ignores_case = is_on,
                    Some('s') => self.flags.dot_matches_all = is_on,
                    Some('-') => is_on = false,
                    Some(':') => break self.out.push_str("(?:"),
                    // The flags hold until the end of the enclosing group.
                    Some(')') => return Ok(()),
                    _ => return Err("a flag other than i and s"),
                }
            }
        }
        self.outer.push(outer);
        Ok(())
    }

    /// Outside of a look-around the whole name must match, so the plain end serves and needs no backtracking.
    fn end(&mut self) {
        self.out.push_str(if self.flags.is_in_look_around { END } else { r"\z" });
    }

    fn letter(&mut self, letter: char) {
        self.out.push('[');
        self.range(letter, letter);
        self.out.push(']');
    }

    /// Writes a range within a class, and the other case of its ASCII letters if case is ignored.
    fn range(&mut self, first: char, last: char) {
        let _ = write!(self.out, r"\x{{{:x}}}-\x{{{:x}}}", u32::from(first), u32::from(last));
        if self.flags.ignores_case {
            let letters = (first..=last.min('z')).filter(char::is_ascii_alphabetic);
            self.out.extend(letters.flat_map(|letter| [letter.to_ascii_lowercase(), letter.to_ascii_uppercase()]));
        }
    }

    fn named_class(&mut self, class: &str, is_negated: bool) {
        let _ = write!(self.out, "[{}{class}]", if is_negated { "^" } else { "" });
    }

    /// Takes `text` if the input goes on with it.
    fn take(&mut self, text: &str) -> bool {
        let mut ahead = self.input.clone();
        let is_next = text.chars().all(|letter| ahead.next() == Some(letter));
        if is_next {
            self.input = ahead;
        }
        is_next
    }

    /// Takes the input up to `end`, and `end` itself.
    fn until(&mut self, end: char) -> Option<String> {
        let mut text = String::new();
        while self.input.next_if_eq(&end).is_none() {
            text.push(self.input.next()?);
        }
        Some(text)
    }
}
