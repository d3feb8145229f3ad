//! Keeps the tables of `docs/reference/routes.md` equal to the routes in the source of the routers.
//!
//! The rows, with their methods and paths, come from the source. So do the console's rights. The other cells are
//! written in the page, and stay when it is regenerated. A new route gets empty cells, which fail the test.

use std::fs;

use weir_tests::paths::repository;

const PAGE: &str = "docs/reference/routes.md";

/// The heading of each table of routes, with the router's source and the function that reads the routes from it.
const TABLES: [(&str, &str, Reader); 7] = [
    ("## Health and metrics", "broker/node/src/observe/http/mod.rs", monitoring),
    ("## Records and queues", "services/src/rest/routes.rs", records),
    ("## Schema registry", "services/src/registry/routes/mod.rs", |source| matched(source, "")),
    ("## Iceberg catalog", "services/src/catalog/mod.rs", catalog),
    ("### Pages and actions", "services/console/src/routes.rs", console),
    ("### Signing in", "services/console/src/sign_in/mod.rs", |source| matched(source, "/console")),
    ("### Assets", "services/console/src/assets/mod.rs", assets),
];

type Reader = fn(&str) -> Vec<Route>;

struct Route {
    methods: String,
    path: String,
    /// The required right, if the router's table has it.
    right: Option<String>,
}

impl Route {
    fn new(methods: &str, path: String) -> Self {
        Self { methods: methods.to_owned(), path, right: None }
    }

    /// The row of this route, with the words of its old row. The page also chooses the names of a path's variables.
    fn row(&self, old_rows: &[&str]) -> String {
        let new_path = format!("`{}`", self.path);
        let fixed_parts = |path: &str| path.split(['{', '}']).step_by(2).collect::<Vec<_>>().join("{}");
        let mut old_cells = old_rows.iter().map(|row| row.split('|').map(str::trim).collect::<Vec<_>>());
        let old = old_cells.find(|cells| cells[1] == self.methods && fixed_parts(cells[2]) == fixed_parts(&new_path));
        let [path, purpose, right] = old.map_or([&*new_path, "", ""], |cells| [cells[2], cells[3], cells[4]]);
        format!("| {} | {path} | {purpose} | {} |", self.methods, self.right.as_deref().unwrap_or(right))
    }
}

#[test]
fn the_generated_page_of_routes_is_up_to_date() {
    let stored = fs::read_to_string(repository().join(PAGE)).unwrap();
    let mut page = stored.clone();
    for (heading, file, read) in TABLES {
        let source = fs::read_to_string(repository().join(file)).unwrap();
        let routes = read(source.split("#[cfg(test)]\nmod tests {").next().unwrap());
        assert!(!routes.is_empty(), "no route was found in {file}");
        page = with_rows(&page, heading, &routes);
    }
    if std::env::var_os("WEIR_WRITE_DOCS").is_some() {
        fs::write(repository().join(PAGE), &page).unwrap();
    } else {
        assert!(stored == page, "{PAGE} is out of date: WEIR_WRITE_DOCS=1 cargo test --workspace generated_page");
    }
    let incomplete: Vec<_> = page.lines().filter(|line| line.contains("|  |")).collect();
    assert!(incomplete.is_empty(), "fill in these rows of {PAGE}: {incomplete:#?}");
}

/// Replaces the rows of the first table below a heading.
fn with_rows(page: &str, heading: &str, routes: &[Route]) -> String {
    let lines: Vec<_> = page.lines().collect();
    let section = lines.iter().position(|line| *line == heading).unwrap_or_else(|| panic!("{PAGE} lacks {heading}"));
    let start = section + lines[section..].iter().position(|line| line.starts_with("|---")).expect("a table") + 1;
    let end = start + lines[start..].iter().take_while(|line| line.starts_with('|')).count();
    let rows: Vec<_> = routes.iter().map(|route| route.row(&lines[start..end])).collect();
    let rows: Vec<_> = rows.iter().map(String::as_str).collect();
    [&lines[..start], &rows[..], &lines[end..]].concat().join("\n") + "\n"
}

/// Reads calls such as `.route("/metrics", get(metrics))`.
fn monitoring(source: &str) -> Vec<Route> {
    let route = |call: &str| {
        let (path, handler) = call.split_once(',').expect("a handler");
        let method = handler.trim_start().split('(').next().unwrap();
        Route::new(&method.to_uppercase(), path.trim().trim_matches('"').to_owned())
    };
    source.split(".route(").skip(1).map(route).collect()
}

/// Reads rows such as `("GET", "/topics", Action::ListTopics)`.
fn records(source: &str) -> Vec<Route> {
    let table = source.split_once("const ROUTES").and_then(|(_, rest)| rest.split_once("];")).expect("a table").0;
    let texts: Vec<_> = table.split('"').skip(1).step_by(2).collect();
    texts.chunks(2).map(|row| Route::new(row[0], row[1].to_owned())).collect()
}

