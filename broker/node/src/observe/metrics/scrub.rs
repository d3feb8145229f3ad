//! The metrics of the scrub.

use prometheus_client::encoding::DescriptorEncoder;
use weir_copies::Copies;

use super::table;

pub(super) fn encode(encoder: &mut DescriptorEncoder<'_>, copies: &Copies) -> std::fmt::Result {
    let figures = &copies.scrub_figures;
    table::SCRUB_DISK_READ.write(encoder, &figures.disk_bytes)?;
    table::SCRUB_DISK_ROUNDS.write(encoder, &figures.disk_rounds)?;
    table::SCRUB_MENDED_SEGMENTS.write(encoder, &figures.mended_segments)?;
    table::SCRUB_DAMAGED_SEGMENTS.write(encoder, &figures.damaged_segments)?;
    let Some(backups) = copies.backups.get() else { return Ok(()) };
    table::SCRUB_BUCKET_READ.write(encoder, &figures.bucket_bytes)?;
    table::SCRUB_BUCKET_ROUNDS.write(encoder, &figures.bucket_rounds)?;
    table::SCRUB_DAMAGED_OBJECTS.write(encoder, backups.losses.damaged_objects())
}
