use super::*;

/// Reads `table interval=5s`.
pub(super) fn options(line: &str) -> Options {
    let mut options = Options::default();
    for word in line.split_whitespace() {
        let (name, value) = word.split_once('=').map_or((word, None), |(name, value)| (name, Some(value.to_owned())));
        options.0.entry(name.to_owned()).or_default().extend(value);
    }
    options
}

fn parse(line: &str) -> Result<Settings, String> {
    Settings::parse("Shop.new-orders", "orders", &options(line))
}

const TARGETS: [&str; 5] = ["table", "files", "http=http://a", "lambda=f region=r", "opensearch=http://a"];

#[test]
fn a_target_is_enough_and_only_calls_start_at_the_end() {
    let starts = TARGETS.map(|target| parse(target).unwrap().from);
    assert_eq!(starts, [Start::Beginning, Start::Beginning, Start::End, Start::End, Start::Beginning]);
}

#[test]
fn a_table_gets_a_name_that_needs_no_quotes() {
    let Target::Table(table) = parse("table").unwrap().target else { panic!() };
    assert_eq!((&*table.namespace, &*table.name, table.interval.as_secs()), ("weir", "shop_new_orders", 60));
}

#[test]
fn a_refusal_names_the_option_and_the_remedy() {
    let cases = [
        ("", "name a target"),
        ("table files", "one target"),
        ("table=yes", "--table takes no value"),
        ("table intervall=1s", "did you mean interval?"),
        ("table interval=1s interval=2s", "--interval takes one value"),
        ("table interval=999ms", "--interval: give a duration from 1s to 1d"),
        ("table prefix=a", "--prefix is for --files, not for --table"),
        ("table from=17", "--from: say beginning"),
        ("table table-name=a/b", "--table-name: write"),
        ("table table-name=a.b.c", "only the namespace weir"),
        ("table catalog=http://a table-name=a..c", "--table-name: write"),
        ("table partition-by=week(at)", "--partition-by: write"),
        ("table dead-letters=orders", "its own dead letters"),
        ("table hash=ID column=id=long", "--hash makes id a string"),
        ("table upsert hash=after.id column=id=long", "--hash makes id a string"),
        ("files file-format=parquet hash=a.b column=a.b=uuid", "--hash makes a.b a string"),
        ("table warehouse=w", "--warehouse needs --catalog"),
        ("table upsert omit=key.id", "would merge the rows"),
        ("table upsert partition-by=day", "do not go together"),
        ("table upsert keep-rows=30d", "would remove current rows"),
        ("table keep-rows=30m", "--keep-rows: give a duration from 1h"),
        ("table to=lake", "absolute path"),
        ("files to=s3://b endpoint=http://a", "--endpoint needs --access-key-id"),
        ("files prefix=a/../b", "--prefix: write"),
        ("files file-format=parquet exact", "--exact needs"),
        ("files file-format=values omit=value", "nothing to write"),
        ("files prefix=/a", "--prefix: write"),
        ("files prefix={yyyy", "each { needs its }"),
        ("files prefix={mm}", "{mm} is unknown"),
        ("to-topic=orders", "the topic that the delivery reads"),
        ("to-topic=a dead-letters=a", "its dead letters"),
        ("to-topic=_schemas", "internal topic"),
        ("to-topic=a/b", "--to-topic: write"),
        ("to-topic=a ca-file=c", "not for --to-topic"),
        ("http=ftp://a", "--http: write a URL"),
        ("http=http://a:99999", "--http: write a URL"),
        ("http=http://u:p@a", "no user or password"),
        ("http=http://a batch-records=0", "from 1 to 10000"),
        ("lambda=f region=a.example/", "--region: write"),
        ("lambda=arn:aws:lambda:a.example:1:function:f", "the region"),
        ("opensearch=http://a index=Orders", "without capitals"),
        ("opensearch=http://a index={value.a}", "takes only"),
    ];
    for (line, words) in cases {
        let error = parse(line).err().unwrap_or_default();
        assert!(error.contains(words), "{line}: {error}");
    }
}

