//! The pages that need no user. They tell nothing of the cluster.

use hyper::StatusCode;
use maud::html;
use weir_client::host::{ConsoleMode, ConsoleSetup};

use crate::link::Link;
use crate::problem::Problem;
use crate::ui::{Page, Tone, parts};

/// Offers each way to sign in that the node has.
pub(super) fn form(setup: &ConsoleSetup, home: &Link, next: &Link, user: &str, problem: Option<Problem>) -> Page {
    let (here, has_provider) = (home.clone().join("sign-in"), setup.provider.is_some());
    Page::new("Sign in").status(problem.as_ref().map(|it| it.status).unwrap_or_default()).content(html! {
        @if let Some(problem) = problem { div role="alert" { (parts::notice(Tone::Bad, &problem.message, "")) } }
        @if has_provider {
            // A link, because `form-action` would stop a form's redirect to the provider.
            a.button.primary href=(here.clone().join("oauth").with("next", next)) { "Use single sign-on" }
        }
        @if setup.takes_passwords {
            form.action method="post" action=(here) {
                input type="hidden" name="next" value=(next);
                label.field {
                    span { "User" }
                    input name="user" value=(user) required autofocus[user.is_empty() && !has_provider]
                        autocomplete="username" autocapitalize="none" spellcheck="false";
                }
                label.field {
                    span { "Password" }
                    input type="password" name="password" required autofocus[!user.is_empty()]
                        autocomplete="current-password";
                }
                button.primary[!has_provider] { "Sign in" }
            }
        }
        p.muted { "You have the rights of your Kafka user. This command prints a link that signs you in:" }
        (parts::command("weir console"))
    })
}

pub(super) fn link(home: &Link, ticket: &str) -> Page {
    Page::new("Sign in with a link").content(html! {
        p { "This link signs you in as the user who ran " code { "weir console" } ". It works once, for a minute." }
        form.action method="post" action=(home.clone().join("sign-in").join("link")) {
            input type="hidden" name="ticket" value=(ticket);
            button.primary autofocus { "Sign in" }
        }
    })
}

pub(super) fn off(mode: ConsoleMode) -> Page {
    Page::new("The console is off").status(StatusCode::FORBIDDEN).content(html! {
        @if mode == ConsoleMode::Withheld {
            p {
                "This node needs no login, and other machines may reach it. "
                "Their users could read and delete every topic."
            }
        }
        p { "To switch the console on, start the node with this setting, or with " code { "read-only" } ":" }
        (parts::command("console.mode=read-write"))
        p { "In a container, set this variable:" }
        (parts::command("WEIR_CONSOLE_MODE=read-write"))
    })
}
