//! Resources and rules as Java prints them: scripts search the output of `kafka-acls` for these texts.

use std::fmt;

use super::selection::{Resources, Rule};

/// The name of a value as a constant of Java's: `DESCRIBE_CONFIGS` for `DescribeConfigs`.
pub(super) fn constant(value: impl fmt::Debug) -> String {
    let mut constant = String::new();
    for letter in format!("{value:?}").chars() {
        constant.extend((letter.is_ascii_uppercase() && !constant.is_empty()).then_some('_'));
        constant.push(letter.to_ascii_uppercase());
    }
    constant
}

/// A line for each rule.
pub(super) fn lines<'r>(rules: impl IntoIterator<Item = &'r Rule>) -> String {
    rules.into_iter().map(|rule| format!("\t{rule}\n")).collect()
}

impl fmt::Display for Resources {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (resource_type, pattern_type) = (constant(self.resource_type), constant(self.comparison));
        write!(f, "ResourcePattern(resourceType={resource_type}, name={}, patternType={pattern_type})", self.name)
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { principal, host, .. } = self;
        let (operation, permission) = (constant(self.operation), constant(self.permission));
        write!(f, "(principal={principal}, host={host}, operation={operation}, permissionType={permission})")
    }
}
