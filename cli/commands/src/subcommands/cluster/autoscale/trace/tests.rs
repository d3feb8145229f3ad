//! Whole files, in the forms that tools export: what is read, what is refused, and what the summary says.

use clap::Parser;

use super::*;
use crate::error::Failure;

/// 2026-03-02T08:00:00Z.
const START_S: u64 = 1_772_438_400;
/// The load that each of `FORMS` holds.
const LOAD: [[u64; 3]; 2] = [[START_S, 12_500_000, 25_000_000], [START_S + 60, 1_000_000, 2_000_000]];

const FORMS: &[&str] = &[
    "1772438400,12500000,25000000\n1772438460,1e6,2MB",
    "\u{feff}\"Time\",\"in\",\"out\"\r\n\"2026-03-02 08:00:00\",\"12.5e6\",25MB\r\n\r\n2026-03-02T08:01Z, 1mb, \"2 MB\",,\r\n",
    "sep=;\rZeit;rein;raus\r1772438400000;1,25E+07;25000000\r1772438460000;999999,9;2000000",
    "# a title\nwhen,a,b\n1772438400,12500000,25000000\n1772438460,1000000,2000000",
    // Grafana.
    "sep=,\n\"Time\",\"Bytes out\",\"Bytes in\"\n2026-03-02 08:00:00,200 Mb/s,12.5 MB/s\n2026-03-02 08:01:00,16 Mb/s,1000 kB/s",
    "Time,in 1,in 2,out 1,Messages in\n1772438400000,12 Mil,500 K,25 Mil,7\n1772438460000,1 Mil,0,2 Mil,8",
    // CloudWatch.
    "Id,m1,m2\nStatusCode,Complete,Complete\nMessages,,\nFull label,1 BytesInPerSec,1 BytesOutPerSec\n\
     Label,BytesInPerSec,BytesOutPerSec\n2026/03/02 08:01:00,1000000,2000000\n2026/03/02 08:00:00,12500000,25000000",
    r#"{"MetricDataResults": [
        {"Id": "m1", "Label": "BytesInPerSec", "Timestamps": ["2026-03-02T09:01:00+01:00", "2026-03-02T09:00:00+01:00"],
         "Values": [1e6, 12500000.0], "StatusCode": "Complete"},
        {"Id": "m2", "Label": "BytesOutPerSec", "Timestamps": [1772438460, 1772438400], "Values": [2e6, 2.5e7]}]}"#,
    // Prometheus.
    r#"{"status": "success", "data": {"resultType": "matrix", "result": [
        {"metric": {"__name__": "bytes_out:rate5m"}, "values": [[1772438400.123, "25000000"], [1772438460.123, "2000000"]]},
        {"metric": {"direction": "in"}, "values": [[1772438400.123, "12500000"], [1772438460.123, "1000000"]]}]}}"#,
    r#"[{"metric": {"__name__": "in"}, "values": [[1772438400, "12500000"], [1772438460, "1000000"]]},
        {"metric": {"__name__": "out"}, "values": [[1772438400, "25000000"], [1772438460, "2000000"]]}]"#,
    "in{job=\"a\"} =>\n12500000 @[1772438400]\n1000000 @[1772438460]\nout =>\n25000000 @[1772438400]\n2000000 @[1772438460]",
    // pandas.
    ",time,in,out\n0,1772438400000000000,12500000.0,25000000.0\n1,1772438460000000000,1000000.0,2000000.0",
    "0,1772438400,12500000,25000000\n1,1772438460,1000000,2000000",
    ",in_mb_per_s,out_mbps\n2026-03-02 03:00:00-05:00,12.500,200\n2026-03-02 03:01:00-05:00,1.000,16",
    // Spreadsheets.
    "time,in,out,remark\n46083.33333333,\"12,500,000\",\"25,000,000\",busy\n46083.33402778,\"1,000,000\",\"2,000,000\",",
    "Verkehr;;;\n;;;\nDatum;Uhrzeit;Eingang;Ausgang\n;;kB/s;MB/s\n02.03.2026;08:00;12.500;25,0\n02.03.26;8:01;1.000;2,0",
    "time\tin (MB/s)\tout (MB/s)\nMar 2, 2026 8:00 AM\t12,5\t25\nMar 2, 2026 8:01 AM\t1\t2",
];

#[derive(Parser)]
struct Command {
    #[command(flatten)]
    source: Source,
}

