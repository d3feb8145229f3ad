//! The settings that apply to one group: its own, or else the broker's.

use weir_controller::image::{ConfigResource, MetadataImage, ResourceConfigs};
use weir_controller::record::ConfigResourceType;
use weir_protocol::ids::BrokerId;

use super::Settings;
use super::definition::Definition;
use super::effective::{Layers, NOTHING_SET};
use super::group_keys::GROUP_KEYS;
use super::in_metadata::layers;

/// The [`GroupKey`] of this name. A misspelt one does not compile.
#[macro_export]
macro_rules! group_setting_key {
    ($name:literal) => {
        const { $crate::group_settings::GroupKey::named($name) }
    };
}
pub use group_setting_key as of_group;

/// A key of groups.
#[derive(Clone, Copy, Debug)]
pub struct GroupKey(&'static Definition);

impl GroupKey {
    /// The key of this name. Use `of_group!`, which calls this at compile time.
    pub const fn named(name: &str) -> Self {
        let mut place = 0;
        while !GROUP_KEYS[place].name.as_bytes().eq_ignore_ascii_case(name.as_bytes()) {
            place += 1;
            assert!(place < GROUP_KEYS.len(), "no group key has this name");
        }
        Self(&GROUP_KEYS[place])
    }
}

/// The settings of a group in one image of the metadata.
#[derive(Clone, Copy)]
pub struct GroupSettings<'a> {
    /// The broker's settings.
    pub(crate) layers: Layers<'a>,
    own: &'a ResourceConfigs,
}

impl<'a> GroupSettings<'a> {
    /// The settings of a group on broker `id`. The group need not exist.
    pub fn new(id: BrokerId, settings: &'a Settings, image: &'a MetadataImage, group: &str) -> Self {
        let own = image.configs(&ConfigResource::new(ConfigResourceType::Group, group));
        Self { layers: layers(id, settings, image), own: own.map_or(&NOTHING_SET, |own| own) }
    }

    /// The group's own value, or else the broker's; empty if there is neither.
    pub fn text(&self, key: GroupKey) -> String {
        self.layers.group_value(self.own, key.0).value.map(|value| value.trim().to_owned()).unwrap_or_default()
    }

    /// Whether that value is `true`.
    pub fn flag(&self, key: GroupKey) -> bool {
        self.text(key).eq_ignore_ascii_case("true")
    }

    /// A group's own value counts within the broker's bounds, which may have changed since the value was set.
    pub fn number(&self, key: GroupKey) -> i64 {
        let number = self.text(key).parse().unwrap_or_default();
        let Some((protocol, rest)) = key.0.name.split_once('.').filter(|_| self.own.contains_key(key.0.name)) else {
            return number;
        };
        let bound = |which| self.layers.settings.value(&format!("group.{protocol}.{which}.{rest}"))?.parse().ok();
        number.max(bound("min").unwrap_or(i64::MIN)).min(bound("max").unwrap_or(i64::MAX))
    }
}
