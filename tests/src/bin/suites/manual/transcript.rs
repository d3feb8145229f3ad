//! Transcripts: the commands of the documentation in the order in which a session runs them, with telling words of their
//! output. They lie in `tests/manual`.
//!
//! ```text
//! # A comment.
//! $ weir topic list                                a command of the documentation
//! orders 6 3                                       a text in its output, which may have more blanks
//! + echo hello | weir produce orders               a command that no page has: it prepares the next ones
//! $ weir topic list --bootstrap kafka.example:9092
//! = weir topic list --bootstrap $WEIR_BOOTSTRAP    runs in its place
//! $ weir consume orders --from earliest
//! hello
//! ^C                                               ends the command once its output has these texts
//! ! stop 4                                         starts, stops or kills nodes
//! - docker/build                                   a command of the documentation that does not run
//! It needs Docker.                                 the reason
//! ```

/// A step of a session.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Step {
    pub(crate) action: Action,
    /// The command of the documentation that the step is about.
    pub(crate) documented: Option<String>,
    /// Texts that the output must contain, with single blanks.
    pub(crate) output: Vec<String>,
    /// Whether Ctrl-C ends the command, once its output has these texts.
    pub(crate) is_interrupted: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// Runs this in the shell.
    Run(String),
    /// Starts, stops or kills nodes, as in `stop 4`.
    Nodes(String),
    /// Does nothing.
    Skip,
}

/// Reads a transcript. The error is its first wrong line.
pub(crate) fn parse(text: &str) -> Result<Vec<Step>, String> {
    let mut steps: Vec<Step> = Vec::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (mark, command) = line.split_once(' ').unwrap_or((line, ""));
        let (action, is_documented) = match mark {
            "$" => (Action::Run(command.to_owned()), true),
            "+" => (Action::Run(command.to_owned()), false),
            "!" => (Action::Nodes(command.to_owned()), false),
            "-" => (Action::Skip, true),
            _ => {
                let step = steps.last_mut().ok_or_else(|| format!("no command comes before this line: {line}"))?;
                match mark {
                    "=" => step.action = Action::Run(command.to_owned()),
                    "^C" => step.is_interrupted = true,
                    _ => step.output.push(with_single_blanks(line)),
                }
                continue;
            }
        };
        let documented = is_documented.then(|| command.to_owned());
        steps.push(Step { action, documented, output: Vec::new(), is_interrupted: false });
    }
    Ok(steps)
}

/// The text in one line, with one blank between two words, so that the width of a table's columns does not matter.
pub(crate) fn with_single_blanks(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_after_a_command_tell_its_output_its_substitute_and_its_end() {
        let steps =
            parse("# Title\n\n$ weir serve\n= weir serve -o a=b\nweir  is up\n^C\n! stop 4\n- docker/build\nWhy.\n");
        let steps = steps.expect("a transcript");
        let serve = Step {
            action: Action::Run("weir serve -o a=b".to_owned()),
            documented: Some("weir serve".to_owned()),
            output: vec!["weir is up".to_owned()],
            is_interrupted: true,
        };
        assert_eq!(steps[0], serve);
        assert_eq!((&steps[1].action, &steps[1].documented), (&Action::Nodes("stop 4".to_owned()), &None));
        assert_eq!((&steps[2].action, steps[2].documented.as_deref()), (&Action::Skip, Some("docker/build")));
        assert!(parse("hello\n").is_err(), "output of no command");
    }
}
