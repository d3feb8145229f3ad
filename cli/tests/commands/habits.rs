//! Habits of every command: the first screen, the words of other tools, named clusters, completions, colours, progress,
//! the width of the terminal, readers that leave, and the sentence for a broker that tells its clients a wrong address.

use std::fs::File;
use std::io::{Read, Write};
use std::net::TcpListener;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use rustix::termios::{Winsize, tcsetwinsize};
use weir_wait::{matching, until};

use super::queues::broker_with_jobs;
use crate::broker::Broker;
use crate::commands::{CommandOutput, weir_with};

/// `weir` with these words and variables, and no other that names a cluster.
fn command(variables: &[(&str, &str)], line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_weir"));
    command.args(line.split(' ').filter(|word| !word.is_empty())).stdin(Stdio::null());
    for name in ["WEIR_BOOTSTRAP", "WEIR_CONTEXT", "NO_COLOR", "CLICOLOR", "CLICOLOR_FORCE"] {
        command.env_remove(name);
    }
    command.env("WEIR_CONTEXTS_FILE", "/nowhere/config.toml").env("TERM", "xterm").envs(variables.iter().copied());
    command
}

fn run(variables: &[(&str, &str)], line: &str) -> CommandOutput {
    command(variables, line).output().expect("weir starts").into()
}

/// The output of the command on a terminal of this width.
fn on_terminal(columns: u16, variables: &[(&str, &str)], line: &str) -> String {
    shown_on_terminal(columns, command(variables, line), None)
}

/// The output of the command on a terminal of this width, while its standard output goes to `file`, if there is one.
fn shown_on_terminal(columns: u16, mut command: Command, file: Option<File>) -> String {
    let (terminal, inner) = open_terminal(columns);
    command.stdout(file.unwrap_or_else(|| inner.try_clone().expect("a copy"))).stderr(inner);
    shown_until_the_end(terminal, command)
}

/// The ends of a new terminal: that of the person, and that of the command.
fn open_terminal(columns: u16) -> (File, File) {
    let terminal = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).expect("a terminal");
    grantpt(&terminal).and_then(|()| unlockpt(&terminal)).expect("it opens");
    let size = Winsize { ws_row: 50, ws_col: columns, ws_xpixel: 0, ws_ypixel: 0 };
    tcsetwinsize(&terminal, size).expect("it has a size");
    let name = ptsname(&terminal, Vec::new()).expect("it has a name").into_string().expect("in ASCII");
    (File::from(terminal), File::options().read(true).write(true).open(name).expect("it opens"))
}

/// The text on the terminal until the command, which holds its other end, has ended.
fn shown_until_the_end(mut terminal: File, mut command: Command) -> String {
    let mut child = command.spawn().expect("the command starts");
    drop(command);
    let mut shown = Vec::new();
    // Ends with an error once the command has closed the terminal.
    let _ = terminal.read_to_end(&mut shown);
    child.wait().expect("the command ends");
    String::from_utf8(shown).expect("text").replace("\r\n", "\n")
}

#[test]
fn a_purge_brings_back_no_record_that_was_finished_during_its_question() {
    let broker = broker_with_jobs("-p 1", "a\n");
    let (mut terminal, inner) = open_terminal(80);
    let mut purge = command(&[("WEIR_BOOTSTRAP", broker.address())], "queue purge jobs");
    purge.process_group(0).stdin(inner.try_clone().expect("a copy")).stdout(Stdio::null()).stderr(inner);
    let mut child = purge.spawn().expect("the command starts");
    drop(purge);
    let mut shown = Vec::new();
    while !shown.ends_with(b"[y/N] ") {
        let mut byte = [0_u8];
        terminal.read_exact(&mut byte).expect("a question");
        shown.extend(byte);
    }
    broker.produce("jobs", b"b\n").printed("");
    broker.weir("consume --queue jobs -e").printed("a\nb\n");
    terminal.write_all(b"y\n").expect("an answer");
    assert!(child.wait().expect("the command ends").success());
    broker.until_queue_has("jobs", [0; 4]);
}

#[test]
fn the_first_screen_tells_the_first_three_things_to_type() {
    let screen = run(&[], "");
    for line in ["  weir serve\n", "  weir produce hi --create -v hello\n", "  weir consume hi --from earliest\n"] {
        assert!(screen.out.contains(line), "{screen:?}");
    }
    assert!(screen.out.lines().all(|line| line.len() <= 40), "{screen:?}");
    assert_eq!(screen.code, Some(2), "a script that names no command by mistake has failed");
    let broker = Broker::start();
    broker.weir("produce hi --create -v hello").printed("");
    broker.weir("consume hi --from earliest --max 1").printed("hello\n");
}

