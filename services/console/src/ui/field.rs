//! An input with its label. It shows the value that the user has sent, so a refused form loses nothing.

use std::fmt::Display;

use maud::{Html, html};

use super::text;
use crate::visit::Visit;

/// Short fields can stand side by side in a `div.row`.
pub(crate) struct Field<'a> {
    name: &'a str,
    label: &'a str,
    value: Option<String>,
    hint: Option<&'a str>,
    example: Option<&'a str>,
    is_required: bool,
}

impl<'a> Field<'a> {
    pub(crate) fn new(visit: &Visit, name: &'a str, label: &'a str) -> Self {
        let value = visit.values(name).next().map(str::to_owned);
        Self { name, label, value, hint: None, example: None, is_required: false }
    }

    /// Carries a parameter of the address into the posted form.
    pub(crate) fn hidden(visit: &Visit, name: &str) -> Html {
        html! { @for value in visit.values(name) { input type="hidden" name=(name) value=(value); } }
    }

    /// The value until the user sends one.
    pub(crate) fn or(self, value: impl Display) -> Self {
        Self { value: self.value.or_else(|| Some(value.to_string())), ..self }
    }

    /// A sentence below the input.
    pub(crate) fn hint(self, hint: &'a str) -> Self {
        Self { hint: Some(hint), ..self }
    }

    /// The text of the empty input.
    pub(crate) fn example(self, example: &'a str) -> Self {
        Self { example: Some(example), ..self }
    }

    pub(crate) fn required(self) -> Self {
        Self { is_required: true, ..self }
    }

    pub(crate) fn text(self) -> Html {
        self.labelled(html! {
            input name=(self.name) value=[&self.value] placeholder=[self.example] required[self.is_required]
                data-names=[self.kind_of_names()] autocomplete="off" autocapitalize="none" spellcheck="false";
        })
    }

    /// The kind of the names with which `search.js` completes the field.
    fn kind_of_names(&self) -> Option<&'a str> {
        match self.name {
            "topic" | "group" | "subject" | "dashboard" => Some(self.name),
            "principal" | "for-user" => Some("user"),
            "for-client-id" => Some("client"),
            "to" if self.label.ends_with("topic") => Some("topic"),
            _ => None,
        }
    }

    /// Never shows its value.
    pub(crate) fn password(self) -> Html {
        self.labelled(
            html! { input type="password" name=(self.name) required[self.is_required] autocomplete="new-password"; },
        )
    }

    /// Browsers send each line break as CR LF.
    pub(crate) fn area(self, rows: usize) -> Html {
        self.labelled(html! {
            textarea name=(self.name) rows=(rows) placeholder=[self.example] required[self.is_required]
                spellcheck="false" {
                // Browsers drop a line break at the start.
                @if let Some(value) = &self.value { "\n" (value) }
            }
        })
    }

    /// Offers values with their labels.
    pub(crate) fn select(self, options: impl IntoIterator<Item = (impl AsRef<str>, impl AsRef<str>)>) -> Html {
        self.labelled(html! {
            select name=(self.name) {
                @for (value, label) in options {
                    @let value = value.as_ref();
                    option value=(value) selected[self.value.as_deref() == Some(value)] {
                        (text::plain(label.as_ref()))
                    }
                }
            }
        })
    }

    pub(crate) fn checkbox(self) -> Html {
        html! {
            label.check {
                input type="checkbox" name=(self.name) checked[self.value.is_some_and(|it| !it.is_empty())];
                span { (self.label) @if let Some(hint) = self.hint { small { (text::sentence(hint)) } } }
            }
        }
    }

    fn labelled(&self, input: Html) -> Html {
        html! {
            label.field {
                span { (text::plain(self.label)) }
                (input)
                @if let Some(hint) = self.hint { small { (text::sentence(hint)) } }
            }
        }
    }
}
