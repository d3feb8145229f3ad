//! The time from the acknowledgement of a record to its arrival at an endpoint that answers at once.

use std::collections::HashMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;
use std::time::Instant;

use serde::Deserialize;

use super::backlog::produce_one;
use super::{PATIENCE, TOPIC, command};
use crate::latencies::Latencies;
use crate::load::{PARTITIONS, VALUE_BYTES};
use crate::pace::{Pace, WARM_UP_SECONDS};
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::scenario::web::orders;
use crate::subject::Subject;

const RECORDS_PER_SECOND: u64 = 1000;
const MAX_SECONDS: u64 = 10;

/// The arrival of a call, and its body. Bodies are parsed after the measurement.
type Call = (Instant, Vec<u8>);

#[derive(Deserialize)]
struct Event {
    records: HashMap<String, Vec<Place>>,
}

#[derive(Deserialize, PartialEq, Eq, Hash)]
struct Place {
    partition: u64,
    offset: u64,
}

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let subject = Subject::start(measured, bench.work_dir, &[])?;
    subject.create_topic(TOPIC, PARTITIONS, &[])?;
    let (url, calls) = listen()?;
    command(&subject.bootstrap(), &format!("create {TOPIC} --http {url}"))?;

    let (value, mut wire) = (orders::json_of_size(VALUE_BYTES, 1).remove(0), subject.wire()?);
    let (mut acknowledged, mut pace) = (HashMap::new(), Pace::new(RECORDS_PER_SECOND));
    for index in 0..(WARM_UP_SECONDS + bench.options.seconds().min(MAX_SECONDS)) * RECORDS_PER_SECOND {
        let place = Place { partition: index % u64::from(PARTITIONS), offset: index / u64::from(PARTITIONS) };
        pace.wait();
        produce_one(&mut wire, place.partition as i32, &value)?;
        if index >= WARM_UP_SECONDS * RECORDS_PER_SECOND {
            acknowledged.insert(place, Instant::now());
        }
    }

    let mut latencies = Latencies::new()?;
    while !acknowledged.is_empty() {
        let (arrived, body) = calls.recv_timeout(PATIENCE).map_err(|_| io::Error::other("records are missing"))?;
        let event: Event = serde_json::from_slice(&body)?;
        for since in event.records.values().flatten().filter_map(|place| acknowledged.remove(place)) {
            latencies.record(arrived.saturating_duration_since(since));
        }
    }
    sheet.add("calls.p50", measured, latencies.percentiles().p50);
    sheet.add("calls.p99", measured, latencies.percentiles().p99);
    subject.discard()
}

/// Starts an endpoint that keeps its connections, and returns its URL.
fn listen() -> io::Result<(String, Receiver<Call>)> {
    let (listener, (sender, calls)) = (TcpListener::bind("127.0.0.1:0")?, mpsc::channel());
    let url = format!("http://{}/", listener.local_addr()?);
    thread::spawn(move || {
        while let Ok((socket, _)) = listener.accept() {
            let sender = sender.clone();
            thread::spawn(move || serve(socket, &sender));
        }
    });
    Ok((url, calls))
}

fn serve(socket: TcpStream, calls: &Sender<Call>) -> io::Result<()> {
    let (mut socket, mut line, mut length) = (BufReader::new(socket), String::new(), 0);
    while socket.read_line(&mut line)? > 0 {
        if let Some(digits) = line.strip_prefix("content-length:") {
            length = digits.trim().parse().map_err(io::Error::other)?;
        } else if line == "\r\n" {
            let mut body = vec![0; length];
            socket.read_exact(&mut body)?;
            calls.send((Instant::now(), body)).map_err(io::Error::other)?;
            socket.get_mut().write_all(b"HTTP/1.1 204 No Content\r\n\r\n")?;
        }
        line.clear();
    }
    Ok(())
}
