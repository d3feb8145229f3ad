//! Aborts an open transaction by fencing its producer.

use maud::html;
use weir_client::TransactionDescription;

use super::{ONGOING, find};
use crate::problem::Problem;
use crate::ui::{Command, Form, Page, Plan, Reply};
use crate::visit::Visit;

const LOSS: &str = "The transaction's records are aborted: only read_uncommitted consumers get them. \
                    Its producer is fenced, and must be started again.";

pub(crate) async fn form(visit: &Visit) -> Result<Reply, Problem> {
    let transaction = &find(visit).await?;
    let TransactionDescription { id, state, .. } = transaction;
    let plan = if state == ONGOING {
        Ok(Plan::new((), Command::new("transaction abort").word(id)).destroys(LOSS))
    } else {
        Err(Problem::input(format_args!("There is no open transaction to abort: the state of {id} is {state}.")))
    };
    let (list, back) = (visit.link("transactions"), visit.link("transactions").join(id));
    let page = Page::new("Abort transaction").below("Transactions", list.clone()).below(id, back.clone());
    let fields = html! { p { "Consumers that this transaction blocks continue, up to the next open transaction." } };
    let abort = |()| async move { Ok(visit.admin().fence_producer(transaction).await.map(|()| list)?) };
    Form { page, fields, back }.run(visit, plan, abort).await
}
