//! Whole files: what is read, what is rejected, and what the summary says.

use clap::Parser;

use super::*;
use crate::error::Failure;

/// 2026-03-02T08:00:00Z.
const START_S: u64 = 1_772_438_400;
const LOAD: [[u64; 3]; 2] = [[START_S, 12_500_000, 25_000_000], [START_S + 60, 1_000_000, 2_000_000]];
/// The consumed bytes of `LOAD`.
const CONSUMED: &str = "{} =>\n25000000 @[1772438400]\n2000000 @[1772438460]\n";

#[derive(Parser)]
struct Command {
    #[command(flatten)]
    files: TraceFiles,
}

fn csv(text: &str) -> Result<Trace, TraceError> {
    Trace::new(table::parse(text)?)
}

fn queries(produced: &str) -> Result<Trace, TraceError> {
    Trace::new(prometheus::join(&prometheus::parse(produced)?, &prometheus::parse(CONSUMED)?)?)
}

fn load(trace: &Trace) -> Vec<[u64; 3]> {
    trace.points.iter().map(|it| [it.time_s, it.in_bytes_per_s, it.out_bytes_per_s]).collect()
}

#[track_caller]
fn check_error(result: Result<Trace, TraceError>, cause: &str, remedy: &str) {
    let error = result.expect_err(cause);
    assert!(error.to_string().contains(cause), "{cause}: {error}");
    assert!(error.hint().unwrap().contains(remedy), "{cause}: {:?}", error.hint());
}

#[test]
fn csv_has_seconds_or_dates_and_whole_sizes() {
    let texts = [
        "time,in,out\n1772438400,12500000,25000000\n1772438460,1MB,2MB",
        "\"time\", in ,out\r\n2026-03-02T08:00:00Z,\"12500kB\",25 MB\r\n\r\n2026-03-02 09:01+01:00, 1MB, 2MB\r\n",
    ];
    for text in texts {
        assert_eq!(load(&csv(text).unwrap()), LOAD, "{text}");
    }
}

#[test]
fn another_heading_is_rejected_with_the_layout() {
    for heading in ["time;in;out", "time\tin\tout", "time,out,in", "time,in", "time,in,out,cpu", "0,1,2", "{}"] {
        check_error(csv(&format!("{heading}\n60,1,2\n120,1,2")), &format!("the heading is {heading:?}"), "time,in,out");
    }
    check_error(csv(""), "the heading is \"\"", "--in and --out");
}

#[test]
fn a_cell_with_two_readings_is_rejected_with_its_line() {
    for end in ["\n", "\r\n"] {
        let check = |line: &str, cause: &str| {
            check_error(csv(&["time,in,out", "0,1,2", "", line].join(end)), &format!("line 4: {cause}"), "time,in,out");
        };
        check("60,12,5,2", "the number of cells is 4");
        check("60;1;2", "the number of cells is 1");
        for rate in ["12,5", "1.250", "1e6", "12Mb", "12M", "-1", "NaN", ""] {
            check(&format!("60,1,\"{rate}\""), &format!("{rate:?} is not a whole number"));
        }
        for time in ["03/04/2026", "2026-03-02", "2026-03-02 08:00:00", "08:00", "1772438400000", "46083.5", "-1", ""] {
            check(&format!("{time},1,2"), &format!("{time:?} is neither"));
        }
    }
}

#[test]
fn a_trace_has_rising_times_and_lasts_31_days_at_most() {
    check_error(csv("time,in,out\n60,1,1\n0,1,1"), "00:00:00 does not come after 00:01:00", "sort");
    check_error(csv("time,in,out\n60,1,1\n60,1,1"), "00:01:00 does not come after 00:01:00", "sort");
    check_error(csv("time,in,out\n0,1,1"), "two times", "time,in,out");
    check_error(csv("time,in,out\n0,1,1\n2678401,1,1"), "31 days", "shorter");
    csv("time,in,out\n0,1,1\n2678400,1,1").unwrap();
}

