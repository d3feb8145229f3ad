//! Reads `sasl.jaas.config`: one login module and its options, as Kafka's `JaasConfig` reads them. A JAAS
//! file has such lines in sections: `KafkaServer { LINE LINE };`.
//!
//! ```text
//! org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" user_admin="secret";
//! ```
//!
//! The text holds passwords, so no error quotes any of it.

use std::collections::BTreeMap;
use std::fmt;
use std::iter::Peekable;
use std::str::Chars;

/// A login module with its options.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct LoginModule {
    /// The name of its Java class.
    pub class: String,
    /// Its options. Of two with one name, the later holds.
    pub options: BTreeMap<String, String>,
}

impl fmt::Debug for LoginModule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LoginModule").field("class", &self.class).finish_non_exhaustive()
    }
}

/// The login modules of a JAAS file, by the name of their section.
pub type Sections = BTreeMap<String, Vec<LoginModule>>;

/// Why a text is no JAAS line or file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JaasError {
    /// The text does not start with a class.
    #[error("the JAAS line names no login module")]
    NoModule,
    /// The second word is not a control flag.
    #[error("the login module must be followed by required, requisite, sufficient or optional")]
    NoControlFlag,
    /// An option is not of the form `name="value"`.
    #[error("option {0} of the JAAS line is not of the form name=\"value\"")]
    BadOption(usize),
    /// The semicolon is missing.
    #[error("the JAAS line must end with a semicolon")]
    NotTerminated,
    /// Text follows the semicolon.
    #[error("the JAAS line may hold only one login module")]
    SeveralModules,
    /// A section of a file lacks a part, or repeats the name of another.
    #[error("section {0} of the JAAS file is not of the form Name {{ … }}; with a name of its own")]
    BadSection(usize),
}

enum Token {
    Text(String),
    Equals,
    Semicolon,
    Open,
    Close,
    End,
}

/// Reads a JAAS line.
pub fn parse(text: &str) -> Result<LoginModule, JaasError> {
    let chars = &mut text.chars().peekable();
    let Token::Text(class) = next_token(chars) else { return Err(JaasError::NoModule) };
    let module = module(class, chars)?;
    match next_token(chars) {
        Token::End => Ok(module),
        _ => Err(JaasError::SeveralModules),
    }
}

/// Reads a JAAS file.
pub fn parse_file(text: &str) -> Result<Sections, JaasError> {
    let (chars, mut sections) = (&mut text.chars().peekable(), Sections::new());
    loop {
        let bad = JaasError::BadSection(sections.len() + 1);
        let name = match (next_token(chars), next_token(chars)) {
            (Token::End, _) => return Ok(sections),
            (Token::Text(name), Token::Open) if !sections.contains_key(&name) => name,
            _ => return Err(bad),
        };
        let mut modules = Vec::new();
        loop {
            match next_token(chars) {
                Token::Text(class) => modules.push(module(class, chars)?),
                Token::Close if matches!(next_token(chars), Token::Semicolon) => break,
                _ => return Err(bad),
            }
        }
        sections.insert(name, modules);
    }
}

/// Reads a login module behind its class, with its semicolon.
fn module(class: String, chars: &mut Peekable<Chars<'_>>) -> Result<LoginModule, JaasError> {
    match next_token(chars) {
        Token::Text(flag) if ["required", "requisite", "sufficient", "optional"].contains(&&*flag.to_lowercase()) => {}
        _ => return Err(JaasError::NoControlFlag),
    }
    let mut options = BTreeMap::new();
    for number in 1.. {
        let name = match next_token(chars) {
            Token::Text(name) => name,
            Token::Semicolon => break,
            Token::End | Token::Close => return Err(JaasError::NotTerminated),
            Token::Equals | Token::Open => return Err(JaasError::BadOption(number)),
        };
        let (Token::Equals, Token::Text(value)) = (next_token(chars), next_token(chars)) else {
            return Err(JaasError::BadOption(number));
        };
        options.insert(name, value);
    }
    Ok(LoginModule { class, options })
}

