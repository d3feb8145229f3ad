//! Finds the JAAS lines, and the users in JAAS files, that no listener takes and that this node does not log in with.
//!
//! Without a warning, such a user would only be told "no such user". No warning quotes a line or a file.

use std::collections::BTreeMap;

use weir_config::BrokerConfig;
use weir_protocol::ordered::Ordered;
use weir_protocol::sasl::Mechanism;
use weir_protocol::sasl::jaas::{self, LoginModule};

use super::keys::{JAAS, JAAS_FILE, Keys, read_jaas_file};
use super::listener::{Dialled, dialled_keys};
use super::{jaas_file, non_empty};
use crate::security::sasl::Logins;

const ONLY_PLAIN: &str = "only PLAIN takes users from options user_NAME, and SCRAM's come from `weir user` or \
                          sasl.scram.first.credentials";

/// One warning for each line or section that is not used.
pub(super) fn warnings(config: &BrokerConfig, logins: &Logins) -> Vec<String> {
    let (settings, mut readers) = (&config.settings, Vec::new());
    for (listener, offered) in &logins.listeners {
        let mechanisms = offered.mechanisms.iter();
        readers.extend(mechanisms.map(|(mechanism, _)| Keys { settings, listener, mechanism: Some(*mechanism) }));
    }
    // A node that is only a broker dials the controllers' listener without serving it.
    let dialled = Dialled::Controllers.listener(config).filter(|(_, protocol)| protocol.uses_sasl());
    readers.extend(dialled.and_then(|(listener, _)| dialled_keys(settings, listener, Dialled::Controllers).ok()));
    let set = |name: &'static str| {
        settings
            .keys()
            .filter(move |key| key.ends_with(name))
            .filter_map(move |key| Some((key, non_empty(settings, key)?)))
    };
    let of_lines = set(JAAS).filter_map(|(key, line)| of_line(key, line, &readers));
    of_lines.chain(set(&JAAS_FILE).flat_map(|(key, place)| of_file(key, place, &readers))).collect()
}

fn of_line(key: &str, line: &str, readers: &[Keys<'_>]) -> Option<String> {
    if let Some(reader) = readers.iter().find(|reader| reader.own_name(JAAS) == key) {
        let is_void = reader.mechanism != Some(Mechanism::Plain) && jaas::parse(line).is_ok_and(|it| has_users(&it));
        return is_void.then(|| format!("the users in {key} cannot log in: {ONLY_PLAIN}"));
    }
    if readers.is_empty() {
        return Some(format!("{key} has no effect: no listener of this node has SASL"));
    }
    let read = readers.iter().map(|reader| reader.own_name(JAAS)).into_set();
    Some(format!(
        "{key} has no effect: a JAAS line needs the prefix of a SASL listener and of one of its mechanisms, in lower \
         case; this node reads {}",
        Vec::from_iter(read).join(", ")
    ))
}

fn of_file(key: &str, place: &str, readers: &[Keys<'_>]) -> Vec<String> {
    let readers: Vec<_> =
        readers.iter().filter(|reader| reader.name(&JAAS_FILE) == key && !reader.has_line()).collect();
    if readers.is_empty() {
        return vec![format!(
            "the JAAS file of {key} has no effect: no SASL listener reads it, and a JAAS line comes first"
        )];
    }
    // A file that is read and has a fault has stopped the start.
    let sections = read_jaas_file(place).ok().and_then(|text| jaas::parse_file(&text).ok()).unwrap_or_default();
    let of_plain = readers.iter().filter(|reader| reader.mechanism == Some(Mechanism::Plain));
    let used = of_plain.map(|reader| jaas_file::section_of(&sections, reader.listener)).into_set();
    let mut reasons = BTreeMap::new();
    for (name, modules) in sections.iter().filter(|(name, _)| jaas_file::is_meant_for_broker(name)) {
        for module in modules.iter().filter(|module| has_users(module)) {
            if !jaas_file::is_of(module, Mechanism::Plain) {
                reasons.insert(name, format!("they are not in a PlainLoginModule; {ONLY_PLAIN}"));
            } else if !used.contains(name) {
                reasons.insert(name, "no listener takes the users of PLAIN from this section".to_owned());
            }
        }
    }
    let warning =
        |(name, reason)| format!("users in the section {name} of the JAAS file of {key} cannot log in: {reason}");
    reasons.into_iter().map(warning).collect()
}

fn has_users(module: &LoginModule) -> bool {
    module.options.keys().any(|option| option.starts_with("user_"))
}
