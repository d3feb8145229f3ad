//! An entry of `deliveries`. Its options are those of `weir delivery create`, and are read by the same table.

use weir_admin::text::nearest::{did_you_mean, nearest};
use weir_delivery::settings::{self, Takes};

use super::declaration::Declaration;
use super::mistake::Mistake;
use super::node::Node;
use crate::declarative::item::{Item, Wanted, WantedDelivery};

pub(super) fn add(declaration: &mut Declaration, entry: &Node) -> Result<(), Mistake> {
    let node = entry.require("name")?;
    let name = node.name()?;
    let mut delivery = WantedDelivery::default();
    entry.require("options")?.entries()?.iter().try_for_each(|option| add_option(&mut delivery, option))?;
    for option in delivery.options.secrets().0.keys() {
        let warning =
            format!("the cluster hides a part of the URL in {option}, so a change there needs --reset-secrets");
        declaration.warn(node, &warning);
    }
    delivery.topic = entry.text_at("topic")?.or((!delivery.options.is_pattern()).then_some(name)).map(str::to_owned);
    declaration.add(Item::Delivery(name.to_owned()), Wanted::Delivery(delivery), node)
}

fn add_option(delivery: &mut WantedDelivery, option: &Node) -> Result<(), Mistake> {
    let Some(flag) = settings::flag(option.key()) else {
        let meant = did_you_mean(&nearest(option.key(), settings::flags().map(|flag| flag.name)));
        return Err(option
            .place
            .mistake(&format!("unknown option{meant}"), "`weir delivery create --help` lists them"));
    };
    if flag.takes == Takes::Secret || flag.takes == Takes::Address && option.text().is_err() {
        delivery.secrets.insert(flag.name.to_owned(), option.secret_source()?);
        return Ok(());
    }
    let values = match flag.takes {
        Takes::Nothing if option.flag()? => Vec::new(),
        Takes::Nothing => return Ok(()),
        Takes::File if !option.text()?.contains('\n') => {
            return Err(option.place.mistake("the file's content is expected", "write | and indent the lines below"));
        }
        Takes::One(_) if matches!(flag.name, "fields" | "partition-by") => vec![option.joined()?],
        _ => option.one_or_many().iter().map(|it| it.text().map(str::to_owned)).collect::<Result<_, _>>()?,
    };
    delivery.options.0.insert(flag.name.to_owned(), values);
    Ok(())
}
