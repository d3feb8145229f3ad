//! Three nodes, of which the coordinator of a group is killed: the time until a member's heartbeat is answered again.

use std::io;
use std::time::{Duration, Instant};

use weir_protocol::error_code::ErrorCode;
use weir_tests::member::{self, HEARTBEAT, Member, TOPIC, until_served};
use weir_tests::wire::Wire;

use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::scenario::cluster::{create, start};

const PARTITIONS: i32 = 6;
/// How long a node may take to come back, and the cluster to be whole.
const PATIENCE: Duration = Duration::from_secs(60);

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let dir = tempfile::Builder::new().prefix("coordinator-").tempdir_in(bench.work_dir)?;
    let mut cluster = start(dir.path(), measured)?;
    create(&cluster, TOPIC, PARTITIONS)?;
    let mut longest = Duration::ZERO;
    for round in 0..2 * bench.options.repeat() {
        let group = format!("application-{round}");
        let mut member = Member::new(&group);
        member::coordinator(&mut Wire::connect(&cluster.node(0).options().bootstrap())?, &group)?;
        cluster.watch().wait_until_all_whole(PATIENCE)?;
        let (id, address) = member::coordinator(&mut Wire::connect(&cluster.node(0).options().bootstrap())?, &group)?;
        member.beat(&mut Wire::connect(&address)?)?;
        let victim = cluster.place_of(id).ok_or_else(|| io::Error::other("the coordinator is no node"))?;
        let other = (victim + 1) % cluster.len();
        let mut survivor = Wire::connect(&cluster.node(other).options().bootstrap())?;

        let killed = Instant::now();
        cluster.node(victim).kill()?;
        let answer = until_served(|| {
            let (_, address) = member::coordinator(&mut survivor, &group)?;
            let answer = Wire::connect(&address).and_then(|mut wire| wire.call(&member.brief, HEARTBEAT));
            Ok(answer.map_or((ErrorCode::NotCoordinator.code(), None), |it| (it.error_code, Some(it.member_epoch))))
        })?;
        longest = longest.max(killed.elapsed());
        if answer != Some(member.brief.member_epoch) {
            return Err(io::Error::other("the member has another epoch at the new coordinator"));
        }
        cluster.start_all()?;
    }
    sheet.add("coordinator.kill", measured, longest.as_secs_f64());
    Ok(())
}
