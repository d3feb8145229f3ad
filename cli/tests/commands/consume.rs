//! `weir consume`: several topics, formats, consumer groups, and brokers that restart.

use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use weir_wait::until;

use crate::broker::Broker;
use crate::commands::CommandOutput;

/// A broker whose groups begin at once, with a topic `t` that holds the numbers from 0 on.
fn broker_with(partitions: u32, numbers: u32) -> Broker {
    let broker = Broker::start_with(&["group.initial.rebalance.delay.ms=0".to_owned()]);
    broker.weir(&format!("topic create t -p {partitions} -o json")).json();
    for partition in 0..partitions {
        broker.produce(&format!("t --partition {partition}"), lines(0..numbers).as_bytes()).printed("");
    }
    broker
}

fn lines(numbers: std::ops::Range<u32>) -> String {
    numbers.map(|number| format!("{number}\n")).collect()
}

/// A `weir consume` that runs beside the test.
pub(super) struct Consumer {
    process: Child,
    lines: std::io::Lines<BufReader<ChildStdout>>,
}

impl Consumer {
    pub(super) fn start(broker: &Broker, line: &str) -> Self {
        Self::start_with(broker, line.split(' '))
    }

    /// Starts it with a command for each record.
    pub(super) fn start_exec(broker: &Broker, line: &str, command: &str) -> Self {
        Self::start_with(broker, line.split(' ').chain(["--exec", command]))
    }

    fn start_with<'a>(broker: &Broker, words: impl Iterator<Item = &'a str>) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_weir"));
        command.arg("consume").args(words).args(["--bootstrap", broker.address()]);
        let mut process = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("weir starts");
        let lines = BufReader::new(process.stdout.take().expect("stdout is piped")).lines();
        Self { process, lines }
    }

    /// The next lines.
    pub(super) fn read(&mut self, count: usize) -> Vec<String> {
        self.lines.by_ref().take(count).map(|line| line.expect("text")).collect()
    }

    pub(super) fn press_ctrl_c(&self) {
        let kill = Command::new("kill").args(["-INT", &self.process.id().to_string()]).status();
        assert!(kill.expect("kill runs").success());
    }

    /// Presses Ctrl-C, and returns what is printed from now on.
    pub(super) fn interrupt(self) -> CommandOutput {
        self.press_ctrl_c();
        self.end()
    }

    pub(super) fn end(mut self) -> CommandOutput {
        let out: Vec<_> = self.lines.map(|line| line.expect("text") + "\n").collect();
        let mut err = String::new();
        self.process.stderr.take().expect("stderr is piped").read_to_string(&mut err).expect("text");
        CommandOutput { code: self.process.wait().expect("weir ends").code(), out: out.concat(), err }
    }
}

#[test]
fn several_topics_are_told_apart_and_new_ones_that_match_join_in() {
    let broker = broker_with(1, 2);
    broker.weir("topic create u -p 1 -o json").json();
    broker.produce("u", b"x\n").printed("");
    let all = broker.weir("consume t u --from earliest -e");
    let mut found: Vec<_> = all.out.lines().collect();
    found.sort_unstable();
    assert_eq!(found, ["t\t0", "t\t1", "u\tx"], "{all:?}");
    broker.weir("consume ^u$ --from earliest -e --show offset").printed("u\t0\tx\n");
    broker.weir("consume ^nothing -e").printed("");
    broker.weir("consume t nowhere").failed(1, &["there is no topic nowhere"]);

    let mut follower = Consumer::start(&broker, "^metrics\\. --from earliest -n 1");
    broker.weir("topic create metrics.cpu -p 1 -o json").json();
    broker.produce("metrics.cpu", b"42\n").printed("");
    assert_eq!(follower.read(1), ["metrics.cpu\t42"]);
    follower.end().printed("");
}

#[test]
fn a_format_has_kcats_tokens() {
    let broker = broker_with(1, 2);
    broker.produce("t --value v --key k --timestamp 5 -H a=1", b"").printed("");
    broker.weir(r"consume t --from 2 -e --format %t[%p]@%o:%T:%k:%s(%S,%K)%h%%\n").printed("t[0]@2:5:k:v(1,1)a=1%\n");
    broker.weir("consume t --from earliest -e --format %s,").printed("0,1,v,");
    broker.weir("consume t --format %x").failed(2, &["%x is not a token", "%t topic", "%s value"]);
    broker.weir("consume t --format %s -o json").failed(2, &["--format and -o json"]);
}

#[test]
fn a_follower_outlives_its_broker() {
    let mut broker = broker_with(1, 10);
    let mut follower = Consumer::start(&broker, "t --from earliest -n 20");
    assert_eq!(follower.read(10).len(), 10);
    broker.restart_after(Duration::from_secs(2));
    broker.produce("t", lines(10..20).as_bytes()).printed("");
    let said = follower.end();
    assert_eq!((said.code, said.out), (Some(0), lines(10..20)));
    assert!(said.err.starts_with("waiting up to 2m for the cluster: "), "{}", said.err);
}

#[test]
fn a_group_goes_on_where_it_stopped() {
    let mut broker = broker_with(1, 10);
    broker.weir("consume t --group g --from earliest -n 3").printed("0\n1\n2\n");
    broker.weir("consume t --group g -n 2").printed("3\n4\n");
    broker.restart_after(Duration::ZERO);
    broker.weir("consume t --group g --from earliest -e").printed(&lines(5..10));
    broker.weir("consume t --group g --from earliest -e").printed("");
    broker.weir("consume t --group other -e").printed("");
    broker.weir("consume t --group g --partition 0").failed(2, &["--partition", "--group"]);
}

