//! The floor plan: no import runs in a circle, between crates or between the rooms of one.
//!
//! A room is a top-level module of a crate. Imports are read from the text of the source, without comments and tests. A
//! name that the crate's root re-exports counts for the room that it comes from.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use weir_tests::paths::repository;

/// The folders of the product's crates. Each depends only on those before it.
const CRATES: [&str; 25] = [
    "protocol",
    "protocol/json",
    "protocol/private",
    "protocol/client",
    "storage/os",
    "storage",
    "storage/bucket",
    "controller",
    "controller/quorum",
    "broker/coordinator",
    "broker/config",
    "broker",
    "broker/copies",
    "broker/node",
    "services/schema",
    "services/table",
    "services/admin",
    "services/delivery",
    "services/sql",
    "services",
    "services/console",
    "cli/common",
    "cli/records",
    "cli/commands",
    "cli",
];

/// The broker's rooms. Each imports only those before it.
const BROKER_ROOMS: [&str; 18] = [
    "net",
    "process",
    "security",
    "metering",
    "partition",
    "peers",
    "coordinators",
    "replication",
    "cluster",
    "durability",
    "relay",
    "queues",
    "validation",
    "console",
    "deliveries",
    "broker",
    "undo",
    "api",
];

/// The rooms of the crate `node`, likewise.
const NODE_ROOMS: [&str; 4] = ["api", "observe", "serverless", "server"];

/// For each room, the rooms that it imports, each with a file that does so.
type Imports = BTreeMap<String, BTreeMap<String, PathBuf>>;

/// The source files below `dir` that are not tests.
fn sources(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let of_product = entries.filter(|path| !path.file_stem().unwrap().to_str().unwrap().ends_with("tests"));
    let files = of_product.flat_map(|path| if path.is_dir() { sources(&path) } else { vec![path] });
    files.filter(|path| path.extension().is_some_and(|extension| extension == "rs")).collect()
}

/// The words and the punctuation of paths in a source text, up to its module of tests.
fn tokens(source: &str) -> Vec<&str> {
    let code = source.split("#[cfg(test)]\nmod tests {").next().unwrap();
    let is_of_word = |letter: char| letter.is_alphanumeric() || letter == '_';
    let mut tokens = Vec::new();
    for mut line in code.lines().filter(|line| !line.trim_start().starts_with("//")) {
        while let Some(first) = line.chars().next() {
            let word = line.find(|letter| !is_of_word(letter)).unwrap_or(line.len());
            let length = if line.starts_with("::") { 2 } else { word.max(first.len_utf8()) };
            tokens.extend((!first.is_whitespace()).then_some(&line[..length]));
            line = &line[length..];
        }
    }
    tokens
}

/// The first name of a path, or of each path in a group: `{a::b, c}` gives `a` and `c`.
fn first_names<'a>(tokens: &[&'a str]) -> Vec<&'a str> {
    let (mut names, mut depth) = (Vec::new(), 0);
    for (place, token) in tokens.iter().enumerate() {
        match *token {
            "{" => depth += 1,
            "}" => depth -= 1,
            name if place == 0 || depth == 1 && matches!(tokens[place - 1], "{" | ",") => names.push(name),
            _ => {}
        }
        if depth == 0 {
            break;
        }
    }
    names
}

/// The names in the crate's root that a module uses, which lies `depth` levels below the root.
fn names_from_root(source: &str, depth: usize) -> Vec<&str> {
    let (tokens, up) = (tokens(source), ["super", "::"].repeat(depth));
    let starts = (0..tokens.len()).filter(|place| *place == 0 || tokens[place - 1] != "::");
    let paths = starts.filter_map(|it| tokens[it..].strip_prefix(&["crate", "::"]).or(tokens[it..].strip_prefix(&*up)));
    paths.flat_map(first_names).collect()
}

