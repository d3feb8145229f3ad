//! Brokers are removed one after the other under a steady verified load: the longest gap in acknowledged writes.

use std::io;
use std::time::Duration;

use weir_tests::load::Load;
use weir_tests::verdict::Verdict;
use weir_tests::verified_load::VerifiedLoad;

use super::{Bench, PATIENCE, Serverless};
use crate::report::{Measured, Sheet};

const FLOOR: &str = "serverless.brokers.min";
const MOST_BROKERS: usize = 6;

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    for (replicas, key) in [(1, "shrink.gap"), (3, "shrink.gap.replicated")] {
        let cluster = Serverless::start(bench, &["serverless.scale.in.after.ms=1000"])?;
        cluster.scaling.set(FLOOR, MOST_BROKERS)?;
        cluster
            .scaling
            .wait_for(PATIENCE, |it| it.brokers.iter().filter(|it| it.in_service).count() == MOST_BROKERS)?;
        let (bootstrap, topic, pace) =
            (cluster.weir.bootstrap(), "steady".to_owned(), Some(Duration::from_micros(500)));
        let load = Load { bootstrap, topic, partitions: 12, producer: Vec::new(), pace, settle: PATIENCE };
        load.create_topic(replicas as i32, &[]).map_err(io::Error::other)?;
        let running = VerifiedLoad::begin(load).map_err(io::Error::other)?;
        std::thread::sleep(Duration::from_secs(bench.options.seconds()));
        running.gaps().begin();
        for floor in (replicas..MOST_BROKERS).rev() {
            cluster.scaling.set(FLOOR, floor)?;
            cluster.scaling.wait_for_size(PATIENCE, |brokers| brokers == floor)?;
        }
        sheet.add(key, measured, running.longest_gap().as_secs_f64());
        let mut verdict = Verdict::new("scale-in");
        running.end(&mut verdict).map_err(io::Error::other)?;
        if verdict.is_broken() {
            return Err(io::Error::other("records were lost, duplicated or refused"));
        }
        cluster.stop()?;
    }
    Ok(())
}
