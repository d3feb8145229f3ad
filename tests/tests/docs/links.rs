//! Every relative link and anchor in Markdown leads somewhere, the index leads to every page of the manual, and every
//! page that another file cites exists.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use weir_tests::paths::repository;

const INDEX: &str = "docs/README.md";

/// The text of each file, by its path in the repository. The text of a binary file is empty.
struct Files(BTreeMap<String, String>);

impl Files {
    /// Reads all files but those that `.gitignore` names, and this one, whose last test cites missing pages.
    fn read() -> Self {
        let ignored = fs::read_to_string(repository().join(".gitignore")).unwrap();
        let ignored: Vec<_> = ignored.lines().map(|line| line.trim_end_matches('/')).chain([".git"]).collect();
        let mut files = BTreeMap::new();
        let mut folders = vec![String::new()];
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(repository().join(&folder)).unwrap().map(Result::unwrap) {
                let name = entry.file_name().display().to_string();
                let path = format!("{folder}{name}");
                if ignored.iter().any(|it| *it == name || it.strip_prefix('/') == Some(&path)) {
                    continue;
                }
                if entry.file_type().unwrap().is_dir() {
                    folders.push(format!("{path}/"));
                } else {
                    files.insert(path, fs::read_to_string(entry.path()).unwrap_or_default());
                }
            }
        }
        files.get_mut(file!()).expect("this file is in the repository").clear();
        Self(files)
    }

    fn pages(&self) -> impl Iterator<Item = (&String, &String)> {
        self.0.iter().filter(|(path, _)| path.ends_with(".md"))
    }

    /// Describes what is wrong with a link from the file `from`.
    fn problem(&self, from: &str, link: &str) -> Option<&'static str> {
        let Some(path) = resolve(from, link) else { return Some("is outside the repository") };
        let anchor = link.split_once('#').map(|(_, anchor)| anchor);
        match (self.0.get(&path), anchor) {
            (None, _) if !self.0.keys().any(|file| file.starts_with(&format!("{path}/"))) => Some("does not exist"),
            (Some(page), Some(anchor)) if path.ends_with(".md") && !anchors(page).contains(anchor) => {
                Some("names no heading")
            }
            _ => None,
        }
    }

    fn broken_links(&self) -> Vec<String> {
        let links = self.pages().flat_map(|(page, text)| links(text).into_iter().map(move |link| (page, link)));
        links.filter_map(|(page, link)| Some(format!("{page}: {link} {}", self.problem(page, &link)?))).collect()
    }

    /// The pages of the manual that no chain of links within the manual reaches from the index.
    fn unreachable_pages(&self) -> Vec<&str> {
        let manual = self.pages().filter(|(path, _)| path.starts_with("docs/"));
        let mut left: BTreeMap<_, _> = manual.map(|(path, text)| (path.as_str(), text)).collect();
        let mut reached = vec![INDEX.to_owned()];
        while let Some(page) = reached.pop() {
            let Some(text) = left.remove(page.as_str()) else { continue };
            reached.extend(links(text).iter().filter_map(|link| resolve(&page, link)));
        }
        left.into_keys().collect()
    }

    fn broken_citations(&self) -> Vec<String> {
        let cited = self.0.iter().flat_map(|(file, text)| citations(text).map(move |page| (file, page)));
        cited.filter_map(|(file, page)| Some(format!("{file}: {page} {}", self.problem("", page)?))).collect()
    }
}

/// The path that a link in the file `from` names, unless it is outside the repository.
fn resolve(from: &str, link: &str) -> Option<String> {
    let target = link.split_once('#').map_or(link, |(target, _)| target);
    if target.is_empty() {
        return Some(from.to_owned());
    }
    let mut path: Vec<_> = from.split('/').collect();
    path.pop();
    for segment in target.trim_end_matches('/').split('/') {
        match segment {
            "." => {}
            ".." => _ = path.pop()?,
            name => path.push(name),
        }
    }
    Some(path.join("/"))
}

/// The lines of a page outside fenced blocks.
fn prose(page: &str) -> impl Iterator<Item = &str> {
    let mut is_fenced = false;
    page.lines().filter(move |line| {
        let is_fence = line.trim_start().starts_with("```");
        is_fenced ^= is_fence;
        !is_fence && !is_fenced
    })
}

