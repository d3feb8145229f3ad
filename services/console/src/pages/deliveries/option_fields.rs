//! The table of a delivery's options as inputs, each with a label and its flag.

use maud::{Html, html};
use weir_delivery::settings::{Flag, Kind, Options, SECTIONS, Takes, flag, flags};
use weir_protocol::ordered::Ordered;

use super::labels;
use crate::ui::{Command, Field};
use crate::visit::Visit;

/// The inputs for one kind of target.
pub(super) struct OptionFields<'a> {
    pub(super) visit: &'a Visit,
    pub(super) kind: Kind,
    /// The options of the delivery that is altered, with their secrets hidden.
    pub(super) present: Option<&'a Options>,
}

impl OptionFields<'_> {
    /// Shows the target's address and the common options. Folds each section of further ones that has no value.
    pub(super) fn show(&self) -> Html {
        let [target, further @ ..] = SECTIONS;
        let common = labels::common(self.kind);
        let has_input =
            |flag: &&Flag| self.offers(flag) && (flag.takes != Takes::Nothing || flag.name != self.kind.name());
        let has_value = |flag: &Flag| self.visit.field(flag.name).is_some() || self.is_present(flag);
        html! {
            @for flag in target.flags.iter().filter(has_input) { (self.input(flag)) }
            @for flag in common.iter().copied().filter_map(flag).filter(has_input) { (self.input(flag)) }
            div.sections {
                @for section in further {
                    @let offered: Vec<_> =
                        section.flags.iter().filter(has_input).filter(|it| !common.contains(&it.name)).collect();
                    @if !offered.is_empty() {
                        @let names: Vec<_> = offered.iter().map(|it| labels::option(it.name)).collect();
                        details.options open[offered.iter().copied().any(has_value)] {
                            summary { strong { (labels::section(section.heading)) } small { (names.join(" · ")) } }
                            @for flag in offered { (self.input(flag)) }
                        }
                    }
                }
            }
        }
    }

    /// The options that get new values.
    pub(super) fn set(&self) -> Options {
        let values = |flag: &Flag| match flag.takes {
            Takes::Nothing if self.is_present(flag) => None,
            Takes::Nothing => (flag.name == self.kind.name() || self.visit.field(flag.name).is_some()).then(Vec::new),
            _ => self.edited(flag).filter(|values| !values.is_empty()),
        };
        Options(
            flags().filter(|it| self.offers(it)).filter_map(|it| Some((it.name.to_owned(), values(it)?))).into_map(),
        )
    }

    /// The options that the user has emptied or unticked, or has ticked for removal.
    pub(super) fn unset(&self) -> Vec<String> {
        let is_removed = |flag| {
            self.edited(flag).is_some_and(|it| it.is_empty())
                || self.is_unticked(flag)
                || self.visit.field(&removal(flag)).is_some()
        };
        flags().filter(|&flag| self.offers(flag) && is_removed(flag)).map(|flag| flag.name.to_owned()).collect()
    }

    fn offers(&self, flag: &Flag) -> bool {
        let can_alter = |present: &Options| {
            !flag.fixed_for.contains(&self.kind)
                && present.admits(flag)
                && (present.is_pattern() || !flag.selects_topics())
        };
        flag.kinds.contains(&self.kind) && self.present.is_none_or(can_alter)
    }

    fn is_present(&self, flag: &Flag) -> bool {
        self.present.is_some_and(|options| options.has(flag.name))
    }

    /// A browser sends nothing for a checkbox that is off, so a hidden input tells that the form has had it.
    fn is_unticked(&self, flag: &Flag) -> bool {
        self.visit.field(&former_tick(flag)).is_some() && self.visit.field(flag.name).is_none()
    }

    /// The text with which an input begins. A former `--from` is left out, so that the same one can be given again.
    fn first_text(&self, flag: &Flag) -> String {
        if flag.takes == Takes::Nothing && self.is_present(flag) && !self.is_unticked(flag) {
            return "on".to_owned();
        }
        let values =
            self.present.and_then(|it| it.0.get(flag.name)).filter(|_| !is_withheld(flag) && flag.name != "from");
        values.into_iter().flatten().map(|value| value.replace(['\r', '\n'], " ")).collect::<Vec<_>>().join("\n")
    }

    /// The values in an input, unless the user has left it as it was.
    fn edited(&self, flag: &Flag) -> Option<Vec<String>> {
        let values = values_in(self.visit.values(flag.name).next()?, flag);
        (values != values_in(&self.first_text(flag), flag)).then_some(values)
    }

    fn input(&self, flag: &Flag) -> Html {
        let is_kept = is_withheld(flag) && self.is_present(flag);
        let usage = match flag.takes {
            _ if is_kept => " Leave it empty to keep the present one.",
            Takes::Many("JSON") => r#" One on each line, such as {"value": {"status": ["PAID"]}}."#,
            Takes::Many(_) => " One on each line.",
            Takes::File | Takes::Secret => " Paste it here; the command reads it from a file.",
            _ => "",
        };
        let label = labels::option(flag.name);
        // Errors and the command name the option by its flag.
        let hint = format!("{} (--{}).{usage}", flag.help.trim_end_matches("; may be repeated"), flag.name);
        let field = Field::new(self.visit, flag.name, &label).hint(&hint).or(self.first_text(flag));
        let default = flag.default.map_or_else(|| "default".to_owned(), |word| format!("default ({word})"));
        let input = match flag.takes {
            Takes::Nothing => field.checkbox(),
            Takes::Secret => field.password(),
            Takes::Many(_) | Takes::File => field.area(2),
            Takes::Choice(words) => field.select([("", &*default)].into_iter().chain(words.iter().map(|&it| (it, it)))),
            _ => field.example(flag.default.unwrap_or_default()).text(),
        };
        html! {
            (input)
            @if flag.takes == Takes::Nothing && self.is_present(flag) { input type="hidden" name=(former_tick(flag)) value="on"; }
            @if is_kept && flag.name != self.kind.name() {
                (Field::new(self.visit, &removal(flag), &format!("Remove “{label}”")).checkbox())
            }
        }
    }
}

/// Adds `options` to a command. `FILE` stands for a file with a content that the user has pasted.
pub(super) fn with_options(command: Command, options: &Options) -> Command {
    options.0.iter().fold(command, |command, (name, values)| match flag(name).map(|flag| flag.takes) {
        Some(Takes::Nothing) => command.flag(name),
        Some(Takes::File | Takes::Secret) => command.option(name, "FILE"),
        _ => command.options(name, values),
    })
}

/// Whether the input lacks the present value, which may be a secret or a whole file.
fn is_withheld(flag: &Flag) -> bool {
    matches!(flag.takes, Takes::Secret | Takes::Address | Takes::File)
}

/// The name of the checkbox that removes such a value.
fn removal(flag: &Flag) -> String {
    format!("unset-{}", flag.name)
}

/// The name of the hidden input beside the checkbox of an option that is on.
fn former_tick(flag: &Flag) -> String {
    format!("had-{}", flag.name)
}

fn values_in(text: &str, flag: &Flag) -> Vec<String> {
    let values = match flag.takes {
        // A single document may be indented over several lines.
        Takes::Many("JSON") if weir_json::Json::parse(text.trim().as_bytes()).is_some() => {
            return vec![text.trim().lines().map(str::trim).collect::<Vec<_>>().join(" ")];
        }
        Takes::Many(_) => text.lines().map(str::trim).collect(),
        Takes::Secret => vec![text],
        _ => vec![text.trim()],
    };
    values.into_iter().filter(|value| !value.is_empty()).map(str::to_owned).collect()
}
