//! The document around a page's content: navigation, heading, tabs, and the warnings about missing parts.

use hyper::StatusCode;
use maud::{DOCTYPE, Html, ToHtml, html};
use weir_services::web::{self, Response};

use super::icon::{self, icon};
use super::{Tone, parts, text};
use crate::assets;
use crate::link::Link;
use crate::problem::Problem;
use crate::visit::Frame;

/// The first segment of its paths, its label and its symbol. The form `new-topic` belongs to `topics`.
type Section = (&'static str, &'static str, &'static str);

const NAVIGATION: &[(&str, &[Section])] = &[
    (
        "Data",
        &[
            ("topics", "Topics", icon::TOPICS),
            ("groups", "Groups", icon::GROUPS),
            ("queues", "Queues", icon::QUEUES),
            ("deliveries", "Deliveries", icon::DELIVERIES),
            ("transactions", "Transactions", icon::TRANSACTIONS),
            ("schemas", "Schemas", icon::SCHEMAS),
        ],
    ),
    ("Analysis", &[("sql", "SQL", icon::SQL), ("dashboards", "Dashboards", icon::DASHBOARDS)]),
    (
        "Cluster",
        &[
            ("clients", "Clients", icon::CLIENTS),
            ("brokers", "Brokers", icon::BROKERS),
            ("moves", "Moves", icon::MOVES),
            ("links", "Links", icon::LINKS),
            ("cost", "Cost", icon::COST),
            ("undo", "Undo", icon::UNDO),
        ],
    ),
    ("Access", &[("users", "Users", icon::USERS), ("acls", "ACLs", icon::ACLS), ("quotas", "Quotas", icon::QUOTAS)]),
];

/// The answer of a handler.
pub(crate) enum Reply {
    Page(Page),
    Other(Response),
}

impl From<Page> for Reply {
    fn from(page: Page) -> Self {
        Self::Page(page)
    }
}

impl From<Response> for Reply {
    fn from(response: Response) -> Self {
        Self::Other(response)
    }
}

impl From<Link> for Reply {
    fn from(link: Link) -> Self {
        Self::Other(link.redirect())
    }
}

#[derive(Default)]
pub(crate) struct Page {
    status: StatusCode,
    title: String,
    parents: Html,
    remark: Html,
    tools: Html,
    buttons: Vec<(String, Link)>,
    tabs: Option<Html>,
    content: Html,
    is_refreshed: bool,
}

impl Page {
    pub(crate) fn new(title: &str) -> Self {
        Self { title: title.to_owned(), ..Self::default() }
    }

    pub(crate) fn of_problem(problem: &Problem) -> Self {
        let title = match problem.status {
            StatusCode::FORBIDDEN => "Not allowed",
            StatusCode::NOT_FOUND => "Not found",
            status if status.is_server_error() => "No answer",
            _ => "Not possible",
        };
        let command = problem.command.as_deref().map(parts::command).unwrap_or_default();
        Self::new(title).status(problem.status).content(parts::notice(Tone::Bad, &problem.message, command))
    }

    pub(super) fn title(&self) -> &str {
        &self.title
    }

    pub(crate) fn status(self, status: StatusCode) -> Self {
        Self { status, ..self }
    }

    /// Adds a step of the way to this page.
    pub(crate) fn below(self, label: &str, link: Link) -> Self {
        Self { parents: html! { (self.parents) a.parent href=(link) { (text::name(label)) } }, ..self }
    }

    /// Badges or a count beside the title.
    pub(crate) fn remark(self, remark: impl ToHtml) -> Self {
        Self { remark: remark.to_html(), ..self }
    }

    /// Puts controls before the buttons.
    pub(crate) fn tools(self, tools: Html) -> Self {
        Self { tools, ..self }
    }

    /// Adds a button to the heading, if `is_offered`. That of a destructive action goes into a menu.
    pub(crate) fn button(mut self, is_offered: bool, label: &str, link: Link) -> Self {
        self.buttons.extend(is_offered.then(|| (label.to_owned(), link)));
        self
    }

    pub(crate) fn tab(self, label: &str, link: Link, is_current: bool) -> Self {
        Self {
            tabs: Some(
                html! { (self.tabs.unwrap_or_default()) a href=(link) aria-current=[is_current.then_some("page")] { (label) } },
            ),
            ..self
        }
    }

    /// Has the browser fetch the page again every few seconds, while the user only looks at it.
    pub(crate) fn refreshed(self) -> Self {
        Self { is_refreshed: true, ..self }
    }

    pub(crate) fn content(self, content: impl ToHtml) -> Self {
        Self { content: content.to_html(), ..self }
    }

    pub(crate) fn response(&self, frame: &Frame, gaps: &[String]) -> Response {
        let document = html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    title {
                        (text::plain(&self.title))
                        @if let Some(cluster) = &frame.cluster { " · " (text::plain(cluster)) }
                        " · Weir"
                    }
                    link rel="icon" href=(assets::link(&frame.home, "icon.svg"));
                    link rel="stylesheet" href=(assets::link(&frame.home, "console.css"));
                    script type="module" src=(assets::link(&frame.home, "console.js")) {}
                }
                body.outside[frame.user.is_none()] {
                    (side(frame))
                    main #main data-refreshed[self.is_refreshed] { (self.main(frame, gaps)) }
                    p #status role="status" {}
                }
            }
        };
        let mut response = web::whole("text/html; charset=utf-8", document.into_string());
        *response.status_mut() = self.status;
        response
    }

    fn buttons(&self, frame: &Frame) -> Html {
        let destroys = |link: &Link| link.path().rsplit('/').next().is_some_and(|it| frame.destructive.contains(&it));
        let (in_menu, plain): (Vec<_>, Vec<_>) = self.buttons.iter().partition(|(_, link)| destroys(link));
        html! {
            @for (label, link) in plain { a.button href=(link) { (label) } }
            @if !in_menu.is_empty() {
                details.menu {
                    summary.button aria-label="More actions" title="More actions" { (icon(icon::MORE)) }
                    div { @for (label, link) in in_menu { a href=(link) { (label) } } }
                }
            }
        }
    }

    fn main(&self, frame: &Frame, gaps: &[String]) -> Html {
        html! {
            div.top {
                div.title { (self.parents) h1 { (text::name(&self.title)) } span.remark { (self.remark) } }
                div.buttons { (self.tools) (self.buttons(frame)) }
                @if let Some(tabs) = &self.tabs { nav.tabs aria-label="Views" { (tabs) } }
            }
            div.content {
                @if !gaps.is_empty() { div #gaps .notice.warning { @for gap in gaps { p { (text::sentence(gap)) } } } }
                (self.content)
            }
        }
    }
}

