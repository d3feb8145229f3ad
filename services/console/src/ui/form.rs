//! The way from a form to its action, which is the same for all.
//!
//! | request | answer |
//! |---|---|
//! | GET, or POST without `do` | the form with its [`Plan`]; `updates.js` asks for this while the user types |
//! | POST with `do`, and with `sure` if the action destroys | the action's reply, or the form with its problem |

use maud::{Html, html};

use super::{Command, Page, Reply, Tone, parts, text};
use crate::link::Link;
use crate::problem::Problem;
use crate::visit::Visit;

/// The change that the fields of a form ask for.
pub(crate) struct Plan<T> {
    change: T,
    shown: Shown,
}

struct Shown {
    command: Command,
    preview: Html,
    loss: Option<String>,
}

impl<T> Plan<T> {
    pub(crate) fn new(change: T, command: Command) -> Self {
        Self { change, shown: Shown { command, preview: html! {}, loss: None } }
    }

    /// Shows the effect beforehand.
    pub(crate) fn preview(mut self, preview: Html) -> Self {
        self.shown.preview = preview;
        self
    }

    /// Makes the user confirm `loss`, which is a sentence.
    pub(crate) fn destroys(mut self, loss: impl Into<String>) -> Self {
        self.shown.loss = Some(loss.into());
        self
    }
}

pub(crate) struct Form {
    /// The page around it. Its title is also the label of the button.
    pub(crate) page: Page,
    pub(crate) fields: Html,
    /// The target of "Cancel".
    pub(crate) back: Link,
}

impl Form {
    /// Shows the form, or carries out `action`. That usually returns the [`Link`] of the page that shows the result.
    pub(crate) async fn run<T, R: Into<Reply>, F: Future<Output = Result<R, Problem>>>(
        self,
        visit: &Visit,
        plan: Result<Plan<T>, Problem>,
        action: impl FnOnce(T) -> F,
    ) -> Result<Reply, Problem> {
        let is_asked = visit.is_action();
        let Plan { change, shown } = match plan {
            Ok(plan) => plan,
            Err(problem) => return Ok(self.show(visit, None, Some(problem), is_asked)),
        };
        let problem = if !is_asked {
            None
        } else if shown.loss.is_some() && visit.field("sure").is_none() {
            Some(Problem::input("Nothing was changed. Tick the box to confirm."))
        } else {
            match action(change).await {
                Ok(reply) => return Ok(reply.into()),
                Err(problem) => Some(problem),
            }
        };
        Ok(self.show(visit, Some(shown), problem, is_asked))
    }

    fn show(self, visit: &Visit, shown: Option<Shown>, problem: Option<Problem>, is_asked: bool) -> Reply {
        let loss = shown.as_ref().and_then(|it| it.loss.as_deref());
        let content = html! {
            form.action method="post" action=(visit.here().path()) {
                (self.fields)
                div #plan {
                    @match &problem {
                        Some(problem) if is_asked => div role="alert" {
                            (parts::notice(Tone::Bad, &problem.message, remedy(visit, problem)))
                        },
                        Some(problem) => p.muted { (text::sentence(&problem.message)) },
                        None => {},
                    }
                    @if let Some(shown) = &shown {
                        (shown.preview)
                        div.field { span { "The same as a command" } (shown.command) }
                    }
                    @if let Some(loss) = loss {
                        // Never ticked beforehand, whatever the address says.
                        label.check.loss { input type="checkbox" name="sure" required; span { (text::sentence(loss)) } }
                    }
                }
                div.buttons {
                    button.primary name="do" { (text::plain(self.page.title())) }
                    a.button href=(self.back) { "Cancel" }
                }
            }
        };
        let status = problem.filter(|_| is_asked).map(|it| it.status);
        self.page.status(status.unwrap_or_default()).content(content).into()
    }
}

/// Kafka's errors do not name the right that is missing, but the brokers note it.
fn remedy(visit: &Visit, problem: &Problem) -> Html {
    html! {
        @if let Some(command) = &problem.command {
            (parts::command(command))
        } @else if problem.is_denial() {
            a href=(visit.link("clients").join("refusals")) { "See what was rejected" }
        }
    }
}