/// Reads files that have these contents, with a command line that names them. An error includes its hint.
fn read(command: &str, contents: &[&[u8]]) -> Result<Trace, String> {
    let source = Command::parse_from(["simulate"].into_iter().chain(command.split_whitespace())).source;
    let told = |fault: Fault| format!("{fault}; {}", fault.hint().unwrap_or_default());
    let (mut series, mut notes) = (Vec::new(), Notes::default());
    for (path, bytes) in source.traces.iter().zip(contents) {
        series.extend(source.series(path, bytes, &mut notes).map_err(told)?);
    }
    source.trace(series, notes).map_err(told)
}

fn read_one(options: &str, text: &str) -> Result<Trace, String> {
    read(&format!("trace.csv {options}"), &[text.as_bytes()])
}

fn points(trace: Result<Trace, String>) -> Result<Vec<[u64; 3]>, String> {
    Ok(trace?.points.iter().map(|it| [it.time_s, it.in_bytes_per_s, it.out_bytes_per_s]).collect())
}

/// The output of `get-metric-statistics` for two periods of five minutes.
fn statistics(label: &str, fields: &str) -> String {
    let point = |minute| format!(r#"{{"Timestamp": "1970-01-01T00:0{minute}:00Z", {fields}}}"#);
    format!(r#"{{"Label": "{label}", "Datapoints": [{}, {}]}}"#, point(5), point(0))
}

#[test]
fn a_trace_is_read_as_tools_and_spreadsheets_write_it() {
    for text in FORMS {
        assert_eq!(points(read_one("", text)), Ok(LOAD.to_vec()), "{text}");
        for unit in [u16::to_le_bytes, u16::to_be_bytes] {
            let utf16: Vec<u8> = "\u{feff}".encode_utf16().chain(text.encode_utf16()).flat_map(unit).collect();
            assert_eq!(points(read("trace.txt", &[&utf16])), Ok(LOAD.to_vec()), "{text}");
        }
    }
}

#[test]
fn the_rest_of_the_file_settles_a_reading() {
    let cases: &[(&str, &[[u64; 3]])] = &[
        ("0,\"950,000\"\n60,\"1,200,000\"", &[[0, 950_000, 0], [60, 1_200_000, 0]]),
        ("0;950,000\n60;1,5", &[[0, 950, 0], [60, 2, 0]]),
        ("03/02/2026 08:00,1\n03/03/2026 08:00,2", &[[START_S, 1, 0], [START_S + 86_400, 2, 0]]),
        ("02/03/2026 08:00,1\n13/03/2026 08:00,2", &[[START_S, 1, 0], [START_S + 11 * 86_400, 2, 0]]),
        ("t,in,out\n-,-,-\n# by day, in March\n0,12Mb,1\n60,1,1", &[[0, 12_000_000, 1], [60, 1, 1]]),
        (",time,in\n5,0,1\n9,60,2", &[[0, 1, 0], [60, 2, 0]]),
        ("hour,in\n0,1\n1.5,2", &[[0, 1, 0], [5400, 2, 0]]),
        ("23:00,1\n25:00,2", &[[82_800, 1, 0], [90_000, 2, 0]]),
        ("40000,1\n43600,2", &[[40_000, 1, 0], [43_600, 2, 0]]),
        ("0,1,2\n60,3\n120,4,5", &[[0, 1, 2], [60, 3, 0], [120, 4, 5]]),
        ("t,in\n0,1\nt,in\n0,1\n60,2", &[[0, 1, 0], [60, 2, 0]]),
        ("x_in_total{} =>\n600 @[0]\n1200 @[60]\n2400 @[120]", &[[0, 10, 0], [60, 20, 0], [120, 20, 0]]),
        ("t,in_total\n0,5\n60,9\n120,2", &[[0, 5, 0], [60, 9, 0], [120, 2, 0]]),
        (&statistics("BytesInPerSec", r#""Sum": 50, "Average": 10, "Unit": "Bytes""#), &[[0, 10, 0], [300, 10, 0]]),
        (&statistics("IncomingBytes", r#""Sum": 900, "Average": 7, "Unit": "Bytes""#), &[[0, 3, 0], [300, 3, 0]]),
    ];
    for (text, expected) in cases {
        assert_eq!(points(read_one("", text)), Ok(expected.to_vec()), "{text}");
    }
}

#[test]
fn what_stays_ambiguous_is_refused_with_the_option_that_settles_it() {
    let metric_data =
        r#"{"MetricDataResults": [{"Id": "m1", "Label": "BytesInPerSec", "Timestamps": [0, 300], "Values": [5, 5]}]}"#;
    let cases = [
        ("0,\"950,000\"\n60,0", "--decimal point", [0, 950_000, 0]),
        ("0;1.500\n60;0", "--decimal comma", [0, 1500, 0]),
        ("03/02/2026 08:00,1\n03/02/2026 09:00,1", "--dates month-first", [START_S, 1, 0]),
        ("46083,1\n46084,1", "--time-unit days", [START_S - 8 * 3600, 1, 0]),
        ("Time,broker-1,broker-2\n0,1,2\n60,1,2", "--in broker*", [0, 3, 0]),
        ("Time,1,2,3\n0,1,2,4\n60,1,2,4", "--in * --out 3", [0, 3, 4]),
        ("t,in 1,in 2,in total,out\n0,1,2,3,4\n60,1,2,3,4", "--in *total", [0, 3, 4]),
        ("t,in avg,in max\n0,1,2\n60,1,2", "--in *max", [0, 2, 0]),
        ("t,messages in\n0,1\n60,1", "--in messages* --unit kB/s", [0, 1000, 0]),
        ("t,in (mb/s)\n0,1\n60,1", "--unit MB/s", [0, 1_000_000, 0]),
        ("t,in\n0,50000000000\n60,50000000600", "--values counters", [0, 10, 0]),
        ("t,in_total\n0,10\n60,30", "--values rates", [0, 10, 0]),
        ("x_in_total =>\n600 @[0]\n120 @[60]", "--values counters", [0, 2, 0]),
        ("t,increase(bytes_in_total[1m])\n0,600\n60,60", "--values sums", [0, 10, 0]),
        (metric_data, "--values rates", [0, 5, 0]),
    ];
    for (text, options, first) in cases {
        let error = points(read_one("", text)).expect_err(text);
        assert!(error.contains(options.split(' ').next().unwrap()), "{text}: {error}");
        assert_eq!(points(read_one(options, text)).map(|points| points[0]), Ok(first), "{text}");
    }
}

#[test]
fn a_refusal_names_the_cell_or_the_cause() {
    let cases = [
        ("t,in\n0,1\n\n60,-1", "line 4, column 2 (in): \"-1\" is not a rate of bytes"),
        ("0,1,2\r60,1,12 apples", "line 2, column 3: \"12 apples\" is not a rate of bytes"),
        ("0,1\nlater,1", "line 2, column 1: \"later\" is not a time"),
        ("time,in,out\noops,1,2\n0,1,2\n60,1,2", "line 2, column 1 (time): \"oops\" is not a time"),
        ("13/03/2026,1\n03/14/2026,1", "line 2, column 1: \"03/14/2026\" is not a time"),
        ("60,1\n60,2", "line 2, column 1: \"60\" is the same second as in line 1"),
        ("t,id,in\n0,1,5\n0,2,5\n60,1,5", "line 3, column 1 (t): \"0\" is the same second as in line 2"),
        ("202603020800,1\n202603020900,1", "line 1, column 1: \"202603020800\" is not a time"),
        ("23:00,1\n00:00,1", "line 2, column 1: \"00:00\" is earlier"),
        ("t,in\n0,950,000\n60,1", "line 2 has more cells"),
        (",in,out\n0,1,2\n1,1,2", "no column has the times"),
        (r#"[{"metric": {}, "values": [[0, "1"], [60, "+Inf"]]}]"#, "sample 2, {}: \"+Inf\" is not a rate"),
        (r#"{"status": "error", "error": "query timed out"}"#, "query timed out"),
        (r#"{"data": {"result": [{"metric": {}, "value": [0, "1"]}]}}"#, "missing field `values`"),
        (&statistics("BytesInPerSec", r#""Sum": 50"#), "must be exported again as Average"),
        ("PK\u{3}\u{4}\0\0", "not text"),
        ("", "two times"),
        ("0,NaN\n1,1", "two times"),
        ("0,1\n99999999,1", "31 days"),
    ];
    for (text, expected) in cases {
        let error = points(read_one("", text)).expect_err(text);
        assert!(error.contains(expected), "{text}: {error}");
    }
    assert!(points(read_one("--out sent", "t,in\n0,1\n60,1")).unwrap_err().contains("--out sent matches no column"));
}

#[test]
fn a_gap_keeps_the_load_but_a_broker_that_is_away_counts_once() {
    let produced = |text| points(read_one("", text)).unwrap().iter().map(|it| it[1]).collect::<Vec<_>>();
    assert_eq!(produced("t,in,out\n0,5,1\n60,,1\n120,NaN,1\n180,7,1"), [5, 5, 5, 7]);
    assert_eq!(produced("t,in,out\n0,,1\n60,5,1"), [5, 5]);
    assert_eq!(produced("t,in,out\n0,,1\n3600,5,1"), [0, 5]);
    assert_eq!(produced("t,in 1,in 2\n0,5,1\n60,null,1\n120,5,1"), [6, 6, 6]);
    assert_eq!(produced("t,in 1,in 2\n0,5,\n60,5,\n120,,5\n180,,5"), [5, 5, 5, 5]);
    assert_eq!(produced("t,in 1,in 2\n0,5,5\n600,5,5\n1200,,10\n1800,,10\n2400,5,5"), [10; 5]);
}

#[test]
fn files_are_added_up_or_continue_each_other() {
    let brokers: &[u8] = b"{id=\"1\"} =>\n1 @[0]\n1 @[60]\n{id=\"2\"} =>\n2 @[0]\n2 @[60]";
    let total: &[u8] = b"{} =>\n7 @[0]\n7 @[60]";
    for command in ["bytes-in.txt bytes-out.txt", "a b --in a --out b"] {
        assert_eq!(points(read(command, &[brokers, total])), Ok(vec![[0, 3, 7], [60, 3, 7]]), "{command}");
    }
    assert!(read("a b", &[total, total]).is_err() && read("output.txt", &[brokers]).is_err());
    let (early, late): (&[u8], &[u8]) = (b"t,in\n0,1\n60,2", b"t,in\n60,2\n120,3");
    assert_eq!(points(read("a b", &[late, early])), Ok(vec![[0, 1, 0], [60, 2, 0], [120, 3, 0]]));
    assert_eq!(points(read("a b", &[early, early])), Ok(vec![[0, 2, 0], [60, 4, 0]]));
}

#[test]
fn the_summary_has_the_span_the_peaks_and_all_that_was_assumed() {
    let text = "March\ntime,in 1 (MiB/s),in 2 (MiB/s),cpu\n2026-03-02 12:00,1,1,5\n2026-03-02 09:00,2,3,5\n2026-03-02 08:00,1,1,5";
    let summary = read_one("", text).unwrap().summary;
    let expected = [
        "trace  4h, from 2026-03-02T08:00:00Z to 2026-03-02T12:00:00Z, in 3 points",
        "in     peak 5.2 MB/s at 2026-03-02T09:00:00Z, from the sum of \"in 1 (MiB/s)\", \"in 2 (MiB/s)\", read in MiB/s",
        "out    no column, taken as 0",
        "note   a load lasts through gaps, the longest of 3h after 2026-03-02T09:00:00Z: in",
        "note   left out, as a title: line 1",
        "note   left out, as neither in nor out (--in, --out): cpu",
        "note   the samples were sorted by their times",
        "note   times without a zone are taken as UTC",
    ];
    assert_eq!(summary.to_string(), expected.join("\n"));
    assert_eq!(serde_json::to_value(&summary).unwrap()["in"]["peak_bytes_per_s"], 5 << 20);
}

#[test]
fn a_damaged_file_is_refused_or_read_in_order_and_never_panics() {
    const PIECES: [&str; 16] =
        [",", ";", "\n", "\"", ":", ".", "-", "/", " ", "é", "İ", "9", "e300", "99999999999999999999", "{", "_total"];
    let mut seed = 1_u64;
    let mut below = |bound: usize| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (seed >> 33) as usize % bound
    };
    for round in 0..2000 {
        let mut bytes = FORMS[round % FORMS.len()].as_bytes().to_vec();
        for _ in 0..=below(3) {
            let start = below(bytes.len());
            bytes.splice(start..bytes.len().min(start + below(8)), PIECES[below(PIECES.len())].bytes());
        }
        let command = ["t", "t --values counters", "t --in * --values sums --time-unit days"][below(3)];
        if let Ok(Trace { points, summary }) = read(command, &[&bytes]) {
            assert!(points.len() > 1 && points.is_sorted_by(|a, b| a.time_s < b.time_s), "round {round}");
            assert!(summary.to_string().starts_with("trace"), "round {round}");
        }
    }
}
