//! Ctrl-C and SIGTERM end commands also where the kernel does not.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Child, Command, Stdio};

use rustix::io::ioctl_fionread;
use rustix::process::{Pid, Signal, kill_process};
use weir_wait::{PATIENCE, try_until, until};

use crate::broker::Broker;

/// Runs a program as the first process of a namespace, as in a container.
const AS_FIRST_PROCESS: [&str; 5] = ["--user", "--map-root-user", "--pid", "--fork", "--kill-child"];
/// A pipe without a reader is full with a few more.
const NEARLY_FULL_BYTES: u64 = 60_000;

fn send(signal: Signal, process: i32) {
    kill_process(Pid::from_raw(process).expect("a process id"), signal).expect("it is there");
}

/// Calls `meanwhile` until the process has ended, and returns its exit status.
fn end(process: &mut Child, meanwhile: impl Fn()) -> Option<i32> {
    let ended = try_until(PATIENCE, || {
        let status = process.try_wait().expect("it was started here");
        if status.is_none() {
            meanwhile();
        }
        status.ok_or_else(|| std::io::Error::other("it does not end"))
    });
    ended.inspect_err(|_| process.kill().expect("it runs")).unwrap().code()
}

#[test]
fn the_first_process_of_a_container_ends_at_a_signal() {
    let has_namespaces = Command::new("unshare").args(AS_FIRST_PROCESS).arg("true").status();
    if !has_namespaces.is_ok_and(|status| status.success()) {
        println!("skipped: the system gives this user no process namespace");
        return;
    }
    let broker = Broker::start();
    broker.weir("topic create t -p 1 -o json").json();
    broker.produce("t", b"a\n").printed("");
    let cases = [("consume t --from earliest", Signal::INT, 130), ("produce t --report", Signal::TERM, 143)];
    for (line, signal, code) in cases {
        let mut command = Command::new("unshare");
        command.args(AS_FIRST_PROCESS).arg(env!("CARGO_BIN_EXE_weir")).args(line.split(' '));
        command.args(["--bootstrap", broker.address()]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn().expect("unshare starts");
        process.stdin.as_mut().expect("stdin is piped").write_all(b"b\n").expect("a pipe has room for a line");
        let mut output = BufReader::new(process.stdout.take().expect("stdout is piped"));
        output.read_line(&mut String::new()).expect("the command reads or writes a record");

        let id = process.id();
        let children = fs::read_to_string(format!("/proc/{id}/task/{id}/children")).expect("the kernel lists them");
        send(signal, children.trim().parse().expect("one child"));
        assert_eq!(end(&mut process, || {}), Some(code), "{line}");
    }
}

#[test]
fn a_producer_tells_how_many_lines_are_written_and_ends_by_the_signal() {
    let broker = Broker::start();
    broker.weir("topic create t -p 1 -o json").json();
    let mut command = Command::new(env!("CARGO_BIN_EXE_weir"));
    command.args(["produce", "t", "--file", "/dev/stdin", "--bootstrap", broker.address()]);
    let mut process = command.stdin(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("weir starts");
    let mut input = process.stdin.take().expect("stdin is piped");
    input.write_all(b"a\nb\n").expect("a pipe has room for two lines");
    broker.weir("consume t --from earliest -n 2").printed("a\nb\n");
    send(Signal::INT, i32::try_from(process.id()).expect("a process id"));
    let ended = process.wait_with_output().expect("weir ends");
    assert_eq!(ended.status.signal(), Some(Signal::INT.as_raw()), "a shell would go on with its loop");
    assert_eq!(String::from_utf8_lossy(&ended.stderr), "stopped; lines written: 2\n");
}

#[test]
fn a_command_whose_output_has_paused_ends_when_ctrl_c_is_pressed_again() {
    let broker = Broker::start();
    broker.weir("topic create t -p 1 -o json").json();
    broker.produce("t", "0123456789\n".repeat(60_000).as_bytes()).printed("");
    let mut command = Command::new(env!("CARGO_BIN_EXE_weir"));
    command.arg0("kafka-console-consumer").args(["--bootstrap-server", broker.address()]);
    let mut process =
        command.args(["--topic", "t", "--from-beginning"]).stdout(Stdio::piped()).spawn().expect("it starts");
    let output = process.stdout.take().expect("stdout is piped");
    until("its output is full", || ioctl_fionread(&output).expect("a pipe") >= NEARLY_FULL_BYTES);
    let id = i32::try_from(process.id()).expect("a process id");
    assert_eq!(end(&mut process, || send(Signal::INT, id)), Some(130));
}

#[test]
fn a_node_stops_in_order_at_sighup_and_ends_by_it_unless_the_signal_is_ignored() {
    for (handling, stopped_by, ended_by) in
        [("default", "SIGHUP", Some(Signal::HUP.as_raw())), ("ignore", "SIGTERM", None)]
    {
        let directory = tempfile::tempdir().expect("a directory");
        let mut command = Command::new("env");
        command.arg(format!("--{handling}-signal=HUP")).args(["WEIR_LOG=weir::serve=info", env!("CARGO_BIN_EXE_weir")]);
        command.args(["serve", "-o", "listeners=PLAINTEXT://127.0.0.1:0", "-o", "http.listener="]);
        let mut process = command.current_dir(&directory).stderr(Stdio::piped()).spawn().expect("weir starts");
        let mut log = BufReader::new(process.stderr.take().expect("stderr is piped")).lines().map_while(Result::ok);
        assert!(log.any(|line| line.contains("weir is up")));
        let id = i32::try_from(process.id()).expect("a process id");
        send(Signal::HUP, id);
        if ended_by.is_none() {
            send(Signal::TERM, id);
        }
        let rest = log.collect::<Vec<_>>().join("\n");
        assert_eq!(process.wait().expect("weir ends").signal(), ended_by);
        assert!(rest.contains(stopped_by) && rest.ends_with("stopped"), "{rest}");
    }
}
