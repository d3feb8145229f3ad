//! Keeps secrets of the command line out of errors and remarks, which end up in the logs of containers and CI jobs.
//!
//! Messages quote what was typed, and clap's do so before any code of ours has seen it. So every message passes through
//! [`hidden`], which knows the words of this process. It replaces a secret only together with the text before it, such as
//! `password=`: a password `kafka` must not show itself by the gaps that it leaves in host names.
//!
//! Secrets in files are not known here. The code that reads a file never quotes it.

use std::io::{self, Write};
use std::sync::LazyLock;

const HIDDEN: &str = "[hidden]";
/// Parts of names whose value is secret, however it is separated from them. Misspellings are among them.
const PASSWORDS: [&str; 9] =
    ["passw", "pasw", "pwd", "passphrase", "jaas", "keystore.key", "key.pem", "secret.key", "credentials"];
/// Endings of further names whose value is secret. Hosts and topics have such names too, so only `=` makes them settings.
const SECRETS: [&str; 10] =
    ["secret", "token", "key", "pass", "hmac", "auth", "authorization", "user.info", "sig", "signature"];
/// Endings of names whose value says where a secret is, or whether there is one.
const PLACES: [&str; 7] = ["file", "filename", "location", "path", "print.key", "parse.key", "tokenauth"];
/// The beginnings of a PEM block and of a JSON web token.
const KEY_MATERIAL: [&str; 2] = ["-----BEGIN", "eyJ"];

static TYPED: LazyLock<Vec<Secret>> = LazyLock::new(|| {
    let words: Vec<_> = std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()).collect();
    secrets_in(&words)
});

/// A secret, and the text that stands before it where it is quoted.
struct Secret {
    before: String,
    text: String,
}

/// `message` without the secrets of the command line.
pub fn hidden(message: &str) -> String {
    without(&TYPED, message)
}

/// Whether the command line may have a secret.
pub fn are_typed() -> bool {
    !TYPED.is_empty()
}

/// Prints an error of clap, or the help that it stands for.
pub fn print_usage(error: &clap::Error) -> io::Result<()> {
    let message = error.render().to_string();
    let shown = hidden(&message);
    if !error.use_stderr() || shown == message {
        return error.print();
    }
    writeln!(io::stderr(), "{shown}\nWhat may be secret is not repeated. A value with blanks needs quotes.")
}

fn secrets_in(words: &[String]) -> Vec<Secret> {
    let mut secrets = Vec::new();
    let mut add = |before: &str, text: &str| secrets.push(Secret { before: before.to_owned(), text: text.to_owned() });
    let is_about_users = words.iter().take(3).any(|word| word == "user" || word == "users");
    // Whether a word that is no option may be a secret, or the rest of one that lacks its quotes.
    let mut is_after_secret = false;
    for (index, word) in words.iter().enumerate() {
        let earlier = |by: usize| index.checked_sub(by).map_or("", |index| &*words[index]);
        let is_option = word.starts_with("--") && !KEY_MATERIAL.iter().any(|it| word.starts_with(it));
        is_after_secret &= !is_option;
        // `weir user create alice PASSWORD`, `--user alice PASSWORD`.
        let follows_user = earlier(2) == "--user" || is_about_users && index >= 3 && !earlier(1).starts_with('-');
        if is_after_secret || follows_user && !word.starts_with('-') {
            // Clap names the first letter of what looks like short options, and Kafka's scripts add a dash.
            let short: String = word.chars().take(if word.starts_with('-') { 2 } else { 0 }).collect();
            let dashed = format!("-{}", word.split('=').next().unwrap_or_default());
            for form in [word, &short, &dashed].into_iter().filter(|form| form.len() > 1 || *form == word) {
                ["'", "\"", "'-- "].into_iter().for_each(|quote| add(quote, &format!("{form}{}", &quote[..1])));
            }
        }
        let found: Vec<_> =
            values_in(word).chain(login_in(word, earlier(1) == "--user")).chain(keys_in(word)).collect();
        is_after_secret |= !found.is_empty() || is_password(word) && word.chars().all(is_of_name);
        found.into_iter().for_each(|(before, text)| add(before, text));
    }
    secrets
}

fn is_of_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "._-".contains(letter)
}

fn is_password(name: &str) -> bool {
    let name = name.to_ascii_lowercase().replace(['_', '-'], ".");
    PASSWORDS.iter().any(|part| name.contains(part)) && !PLACES.iter().any(|end| name.ends_with(end))
}

fn is_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    // A JAAS line gives each user's password as `user_NAME`.
    name.starts_with("user_")
        || SECRETS.iter().any(|end| name.ends_with(end)) && !PLACES.iter().any(|end| name.ends_with(end))
}

/// The rest of the word after each name of a secret, with that name and its separator.
fn values_in(word: &str) -> impl Iterator<Item = (&str, &str)> {
    word.match_indices(|letter: char| !is_of_name(letter)).filter_map(move |(end, _)| {
        let name = word[..end].rsplit(|letter: char| !is_of_name(letter)).next()?;
        let value = word[end..].trim_start_matches(|letter: char| letter.is_whitespace() || "=:\"'".contains(letter));
        let separator = &word[end..word.len() - value.len()];
        let is_meant = is_password(name) && !separator.is_empty() || is_secret(name) && separator.contains('=');
        (is_meant && !value.is_empty()).then(|| (&word[end - name.len()..word.len() - value.len()], value))
    })
}

