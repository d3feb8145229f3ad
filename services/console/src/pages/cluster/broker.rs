//! One broker: its role, its directories and its last hours; and its settings.

use maud::{Html, html};
use weir_admin::setting::{self, ConfigSource, Setting};
use weir_client::host::Resource;
use weir_client::{ConfigResource, LogDir};
use weir_private::history::Subject;
use weir_protocol::acl::Operation;
use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

use super::roster;
use crate::pages::history::{self, Past};
use crate::problem::Problem;
use crate::ui::figures::{self, or_none};
use crate::ui::{Column, Command, Listing, Page, Tone, parts, text};
use crate::visit::Visit;

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let id = id(visit)?;
    let (brokers, _) = roster::ask(visit).await?;
    let broker = brokers.iter().find(|broker| broker.id == id).ok_or_else(|| unknown(visit))?;
    let details = if broker.is_down { down(id) } else { details(visit, id).await };
    let content = html! {
        dl.facts {
            (parts::fact("Address", text::name(&broker.address)))
            (parts::fact("Zone", or_none(broker.zone.as_deref().map(text::name))))
            (parts::fact("Metadata quorum", broker.role()))
            (parts::fact("Leaders", figures::count(broker.leaders)))
            (parts::fact("Replicas", figures::count(broker.replicas)))
        }
        (details)
    };
    Ok(page(visit, id, false).remark(broker.state()).refreshed().content(content))
}

pub(crate) async fn settings(visit: &Visit) -> Result<Page, Problem> {
    let (id, admin) = (id(visit)?, visit.admin());
    let cluster = admin.describe_cluster().await?;
    if cluster.brokers.iter().find(|it| it.broker_id.0 == id.get()).ok_or_else(|| unknown(visit))?.is_fenced {
        return Ok(page(visit, id, true).content(down(id)));
    }
    let mut settings = setting::settings(&admin, &ConfigResource::Broker(id)).await?;
    settings.sort_by_cached_key(|it| (it.source == ConfigSource::Default, it.name.clone()));
    let source = |it: &Setting| html! { span.muted[it.source == ConfigSource::Default] { (it.source.to_string()) } };
    let listing = Listing::new(visit, "settings", &settings)
        .filter(|it| format!("{} {}", it.name, it.source))
        .column(Column::text("Setting", |it: &Setting| html! { code { (text::name(&it.name)) } }))
        .column(Column::text("Value", |it: &Setting| text::name(&it.shown())))
        .column(Column::text("Set by", source).minor())
        .column(Column::text("Changes", |it: &Setting| if it.read_only { "at a start" } else { "at once" }).minor());
    Ok(page(visit, id, true).content(html! {
        (listing)
        small { "“file” also stands for the broker’s environment and command line. A topic’s own setting overrides the broker’s." }
        (Command::new("config get broker").word(id).flag("all"))
    }))
}

fn id(visit: &Visit) -> Result<BrokerId, Problem> {
    visit.name("broker").parse().map(BrokerId).map_err(|_| unknown(visit))
}

fn unknown(visit: &Visit) -> Problem {
    Problem::not_found(format_args!("There is no broker {}. The page Brokers lists all.", visit.name("broker")))
}

fn page(visit: &Visit, id: BrokerId, is_settings: bool) -> Page {
    let link = visit.link("brokers").join(id);
    let page = Page::new(&format!("Broker {id}")).below("Brokers", visit.link("brokers"));
    if !visit.caller.may(Operation::DescribeConfigs, Resource::Cluster) {
        return page;
    }
    page.tab("Overview", link.clone(), !is_settings).tab("Settings", link.join("settings"), is_settings)
}

fn down(id: BrokerId) -> Html {
    let finding = format!("Broker {id} is down, so its directories, its history and its settings are missing.");
    let next = html! { p { "This command shows the effect and the remedy:" } (Command::new("health")) };
    parts::notice(Tone::Bad, &finding, next)
}

/// The parts that only the broker itself knows.
async fn details(visit: &Visit, id: BrokerId) -> Html {
    let (admin, question) = (visit.admin(), history::question(visit, Subject::Broker));
    let (dirs, history) =
        tokio::join!(admin.describe_log_dirs(id), weir_admin::brokers::ask(visit.client(), id, &question));
    let past = Past::new(visit, visit.optional("history", history).into_iter().map(|history| (id, history)).into_map());
    html! {
        @if let Some(dirs) = visit.optional("directories", dirs) { (directories(visit, &dirs)) }
        (past.section(visit, "Over time", html! { (past.traffic()) (past.resources()) }))
    }
}

fn directories(visit: &Visit, dirs: &[LogDir]) -> Html {
    let state = |dir: &LogDir| match dir.full_in {
        _ if !dir.is_online => parts::badge(Tone::Bad, "offline"),
        Some(left) if left.is_zero() => parts::badge(Tone::Bad, "full"),
        Some(left) => parts::badge(Tone::Warning, &format!("full in {}", figures::span(left.as_millis() as i64))),
        None => parts::badge(Tone::Good, "online"),
    };
    let size = |dir: &LogDir| figures::bytes(dir.replicas.iter().map(|it| it.size_bytes).sum());
    let listing = Listing::new(visit, "directories", dirs)
        .column(Column::text("Directory", |it: &LogDir| html! { code { (text::name(&it.path)) } }))
        .column(Column::text("State", state))
        .column(Column::number("Logs", |it: &LogDir| figures::count(it.replicas.len())).minor())
        .column(Column::number("Size", size).minor())
        .column(Column::number("Free", |it: &LogDir| or_none(it.space.map(|(_, free)| figures::bytes(free)))))
        .column(Column::number("Disk", |it: &LogDir| or_none(roster::fullest([it]))).minor());
    parts::section("Directories", listing)
}