fn next_token(chars: &mut Peekable<Chars<'_>>) -> Token {
    loop {
        match chars.next() {
            None => return Token::End,
            Some('=') => return Token::Equals,
            Some(';') => return Token::Semicolon,
            Some('{') => return Token::Open,
            Some('}') => return Token::Close,
            Some(quote @ ('"' | '\'')) => return Token::Text(quoted(chars, quote)),
            Some('/') if chars.next_if_eq(&'*').is_some() => {
                while chars.next().is_some_and(|it| it != '*' || chars.next_if_eq(&'/').is_none()) {}
            }
            // To Java's `StreamTokenizer`, a single slash begins a comment too.
            Some('/') => while chars.next_if(|it| !is_line_end(*it)).is_some() {},
            Some(space) if space <= ' ' => {}
            Some(first) => {
                let rest = std::iter::from_fn(|| chars.next_if(|it| *it > ' ' && !"=;{}\"'/".contains(*it)));
                return Token::Text(std::iter::once(first).chain(rest).collect());
            }
        }
    }
}

/// Reads up to the closing quote, or to the end of the line.
fn quoted(chars: &mut Peekable<Chars<'_>>, quote: char) -> String {
    let mut text = String::new();
    while let Some(next) = chars.next().filter(|it| *it != quote && !is_line_end(*it)) {
        text.extend(if next == '\\' { escaped(chars) } else { Some(next) });
    }
    text
}

fn escaped(chars: &mut Peekable<Chars<'_>>) -> Option<char> {
    Some(match chars.next()? {
        'a' => '\x07',
        'b' => '\x08',
        'f' => '\x0c',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'v' => '\x0b',
        first @ '0'..='7' => {
            // An octal number of at most 255.
            let more = std::iter::from_fn(|| chars.next_if(|it| it.is_digit(8))).take(if first <= '3' { 2 } else { 1 });
            char::from(more.fold(first as u8 - b'0', |value, digit| value * 8 + (digit as u8 - b'0')))
        }
        other => other,
    })
}

fn is_line_end(character: char) -> bool {
    matches!(character, '\n' | '\r')
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_line_is_read_with_its_comments_quotes_and_escapes() {
        let text =
            "a.PlainLoginModule REQUIRED // why\n username = 'admin' /* or; not */ user_a-b=x1 p=\"\\\"\\101;/\" ;\n";
        let module = parse(text).unwrap();
        assert_eq!(module.class, "a.PlainLoginModule");
        let options: Vec<_> = module.options.iter().map(|(name, value)| (&**name, &**value)).collect();
        assert_eq!(options, [("p", "\"A;/"), ("user_a-b", "x1"), ("username", "admin")]);
    }

    #[test]
    fn each_mistake_is_named() {
        assert_eq!(parse(" "), Err(JaasError::NoModule));
        assert_eq!(parse("M username=\"a\";"), Err(JaasError::NoControlFlag));
        assert_eq!(parse("M required a=\"b\" secret;"), Err(JaasError::BadOption(2)));
        assert_eq!(parse("M required a=\"b;"), Err(JaasError::NotTerminated));
        assert_eq!(parse("M required; N required;"), Err(JaasError::SeveralModules));
    }

    #[test]
    fn a_file_has_sections_of_several_modules() {
        let file = parse_file("// Users\nKafkaServer{ A required a=\"}\"; B optional; };\na.KafkaServer { };").unwrap();
        assert_eq!(file["KafkaServer"], [parse("A required a='}';").unwrap(), parse("B optional;").unwrap()]);
        assert_eq!(file["a.KafkaServer"], []);
        assert_eq!(parse_file("S { A required };"), Err(JaasError::NotTerminated));
        for second in ["S { };", "T { }", "T { A required;", "A required;"] {
            assert_eq!(parse_file(&format!("S {{ }}; {second}")), Err(JaasError::BadSection(2)));
        }
    }

    /// `value` as the value of an option, with its quotes.
    fn quote(value: &str) -> String {
        let escaped = value.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n").replace('\r', r"\r");
        format!("\"{escaped}\"")
    }

    proptest! {
        #[test]
        fn every_quoted_value_is_read_back(value in "(?s).*") {
            let module = parse(&format!("M required password={};", quote(&value))).unwrap();
            prop_assert_eq!(&module.options["password"], &value);
        }

        #[test]
        fn no_text_panics(text in r#"(M required )?[a0-7=;{}"'/*\\ \n]{0,24}"#) {
            let _ = (parse(&text), parse_file(&format!("S {{ {text}")));
        }
    }
}
