//! Brings the source's deliveries to this node's service, which stores them as paused copies (`delivery/service/standby`).

use std::sync::Arc;

use weir_client::host::{DELIVERIES_TOPIC, Imported};
use weir_client::{Client, Metadata};
use weir_controller::image::{DELIVERY_VERSION_FEATURE, MetadataImage};
use weir_private::links::Remark;
use weir_private::standby::{DeliveriesRequest, DeliveryImport, DeliveryOffer, ExportedDelivery};
use weir_private::{Message, Refused};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicId;
use weir_protocol::link::Extra;

use super::{EARLIER_LINK, Linked, Outcome, has_all_of};
use crate::link::driver::view::View;
use crate::link::refused;
use crate::link::source::explain;

const CREATE_LATER: &str = "`weir delivery create` after the promotion";

/// The deliveries of the source.
#[derive(Default)]
pub(in crate::link::driver) struct SourceDeliveries {
    /// `None` unless the source has told them.
    exported: Option<Vec<ExportedDelivery>>,
    outcome: Outcome,
}

impl SourceDeliveries {
    pub(in crate::link::driver) async fn read(linked: Linked<'_>, metadata: &Metadata) -> Self {
        if !linked.link.settings.copies(Extra::Deliveries) {
            return Self::default();
        }
        if !metadata.topics.contains_key(DELIVERIES_TOPIC) {
            // The source hides their topic from a login without Describe on it.
            match linked.has_source_used(DELIVERY_VERSION_FEATURE).await {
                Ok(true) => {}
                // Those here may have to give way.
                Err(error) if linked.links.image().has_deliveries() => {
                    return Self { exported: None, outcome: unread(&explain(&error)) };
                }
                Ok(false) | Err(_) => return Self::default(),
            }
        }
        if !linked.link.knows_standby_kinds {
            return Self { exported: None, outcome: left(EARLIER_LINK, &linked.opting_in()) };
        }
        match export(&linked.source.client).await {
            Ok(exported) => Self { exported: Some(exported), ..Self::default() },
            Err(outcome) => Self { exported: None, outcome },
        }
    }

    pub(super) fn preview(self, topics: &[Arc<str>]) -> Outcome {
        let is_chosen = |it: &ExportedDelivery| {
            it.body.is_some() && it.topic.as_ref().is_none_or(|(name, _)| topics.iter().any(|topic| **topic == **name))
        };
        let copied = self.exported.into_iter().flatten().filter(is_chosen).map(|it| it.name).collect();
        Outcome { copied, ..self.outcome }
    }

    /// Pauses this cluster's runs of the source's deliveries, before `topics` follow the source and bring them its records.
    /// Each topic is named by its id there and here. Fails if the source has not told them, and may do so later.
    ///
    /// `with_patterns` is for a link that goes on to copy new topics, for which a running pattern would create children.
    pub(in crate::link::driver) async fn give_way(
        &self,
        linked: Linked<'_>,
        topics: &[(TopicId, TopicId)],
        with_patterns: bool,
    ) -> Result<(), Refused> {
        if let Some(failure) = &self.outcome.failure
            && (with_patterns || !topics.is_empty())
            && linked.links.image().has_deliveries()
        {
            return Err(refused(failure));
        }
        let offer = |delivery: &ExportedDelivery| {
            let topic_id = match &delivery.topic {
                Some((_, id_there)) => topics.iter().find(|(there, _)| there == id_there)?.1,
                None if with_patterns => TopicId::nil(),
                None => return None,
            };
            let (name, body) = (delivery.name.clone(), delivery.body.clone()?);
            Some(DeliveryOffer { name, body, topic_id, is_promoted: false, has_outputs: false })
        };
        let offers = Vec::from_iter(self.exported.iter().flatten().filter_map(offer));
        if offers.is_empty() { Ok(()) } else { import(linked, offers, None).await.map(drop) }
    }

    /// The remarks on the deliveries here that may have read a drill in `topics`. Their targets keep its records.
    pub(in crate::link::driver) async fn of_drill(&self, linked: Linked<'_>, topics: &[&str]) -> Vec<Remark> {
        if topics.is_empty() || !linked.links.image().has_deliveries() {
            return Vec::new();
        }
        let Ok(here) = export(linked.here).await else {
            let reason = "this cluster does not list them now, and those that have read the drill stop";
            return vec![Remark::new("deliveries", reason, "see `weir delivery list` after the rewind")];
        };
        // A paused copy has no body.
        let reads = |it: &&ExportedDelivery| {
            it.body.is_some() && it.topic.as_ref().is_some_and(|(topic, _)| topics.contains(&topic.as_str()))
        };
        let remark = |ExportedDelivery { name, .. }: &ExportedDelivery| {
            let next = if self.exported.iter().flatten().any(|theirs| theirs.name == *name) {
                "remove them there".to_owned()
            } else {
                format!(
                    "remove them there. If it has read any, it stops: `weir delivery describe {name}` tells how it continues"
                )
            };
            Remark::new(format!("delivery {name}"), "its target keeps the drill's records that it has got", next)
        };
        here.iter().filter(reads).map(remark).collect()
    }