/// The password in `user:password@host`, or all that a URL has before its host. `is_user` also takes `user:password`.
fn login_in(word: &str, is_user: bool) -> Option<(&str, &str)> {
    let end = word.rfind('@').or(is_user.then_some(word.len()))?;
    let start = word[..end].find("://").map(|at| at + "://".len());
    let colon = word[start.unwrap_or(0)..end].find(':').map(|at| start.unwrap_or(0) + at + 1);
    // Azure's URLs have the container's name in the place of a login.
    let names_container = |start: usize| {
        ["abfss://", "abfs://", "wasbs://", "wasb://"].iter().any(|scheme| word[..start].ends_with(scheme))
    };
    let at = colon.or(start.filter(|&start| !names_container(start)))?;
    // A message may quote the value of a setting without its name.
    let from = word[..at].rfind(['=', ',']).map_or(0, |separator| separator + 1);
    Some((&word[from..at], &word[at..end])).filter(|(_, login)| !login.is_empty())
}

/// A key or a token that was typed in place of its file.
fn keys_in(word: &str) -> impl Iterator<Item = (&str, &str)> {
    KEY_MATERIAL.into_iter().filter_map(move |start| Some((start, word.split_once(start)?.1)))
}

fn without(secrets: &[Secret], message: &str) -> String {
    let mut message = message.to_owned();
    for Secret { before, text } in secrets {
        let escaped =
            |text: &str| format!("{text:?}").trim_start_matches('"').strip_suffix('"').unwrap_or_default().to_owned();
        // A secret is also hidden in the escaped form in which `{:?}` prints it.
        let forms = [text.clone(), escaped(text)];
        message = replaced(&replaced(&message, before, &forms), &escaped(before), &forms);
    }
    message
}

/// Hides a secret, in the longest of its `forms`, wherever it follows `before`.
/// A message may quote only its first words, or the first element of a list.
fn replaced(message: &str, before: &str, forms: &[String]) -> String {
    let is_whole_word = before.starts_with(['\'', '"']);
    let (mut done, mut rest) = (String::new(), message);
    while let Some(at) = rest.find(before).filter(|_| !before.is_empty()) {
        let (head, tail) = rest.split_at(at + before.len());
        let quoted_bytes = |secret: &String| {
            let same = tail.chars().zip(secret.chars()).take_while(|(shown, typed)| shown == typed);
            let same: usize = same.map(|(letter, _)| letter.len_utf8()).sum();
            let is_part = !is_whole_word && !secret[same..].starts_with(char::is_alphanumeric);
            Some(same).filter(|same| *same > 0 && (*same == secret.len() || is_part))
        };
        done.push_str(head);
        rest = tail;
        if let Some(same) = forms.iter().filter_map(quoted_bytes).max() {
            done.push_str(HIDDEN);
            // The closing quote stays.
            rest = &tail[same - usize::from(is_whole_word)..];
        }
    }
    done + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(words: &[&str], message: &str) -> String {
        without(&secrets_in(&words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>()), message)
    }

    #[test]
    fn a_word_is_quoted_without_its_secret() {
        let cases = [
            ("ssl.key.password=hunter2", "ssl.key.password=[hidden]"),
            ("SSL_KEY_PASWORD: hunter2 x", "SSL_KEY_PASWORD: [hidden]"),
            ("ssl.key.password hunter2", "ssl.key.password [hidden]"),
            ("sasl.jaas.config=M required password=\"hunter2\";", "sasl.jaas.config=[hidden]"),
            ("M required user_a=\"hunter2\";", "M required user_a=\"[hidden]"),
            ("SCRAM-SHA-512=[password=hunter2]", "SCRAM-SHA-512=[password=[hidden]"),
            ("a.client.secret=hünter2", "a.client.secret=[hidden]"),
            ("https://alice:p@hunter2@host/", "https://alice:[hidden]@host/"),
            ("a.url=https://hunter2@host/?token=hunter2", "a.url=https://[hidden]@host/?token=[hidden]"),
            ("-----BEGIN PRIVATE KEY-----\nhunter2", "-----BEGIN[hidden]"),
            ("eyJhunter2.hunter2.x", "eyJ[hidden]"),
        ];
        for (word, expected) in cases {
            assert_eq!(shown(&[word], &format!("wrong: {word}!")), format!("wrong: {expected}!"));
            assert!(!shown(&[word], &format!("wrong: {word:?}")).contains("nter2"), "{word}");
        }
        assert_eq!(shown(&["a=1,password=hunter2,b=2"], "'password=hunter2'"), "'password=[hidden]'");
    }

    #[test]
    fn a_stray_word_after_a_secret_or_a_user_is_not_quoted() {
        let lines: [&[&str]; 4] = [
            &["--producer-property", "ssl.key.password", "hunter2"],
            &["-o", "ssl.key.password=two", "words", "hunter2"],
            &["user", "create", "alice", "hunter2"],
            &["topic", "list", "--user", "alice", "hunter2"],
        ];
        for words in lines {
            assert_eq!(shown(words, "unexpected argument 'hunter2' found"), "unexpected argument '[hidden]' found");
        }
        assert_eq!(
            shown(&["--user", "alice:hunter2"], "no password for alice:hunter2"),
            "no password for alice:[hidden]"
        );
    }

    #[test]
    fn other_words_stay_even_if_a_password_equals_them() {
        let words = ["ssl.key.password=kafka", "--topic", "x", "--password-file=p", "print.key=true", "my-secret:9092"];
        let message =
            "'x' at kafka:9092 and my-secret:9092 needs ssl.key.password=…, --password-file=p, print.key=true";
        assert_eq!(shown(&words, message), message);
    }
}
