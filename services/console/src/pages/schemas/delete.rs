//! Deletes a subject or one of its versions, softly or for good.

use maud::html;

use super::{link, subjects, version};
use crate::problem::Problem;
use crate::ui::{Command, Field, Form, Page, Plan, Reply};
use crate::visit::Visit;

pub(crate) async fn form(visit: &Visit) -> Result<Reply, Problem> {
    let (name, version) = (visit.name("subject"), version(visit, "version")?);
    let is_permanent = visit.field("permanent").is_some();
    let command = version.iter().fold(Command::new("schema delete").word(name), Command::word);
    let title = version.map_or_else(|| "Delete all versions".to_owned(), |it| format!("Delete version {it}"));
    let plan = if is_permanent {
        let loss = format!("{title} of {name} for good. Records with a deleted id cannot be decoded any more.");
        Plan::new((), command.flag("permanent")).destroys(loss)
    } else {
        Plan::new((), command).destroys(format!("{title} of {name}. Records can still be decoded."))
    };
    let fields = html! {
        p {
            "A version cannot be deleted while a live schema refers to it. "
            "A producer that still uses a deleted version may register it again, or fail if auto.register.schemas is false."
        }
        (Field::hidden(visit, "version"))
        (Field::new(visit, "permanent", "Permanently").hint("Delete the ids too, unless they are shared.").checkbox())
    };
    let page = Page::new(&title).below("Schemas", visit.link("schemas")).below(name, link(visit, name));
    let delete = |()| async move {
        subjects(visit).delete(name, version, is_permanent).await?;
        Ok(if version.is_some() && !is_permanent { link(visit, name) } else { visit.link("schemas") })
    };
    Form { page, fields, back: link(visit, name) }.run(visit, Ok(plan), delete).await
}
