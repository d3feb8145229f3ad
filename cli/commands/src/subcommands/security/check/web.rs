//! Checks of the web listener. It has the logins of a Kafka listener, but may be bound to more addresses than that one.

use weir_admin::finding::{Outcome, Severity};
use weir_client::http::{Url, http_url};
use weir_config::definition::list;

use super::found;
use super::settings::{brokers, takes_anonymous};
use super::survey::{BrokerSettings, Listener, Survey};
use crate::subcommands::security::design::is_loopback;
use crate::subcommands::security::web::{LISTENER, SECURED_AS};

const CLOSE_IT: &str =
    "name a listener with SASL_SSL in web.security.listener.name, or set web.listener=127.0.0.1:9080";

/// The Kafka listener whose security the web listener has, by the rule of [`weir_config::web`].
fn secured_as(settings: &BrokerSettings) -> Option<Listener> {
    let names = |key, listener: &Listener| list(settings.text(key)).any(|it| it.eq_ignore_ascii_case(&listener.name));
    let has_name = !settings.text("inter.broker.listener.name").is_empty();
    let inter_broker = if has_name { "inter.broker.listener.name" } else { "security.inter.broker.protocol" };
    let candidates = settings.listeners().into_iter().filter(|it| !names("controller.listener.names", it));
    candidates.rev().max_by_key(|it| {
        (names(SECURED_AS, it), !takes_anonymous(settings, it), it.protocol.ends_with("SSL"), !names(inter_broker, it))
    })
}

/// That listener at the address of the web listener; `None` if the broker has no web listener.
fn web_listener(settings: &BrokerSettings) -> Option<Listener> {
    let ((host, _), model) = (settings.text(LISTENER).rsplit_once(':')?, secured_as(settings)?);
    let is_local = if host.is_empty() { model.is_local } else { is_loopback(host.trim_matches(['[', ']'])) };
    Some(Listener { is_local, ..model })
}

/// The brokers with a web listener for which `holds` is true.
fn serving(survey: &Survey, holds: impl Fn(&BrokerSettings, &Listener) -> bool) -> Vec<String> {
    brokers(survey, |settings| web_listener(settings).is_some_and(|web| holds(settings, &web)))
}

pub(super) fn logins(survey: &Survey) -> Outcome {
    let open = serving(survey, |settings, web| !web.is_local && takes_anonymous(settings, web));
    let effect = "Every client that reaches that port uses records and schemas as User:ANONYMOUS.";
    found(Severity::Problem, "the web listener needs no login", open, effect, CLOSE_IT)
}

pub(super) fn passwords(survey: &Survey) -> Outcome {
    let open = serving(survey, |_, web| !web.is_local && web.protocol == "SASL_PLAINTEXT");
    let effect = "Every machine on the network path can read passwords, also those of SCRAM, and tokens.";
    found(Severity::Problem, "the web listener accepts logins without TLS", open, effect, CLOSE_IT)
}

pub(super) fn console(survey: &Survey) -> Outcome {
    let open = serving(survey, |settings, web| {
        let is_reached = !web.is_local || !settings.text("web.public.url").is_empty();
        let mode = settings.text("console.mode");
        let is_on = mode.starts_with("read-") || mode == "auto" && web.is_local;
        is_on && is_reached && takes_anonymous(settings, web)
    });
    let effect = "Every browser that reaches that port, or its proxy, uses the console as User:ANONYMOUS.";
    let next = "name a listener with SASL_SSL in web.security.listener.name, or set console.mode=off";
    found(Severity::Problem, "the console needs no login", open, effect, next)
}

pub(super) fn console_urls(survey: &Survey) -> Outcome {
    let is_remote = |url: &Url| !url.host_str().is_some_and(|host| is_loopback(host.trim_matches(['[', ']'])));
    let open = serving(survey, |settings, web| {
        let keys = ["web.public.url", "console.oauth.authorization.endpoint.url", "console.oauth.token.endpoint.url"];
        let mut urls = keys.into_iter().filter_map(|key| http_url(settings.text(key)));
        !takes_anonymous(settings, web) && urls.any(|url| url.scheme() == "http" && is_remote(&url))
    });
    let effect = "Every machine on the network path can read passwords, tokens or cookies.";
    let next = "use https:// in web.public.url and in the URLs of console.oauth.*";
    found(Severity::Problem, "the console signs users in without TLS", open, effect, next)
}

pub(super) fn host_names(survey: &Survey) -> Outcome {
    let open = serving(survey, |settings, web| {
        takes_anonymous(settings, web) && list(settings.text("web.host.names")).any(|name| name == "*")
    });
    let effect =
        "A page of any site can use records and schemas through a browser that reaches that port (DNS rebinding).";
    let next = "replace * in web.host.names with the names that clients use";
    found(Severity::Problem, "the web listener answers to any host name", open, effect, next)
}