    pub(super) async fn copy(self, linked: Linked<'_>, view: &View) -> Outcome {
        let Self { exported, mut outcome } = self;
        let Some(exported) = exported else { return outcome };
        let image = linked.links.image();
        let all_names = (!linked.link.is_promoted).then(|| exported.iter().map(|it| it.name.clone()).collect());
        let offers = exported.into_iter().filter_map(|delivery| offer(linked, &image, view, delivery)).collect();
        match import(linked, offers, all_names).await {
            Ok((copied, left_behind)) => outcome = Outcome { copied, left_behind, failure: None },
            Err(error) => {
                let reason = format!("this cluster has not stored them: {error}");
                outcome.leave("deliveries", reason, "remove that cause: the link retries by itself");
            }
        }
        outcome
    }
}

async fn export(cluster: &Client) -> Result<Vec<ExportedDelivery>, Outcome> {
    let body = serde_json::to_vec(&DeliveriesRequest::Export).map_err(|error| unread(&error))?;
    let asked = cluster.ask_private(DeliveriesRequest::API, DeliveriesRequest::VERSION, &body).await;
    let (_, answer) = asked.map_err(|error| unread(&error))?;
    let outcome = DeliveriesRequest::decode_response(&answer)
        .map_err(|_| left("the source does not report them: its answer cannot be read", CREATE_LATER))?;
    outcome.map_err(|error| of_refusal(&error))
}

fn of_refusal(error: &Refused) -> Outcome {
    match error.code {
        ErrorCode::InvalidRequest => left("the source runs a release that does not export them", CREATE_LATER),
        ErrorCode::ClusterAuthorizationFailed => left(
            "the link's login lacks ClusterAction at the source",
            &format!("allow it that on the cluster there, or {CREATE_LATER}"),
        ),
        _ => unread(error),
    }
}

/// The outcome of an obstacle that a later round may overcome.
fn unread(cause: &dyn std::fmt::Display) -> Outcome {
    let failure = Some(format!("the source does not report its deliveries: {cause}"));
    Outcome { failure, ..left(&format!("the source does not report them: {cause}"), CREATE_LATER) }
}

fn left(reason: &str, next: &str) -> Outcome {
    Outcome { left_behind: vec![Remark::new("deliveries", reason, next)], ..Outcome::default() }
}

/// `None` unless the link copies the delivery's topic.
fn offer(linked: Linked<'_>, image: &MetadataImage, view: &View, delivery: ExportedDelivery) -> Option<DeliveryOffer> {
    let ExportedDelivery { name, topic, outputs, body } = delivery;
    let link = linked.link;
    let (topic_id, is_promoted) = match topic {
        // Like rights, patterns stay this cluster's own when a promoted link is given other topics.
        None => (TopicId::nil(), !linked.name.find(image)?.copies_access()),
        Some((topic, id_there)) => {
            let origin =
                image.topic_link(&topic).filter(|it| it.link_id == link.id && it.source_topic_id == id_there)?;
            (image.topic_id(&topic)?, origin.is_promoted())
        }
    };
    let has_outputs = outputs.iter().all(|topic| has_all_of(image, link, view, topic));
    Some(DeliveryOffer { name, body: body?, topic_id, is_promoted, has_outputs })
}

async fn import(
    linked: Linked<'_>,
    offers: Vec<DeliveryOffer>,
    all_names: Option<Vec<String>>,
) -> Result<Imported, Refused> {
    let deliveries = linked.links.parts.deliveries.get().ok_or_else(|| refused("the broker is still starting"))?;
    deliveries.service.import(DeliveryImport { link: linked.name.name.to_string(), offers, all_names }).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_passing_refusal_keeps_topics_from_following_the_source() {
        let codes = [ErrorCode::BrokerNotAvailable, ErrorCode::InvalidRequest, ErrorCode::ClusterAuthorizationFailed];
        let outcomes = codes.map(|code| of_refusal(&Refused { code, message: String::new() }));
        assert_eq!(outcomes.map(|outcome| outcome.failure.is_some()), [true, false, false]);
    }
}