#[test]
fn words_of_other_tools_work_or_lead_to_the_line_to_type() {
    let broker = Broker::start();
    broker.weir("topics create orders -p 1 -o json").json();
    let listed = broker.weir("topic list");
    for line in ["topics ls", "topic get"] {
        broker.weir(line).printed(&listed.out);
    }
    broker.weir("topic rm orders").printed("deleted topic orders\n");
    let cases = [
        ("list topics", "weir topic list"),
        ("topic create --topic orders", "weir topic create orders"),
        ("consume --topic orders", "weir consume orders"),
        ("produce orders hello", "weir produce orders -v hello"),
    ];
    for (line, meant) in cases {
        let said = run(&[], line);
        said.failed(2, &[&format!("\n\n  tip: did you mean `{meant}`?\n\nUsage: ")]);
        assert_eq!(said.err.matches("tip: ").count(), 1, "{said:?}");
    }
}

#[test]
fn a_context_names_a_cluster_until_something_nearer_does() {
    let broker = Broker::start();
    broker.weir("topic create orders -p 1 -o json").json();
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("weir/config.toml").display().to_string();
    let file = [("WEIR_CONTEXTS_FILE", &*path)];
    let dead = "127.0.0.1:1";
    run(&file, &format!("context set prod --bootstrap {}", broker.address()))
        .printed("context prod is set; `weir context use prod` makes it the one that commands talk to\n");
    run(&file, &format!("context set dead --bootstrap {dead}"));
    let orders = "NAME    PARTITIONS  REPLICAS\norders           1         1\n";
    run(&file, "topic list --context prod").printed(orders);
    run(&file, "context use prod").printed("commands talk to prod now\n");
    run(&file, "topic list").printed(orders);

    let with = |name, value| [file[0], (name, value)];
    run(&with("WEIR_CONTEXT", "dead"), "topic list").failed(1, &[dead]);
    run(&with("WEIR_BOOTSTRAP", dead), "topic list").failed(1, &[dead]);
    run(&with("WEIR_BOOTSTRAP", dead), "topic list --context prod").printed(orders);
    run(&with("WEIR_CONTEXT", "dead"), &format!("topic list --bootstrap {}", broker.address())).printed(orders);

    let listed = run(&file, "context list");
    let address = broker.address();
    listed.printed(&format!(
        "NAME  CURRENT  BOOTSTRAP{blanks}  TLS  LOGIN\ndead  -        {dead:width$}  -    -\nprod  yes      {address}  -    -\n",
        blanks = " ".repeat(address.len() - "BOOTSTRAP".len()),
        width = address.len()
    ));
    assert_eq!(run(&file, "context show -o json").json()["bootstrap"], *address);
    run(&file, "context use pro").failed(1, &["did you mean prod?", "`weir context list`"]);
    run(&file, "context remove prod").printed("removed context prod\n");
    assert_eq!(run(&file, "context show -o json").json()["bootstrap"], "127.0.0.1:9092");
    let mode = std::os::unix::fs::PermissionsExt::mode(&std::fs::metadata(&path).expect("the file").permissions());
    assert_eq!(mode & 0o777, 0o600);
}

#[test]
fn a_wrong_file_of_contexts_is_told_by_its_line_and_does_not_matter_to_an_address() {
    let broker = Broker::start();
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("config.toml").display().to_string();
    std::fs::write(&path, "current = \"a\"\n[contexts.a]\nsasl_password = hunter2\n").expect("a file");
    let said = run(&[("WEIR_CONTEXTS_FILE", &*path)], "topic list");
    said.failed(1, &[&format!("line 3 of {path} is wrong"), "correct that line"]);
    assert!(!said.err.contains("hunter2"), "{said:?}");
    run(&[("WEIR_CONTEXTS_FILE", &*path)], &format!("topic list --bootstrap {}", broker.address()))
        .printed("NAME  PARTITIONS  REPLICAS\n");
}

