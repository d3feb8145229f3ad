//! Symbols, as strokes on a grid of 16 by 16.

use maud::{Html, html};

pub(crate) const WEIR: &str = "M1 4h5c4 0 2 5 6 5h3M1 8h3c4 0 2 5 6 5h5";
pub(crate) const OVERVIEW: &str = "M1.5 8.5h3l2-5.5 3 10 2-4.5h3";
pub(crate) const TOPICS: &str = "M2 4h12M2 8h8M2 12h10";
pub(crate) const GROUPS: &str = "M2 8h12M5 8c3 0 1-5 5-5h4M5 8c3 0 1 5 5 5h4";
pub(crate) const QUEUES: &str = "M2 9l2-6h8l2 6v4H2zM2 9h3l1 1.5h4L11 9h3";
pub(crate) const DELIVERIES: &str = "M1.5 8H10M7 5l3 3-3 3M10 2.5h4v11h-4";
pub(crate) const TRANSACTIONS: &str = "M4 2.5H2v11h2M12 2.5h2v11h-2M5.5 8l2 2 3-4";
pub(crate) const UNDO: &str = "M5.5 3 2.5 6l3 3M2.5 6H10a3.5 3.5 0 0 1 0 7H6";
pub(crate) const SCHEMAS: &str = "M6 2C2 2 6 8 2 8c4 0 0 6 4 6M10 2c4 0 0 6 4 6-4 0 0 6-4 6";
pub(crate) const CLIENTS: &str = "M6 2v3M10 2v3M4 5h8v2a4 4 0 0 1-8 0zM8 11v3";
pub(crate) const BROKERS: &str = "M2 3h12v10H2zM2 8h12M4.5 5.5h1M4.5 10.5h1";
pub(crate) const MOVES: &str = "M2 5h11l-3-3M14 11H3l3 3";
pub(crate) const COST: &str = "M3.5 2h9v12l-2.25-1.5L8 14l-2.25-1.5L3.5 14zM6 5.5h4M6 8.5h4";
pub(crate) const LINKS: &str = "M6.5 4.5H5a3.5 3.5 0 0 0 0 7h1.5M9.5 4.5H11a3.5 3.5 0 0 1 0 7H9.5M5.5 8h5";
pub(crate) const USERS: &str = "M5.5 5a2.5 2.5 0 1 0 5 0 2.5 2.5 0 1 0-5 0M3 14c0-5 10-5 10 0";
pub(crate) const ACLS: &str = "M8 2l5 2v4c0 3-2 5-5 6-3-1-5-3-5-6V4z";
pub(crate) const QUOTAS: &str = "M3 13a6.2 6.2 0 1 1 10 0M8 10l2.5-3.5";
pub(crate) const SQL: &str = "M2.5 4l4 4-4 4M8.5 12h5";
pub(crate) const DASHBOARDS: &str = "M2.5 2.5h4.5v6.5H2.5zM9.5 2.5h4v3.5h-4zM2.5 11.5H7v2H2.5zM9.5 8.5h4v5h-4z";
pub(crate) const TABLE: &str = "M2 3h12v10H2zM2 6.5h12M6.5 6.5V13";
pub(crate) const SEARCH: &str = "M2.5 7a4.5 4.5 0 1 0 9 0 4.5 4.5 0 1 0-9 0M10.5 10.5l3.5 3.5";
pub(crate) const CLOCK: &str = "M2 8a6 6 0 1 0 12 0A6 6 0 1 0 2 8M8 4.5V8l2.5 1.5";
pub(crate) const MORE: &str = "M3 8h.01M8 8h.01M13 8h.01";

pub(crate) fn icon(strokes: &str) -> Html {
    html! { svg.icon viewBox="0 0 16 16" aria-hidden="true" { path d=(strokes) {} } }
}
