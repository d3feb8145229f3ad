//! A table that shows one page of its rows. Its filter, order and page are in the address.

use std::cmp::Ordering;
use std::ops::Range;

use maud::{Html, Output, ToHtml, html};

use super::{figures, parts};
use crate::visit::Visit;

const ROWS_PER_PAGE: usize = 50;

/// Other sort keys of columns, which addresses saved in browsers may have, each with the column's own key.
const FORMER_KEYS: [(&str, &str); 6] = [
    ("behind", "time-lag"),
    ("given-up", "failed"),
    ("last", "last-seen"),
    ("offsets", "offset-count"),
    ("times", "count"),
    ("took", "duration"),
];

type Order<'a, R> = Box<dyn Fn(&R, &R) -> Ordering + 'a>;
type Words<'a, R> = Box<dyn Fn(&R) -> String + 'a>;

pub(crate) struct Column<'a, R> {
    title: &'static str,
    is_number: bool,
    is_minor: bool,
    cell: Box<dyn Fn(&R) -> Html + 'a>,
    order: Option<Order<'a, R>>,
}

impl<'a, R> Column<'a, R> {
    /// A column without a title holds the buttons of each row.
    pub(crate) fn text<C: ToHtml>(title: &'static str, cell: impl Fn(&R) -> C + 'a) -> Self {
        Self { title, is_number: false, is_minor: false, cell: Box::new(move |row| cell(row).to_html()), order: None }
    }

    /// Aligned at the right. The first click on its title puts the greatest first.
    pub(crate) fn number<C: ToHtml>(title: &'static str, cell: impl Fn(&R) -> C + 'a) -> Self {
        Self { is_number: true, ..Self::text(title, cell) }
    }

    pub(crate) fn sorted_by<K: Ord>(self, key: impl Fn(&R) -> K + 'a) -> Self {
        Self { order: Some(Box::new(move |one, other| key(one).cmp(&key(other)))), ..self }
    }

    /// Leaves the column out on a phone.
    pub(crate) fn minor(self) -> Self {
        Self { is_minor: true, ..self }
    }

    fn key(&self) -> String {
        self.title.to_lowercase().replace(' ', "-")
    }

    fn has_key(&self, key: &str) -> bool {
        key == self.key() || FORMER_KEYS.contains(&(key, &self.key()))
    }

    fn class(&self) -> Option<&'static str> {
        match (self.is_number || self.title.is_empty(), self.is_minor) {
            (true, true) => Some("number minor"),
            (true, false) => Some("number"),
            (false, true) => Some("minor"),
            (false, false) => None,
        }
    }
}

pub(crate) struct Listing<'a, R> {
    visit: &'a Visit,
    /// The plural of the rows' kind, as one word. It is the table's id, and begins its parameters `.sort` and `.page`.
    name: &'static str,
    rows: &'a [R],
    columns: Vec<Column<'a, R>>,
    words: Option<Words<'a, R>>,
    tools: Html,
    empty: Option<Html>,
}

impl<'a, R> Listing<'a, R> {
    /// Until the user chooses an order, the rows keep theirs.
    pub(crate) fn new(visit: &'a Visit, name: &'static str, rows: &'a [R]) -> Self {
        Self { visit, name, rows, columns: Vec::new(), words: None, tools: html! {}, empty: None }
    }

    pub(crate) fn column(mut self, column: Column<'a, R>) -> Self {
        self.columns.push(column);
        self
    }

    pub(crate) fn column_if(self, is_shown: bool, column: Column<'a, R>) -> Self {
        if is_shown { self.column(column) } else { self }
    }

    /// Adds the page's one filter `q`, each of whose words must be in the `words` of a row.
    pub(crate) fn filter(self, words: impl Fn(&R) -> String + 'a) -> Self {
        Self { words: Some(Box::new(words)), ..self }
    }

    /// Puts controls beside the filter.
    pub(crate) fn tools(self, tools: Html) -> Self {
        Self { tools, ..self }
    }

    /// Replaces a table without rows.
    pub(crate) fn empty(self, empty: Html) -> Self {
        Self { empty: Some(empty), ..self }
    }

    fn parameter(&self, kind: &str) -> String {
        format!("{}.{kind}", self.name)
    }

    /// Whether the rows descend by `column`, if they are sorted by it.
    fn descends_by(&self, column: &Column<'a, R>) -> Option<bool> {
        let sort = self.visit.field(&self.parameter("sort"))?;
        column.has_key(sort.trim_start_matches('-')).then(|| sort.starts_with('-'))
    }

