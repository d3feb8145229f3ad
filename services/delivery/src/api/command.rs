//! The body of a request, as JSON. A field that is added later needs `#[serde(default)]`.

use std::marker::PhantomData;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use weir_private::Question;
use weir_private::numbers::PrivateApi;

use super::letter::{LetterOrder, SeenLetter};
use super::{ExcerptRequest, RedriveAction, RedriveOptions};
use crate::settings::Options;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Command {
    Create(Create),
    /// Asks for the warnings about the masks of a delivery, and does not create it.
    TryMasks(Create),
    Alter(Alter),
    Pause {
        name: String,
    },
    Resume {
        name: String,
    },
    Delete {
        name: String,
        purge: bool,
    },
    Redrive {
        name: String,
        action: RedriveAction,
        #[serde(flatten)]
        options: RedriveOptions,
    },
    SettleLetter(LetterOrder),
    /// Asks for the state of these letters in `topic`. A letter of a deleted delivery with this name has none.
    LetterStates {
        name: String,
        topic: String,
        letters: Vec<SeenLetter>,
    },
    Erase {
        name: String,
        keys: Vec<String>,
    },
    List,
    Describe {
        name: String,
    },
    TableNames,
    Tables {
        only: Option<Vec<String>>,
    },
    Table {
        name: String,
        lists_bucket: bool,
    },
    Excerpt(ExcerptRequest),
    /// Asks for the node's own share of each delivery. Nodes send it to each other.
    Report,
    /// Has an empty answer. In a rolling upgrade, a node may need it from all others to create a pattern.
    KnowsPatterns,
    /// [`weir_private::standby::DeliveriesRequest::Export`].
    Export,
}

/// A command whose answer is an `A`.
#[derive(Serialize, Deserialize)]
#[serde(transparent, bound = "")]
pub(crate) struct Asked<A>(Command, #[serde(skip)] PhantomData<fn() -> A>);

impl<A> From<Command> for Asked<A> {
    fn from(command: Command) -> Self {
        Self(command, PhantomData)
    }
}

impl<A: Serialize + DeserializeOwned + Send> Question for Asked<A> {
    const API: PrivateApi = PrivateApi::Deliveries;
    type Answer = A;
}

/// A new delivery.
#[derive(Clone, Serialize, Deserialize)]
pub struct Create {
    /// Its name.
    pub name: String,
    /// Its topic. Without one, the topic is `name`, and a name that another kind of target has taken gets a suffix.
    pub topic: Option<String>,
    /// Its options, with the secrets in the clear.
    pub options: Options,
}

/// A change of options.
#[derive(Serialize, Deserialize)]
pub struct Alter {
    /// The delivery's name.
    pub name: String,
    /// The options that get new values, with the secrets in the clear.
    pub set: Options,
    /// The options that return to their defaults.
    pub unset: Vec<String>,
}

/// The outcome of a change.
#[derive(Debug, Serialize, Deserialize)]
pub struct Changed {
    /// The delivery's name, with the suffix if it got one.
    pub name: String,
    /// False if the delivery was already as the command wants it.
    pub is_changed: bool,
    /// Warnings in whole sentences, such as of a node that has not confirmed the change.
    pub notes: Vec<String>,
}