fn side(frame: &Frame) -> Html {
    let current = frame.section.strip_prefix("new-").map_or_else(|| frame.section.clone(), |noun| format!("{noun}s"));
    let entry = |link: Link, (segment, label, strokes): Section| {
        html! { a href=(link) aria-current=[(segment == current).then_some("page")] { (icon(strokes)) (label) } }
    };
    html! {
        header.side {
            a.skip href="#main" { "Skip to the content" }
            a.brand href=(frame.home) {
                (icon(icon::WEIR))
                @if let Some(cluster) = &frame.cluster { span { (text::name(cluster)) small { "Weir" } } } @else { "Weir" }
            }
            @if let Some(user) = &frame.user {
                nav aria-label="Sections" {
                    a #search href=(frame.home.clone().join("search")) aria-keyshortcuts="Control+K Meta+K" {
                        (icon(icon::SEARCH)) "Search" kbd aria-hidden="true" { "Ctrl K" }
                    }
                    (entry(frame.home.clone(), ("", "Overview", icon::OVERVIEW)))
                    @for (heading, sections) in NAVIGATION {
                        @let offered = offered_sections(frame, sections);
                        @if !offered.is_empty() { span { (heading) } }
                        @for section in offered { (entry(frame.home.clone().join(section.0), section)) }
                    }
                }
                div.user {
                    button #zone type="button" hidden { (icon(icon::CLOCK)) }
                    @if frame.is_read_only { (parts::badge(Tone::Plain, "read-only")) }
                    (text::name(user))
                    @if frame.can_sign_out {
                        form method="post" action=(frame.home.clone().join("sign-out")) { button.small { "Sign out" } }
                    }
                }
            }
        }
    }
}

fn offered_sections(frame: &Frame, sections: &[Section]) -> Vec<Section> {
    sections.iter().copied().filter(|section| !frame.closed_paths.contains(&section.0)).collect()
}
