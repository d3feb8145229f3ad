//! Latency beside backups, each of which copies a large topic anew.

use std::io;

use weir_tests::process::output_of;
use weir_tests::weir;
use weir_tests::wire::Wire;

use super::{NO_COPIES, Store};
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::scenario::beside::{LARGE, Live, fill};

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let store = Store::start(bench)?;
    let mut subject = store.start_broker(bench, &[NO_COPIES])?;
    let bootstrap = subject.bootstrap();
    subject.create_topic(LARGE, 1, &[])?;
    fill(bench, bootstrap.clone())?;
    let live = Live::new(bench, &mut subject, &[])?;
    let back_up = |with_topic: bool| {
        Wire::connect(&bootstrap)?.set_topic_config(LARGE, "backup.enable", &with_topic.to_string())?;
        output_of(&mut weir::command(&bootstrap, "backup create")).map(drop)
    };
    // A backup without the topic leaves no copy that the next could reuse.
    let copy_anew = || back_up(true).and_then(|()| back_up(false));
    // The first copy to a new store may wait for longer than a measurement takes.
    copy_anew()?;
    for _ in 0..bench.options.repeat() {
        sheet.add("backup.none.p99", measured, live.p99_alone()?);
        sheet.add("backup.beside.p99", measured, live.p99_beside(|_| copy_anew())?);
    }
    subject.discard()
}