#[test]
fn a_range_query_is_read_from_the_api_and_from_promtool() {
    let result = r#"[{"metric": {"job": "a"}, "values": [[1772438400.123, "12499999.7"], [1772438460.123, "1e+06"]]}]"#;
    let response = format!(r#"{{"status": "success", "data": {{"result": {result}}}, "warnings": ["partial"]}}"#);
    for text in [result, &response, "bytes:rate1m{job=\"a\"} =>\n12500000 @[1772438400]\n1000000 @[1772438460]"] {
        assert_eq!(load(&queries(text).unwrap()), LOAD, "{text}");
    }
    assert_eq!(prometheus::parse(&response).unwrap().warnings, ["partial"]);
}

#[test]
fn a_result_that_is_not_one_series_of_rates_is_rejected() {
    let rising: Vec<String> = (0..=10).map(|step| format!("{step} @[{step}]")).collect();
    let rising = format!("{{}} =>\n{}", rising.join("\n"));
    let wrong_queries = [
        ("[]", "0 series"),
        ("{id=\"1\"} =>\n1 @[0]\n{id=\"2\"} =>\n1 @[0]", "2 series"),
        ("{} =>\n1 @[0]\nNaN @[60]", "sample 2, with the value \"NaN\""),
        ("{} =>\n+Inf @[0]", "sample 1"),
        (r#"[{"metric": {"__name__": "bytes_total"}, "values": [[0, "1"]]}]"#, "a counter"),
        ("bytes_total{job=\"a\"} =>\n1 @[0]", "a counter"),
        (&rising, "a counter"),
        ("{} =>\n1 @[1772438400]\n1 @[1772438461]", "different times, from sample 2"),
        ("{} =>\n1 @[1772438400]", "different times, from sample 2"),
    ];
    for (text, cause) in wrong_queries {
        check_error(queries(text), cause, "sum(rate(");
    }
    let wrong_files = [
        (r#"{"status": "error", "error": "query timed out"}"#, "query timed out"),
        (r#"{"status": "success", "data": {"result": [{"metric": {}, "value": [0, "1"]}]}}"#, "missing field `values`"),
        (r#"{"MetricDataResults": []}"#, "not the result of a range query"),
        ("time,in,out\n0,1,2", "not the result of a range query"),
        ("{} =>\n1 @[soon]", "line 2 is neither"),
    ];
    for (text, cause) in wrong_files {
        check_error(queries(text), cause, "/api/v1/query_range");
    }
}

#[test]
fn the_command_takes_csv_or_both_queries() {
    let is_valid = |words: &str| Command::try_parse_from(format!("simulate {words}").split_whitespace()).is_ok();
    assert_eq!(["a", "--in a --out b"].map(is_valid), [true; 2]);
    assert_eq!(["", "a b", "--in a", "--out b", "a --in b", "a --in b --out c"].map(is_valid), [false; 6]);
}

#[test]
fn a_file_is_in_utf8() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let files = TraceFiles { csv: Some(file.path().to_owned()), produced: None, consumed: None };
    let text = "\u{feff}time,in,out\n0,1,2\n60,3,4";
    std::fs::write(file.path(), text).unwrap();
    assert_eq!(load(&files.read().unwrap()), [[0, 1, 2], [60, 3, 4]]);
    std::fs::write(file.path(), Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes))).unwrap();
    let error = files.read().unwrap_err().to_string();
    assert!(error.contains("line 1 is not text in UTF-8"), "{error}");
}

#[test]
fn the_summary_has_the_span_and_the_peaks() {
    let summary = csv("time,in,out\n1772438400,1MB,25MB\n1772442000,5MiB,25MB\n1772452800,0,0").unwrap().summary;
    let expected = [
        "trace  4h, from 2026-03-02T08:00:00Z to 2026-03-02T12:00:00Z, in 3 points",
        "in     peak 5.2 MB/s at 2026-03-02T09:00:00Z",
        "out    peak 25.0 MB/s at 2026-03-02T08:00:00Z",
    ];
    assert_eq!(summary.to_string(), expected.join("\n"));
    assert_eq!(serde_json::to_value(&summary).unwrap()["in"]["peak_bytes_per_s"], 5 << 20);
}
