//! Performs the effects of the `keeper` after a backup. It is the driver's.

use weir_broker::durability::tiering::Reach;
use weir_bucket::layout::Folder;
use weir_controller::decide::{BackupsRequest, RestoreRequest};
use weir_controller::image::BucketImage;
use weir_private::troubles::{Facts, Severity, Trouble};

use super::head::HeadName;
use super::keeper::{Effect, Tidying};
use super::{Backups, generation};

/// `before` has the pointers from before the backup.
pub(super) async fn run(backups: &Backups, mut tidying: Tidying<'_>, before: &BucketImage) -> Result<(), String> {
    let store = &backups.tiering.store;
    while let Some(effects) = tidying.advance() {
        for effect in effects {
            match effect {
                Effect::ReleaseRestored => {
                    generation::in_answer(backups.node.controller_client.submit(RestoreRequest::Release).await)?;
                }
                Effect::DeleteHeads(heads) => {
                    delete(backups, heads.iter().map(|head| head.path(backups.cluster_id())).collect()).await?;
                }
                Effect::ReturnBorrowed { before_ms } => {
                    backups.ask_controller(BackupsRequest::Return { before_ms }).await?;
                }
                Effect::Read(name) => {
                    tidying.on_read(name, backups.read_head(name).await.map_err(|it| it.to_string())?)
                }
                Effect::Report(unusable) => report(backups, &unusable),
                Effect::Sweep(kept) => backups.tiering.on_backup(Reach { present: before.clone(), kept }),
                Effect::DeleteBare { before } => {
                    let objects = store.list(Folder::Copies).await.map_err(|error| error.to_string())?;
                    let garbage = objects.into_iter().filter(|object| object.sweep < before);
                    delete(backups, garbage.map(|it| store.name(Folder::Copies, it)).collect()).await?;
                }
            }
        }
    }
    Ok(())
}

/// Tells `weir health` of the kept backups whose heads are missing or damaged.
pub(super) fn report(backups: &Backups, unusable: &[HeadName]) {
    const TROUBLE: &str = "backup heads";
    let Some(first) = unusable.first() else { return backups.node.troubles.clear(TROUBLE) };
    let trouble = Trouble {
        facts: Facts::default(),
        severity: Severity::Note,
        what: format!(
            "The heads of {} backup(s) are missing or damaged, such as {}",
            unusable.len(),
            first.path(backups.cluster_id())
        ),
        effect: "No restore can use them. The objects that they may need stay until they would have expired."
            .to_owned(),
        next: "restore them from an earlier version or a copy of the bucket, and find out what deletes objects there"
            .to_owned(),
    };
    backups.node.troubles.raise(TROUBLE, trouble);
}

async fn delete(backups: &Backups, names: Vec<String>) -> Result<(), String> {
    if names.is_empty() {
        return Ok(());
    }
    backups.tiering.store.delete(&names).await.map_err(|error| error.to_string())
}
