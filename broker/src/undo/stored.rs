//! The records that an undo would find on each broker, and each broker's clock.

use std::time::Duration;

use ahash::AHashSet;
use futures_util::future::join_all;
use tokio::time::timeout;
use weir_private::undo::{AskStored, Stored, StoredLog};
use weir_private::{Message, Question};
use weir_protocol::clock::now_ms;
use weir_protocol::ids::BrokerId;

use crate::broker::Broker;
use crate::peers::Purpose;

/// Time for another broker's answer.
const PATIENCE: Duration = Duration::from_secs(2);

/// This broker's answer. Waits for no disk.
pub fn stored(broker: &Broker, asked: &AskStored) -> Stored {
    let topics = AHashSet::from_iter(asked.topics.iter().copied());
    let mut logs = Vec::new();
    if !topics.is_empty() {
        let open = broker.logs.logs().into_iter();
        let open = open
            .map(|log| (log.topic_id(), log.topic_partition().partition, log.log_start_offset()..log.high_watermark()));
        let hidden = broker.logs.hidden_folders().into_iter().filter(|folder| !folder.is_tail);
        let all = open.chain(hidden.map(|folder| (folder.topic_id, folder.partition, folder.offsets)));
        logs.extend(all.filter(|(topic_id, ..)| topics.contains(topic_id)).map(|(topic_id, partition, offsets)| {
            StoredLog { topic_id, partition: partition.get(), offsets: offsets.start.get()..offsets.end.get() }
        }));
    }
    Stored { now_ms: now_ms(), logs }
}

/// The answers of all registered brokers; `None` for one that is fenced or silent.
pub async fn ask_all(broker: &Broker, asked: &AskStored) -> Vec<(BrokerId, Option<Stored>)> {
    let body = &serde_json::to_vec(asked).expect("a list of ids can be written");
    let ask = async |id| {
        let answer = broker.transactions.peers.ask_private(
            id,
            Purpose::Undo,
            <AskStored as Question>::API,
            <AskStored as Question>::VERSION,
            body,
        );
        AskStored::decode_response(&timeout(PATIENCE, answer).await.ok()?.ok()?).ok()?.ok()
    };
    let others =
        Vec::from_iter(broker.image().brokers().filter(|it| it.id != broker.id()).map(|it| (it.id, it.fenced)));
    let answers =
        others.into_iter().map(|(id, is_fenced)| async move { (id, if is_fenced { None } else { ask(id).await }) });
    let mut answers = join_all(Vec::from_iter(answers)).await;
    answers.push((broker.id(), Some(stored(broker, asked))));
    answers
}