#[test]
fn an_advertised_address_that_cannot_be_reached_is_told_with_the_setting_that_corrects_it() {
    // A label may have 63 letters at most, so no name server is asked for this one.
    let host = "c0ffee".repeat(11);
    let broker = Broker::start_with(&[format!("advertised.listeners=PLAINTEXT://{host}:9092")]);
    broker.weir("topic list -o json").printed("[]\n");
    let started = Instant::now();
    for line in ["topic create t", "produce t --create -v hello", "cluster dirs", "cluster balance --dry-run"] {
        let said = broker.weir(line);
        let expected: [&str; 3] = [
            &format!(
                "broker 1 tells its clients to connect to {host}:9092 (`advertised.listeners`), \
                 a name that this machine cannot resolve"
            ),
            "set `advertised.listeners` of broker 1",
            &format!("such as PLAINTEXT://{}", broker.address()),
        ];
        said.failed(1, &expected);
    }
    assert!(started.elapsed() < Duration::from_secs(10), "a wrong name is not tried again and again");
}

/// Runs a command whose output nobody reads.
fn unread(broker: &Broker, line: &str) -> CommandOutput {
    let mut command = command(&[("WEIR_BOOTSTRAP", broker.address())], line);
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("weir starts");
    drop(child.stdout.take());
    child.wait_with_output().expect("weir ends").into()
}

#[test]
fn a_reader_that_has_left_ends_every_command_quietly() {
    let broker = Broker::start();
    broker.weir("topic create t -p 1 -o json").json();
    broker.produce("t", b"a\nb\n").printed("");
    let without_cluster = ["--help", "topic --help", "man", "completions bash", "context list", "context show"];
    for line in without_cluster.into_iter().chain(TABLES).chain(["topic list -o json", "topic create u"]) {
        let said = unread(&broker, line);
        assert_eq!((said.code, &*said.err), (Some(0), ""), "{line}");
    }
}

#[test]
fn a_reader_that_has_left_hides_no_failure_and_stops_no_work() {
    let broker = Broker::start();
    broker.weir("topic create t -p 1 -o json").json();
    assert_eq!(unread(&broker, "").code, Some(2), "no command is wrong usage");
    let said = unread(&broker, "topic describe t nowhere");
    assert!(said.code == Some(1) && said.err.contains("there is no topic nowhere"), "{said:?}");

    // More than one chunk of input.
    let lines = format!("{}\n", "x".repeat(1023)).repeat(3000);
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(file.path(), &lines).expect("it takes the lines");
    let said = unread(&broker, &format!("produce t --report --file {}", file.path().display()));
    assert_eq!((said.code, &*said.err), (Some(0), ""));
    let ends = broker.weir("topic offsets t -o json").json();
    assert_eq!(ends[0]["offset"], 3000);
}

#[test]
fn only_a_terminal_gets_colours_unless_an_option_says_otherwise() {
    let broker = Broker::start();
    let bootstrap = [("WEIR_BOOTSTRAP", broker.address())];
    let plain = "NAME  PARTITIONS  REPLICAS\n";
    let bold = "\u{1b}[1mNAME  PARTITIONS  REPLICAS\u{1b}[0m\n";
    run(&bootstrap, "topic list").printed(plain);
    run(&bootstrap, "topic list --color always").printed(bold);
    assert_eq!(on_terminal(80, &bootstrap, "topic list"), bold);
    assert_eq!(on_terminal(80, &bootstrap, "topic list --color never"), plain);
    assert_eq!(on_terminal(80, &[bootstrap[0], ("NO_COLOR", "1")], "topic list"), plain);
    assert!(
        on_terminal(80, &bootstrap, "topic describe t").starts_with("\u{1b}[1;31mweir:\u{1b}[0m there is no topic t")
    );
    assert!(!on_terminal(80, &[], "--color never --help").contains('\u{1b}'));
}

/// Commands that print tables, for a topic `t`.
const TABLES: [&str; 16] = [
    "topic list",
    "topic describe t --all-configs",
    "topic offsets t",
    "topic trim t --before 1",
    "config get topic t --all",
    "config get topics",
    "config get brokers --all",
    "group list",
    "delivery list",
    "cluster describe",
    "cluster quorum",
    "cluster dirs",
    "cluster dirs --replicas",
    "cluster balance --dry-run --sample 0",
    "partition moves",
    "bench produce --records 10",
];

#[test]
fn no_table_is_broken_by_a_narrow_terminal() {
    let broker = Broker::start();
    broker.weir("topic create t -p 1 -c retention.ms=7d -o json").json();
    broker.produce("t", b"a\nb\n").printed("");
    for line in TABLES.into_iter().chain(["health --verbose", "context list"]) {
        let shown = on_terminal(40, &[("WEIR_BOOTSTRAP", broker.address()), ("NO_COLOR", "1")], line);
        let cells = |line: &str| line.split("  ").filter(|cell| !cell.trim().is_empty()).count();
        // A block has a heading and its value in a line, and a value can be long.
        let is_whole = |line: &str| line.chars().count() <= 40 || cells(line) <= 2;
        // A table without rows has only its headings.
        assert!(shown.lines().count() == 1 || shown.lines().all(is_whole), "{line}: {shown}");
    }
}

