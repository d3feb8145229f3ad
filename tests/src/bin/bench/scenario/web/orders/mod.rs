//! Orders of a shop, as records of every format: many short fields, with an enum, an optional field, a nested record, a
//! list and a map. They are random, and the same in every run.

use std::io;
use std::iter;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use uuid::Uuid;
use weir_schema::frame::{self, FIRST_MESSAGE};
use weir_schema::{Format, JsonStyle, Origin, Schema};

const SEED: u64 = 1;
const NAMES: [&str; 4] = ["Ann Lee", "Jürgen Hoffmann", "Priya Raghunathan", "Tom Okafor"];
const CITIES: [&str; 4] = ["Oslo", "São Paulo", "San Francisco", "Nairobi"];
const TITLES: [&str; 4] = ["Desk lamp", "USB-C cable, 2 m", "Notebook with dotted pages, A5", "Espresso beans 1 kg"];

/// The schema of an order.
pub(in crate::scenario) fn schema(format: Format) -> &'static str {
    match format {
        Format::Avro => include_str!("order.avsc"),
        Format::Protobuf => include_str!("order.proto"),
        Format::Json => include_str!("order.json"),
    }
}

/// Orders of one to six items, as a serializer writes them with this schema id.
pub(in crate::scenario) fn encoded(format: Format, id: i32, count: usize) -> io::Result<Vec<Vec<u8>>> {
    let schema = Schema::parse(format, schema(format), &[], Origin::New).map_err(io::Error::other)?;
    let mut random = StdRng::seed_from_u64(SEED);
    let next = || {
        let (items, mut value) = (random.random_range(1..=6), Vec::new());
        frame::write_tag(id, format, FIRST_MESSAGE, &mut value);
        schema
            .encode(FIRST_MESSAGE, &order(&mut random, items).to_string(), JsonStyle::Plain, &mut value)
            .map_err(io::Error::other)?;
        Ok(value)
    };
    iter::repeat_with(next).take(count).collect()
}

/// Orders as JSON of exactly `size_bytes`. Each has as many items as fit, and its note fills the rest.
pub(in crate::scenario) fn json_of_size(size_bytes: usize, count: usize) -> Vec<String> {
    let mut random = StdRng::seed_from_u64(SEED);
    let next = || {
        let growing = (1..).map_while(|items| {
            let mut order = order(&mut random, items);
            order["note"] = "".into();
            order["note"] = "x".repeat(size_bytes.checked_sub(order.to_string().len())?).into();
            Some(order)
        });
        growing.last().expect("one item fits").to_string()
    };
    iter::repeat_with(next).take(count).collect()
}

fn order(random: &mut StdRng, items: usize) -> Value {
    let customer = random.random_range(1..10_000_000);
    json!({
        "id": Uuid::from_u128(random.random()).to_string(),
        "time": 1_800_000_000_000 + u64::from(random.random::<u32>()),
        "status": (["PLACED", "PAID", "SHIPPED"].choose(random)),
        "gift": random.random_bool(0.1),
        "note": random.random_bool(0.3).then_some("Please leave the parcel at the back door."),
        "customer": {
            "id": customer,
            "name": NAMES.choose(random),
            "email": format!("user{customer}@example.com"),
            "city": CITIES.choose(random),
        },
        "items": (0..items).map(|_| item(random)).collect::<Value>(),
        "labels": {"channel": (["web", "mobile"].choose(random)), "campaign": random.random::<u16>().to_string()},
    })
}

fn item(random: &mut StdRng) -> Value {
    json!({
        "sku": format!("SKU-{}", random.random_range(1..1_000_000)),
        "title": TITLES.choose(random),
        "quantity": random.random_range(1..10),
        "price": f64::from(random.random_range(100..20_000)) / 100.0,
    })
}