/// Reads rows such as `View "brokers" Cluster(Describe) => …`.
fn console(source: &str) -> Vec<Route> {
    let route = |line: &str| {
        let (kind, rest) = line.trim().split_once(" \"")?;
        let methods = match kind {
            "View" => "GET",
            "Action" => "GET, POST",
            _ => return None,
        };
        let (path, rest) = rest.split_once("\" ")?;
        let rule = rest.split_once(" =>")?.0;
        let right = match rule.trim_end_matches(')').split_once('(') {
            Some(("Transaction", operation)) => format!("{operation} on the transactional id"),
            Some((resource, operation)) => format!("{operation} on the {}", resource.to_lowercase()),
            None if rule == "Named" => "checked by the broker".to_owned(),
            None => rule.to_lowercase(),
        };
        let path = format!("/console/{path}").trim_end_matches('/').to_owned();
        Some(Route { right: Some(right), ..Route::new(methods, path) })
    };
    source.lines().filter_map(route).collect()
}

/// Reads match arms such as `("GET" | "POST", ["a"] | ["a", _]) => …` and `(&Method::GET, ["sign-in"]) => …`.
fn matched(source: &str, root: &str) -> Vec<Route> {
    let mut routes = Vec::new();
    for line in source.lines() {
        let Some((pattern, _)) = line.trim().strip_prefix('(').and_then(|arm| arm.split_once(" =>")) else { continue };
        let Some((methods, slices)) = pattern.split_once(", ") else { continue };
        let methods = methods.replace("&Method::", "").replace('"', "").replace(" |", ",");
        // A guarded arm is a special case of another. An arm for any method rejects the request.
        if !slices.contains(") if ") && methods.starts_with(char::is_uppercase) {
            routes.extend(paths(slices, root).into_iter().map(|path| Route::new(&methods, path)));
        }
    }
    routes
}

/// Reads the catalog's patterns such as `["v1", "config"]`. Those that come before its check for GET are posted to.
fn catalog(source: &str) -> Vec<Route> {
    let (posted, read) = source.split_once("_ if head.method() != Method::GET").expect("the check of the method");
    let mut routes = Vec::new();
    for (method, text) in [("POST", posted), ("GET", read)] {
        for (start, _) in text.match_indices("[\"v1\"") {
            let (pattern, body) = text[start..].split_once("=>").expect("an arm");
            if !body.trim_start_matches([' ', '{', '\n']).starts_with("return Err") {
                routes.push(Route::new(method, paths(pattern, "/iceberg").remove(0)));
            }
        }
    }
    routes
}

/// Reads the pattern in `let ["assets", …] = path`.
fn assets(source: &str) -> Vec<Route> {
    let patterns = source.lines().filter_map(|line| line.trim().strip_prefix("let ")?.split_once(" = path"));
    patterns.flat_map(|(pattern, _)| paths(pattern, "/console")).map(|path| Route::new("GET", path)).collect()
}

/// The paths below `root` that the slice patterns in a text match: `["a" | "b", id]` gives `/a/{id}` and `/b/{id}`.
fn paths(patterns: &str, root: &str) -> Vec<String> {
    let mut all = Vec::new();
    for (slice, _) in patterns.split('[').skip(1).filter_map(|rest| rest.split_once(']')) {
        let mut paths = vec![root.to_owned()];
        for segment in slice.split(", ").filter(|segment| *segment != "..") {
            let choices: Vec<_> = segment.split(" | ").map(path_segment).collect();
            paths = paths.iter().flat_map(|path| choices.iter().map(move |it| format!("{path}/{it}"))).collect();
        }
        all.extend(paths);
    }
    all
}

fn path_segment(pattern: &str) -> String {
    if pattern.is_empty() || pattern.starts_with('"') {
        pattern.trim_matches('"').to_owned()
    } else {
        format!("{{{}}}", pattern.to_lowercase())
    }
}

#[test]
fn a_new_route_gets_empty_cells_and_a_removed_route_loses_its_row() {
    let source = r#"("GET" | "PUT", ["a"] | ["a", "b" | "c", _, ..]) => serve(),
                    (_, ["a"]) => reject(),"#;
    let page = |rows: &str| format!("## A\n\n| head |\n|---|\n{rows}\nText.\n");
    let old = page("| GET | `/gone` | old | none |\n| GET, PUT | `/a/b/{name}` | kept | Read |\n");
    let new = page(
        "| GET, PUT | `/a` |  |  |\n| GET, PUT | `/a/b/{name}` | kept | Read |\n| GET, PUT | `/a/c/{_}` |  |  |\n",
    );
    assert_eq!(with_rows(&old, "## A", &matched(source, "")), new);
}