/// The room of each name that the root has by `use room::…;`.
fn re_exports(root: &str) -> BTreeMap<&str, &str> {
    let tokens = tokens(root);
    let statements = tokens.split(|token| *token == ";");
    let paths = statements.filter_map(|it| it.split(|token| *token == "use").nth(1)?.split_first());
    paths.flat_map(|(room, names)| names.iter().map(|name| (*name, *room))).collect()
}

fn imports(name: &str) -> Imports {
    let src = repository().join(name).join("src");
    let root = fs::read_to_string(src.join("lib.rs")).or_else(|_| fs::read_to_string(src.join("main.rs"))).unwrap();
    let re_exports = re_exports(&root);
    let is_room = |room: &&str| src.join(room).is_dir() || src.join(format!("{room}.rs")).is_file();
    let mut imports = Imports::new();
    for file in sources(&src) {
        let module = file.strip_prefix(&src).unwrap().with_extension("");
        let module: Vec<_> = module.iter().map(|part| part.to_str().unwrap()).filter(|part| *part != "mod").collect();
        if matches!(*module, ["lib" | "main"]) {
            continue;
        }
        let source = fs::read_to_string(&file).unwrap();
        let names = names_from_root(&source, module.len());
        let rooms = names.iter().filter_map(|name| Some(*name).filter(is_room).or(re_exports.get(name).copied()));
        let others = rooms.filter(|room| is_room(room) && *room != module[0]);
        imports.entry(module[0].to_owned()).or_default().extend(others.map(|room| (room.to_owned(), file.clone())));
    }
    imports
}

/// The imports that lie on a circle.
fn circles(imports: &Imports) -> Vec<String> {
    let reaches = |from: &str, goal: &str| {
        let (mut seen, mut open) = (BTreeSet::new(), vec![from]);
        while let Some(room) = open.pop() {
            let next = imports.get(room).into_iter().flat_map(BTreeMap::keys).map(String::as_str);
            open.extend(next.filter(|next| seen.insert(*next)));
        }
        seen.contains(goal)
    };
    let all = imports.iter().flat_map(|(room, others)| others.iter().map(move |(other, file)| (room, other, file)));
    let on_circle = all.filter(|(room, other, _)| reaches(other, room));
    on_circle.map(|(room, other, file)| format!("{room} -> {other} in {}", file.display())).collect()
}

fn manifest(name: &str) -> String {
    fs::read_to_string(repository().join(name).join("Cargo.toml")).unwrap()
}

/// The product's crates that a crate depends on.
fn dependencies(name: &str) -> Vec<String> {
    let manifest = manifest(name);
    let used = manifest.lines().filter_map(|line| line.strip_prefix("weir-")?.split(['.', ' ']).next());
    used.filter(|used| *used != "wait").map(str::to_owned).collect()
}