/// The relative targets of a page's links, images, link definitions and HTML attributes.
fn links(page: &str) -> Vec<String> {
    let mut links = Vec::new();
    for paragraph in prose(page).collect::<Vec<_>>().join("\n").split("\n\n") {
        let text: String = paragraph.split('`').step_by(2).collect();
        let inline = ["](", "href=\"", "src=\""].into_iter().flat_map(|opening| text.split(opening).skip(1));
        let defined = text.lines().filter_map(|line| line.strip_prefix('[')?.split_once(']')?.1.strip_prefix(": "));
        let targets = inline.chain(defined).filter_map(|rest| rest.split([')', '"', ' ', '\n']).next());
        links.extend(targets.filter(|target| !target.contains(':')).map(str::to_owned));
    }
    links
}

/// The anchors that GitHub gives to the headings of a page.
fn anchors(page: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for heading in prose(page).filter_map(|line| line.strip_prefix('#')?.trim_start_matches('#').strip_prefix(' ')) {
        let mut parts = heading.trim().split("](");
        let before_link = parts.next().into_iter();
        let text: String = before_link.chain(parts.filter_map(|it| Some(it.split_once(')')?.1))).collect();
        let kept = text.to_lowercase().replace(|it: char| !it.is_alphanumeric() && !" -_".contains(it), "");
        let first = kept.replace(' ', "-");
        let mut anchor = first.clone();
        let mut repeats = 0;
        while !anchors.insert(anchor) {
            repeats += 1;
            anchor = format!("{first}-{repeats}");
        }
    }
    anchors
}

/// The pages of the manual that a text names by their path, also below another folder such as `/usr/share/doc/weir`.
fn citations(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|it: char| !it.is_ascii_alphanumeric() && !"/.-_#:".contains(it));
    words.filter(|word| word.contains(".md") && !word.starts_with("http")).filter_map(|word| {
        let start = if word.starts_with("docs/") { 0 } else { word.find("/docs/")? + 1 };
        word[start..].split(':').next().map(|path| path.trim_end_matches('.'))
    })
}

#[test]
fn every_link_leads_to_a_file_and_a_heading() {
    let broken = Files::read().broken_links();
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn the_index_leads_to_every_page() {
    let files = Files::read();
    let unreachable = files.unreachable_pages();
    assert!(unreachable.is_empty(), "no link leads from {INDEX} to {unreachable:#?}");
}

#[test]
fn every_cited_page_exists() {
    let broken = Files::read().broken_citations();
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn broken_links_unreachable_pages_and_wrong_citations_are_found() {
    let index = "# Index\n[a](guides/a.md#whats-new-in-weir-log) [`b`](./guides/a.md#twice-1) [top](#index) [up](../src/)\n\
                 [web](https://example.com/no.md) `[code](no.md)`\n```text\n[fenced](no.md)\n# Fenced\n```\n\n\
                 [gone](gone.md) [heading](#fenced) ![image](no.png \"title\") [out](../../x) <img src=\"no.svg\">\n\
                 [name]: nowhere.md";
    let files = [
        (INDEX, index),
        ("docs/guides/a.md", "## What's [new](../b.md) in `weir log`?\n## Twice\n## Twice"),
        ("docs/b.md", "[out of the manual](../README.md)"),
        ("docs/island.md", "[self](island.md)"),
        ("README.md", "[island](docs/island.md)"),
        ("src/a.rs", "See docs/b.md. `docs/guides/a.md#twice` https://example.com/docs/no.md (docs/old.md: steps)"),
        ("unit", "Documentation=file:/usr/share/doc/weir/docs/a.md\ndocs/b.md#no"),
    ];
    let files = Files(files.map(|(path, text)| (path.to_owned(), text.to_owned())).into());
    let broken = [
        "gone.md does not exist",
        "#fenced names no heading",
        "no.png does not exist",
        "../../x is outside the repository",
        "no.svg does not exist",
        "nowhere.md does not exist",
    ];
    assert_eq!(files.broken_links(), broken.map(|it| format!("{INDEX}: {it}")));
    assert_eq!(files.unreachable_pages(), ["docs/island.md"]);
    let cited = [
        "src/a.rs: docs/old.md does not exist",
        "unit: docs/a.md does not exist",
        "unit: docs/b.md#no names no heading",
    ];
    assert_eq!(files.broken_citations(), cited);
}