#[test]
fn a_bar_tells_how_far_a_long_read_into_a_file_is() {
    let broker = Broker::start();
    broker.weir("topic create t -p 1 -o json").json();
    let bootstrap = [("WEIR_BOOTSTRAP", broker.address())];
    let line = "consume t --from earliest --max 5";
    let (beside_file, beside_records) = std::thread::scope(|threads| {
        let file = tempfile::tempfile().expect("a file");
        let beside_file = threads.spawn(|| shown_on_terminal(80, command(&bootstrap, line), Some(file)));
        let beside_records = threads.spawn(|| on_terminal(80, &bootstrap, line));
        for _ in 0..5 {
            broker.produce("t", b"hello\n").printed("");
            // The bar appears after a second.
            std::thread::sleep(Duration::from_millis(600));
        }
        (beside_file.join().expect("weir ends"), beside_records.join().expect("weir ends"))
    });
    assert!(beside_file.contains("reading [="), "{beside_file:?}");
    assert_eq!(beside_records, "hello\n".repeat(5));
}

#[test]
fn a_member_of_a_group_is_told_where_it_begins() {
    let broker = Broker::start_with(&["group.initial.rebalance.delay.ms=0".to_owned()]);
    broker.weir("topic create t -p 1 -o json").json();
    broker.produce("t", b"a\nb\n").printed("");
    let bootstrap = [("WEIR_BOOTSTRAP", broker.address())];
    let read = |line: &str| on_terminal(80, &bootstrap, line);
    let told = |group: &str, begun: &str, records: &str| {
        format!(
            "joining group {group}; Ctrl-C ends\nreading 1 partition as a member of group {group}{begun}\n{records}"
        )
    };
    assert_eq!(read("consume t --group g --from earliest -n 1"), told("g", "", "a\n"));
    let stopped = ", which continues where it stopped; `weir group reset` goes back";
    assert_eq!(read("consume t --group g --from earliest -n 1"), told("g", stopped, "b\n"));
    let new = ", which begins with new records; `weir group reset` goes back";
    assert_eq!(read("consume t --group new -e"), told("new", new, ""));
}

#[test]
fn a_narrow_terminal_gets_rows_as_blocks_and_wrapped_help() {
    let broker = Broker::start();
    broker.weir("topic create a-topic-with-quite-a-long-name -p 1 -o json").json();
    let variables = [("WEIR_BOOTSTRAP", broker.address()), ("NO_COLOR", "1")];
    let blocks = "NAME        a-topic-with-quite-a-long-name\nPARTITIONS  1\nREPLICAS    1\n";
    assert_eq!(on_terminal(42, &variables, "topic list"), blocks);
    assert!(on_terminal(80, &variables, "topic list").starts_with("NAME     "));
    let help = on_terminal(40, &variables, "topic create -h");
    // Clap never breaks the line of usage.
    let mut wrapped = help.lines().filter(|line| !line.starts_with("Usage:"));
    assert!(wrapped.all(|line| line.chars().count() <= 40), "{help}");
}

