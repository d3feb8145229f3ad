//! The operator's requests. The broker that gets one makes a change of the definition itself, and passes the rest on to
//! the driver.

use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;
use weir_controller::decide::{LinkChange, check_new_link};
use weir_controller::image::LINK_VERSION_FEATURE;
use weir_controller::record::{Link, SealedAccess};
use weir_private::Refused;
use weir_private::links::{LinkAnswer, LinkRequest};
use weir_protocol::link::LinkSettings;
use weir_protocol::sasl::Secret;

use super::driver::{self, Selection};
use super::source::{SourceClient, read_access};
use super::{LinkName, Links, of_controller, refused, steps};

/// The time that the driver has for a request.
pub(super) const PATIENCE: Duration = Duration::from_secs(25);
/// The time for which a description waits for a new look at the source.
const DESCRIPTION_PATIENCE: Duration = Duration::from_secs(3);

pub(super) async fn answer(links: Arc<Links>, request: LinkRequest) -> Result<LinkAnswer, Refused> {
    match request {
        LinkRequest::Create { name, access, settings, dry_run } => {
            create(&links, name, &access, settings, dry_run).await
        }
        LinkRequest::Alter { name, access, settings } => {
            let (name, link) = LinkName::of(&links.image(), &name)?;
            Selection::new(&settings.applied_to(&link.settings)).map_err(refused)?;
            let access = match access {
                Some(access) => {
                    Some(reach(&links, &name.name, &access, Some(link.source_cluster_id.clone())).await?.access)
                }
                None => None,
            };
            links.change(&name, LinkChange::Alter { access, settings }).await?;
            // No fetcher appends after the answer to a pause, and the driver copies nothing.
            steps::spread_metadata(&links, &name).await;
            steps::settle_driver(&links, &name).await;
            Ok(LinkAnswer::Done(Vec::new()))
        }
        LinkRequest::Delete { name, with_topics } => {
            let image = links.image();
            let (name, link) = LinkName::of(&image, &name)?;
            let copies = image.topics_of(&link).filter(|(_, origin)| !origin.is_promoted());
            let deleted = copies.map(|(topic, _)| topic.name.to_string()).collect();
            links.change(&name, LinkChange::Delete { with_topics }).await?;
            Ok(LinkAnswer::Done(deleted))
        }
        request => ask_driver(&links, request).await,
    }
}

async fn ask_driver(links: &Arc<Links>, request: LinkRequest) -> Result<LinkAnswer, Refused> {
    let driver = links.image().driving_broker().ok_or_else(|| refused("no broker is in service: see `weir health`"))?;
    steps::pass_on(links, driver, request).await
}

/// Answers a request that another broker, or this one, has passed on.
pub(super) async fn answer_as_driver(links: &Arc<Links>, request: LinkRequest) -> Result<LinkAnswer, Refused> {
    let driver_of = |name: &str| LinkName::of(&links.image(), name).map(|(name, _)| links.driver(&name));
    match request {
        LinkRequest::List => {
            let image = links.image();
            let mut described = Vec::new();
            for (name, _) in image.links().iter() {
                described.extend(driver_of(name)?.describe(&image));
            }
            described.iter_mut().flat_map(|link| &mut link.topics).for_each(|topic| topic.partitions.clear());
            Ok(LinkAnswer::Links(described))
        }
        LinkRequest::Describe { name } => {
            let driver = driver_of(&name)?;
            Ok(LinkAnswer::Links(Vec::from_iter(driver.describe_anew(DESCRIPTION_PATIENCE).await)))
        }
        LinkRequest::Promote(request) => driver_of(&request.name)?.promote(&request).await,
        LinkRequest::Resync { name, topics } => driver_of(&name)?.resync(topics).await.map(LinkAnswer::Done),
        LinkRequest::Rewind { name, topics, accepted } => {
            driver_of(&name)?.rewind(&topics, accepted).await.map(LinkAnswer::Rewind)
        }
        LinkRequest::Create { .. } | LinkRequest::Alter { .. } | LinkRequest::Delete { .. } => {
            Err(refused("this request is not for the driver"))
        }
    }
}

/// A source that has answered.
struct Reached {
    source: SourceClient,
    cluster_id: String,
    access: SealedAccess,
}

async fn reach(links: &Links, name: &str, access: &Secret, expected: Option<String>) -> Result<Reached, Refused> {
    let (access, broker) = (read_access(access.expose()).map_err(refused)?, links.parts.node.id);
    let source = links.source(name, &access, expected).map_err(refused)?;
    let unreached = |cause| refused(format!("broker {broker} cannot use the source {}: {cause}", access.bootstrap));
    let metadata = source.metadata(Some(&[])).await.map_err(unreached)?;
    let cluster_id = metadata.cluster_id.clone().unwrap_or_default();
    if *cluster_id == **links.parts.node.controller.cluster_id() {
        return Err(refused(format!(
            "{} has this cluster's own id, {cluster_id}: a link needs another cluster. If it is one, start the new cluster \
             with another CLUSTER_ID",
            access.bootstrap
        )));
    }
    Ok(Reached { source, cluster_id, access: links.seal_access(name, &access).map_err(refused)? })
}

async fn create(
    links: &Arc<Links>,
    name: String,
    access: &Secret,
    settings: LinkSettings,
    dry_run: bool,
) -> Result<LinkAnswer, Refused> {
    check_new_link(&links.image(), &name).map_err(of_controller)?;
    Selection::new(&settings).map_err(refused)?;
    let Reached { source, cluster_id: source_cluster_id, access } = reach(links, &name, access, None).await?;
    let mut link = Link::new(Uuid::new_v4(), source_cluster_id, access, settings);
    let name = LinkName { name: name.into(), id: link.id };
    let preview = driver::preview(links, &name, &mut link, source).await?;
    if dry_run {
        return Ok(LinkAnswer::Links(vec![preview]));
    }
    links.parts.node.finalize_at_first_use(LINK_VERSION_FEATURE, "links").await.map_err(refused)?;
    let Link { source_cluster_id, access, settings, keeps_own_access, .. } = link;
    links.change(&name, LinkChange::Create { source_cluster_id, access, settings, keeps_own_access }).await?;
    // The link exists, whether or not its driver answers now.
    Ok(match ask_driver(links, LinkRequest::Describe { name: name.name.to_string() }).await {
        Ok(LinkAnswer::Links(described)) if described.iter().all(|it| !it.is_stale) => LinkAnswer::Links(described),
        _ => LinkAnswer::Links(vec![preview]),
    })
}