#[test]
fn members_share_the_partitions_and_print_each_record_once() {
    const NUMBERS: u32 = 600;
    let broker = broker_with(2, 0);
    let mut first = Consumer::start(&broker, "t --group g --from earliest");
    broker.produce("t", b"0\n").printed("");
    assert_eq!(first.read(1), ["0"]);
    let mut second = Consumer::start(&broker, "t --group g --from earliest");
    let mut produce = Command::new(env!("CARGO_BIN_EXE_weir"));
    let produce = produce.args(["produce", "t", "--bootstrap", broker.address()]).stdin(Stdio::piped());
    let mut producer = produce.spawn().expect("weir starts");
    let mut input = producer.stdin.take().expect("stdin is piped");
    for number in 1..NUMBERS {
        writeln!(input, "{number}").expect("weir reads on");
        // Longer in all than the heartbeat interval, after which the first member learns of the second.
        std::thread::sleep(Duration::from_millis(10));
    }
    drop(input);
    assert!(producer.wait().expect("weir ends").success());
    let left = first.interrupt();
    assert_eq!((left.code, left.err.as_str()), (Some(0), ""));
    let mut seen: Vec<_> = left.out.lines().map(str::to_owned).collect();
    assert!(seen.len() < NUMBERS as usize * 9 / 10, "the second member had a share: {}", seen.len());
    seen.extend(second.read(NUMBERS as usize - 1 - seen.len()));
    let mut numbers: Vec<u32> = seen.iter().map(|line| line.parse().expect("a number")).collect();
    numbers.sort_unstable();
    assert_eq!(numbers, (1..NUMBERS).collect::<Vec<_>>());
    second.interrupt().printed("");
    broker.weir("consume t --group g --from earliest -e").printed("");
}

#[test]
fn a_member_whose_output_pauses_holds_up_no_other_and_then_goes_on() {
    // More than the pipe and the buffer before it hold.
    const NUMBERS: u32 = 60_000;
    let broker = broker_with(1, NUMBERS);
    broker.weir("topic create u -p 1 -o json").json();
    broker.produce("u", b"x\n").printed("");
    let mut paused = Consumer::start(&broker, "t --group g --from earliest");
    assert_eq!(paused.read(1), ["0"]);
    let begun = Instant::now();
    broker.weir("consume u --group g --from earliest -n 1").printed("x\n");
    assert!(begun.elapsed() < Duration::from_secs(60), "{:?}", begun.elapsed());
    broker.produce("t --value last", b"").printed("");
    let rest = paused.read(NUMBERS as usize).concat();
    assert!(rest == lines(1..NUMBERS).replace('\n', "") + "last", "each record comes once");
    let left = paused.interrupt();
    assert_eq!((left.code, left.out.as_str()), (Some(0), ""));
    assert!(left.err.contains("the output has paused"), "{}", left.err);
}

#[test]
fn a_group_that_was_left_at_once_cannot_be_deleted_for_a_moment() {
    let broker = Broker::start_with(&["group.initial.rebalance.delay.ms=60000".to_owned()]);
    broker.weir("topic create t -p 1 -o json").json();
    let consumer = Consumer::start(&broker, "t --group g");
    until("it has joined", || broker.weir("group describe g -o json").out.contains("client_id"));
    consumer.interrupt().printed("");
    broker.weir("group delete g --yes").failed(1, &["group g have just left", "try again"]);
}

#[test]
fn a_closed_output_commits_what_was_taken() {
    let broker = broker_with(1, 5);
    let mut consumer = Consumer::start(&broker, "t --group g --from earliest");
    assert_eq!(consumer.read(5).len(), 5);
    let Consumer { mut process, lines } = consumer;
    drop(lines);
    broker.produce("t --value late", b"").printed("");
    assert_eq!(process.wait().expect("weir ends").code(), Some(0));
    broker.weir("consume t --group g --from earliest -e").printed("late\n");
}

#[test]
fn a_member_says_that_its_broker_has_gone_and_how_long_it_waits() {
    // The member waits for an answer when the broker goes.
    let stops: [fn(Broker); 2] = [Broker::stop, |broker| drop(broker.kill())];
    for stop in stops {
        let broker = Broker::start_with(&["group.initial.rebalance.delay.ms=60000".to_owned()]);
        broker.weir("topic create t -p 1 -o json").json();
        let Consumer { mut process, .. } = Consumer::start(&broker, "t --group g");
        until("it has joined", || broker.weir("group describe g -o json").out.contains("client_id"));
        // A shorter wait is not told.
        std::thread::sleep(Duration::from_secs(1));
        stop(broker);
        let mut said = String::new();
        let stderr = process.stderr.take().expect("stderr is piped");
        BufReader::new(stderr).read_line(&mut said).expect("text");
        process.kill().and_then(|()| process.wait()).expect("it runs");
        assert!(said.starts_with("waiting up to 2m for the cluster: the broker "), "{said}");
    }
}

#[test]
fn a_group_outlives_its_broker_and_repeats_nothing() {
    let mut broker = broker_with(1, 10);
    let mut member = Consumer::start(&broker, "t --group g --from earliest -n 20");
    assert_eq!(member.read(10).len(), 10);
    broker.restart_after(Duration::from_millis(500));
    broker.produce("t", lines(10..20).as_bytes()).printed("");
    let said = member.end();
    assert_eq!((said.code, said.out), (Some(0), lines(10..20)), "{}", said.err);
    broker.weir("consume t --group g -e").printed("");
}
