//! TLS connections that write and read records without a pause. None connects again, so each one that is dropped shows.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};

use bytes::Bytes;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;

use crate::tls_client::{TlsClient, TlsConnection};
use crate::wire::{FETCH, PRODUCE, fetch_request, produce_request};

/// Bytes of each record that is written.
const RECORD_BYTES: usize = 1024;
/// Bytes of each fetch: enough for the broker to encrypt them as a large answer.
const FETCH_BYTES: i32 = 128 * 1024;

/// The connections, each on a thread of its own.
#[derive(Debug)]
pub struct TlsTraffic {
    is_over: Arc<AtomicBool>,
    threads: Vec<JoinHandle<io::Result<()>>>,
}

impl TlsTraffic {
    /// Returns once each connection has written and read the first partition of `topic`.
    pub fn begin(client: &TlsClient, port: u16, topic: &'static str, connections: usize) -> io::Result<Self> {
        let mut batch = BatchBuilder::new(Codec::None);
        batch.append(1_700_000_000_000, None, Some(&[7; RECORD_BYTES]), &[]).map_err(io::Error::other)?;
        let batch = batch.build().map_err(io::Error::other)?.freeze();
        let mut traffic = Self { is_over: Arc::default(), threads: Vec::new() };
        for _ in 0..connections {
            let (mut connection, batch, is_over) = (client.connect(port)?, batch.clone(), traffic.is_over.clone());
            write_and_read(&mut connection, topic, &batch)?;
            traffic.threads.push(thread::spawn(move || {
                while !is_over.load(Ordering::Relaxed) {
                    write_and_read(&mut connection, topic, &batch)?;
                }
                write_and_read(&mut connection, topic, &batch)
            }));
        }
        Ok(traffic)
    }

    /// Has each connection write and read once more. Returns the errors of those that have failed at any time.
    pub fn end(mut self) -> Vec<io::Error> {
        self.is_over.store(true, Ordering::Relaxed);
        self.threads.drain(..).filter_map(|thread| thread.join().expect("a client does not panic").err()).collect()
    }
}

impl Drop for TlsTraffic {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::Relaxed);
    }
}

fn write_and_read(connection: &mut TlsConnection, topic: &str, batch: &Bytes) -> io::Result<()> {
    let written = connection.call(&produce_request(topic, 0, batch.clone()), PRODUCE)?;
    let written = written.responses.iter().flat_map(|topic| &topic.partition_responses).map(|it| it.error_code);
    let read = connection.call(&fetch_request(topic, 0, 0, FETCH_BYTES), FETCH)?;
    let read = read.responses.iter().flat_map(|topic| &topic.partitions).map(|it| it.error_code);
    match written.chain(read).collect::<Vec<_>>()[..] {
        [0, 0] => Ok(()),
        ref codes => Err(io::Error::other(format!("a write and a read have the error codes {codes:?}"))),
    }
}