    fn chosen(&self) -> Vec<&'a R> {
        let mut rows = Vec::from_iter(self.rows);
        if let Some((words, wanted)) = self.words.as_ref().zip(self.visit.field("q").map(str::to_lowercase)) {
            rows.retain(|row| {
                let words = words(row).to_lowercase();
                wanted.split_whitespace().all(|word| words.contains(word))
            });
        }
        if let Some((order, descends)) = self.columns.iter().find_map(|it| it.order.as_ref().zip(self.descends_by(it)))
        {
            rows.sort_by(|one, other| if descends { order(other, one) } else { order(one, other) });
        }
        rows
    }

    /// The number of the page that is shown, from 1, and its part of so many rows.
    fn page(&self, rows: usize) -> (usize, Range<usize>) {
        let wanted = self.visit.field(&self.parameter("page")).and_then(|it| it.parse().ok()).unwrap_or(1);
        let page = rows.div_ceil(ROWS_PER_PAGE).min(wanted).max(1);
        (page, (page - 1) * ROWS_PER_PAGE..rows.min(page * ROWS_PER_PAGE))
    }

    /// The rows on that page.
    pub(crate) fn shown(&self) -> Vec<&'a R> {
        let rows = self.chosen();
        rows[self.page(rows.len()).1].to_vec()
    }

    fn heading(&self, column: &Column<'a, R>) -> Html {
        let descends = self.descends_by(column);
        let sign = if descends.map_or(column.is_number, |it| !it) { "-" } else { "" };
        let first_page = self.visit.here().without(&self.parameter("page"));
        html! {
            th class=[column.class()] aria-sort=[descends.map(|it| if it { "descending" } else { "ascending" })] {
                @if column.order.is_some() {
                    a href=(first_page.with(&self.parameter("sort"), sign.to_owned() + &column.key())) {
                        (column.title)
                    }
                } @else if column.title.is_empty() {
                    span.unseen { "Actions" }
                } @else {
                    (column.title)
                }
            }
        }
    }

    fn table(&self, rows: &[&R]) -> Html {
        let (parameter, pages) = (self.parameter("page"), rows.len().div_ceil(ROWS_PER_PAGE));
        let (page, shown) = self.page(rows.len());
        html! {
            div.table tabindex="0" role="group" aria-label=(self.name) {
                table {
                    thead { tr { @for column in &self.columns { (self.heading(column)) } } }
                    tbody {
                        @for row in &rows[shown.clone()] {
                            tr { @for column in &self.columns { td class=[column.class()] { ((column.cell)(row)) } } }
                        }
                    }
                }
            }
            @if pages > 1 {
                nav.pages aria-label={ "Pages of " (self.name) } {
                    span {
                        (figures::count(shown.start + 1)) "–" (figures::count(shown.end))
                        " of " (figures::count(rows.len()))
                    }
                    @if page > 1 { a.button.small href=(self.visit.here().with(&parameter, page - 1)) { "Previous" } }
                    @if page < pages { a.button.small href=(self.visit.here().with(&parameter, page + 1)) { "Next" } }
                }
            }
        }
    }
}

impl<R> ToHtml for Listing<'_, R> {
    fn append_html_to(&self, output: &mut Output) {
        let (rows, label) = (self.chosen(), format!("Filter {}", self.name));
        let wanted = self.words.as_ref().and(self.visit.field("q"));
        let kept = self.visit.here().without("q").without(&self.parameter("page"));
        output.push(html! {
            div.listing {
                div.tools {
                    @if self.words.is_some() && (wanted.is_some() || !rows.is_empty()) {
                        form role="search" action=(kept.path()) data-filters=(self.name) {
                            @for (name, value) in kept.query() { input type="hidden" name=(name) value=(value); }
                            input type="search" name="q" value=[wanted] placeholder="Filter" aria-label=(label)
                                autocomplete="off";
                        }
                    }
                    (self.tools)
                }
                div id=(self.name) {
                    @if !rows.is_empty() {
                        (self.table(&rows))
                    } @else if wanted.is_some() {
                        (parts::empty("Nothing matches", "Each word must match. The filter searches names, but not every column.", ""))
                    } @else if let Some(empty) = &self.empty {
                        (empty)
                    } @else {
                        p.empty { "No " (self.name) "." }
                    }
                }
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_renamed_column_keeps_its_former_sort_key() {
        let column = Column::number("Time lag", |lag: &u32| *lag);
        assert_eq!(["time-lag", "behind", "took"].map(|key| column.has_key(key)), [true, true, false]);
    }
}
