//! Searches through uncompressed JSON that find nothing: their speed, and the latency of acknowledgements beside them.

use std::io;
use std::time::{Duration, Instant};

use weir_admin::search::{Direction, Filter, Query, Search};
use weir_client::{Client, ClientConfig};
use weir_protocol::compression::Codec;

use super::Bench;
use super::beside::Live;
use super::cleaner::dirty_log::{DirtyLog, Shape};
use crate::load::VALUE_BYTES;
use crate::report::{Measured, Sheet};
use crate::subject::Subject;

const TOPIC: &str = "searched";

pub(super) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let mut subject = Subject::start(measured, bench.work_dir, &[])?;
    let keys = bench.options.throughput_bytes() / VALUE_BYTES as u64 * 2 / 3;
    let shape = Shape { codec: Codec::None, value_bytes: VALUE_BYTES, keys };
    DirtyLog::write(&subject, TOPIC, shape)?;
    rustix::fs::sync();
    let query = |filter| Query { filter, ..Query::new(TOPIC) };
    let by_text = query(Filter { text: Some("customer-4711".to_owned()), ..Filter::default() });
    let backwards = Query { direction: Direction::NewestFirst, ..by_text.clone() };
    let fields = vec!["customer=9007199254740993".parse().map_err(io::Error::other)?];
    let by_field = query(Filter { fields, ..Filter::default() });
    let (bootstrap, megabytes) = (subject.bootstrap(), shape.bytes() as f64 / 1e6);
    let live = Live::new(bench, &mut subject, &[])?;
    for _ in 0..bench.options.repeat() {
        let began = Instant::now();
        let queries = [("search.text", &by_text), ("search.backwards", &backwards), ("search.field", &by_field)];
        for (figure, query) in queries {
            let before = subject.cpu_seconds()?;
            search(&bootstrap, query)?;
            sheet.add(figure, measured, megabytes / (subject.cpu_seconds()? - before));
        }
        sheet.add("search.rate", measured, queries.len() as f64 * megabytes / began.elapsed().as_secs_f64());
        sheet.add("search.none.p99", measured, live.p99_alone()?);
        sheet.add("search.beside.p99", measured, live.p99_beside(|_| search(&bootstrap, &by_text))?);
    }
    subject.discard()
}

/// Searches the whole topic.
pub(super) fn search(bootstrap: &str, query: &Query) -> io::Result<()> {
    let client = Client::new(ClientConfig::new(vec![bootstrap.parse().map_err(io::Error::other)?]));
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let mut search = Search::start(&client, query.clone(), None).await.map_err(io::Error::other)?;
        search.page(1, Duration::MAX).await.map_err(io::Error::other)?;
        let coverage = search.coverage();
        let is_whole = coverage.is_complete() && coverage.gaps().is_empty();
        if is_whole { Ok(()) } else { Err(io::Error::other(coverage.to_string())) }
    })
}