/// The fields that serde reads with their type's own reader, from the tokens that begin with the `derive` of an item.
fn read_fields<'a>(tokens: &'a [&'a str]) -> Vec<&'a [&'a str]> {
    let mut braces = 0;
    let mut items = tokens.split(|token| {
        braces += i32::from(*token == "{") - i32::from(*token == "}");
        braces == 0 && matches!(*token, "}" | ";")
    });
    let item = items.next().unwrap();
    // With `from` or `try_from`, serde reads that type and not the fields.
    if let Some(from) = item.windows(2).position(|pair| matches!(pair, ["from" | "try_from", "="])) {
        return item[from..].split(|token| *token == ")").take(1).collect();
    }
    // The tokens begin inside an attribute. A comma outside attributes and generics ends a field.
    let mut brackets = 1;
    let fields = item.split(|token| {
        brackets += i32::from(matches!(*token, "[" | "<")) - i32::from(matches!(*token, "]" | ">"));
        brackets == 0 && *token == ","
    });
    fields.filter(|field| !field.contains(&"deserialize_with")).collect()
}

/// The places where a source text deserializes a `Value` or a `Map` of serde_json: a field or the `from` of a type that
/// derives `Deserialize`, a `let` with that type, a turbofish, or `Value::deserialize`. A type that is only inferred is missed.
fn reads_of_value(source: &str) -> Vec<String> {
    let tokens = tokens(source);
    let statements = || tokens.split(|token| *token == ";");
    let is_value = |token: &&str| matches!(*token, "Value" | "Map");
    if !statements().any(|it| it.contains(&"serde_json") && it.iter().any(is_value)) {
        return Vec::new();
    }
    let until = |from: usize, end: &str| tokens[from..].split(|token| *token == end).next().unwrap();
    let mut places = Vec::new();
    for at in 0..tokens.len() {
        match tokens[at..] {
            ["derive", ..] if until(at, ")").contains(&"Deserialize") => places.extend(read_fields(&tokens[at..])),
            ["let", ..] if !until(at, ";").contains(&"collect") => {
                places.extend(until(at, "=").splitn(2, |token| *token == ":").nth(1));
            }
            [name, "::", "<", ..] if name != "collect" => places.push(until(at, "(")),
            [_, "::", "deserialize" | "from_str", ..] => places.push(&tokens[at..at + 3]),
            _ => {}
        }
    }
    places.into_iter().filter(|place| place.iter().any(is_value)).map(|place| place.concat()).collect()
}

#[test]
fn a_crate_depends_only_on_crates_before_it() {
    for (place, name) in CRATES.iter().enumerate() {
        let is_earlier = |used: &String| CRATES[..place].iter().any(|folder| Path::new(folder).ends_with(used));
        let later: Vec<_> = dependencies(name).into_iter().filter(|used| !is_earlier(used)).collect();
        assert!(later.is_empty(), "{name} depends on {later:?}");
    }
}

#[test]
fn only_tests_depend_on_the_crate_for_waiting() {
    for name in CRATES {
        let manifest = fs::read_to_string(repository().join(name).join("Cargo.toml")).unwrap();
        let mut of_product = manifest.split("\n[").filter(|table| !table.starts_with("dev-dependencies]"));
        assert!(!of_product.any(|table| table.contains("weir-wait")), "{name}");
    }
}

#[test]
fn every_crate_is_in_the_list() {
    let manifest = fs::read_to_string(repository().join("Cargo.toml")).unwrap();
    let folders = manifest
        .lines()
        .filter(|line| line.starts_with("weir-"))
        .filter_map(|line| line.split_once("path = \"")?.1.split('"').next());
    let of_product = folders.filter(|folder| *folder != "tests/wait");
    assert_eq!(of_product.chain(["cli"]).collect::<BTreeSet<_>>(), BTreeSet::from(CRATES));
}

#[test]
fn services_are_only_clients_and_schemas_need_only_json() {
    assert_eq!(
        dependencies("services"),
        ["protocol", "json", "client", "os", "bucket", "schema", "private", "admin", "delivery"]
    );
    assert_eq!(
        dependencies("services/console"),
        ["protocol", "json", "client", "schema", "private", "admin", "delivery", "sql", "services"]
    );
    assert_eq!(dependencies("services/sql"), ["protocol", "client", "os", "bucket", "table", "admin", "delivery"]);
    assert_eq!(
        dependencies("services/delivery"),
        ["protocol", "json", "client", "os", "bucket", "schema", "table", "private", "admin"]
    );
    assert_eq!(dependencies("services/table"), ["protocol", "json", "os", "schema"]);
    // The checks of health use the controller's rules for zones and moves.
    assert_eq!(dependencies("services/admin"), ["protocol", "json", "client", "controller", "private", "schema"]);
    assert_eq!(dependencies("controller"), ["protocol", "private"]);
    assert_eq!(dependencies("protocol/private"), ["protocol"]);
    assert_eq!(dependencies("services/schema"), ["json"]);
    assert_eq!(dependencies("protocol/json"), [""; 0]);
}

#[test]
fn only_the_binary_depends_on_the_console() {
    let has_console = |name: &&str| dependencies(name).iter().any(|used| used == "console");
    assert_eq!(CRATES.into_iter().filter(has_console).collect::<Vec<_>>(), ["cli"]);
}

#[test]
fn no_import_runs_in_a_circle_between_the_rooms_of_a_crate() {
    // The quorum counts as one room: its stores, its network and openraft's types refer to each other. So do the settings
    // and the checks of their values.
    let with_rooms = CRATES.into_iter().filter(|name| !matches!(*name, "controller/quorum" | "broker/config"));
    let circles: Vec<_> = with_rooms.flat_map(|name| circles(&imports(name))).collect();
    assert!(circles.is_empty(), "{circles:#?}");
}

fn assert_order_of_rooms(name: &str, rooms: &[&str]) {
    let imports = imports(name);
    assert_eq!(imports.keys().map(String::as_str).collect::<BTreeSet<_>>(), rooms.iter().copied().collect());
    for (place, room) in rooms.iter().enumerate() {
        let later = imports[*room].iter().filter(|(other, _)| !rooms[..place].contains(&other.as_str()));
        assert_eq!(later.collect::<Vec<_>>(), [], "{room} imports a later room");
    }
}

#[test]
fn a_room_of_the_broker_or_the_node_imports_only_rooms_before_it() {
    assert_order_of_rooms("broker", &BROKER_ROOMS);
    assert_order_of_rooms("broker/node", &NODE_ROOMS);
}

#[test]
fn readers_reach_a_log_only_over_disk_and_bucket_together() {
    const READERS: [&str; 7] = [
        "copies/src/link",
        "src/queues",
        "src/console/search",
        "src/api/records/fetch",
        "src/api/records/fetch.rs",
        "src/api/records/list_offsets.rs",
        "src/api/records/offset_for_leader_epoch.rs",
    ];
    /// The methods of a partition that give its log on disk, or tell of only one part of its log.
    const OF_ONE_PART: [&str; 8] = [
        "log",
        "opened_log",
        "log_as_leader",
        "log_start",
        "read_on_disk",
        "end_of_epoch_on_disk",
        "pointer",
        "tiered_pointer",
    ];
    let places = READERS.map(|place| repository().join("broker").join(place));
    for file in places.into_iter().flat_map(|place| if place.is_dir() { sources(&place) } else { vec![place] }) {
        let source = fs::read_to_string(&file).unwrap();
        let tokens = tokens(&source);
        let call = tokens.windows(3).find(|it| it[0] == "." && OF_ONE_PART.contains(&it[1]) && it[2] == "(");
        assert_eq!(call, None, "{} must ask `WholeLog`", file.display());
    }
}

/// The table of APIs branches once, into `api/relay`. Comments count too.
#[test]
fn produce_fetch_and_partitions_name_neither_the_relay_nor_dead_letters() {
    const PLACES: [&str; 2] = ["api/records", "partition"];
    const WORDS: [&str; 6] = ["relay", "stand in", "stands in", "staged", "redriv", "dead letter"];
    for file in PLACES.iter().flat_map(|place| sources(&repository().join("broker/src").join(place))) {
        let text = fs::read_to_string(&file).unwrap().to_lowercase().replace(['_', '-'], " ");
        assert_eq!(WORDS.iter().find(|word| text.contains(*word)), None, "{}", file.display());
    }
}

#[test]
fn only_the_quorum_depends_on_openraft() {
    let with_openraft: Vec<_> = CRATES.into_iter().filter(|name| manifest(name).contains("openraft")).collect();
    assert_eq!(with_openraft, ["controller/quorum"]);
}

/// The suite `macos` finds every call that macOS lacks. This finds the usual ones sooner, and also those that compile
/// there but act differently.
#[test]
fn only_one_crate_depends_on_the_kind_of_unix() {
    const WORDS: &str = "libc target_os sendfile preadv2 pwritev2 fallocate fadvise syncfs fdatasync fcntl_lock \
                         memfd_create prlimit setpriority_process set_child_subreaper lower_thread_priority \
                         set_parent_process_death_signal set_tcp_quickack Boottime NOSIGNAL RDHUP";
    /// The first is read only in the container image, and the second only by tests.
    const EXCEPTIONS: [&str; 2] = ["config/src/kafka_images/mod.rs", "process/kernel_thread.rs"];
    let words: BTreeSet<_> = WORDS.split(' ').collect();
    let is_specific = |tokens: &&[&str]| match tokens {
        ["\"", "/", "proc" | "sys"] | ["fs", "::", "fsync"] | ["OFlags", "::", "DIRECT"] => true,
        ["os" | "weir_os", "::", "linux" | "portable"] | ["nice", "(", _] => true,
        _ => words.contains(tokens[0]),
    };
    let others = CRATES.into_iter().filter(|name| *name != "storage/os");
    let files = others.flat_map(|name| sources(&repository().join(name).join("src")));
    for file in files.filter(|file| !EXCEPTIONS.iter().any(|exception| file.ends_with(exception))) {
        let source = fs::read_to_string(&file).unwrap();
        assert_eq!(tokens(&source).windows(3).find(is_specific), None, "{} must use `weir_os`", file.display());
    }
}

#[test]
fn json_is_never_deserialized_as_a_value() {
    let mut found = Vec::new();
    for file in CRATES.iter().flat_map(|name| sources(&repository().join(name).join("src"))) {
        let reads = reads_of_value(&fs::read_to_string(&file).unwrap());
        found.extend(reads.iter().map(|read| format!("{}: {read}", file.display())));
    }
    assert!(found.is_empty(), "read a `weir_json::tree::Tree` instead: {found:#?}");
}

#[test]
fn a_read_of_a_value_is_found_in_every_form() {
    let count = |code: &str| reads_of_value(&format!("use serde_json::{{Map, Value}};\n{code}")).len();
    for code in [
        "let fields: serde_json::Value = serde_json::from_str(answer)?;",
        "let all: Vec<Map<String, Tree>> = answer.read()?;",
        "text.parse::<Value>()",
        "Value::deserialize(input)",
        "#[derive(Deserialize)] enum A { B { b: u8 }, C(Value) }",
        "#[derive(Debug, Deserialize)] struct A { #[serde(deserialize_with = \"f\")] a: u8, b: BTreeMap<u8, Value> }",
        "#[derive(Deserialize)] #[serde(try_from = \"Value\")] struct A { a: u8 }",
    ] {
        assert_eq!(count(code), 1, "{code}");
    }
    for code in [
        "let Tree(Value::Object(claims)) = from_str(text)? else { return };",
        "let all: Value = items.collect();",
        "#[derive(Serialize)] struct A { a: Value }",
        "#[derive(Deserialize)] struct A { #[serde(deserialize_with = \"tree::optional\", default)] a: Option<Value> }",
        "#[derive(Deserialize)] #[serde(try_from = \"Tree\")] struct A { a: Value }",
    ] {
        assert_eq!(count(code), 0, "{code}");
    }
}

#[test]
fn imports_are_found_in_every_form_and_circles_with_them() {
    let source = "// crate::no\nuse crate::{a::{no, not}, b};\nuse super::{no, super::no};\nfn f() { super::super::c::no() }\n\
                  #[cfg(test)]\nmod tests { use crate::no; }";
    assert_eq!(names_from_root(source, 2), ["a", "b", "c"]);
    assert_eq!(re_exports("mod a;\npub use b::{Name, Other};")["Other"], "b");
    let edge = |(from, to): (&str, &str)| (from.to_owned(), BTreeMap::from([(to.to_owned(), PathBuf::from("f"))]));
    let imports = Imports::from([("a", "b"), ("b", "a"), ("c", "a")].map(edge));
    assert_eq!(circles(&imports), ["a -> b in f", "b -> a in f"]);
}
