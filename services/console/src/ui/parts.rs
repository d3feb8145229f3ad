//! The small parts of pages.

use maud::{Html, Output, ToHtml, html};

use super::text;
use crate::link::Link;

/// The longest command that is shown. A cut one would do something else.
const MAX_COMMAND_BYTES: usize = 4096;
/// The first words of error messages that get a capital. Any other may be a name, whose case matters.
const OPENING_WORDS: [&str; 8] = ["an ", "cannot ", "it ", "its ", "no ", "the ", "there ", "this "];

/// The colour of a state. Words always say the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Tone {
    Plain,
    Good,
    Warning,
    Bad,
}

/// Its CSS class.
impl ToHtml for Tone {
    fn append_html_to(&self, html: &mut Output) {
        html.push(["plain", "good", "warning", "bad"][*self as usize]);
    }
}

/// Content under a heading.
pub(crate) fn section(title: &str, content: impl ToHtml) -> Html {
    section_with(title, "", content)
}

/// The same with a remark or buttons beside the heading.
pub(crate) fn section_with(title: &str, aside: impl ToHtml, content: impl ToHtml) -> Html {
    html! { section { div.heading { h2 { (text::name(title)) } div.aside { (aside) } } (content) } }
}

/// One large figure. Several stand in a `dl.stats`.
pub(crate) fn stat(label: &str, value: impl ToHtml, remark: impl ToHtml) -> Html {
    html! { div { dt { (label) } dd.figure { (value) } dd.muted { (remark) } } }
}

/// A label with its value. Several stand in a `dl.facts`.
pub(crate) fn fact(label: &str, value: impl ToHtml) -> Html {
    html! { dt { (text::name(label)) } dd { (value) } }
}

pub(crate) fn badge(tone: Tone, label: &str) -> Html {
    html! { span.badge.(tone) { (text::plain(label)) } }
}

/// A finding, and below it the next step.
pub(crate) fn notice(tone: Tone, finding: &str, next: impl ToHtml) -> Html {
    let class = OPENING_WORDS.iter().any(|word| finding.starts_with(*word)).then_some("capital");
    html! { div.notice.(tone) { p class=[class] { (text::sentence(finding)) } (next) } }
}

/// Stands for a list without rows, and teaches the next step.
pub(crate) fn empty(title: &str, explanation: &str, next: impl ToHtml) -> Html {
    html! { div.empty { strong { (text::sentence(title)) } p { (text::sentence(explanation)) } (next) } }
}

/// A link to the page of `name` in a section.
pub(crate) fn named(section: Link, name: &str) -> Html {
    html! { a href=(section.join(name)) { (text::name(name)) } }
}

/// A bar that is filled to `share`, from 0 to 1. Its figure must stand beside it.
pub(crate) fn meter(tone: Tone, share: f64) -> Html {
    let percent = (share.clamp(0.0, 1.0) * 100.0).ceil() as u8;
    html! { svg.meter.(tone) aria-hidden="true" { rect height="100%" width={ (percent) "%" } {} } }
}

/// Links of which one is chosen: label, address, and whether it is.
pub(crate) fn choices<'a>(name: &str, links: impl IntoIterator<Item = (&'a str, Link, bool)>) -> Html {
    html! {
        nav.choices aria-label=(name) {
            @for (label, link, is_chosen) in links {
                a href=(link) aria-current=[is_chosen.then_some("true")] { (label) }
            }
        }
    }
}

/// A command line with a button that copies it.
pub(crate) fn command(line: &str) -> Html {
    html! {
        @if line.len() > MAX_COMMAND_BYTES {
            p.muted { "The command is too long to be shown." }
        } @else {
            div.command {
                code { (text::lines(line.as_bytes(), usize::MAX)) }
                button.small type="button" data-copy { "Copy" }
            }
        }
    }
}

/// A document, such as a record's value or a schema, that is cut after `max_bytes`.
pub(crate) fn document(bytes: &[u8], max_bytes: usize) -> Html {
    // A browser drops the first line break of a `pre`.
    html! { pre.document tabindex="0" { @if bytes.starts_with(b"\n") { "\n" } (text::lines(bytes, max_bytes)) } }
}
