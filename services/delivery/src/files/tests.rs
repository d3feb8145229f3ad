//! Files in the seeded model.

use futures_util::FutureExt;
use serde::Deserialize;
use weir_table::types::Schema;

use super::open_files::OpenFiles;
use super::pending::Pending;
use super::*;
use crate::tests::{Delivered, Model, World};

/// [`Writer::run`] without its timers.
async fn deliver(world: Arc<World>, job: Arc<Job>) -> Result<(), Halt> {
    let settings = Arc::new(own(&job.settings).clone());
    let stage = || Stage::new(&job.node, &job.definition, open(&job.node, &job.definition, &job.settings)?);
    let writer = Writer::new(&job, &settings, stage()?);
    let mut positions = writer.begin().await?.expect("the definition never changes");
    while writer.may_commit()? {
        let mut pending = Pending::new(OpenFiles::new(settings.clone(), &job.settings.mask, &Schema::default()));
        for chunk in world.read(&mut positions).await {
            assert!(pending.add(&job.definition.topic, chunk, usize::MAX).is_none());
        }
        if pending.positions.is_empty() {
            stage()?.tidy().await?;
        } else if !writer.flush(pending).await? {
            return stage()?.tidy().await;
        }
    }
    Ok(())
}

async fn inspect(job: Arc<Job>) -> Result<Delivered, Halt> {
    #[derive(Deserialize)]
    struct Line {
        partition: i32,
        offset: i64,
    }

    let place = open(&job.node, &job.definition, &job.settings)?;
    let mut delivered = Delivered::new();
    for file in place.list("").await?.iter().filter(|file| file.name.ends_with(".jsonl")) {
        let content = place.get(&file.name, file.size).await?;
        for line in serde_json::Deserializer::from_slice(&content).into_iter() {
            let Line { partition, offset } = line.unwrap();
            delivered.push((partition, offset));
        }
    }
    Ok(delivered)
}

#[tokio::test]
async fn each_record_is_in_the_files_exactly_once() {
    const MODEL: Model = Model {
        options: &[("files", &[]), ("compression", &["none"])],
        deliver: |world, job| deliver(world, job).boxed_local(),
        upkeep: &[],
        inspect: |_, job| inspect(job).boxed_local(),
    };
    MODEL.check(0..8).await;
}