#[test]
fn shown_options_have_no_secret_and_the_secrets_restore_them() {
    let whole = options("http=https://a/hook/hunter2hunter2hunter2?key=hunter2 bearer-token-file=hunter2 window=1s");
    let mut shown = whole.shown();
    assert_eq!(shown.get("http"), Some("https://a/hook/***?***"));
    assert!(!format!("{whole:?}{:?}", shown.0).contains("hunter2"));
    shown.0.extend(whole.secrets().0);
    assert_eq!(shown, whole);
    assert_eq!(options("http=https://a/hook").secrets(), Options::default());
}

#[test]
fn a_secret_follows_no_new_address() {
    let old = options("http=http://a bearer-token-file=t hash=a hash-key-file=k");
    for change in ["http=http://b", "ca-file=c"] {
        assert!(old.altered(&options(change), &[]).unwrap_err().contains("give --bearer-token-file again"));
        assert!(old.altered(&options(change), &["bearer-token-file".to_owned()]).is_ok());
    }
    for change in ["http=http://b bearer-token-file=t", "http=http://a window=1s"] {
        assert_eq!(old.altered(&options(change), &[]).unwrap().get("bearer-token-file"), Some("t"));
    }
    assert!(flags().filter(|it| it.takes == Takes::Address).all(|it| it.is_steering || it.fixed_for == it.kinds));
}

#[test]
fn the_target_and_the_shape_of_a_table_stay() {
    let old = options("table to=/a");
    for change in ["files", "to=/b", "partition-by=hour", "hash=a"] {
        assert!(old.altered(&options(change), &[]).is_err(), "{change}");
    }
    assert!(["table", "to", "nothing"].iter().all(|name| old.altered(&options(""), &[name.to_string()]).is_err()));
    assert!(old.altered(&options("table to=/a partition-by=day interval=1s"), &[]).is_ok());
}

#[test]
fn a_template_rounds_down_and_takes_any_time() {
    let template = Template::parse("c={value.a.b}/{yyyy}-{MM}-{dd}T{HH}").unwrap();
    assert_eq!(template.parts()[1], Part::Field(Field::Value(vec!["a".into(), "b".into()])));
    let names =
        [1_700_000_000_000, -2, i64::MIN, i64::MAX].map(|ms| template.render(ms, &mut |_, name| name.push('x')));
    assert_eq!(names, ["c=x/2023-11-14T22", "c=x/1969-12-31T23", "c=x/0000-01-01T00", "c=x/9999-12-31T23"]);
}

#[test]
fn no_value_makes_a_parser_panic() {
    let pieces: Vec<_> =
        "{ } . / : ? @ [ ] , - é \0 1 9999999999999999999 s d KiB http:// arn: yyyy value".split(' ').collect();
    let mut random = fastrand::Rng::with_seed(1);
    for (target, flag) in TARGETS.into_iter().flat_map(|target| flags().map(move |flag| (target, flag))) {
        for _ in 0..200 {
            let value = (0..random.usize(..6)).map(|_| pieces[random.usize(..pieces.len())]).collect();
            let mut options = options(target);
            options.0.insert(flag.name.to_owned(), vec![value]);
            drop((Settings::parse("a", "a", &options), options.shown()));
        }
    }
}

#[test]
fn only_a_new_or_lower_retention_loses_rows() {
    let keeping = |age: &str| Options([("keep-rows".to_owned(), vec![age.to_owned()])].into());
    assert!(keeping("7d").row_loss(&Options::default()).unwrap().contains("more than 7d ago"));
    assert!(keeping("6d").row_loss(&keeping("1w")).is_some());
    assert_eq!(["7d", "8d"].map(|age| keeping(age).row_loss(&keeping("1w"))), [None, None]);
    assert_eq!(Options::default().row_loss(&keeping("1w")), None);
}