#[test]
fn a_shell_completes_commands_and_the_names_of_the_cluster() {
    let broker = Broker::start();
    for topic in ["orders", "other", "payments"] {
        broker.weir(&format!("topic create {topic} -p 1 -o json")).json();
    }
    // As the script of bash asks; the last word is empty if the line ends with a blank.
    let complete = |line: &str| {
        let last = line.rsplit([' ', '=', ':']).next().unwrap_or_default();
        let output = command(&[("_WEIR_COMPLETE", "bash")], "--").args([line, last]).output();
        CommandOutput::from(output.expect("weir starts"))
    };
    complete("weir cons").printed("console\nconsume\n");
    complete("weir topic alter orders --set retention.m").printed("retention.ms=\n");
    complete("weir topic alter orders --unset retention.m").printed("retention.ms\n");
    complete("weir topic list --output=js").printed("json\n");
    complete("weir consume orders --from ").printed("earliest\nlatest\n");
    // A Tab gives up early on a busy machine, so it is pressed again.
    let names = |line: &str| until(line, || matching(complete(line), |said| !said.out.is_empty()));
    let at = broker.address();
    names(&format!("weir topic describe --bootstrap {at} o")).printed("orders\nother\n");
    names(&format!("weir produce --bootstrap {at} ")).printed("orders\nother\npayments\n");
    complete(&format!("weir --context none consume --bootstrap {at} pay")).printed("");
    complete("weir topic describe --bootstrap 127.0.0.1:1 o").printed("");
    for group in ["billing", "my group", "team:a"] {
        let reset = ["group", "reset", group, "--to", "earliest", "--topic", "orders", "--execute", "-o", "json"];
        weir_with(broker.address(), &reset, b"").json();
    }
    names(&format!("weir group describe --bootstrap {at} m")).printed("my\\ group\n");
    names(&format!("weir group describe --bootstrap {at} team:")).printed("a\n");
    names(&format!("weir consume orders --bootstrap {at} --group ")).printed("billing\nmy\\ group\nteam:a\n");
    names(&format!("weir config get group --bootstrap {at} b")).printed("billing\n");

    let silent = TcpListener::bind("127.0.0.1:0").expect("a port");
    let started = Instant::now();
    let at = silent.local_addr().expect("its address");
    complete(&format!("weir topic describe --bootstrap {at} o")).printed("");
    complete(&format!("weir group describe --bootstrap {at} b")).printed("");
    assert!(started.elapsed() < Duration::from_secs(5), "the shell hangs: {:?}", started.elapsed());
}

/// Each shell that is installed gets its script as the documentation says, and then lines with the Tab key in them.
#[test]
fn the_tab_key_completes_a_command_that_then_runs() {
    let broker = Broker::start();
    broker.weir("topic create orders -p 1 -o json").json();
    for group in ["my group", "team:a"] {
        let reset = ["group", "reset", group, "--to", "earliest", "--topic", "orders", "--execute", "-o", "json"];
        weir_with(broker.address(), &reset, b"").json();
    }
    let directory = Path::new(env!("CARGO_BIN_EXE_weir")).parent().expect("a directory").display();
    let path = format!("{directory}:{}", std::env::var("PATH").expect("a PATH"));
    for (shell, without_settings, install) in [
        ("bash", "--norc", "source <(weir completions bash)"),
        ("zsh", "-f", "source <(weir completions zsh)"),
        ("fish", "--no-config", "weir completions fish | source"),
    ] {
        if Command::new(shell).arg("--version").output().is_err() {
            continue;
        }
        let home = tempfile::tempdir().expect("a directory");
        let (mut terminal, inner) = open_terminal(200);
        let describe = format!("weir group describe --bootstrap {}", broker.address());
        write!(terminal, "{install}\n{describe} \"my\t\n{describe} te\t\nexit\n").expect("it takes the keys");
        // The shell needs a terminal of its own, and one that waits for more keys must not wait forever.
        let mut command = Command::new("setsid");
        command.args(["--ctty", "--wait", "timeout", "--foreground", "--signal=KILL", "60", shell, without_settings]);
        command.arg("-i").env("PATH", &path).env("HOME", home.path()).env("TERM", "dumb").env("LC_ALL", "C.UTF-8");
        command.stdin(inner.try_clone().expect("a copy")).stdout(inner.try_clone().expect("a copy")).stderr(inner);
        let shown = shown_until_the_end(terminal, command);
        assert!(shown.contains("group my group\n") && shown.contains("group team:a\n"), "{shell}: {shown}");
    }
}

#[test]
fn the_script_of_a_shell_is_valid_and_each_command_has_a_page() {
    let script = run(&[], "completions bash");
    let checked = Command::new("bash").args(["-n", "-c", &script.out]).output().expect("bash starts");
    assert!(checked.status.success() && script.out.contains("complete "), "{checked:?} {script:?}");
    for (shell, word) in [("zsh", "#compdef weir"), ("fish", "complete ")] {
        assert!(run(&[], &format!("completions {shell}")).out.contains(word), "{shell}");
    }
    let directory = tempfile::tempdir().expect("a directory");
    let pages = directory.path().join("man1");
    run(&[], &format!("man {}", pages.display())).printed(&format!("the manual pages are in {}\n", pages.display()));
    let page = std::fs::read_to_string(pages.join("weir-topic-create.1")).expect("a page for each command");
    assert!(page.contains("weir topic create orders"), "{page}");
    assert!(run(&[], "man").out.contains(".TH weir 1"));
}
