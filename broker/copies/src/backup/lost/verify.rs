//! `weir backup verify`: reads every object that a backup needs, and searches for the lost records as a restore would. It
//! writes nothing.

use futures_util::stream::{self, StreamExt};
use weir_bucket::BucketError;
use weir_controller::image::MetadataImage;
use weir_private::lost::Answer;
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::copy::survey_copy;
use super::lineage::Lineage;
use super::loss::{Piece, losses, named, without};
use super::objects::Objects;
use super::output::Output;
use super::restored::{relisted, salvage_copy};
use super::salvage::{Salvage, lost_in_tail};
use super::sources::Sources;
use super::survey::{Survey, manifest_of};
use crate::backup::head::{HeadName, Saved};
use crate::backup::restore::pointers::gap_of;

/// The most partitions that are read at a time. Each holds one object in memory.
const PARALLEL_PARTITIONS: usize = 4;

/// `objects` read all of each object that they probe.
pub(super) async fn verify(objects: &Objects<'_>, name: HeadName) -> Result<Answer, BucketError> {
    let head = objects.head(name).await?;
    let image = &head.image;
    let surveys: Vec<_> = head.partitions.iter().map(|saved| survey(objects, image, name, saved)).collect();
    let mut surveys = stream::iter(surveys).buffered(PARALLEL_PARTITIONS);
    let mut damaged = Vec::new();
    for saved in &head.partitions {
        let pieces = surveys.next().await.expect("a survey for each partition")?;
        if pieces.iter().any(|piece| piece.loss().is_some()) {
            damaged.push((saved, pieces));
        }
    }

    let mut sources =
        Sources::new(objects, Lineage::up_to(name, image), damaged.iter().map(|(it, _)| it.key()).collect());
    let mut output = Output::new(objects, 0, 0).dry();
    let mut answer = Answer { backup_ms: Some(name.cut_ms), ..Answer::default() };
    for (saved, pieces) in damaged {
        let Some(topic) = image.topic(saved.topic_id) else { continue };
        let key = saved.key();
        let found = losses(&pieces);
        let pieces = if image.is_tiered(&topic.name) {
            let leader_epoch = topic.partition(key.1).map_or(LeaderEpoch::NONE, |it| it.leader_epoch);
            let sources = &mut sources;
            let output = &mut output;
            Salvage {
                sources,
                output,
                key,
                leader_epoch,
                log: None,
                is_sweep_held: true,
                takes_copies: true,
                closed: &[],
            }
            .run(pieces)
            .await?
        } else {
            let pieces = relisted(&mut sources, saved, pieces).await?;
            salvage_copy(&mut sources, key, pieces).await?
        };
        let lost = losses(&pieces);
        let start = saved.pointer.map_or(saved.start, |pointer| pointer.start.offset);
        answer.recovered.extend(named(&topic.name, key.1, start, &without(&found, &lost)));
        answer.lost.extend(named(&topic.name, key.1, start, &lost));
    }
    Ok(answer)
}

async fn survey(
    objects: &Objects<'_>,
    image: &MetadataImage,
    name: HeadName,
    saved: &Saved,
) -> Result<Vec<Piece>, BucketError> {
    let mut pieces = Vec::new();
    if let Some(pointer) = &saved.pointer {
        let manifest = manifest_of(objects, saved.key(), pointer).await?;
        let survey = Survey { max_level: u8::MAX, probes_after: Offset::NONE, ..Survey::of(objects, pointer) };
        pieces = survey.run(pointer, manifest).await?.pieces;
        pieces.extend(gap_of(image, saved, name.cut_ms).map(Piece::Lost));
    }
    let is_tail = image.topic(saved.topic_id).is_some_and(|topic| image.is_tiered(&topic.name));
    let copy = survey_copy(objects, saved, |survey, _| survey.of_parts().probing()).await?;
    pieces.extend(copy.into_iter().map(|piece| match piece {
        Piece::Lost(loss) if is_tail => Piece::Lost(lost_in_tail(loss)),
        piece => piece,
    }));
    Ok(pieces)
}
