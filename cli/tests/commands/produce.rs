//! `weir produce` while the cluster comes and goes.

use std::io::Write;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use crate::broker::Broker;
use crate::commands::CommandOutput;

fn start(broker: &Broker, line: &str) -> Child {
    let mut command = Command::new(env!("CARGO_BIN_EXE_weir"));
    command.args(["produce"]).args(line.split(' ')).args(["--bootstrap", broker.address()]);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("weir starts")
}

fn end(producer: Child) -> CommandOutput {
    producer.wait_with_output().expect("weir ends").into()
}

#[test]
fn no_line_is_lost_repeated_or_out_of_order_while_the_only_broker_restarts() {
    let mut broker = Broker::start();
    broker.weir("topic create t -p 1 -o json").json();
    let mut producer = start(&broker, "t");
    let mut input = producer.stdin.take().expect("stdin is piped");
    let (restarting, restarted) = mpsc::channel::<()>();
    // It writes a line each millisecond until both restarts are over.
    let writing = std::thread::spawn(move || {
        let mut count = 0;
        while restarted.recv_timeout(Duration::from_millis(1)) == Err(RecvTimeoutError::Timeout) {
            writeln!(input, "{count}").expect("weir reads on");
            count += 1;
        }
        count
    });
    broker.weir("consume t --from earliest -n 1").printed("0\n");
    broker.restart_after(Duration::ZERO);
    assert_eq!(broker.weir("consume t -n 1").code, Some(0), "the producer goes on");
    broker.restart_after(Duration::from_secs(2));
    drop(restarting);
    let count = writing.join().expect("all is written");
    let said = end(producer);
    assert_eq!((said.code, said.out.as_str()), (Some(0), ""), "{said:?}");
    assert!(said.err.starts_with("waiting up to 2m for the cluster: "), "{said:?}");
    let lines: String = (0..count).map(|number| format!("{number}\n")).collect();
    broker.weir("consume t --from earliest -e").printed(&lines);
}

#[test]
fn a_broker_that_stays_away_ends_the_wait() {
    let broker = Broker::start();
    broker.weir("topic create t -p 1 -o json").json();
    let mut producer = start(&broker, "t --report --timeout 1s");
    let mut input = producer.stdin.take().expect("stdin is piped");
    input.write_all(b"first\n").expect("weir reads");
    broker.weir("consume t --from earliest -n 1").printed("first\n");
    broker.kill();
    // The broker is gone, so this fails however late it is read.
    input.write_all(b"second\n").expect("weir reads");
    let said = end(producer);
    assert_eq!((said.code, said.out.as_str()), (Some(1), "topic t partition 0 offset 0\n"), "{said:?}");
    assert!(said.err.contains("cannot write to topic t (1 records were written): no connection to"), "{said:?}");
}

#[test]
fn a_file_from_windows_gives_its_records_unless_every_byte_is_wanted() {
    let broker = Broker::start();
    let input = b"\xef\xbb\xbfa:1\r\nb:2\r\n";
    let written = broker.produce("t --create --key-separator :", &[&input[..], b"\r\n"].concat());
    written.printed("");
    assert!(written.err.contains("--exact") && written.err.contains("line 3 is blank"), "{written:?}");
    broker.produce("t --key-separator : --exact", input).printed("");
    broker.weir("consume t --from earliest -e --format %k=%s;").printed("a=1;b=2;\u{feff}a=1\r;b=2\r;");
}
