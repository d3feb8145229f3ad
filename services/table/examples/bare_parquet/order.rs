//! An order of `tests/src/bin/bench/scenario/web/orders`. Its strings are borrowed from the record.

use serde::Deserialize;

/// The magic byte and the schema's id.
const TAG_BYTES: usize = 5;

#[derive(Deserialize)]
pub(crate) struct Order<'a> {
    pub(crate) id: &'a str,
    pub(crate) time: i64,
    pub(crate) status: &'a str,
    pub(crate) gift: bool,
    pub(crate) note: Option<&'a str>,
    pub(crate) customer: Customer<'a>,
    pub(crate) items: Vec<Item<'a>>,
    pub(crate) labels: Labels<'a>,
}

#[derive(Deserialize)]
pub(crate) struct Customer<'a> {
    pub(crate) id: i64,
    pub(crate) name: &'a str,
    pub(crate) email: &'a str,
    pub(crate) city: &'a str,
}

#[derive(Deserialize)]
pub(crate) struct Item<'a> {
    pub(crate) sku: &'a str,
    pub(crate) title: &'a str,
    pub(crate) quantity: i32,
    pub(crate) price: f64,
}

#[derive(Default, Deserialize)]
pub(crate) struct Labels<'a> {
    pub(crate) campaign: &'a str,
    pub(crate) channel: &'a str,
}

impl<'a> Order<'a> {
    pub(crate) fn from_avro(value: &'a [u8]) -> Option<Self> {
        let mut avro = Avro(value.get(TAG_BYTES..)?);
        let mut order = Order {
            id: avro.text()?,
            time: avro.long()?,
            status: ["PLACED", "PAID", "SHIPPED"].get(avro.long()? as usize)?,
            gift: avro.long()? != 0,
            note: if avro.long()? == 0 { None } else { Some(avro.text()?) },
            customer: Customer { id: avro.long()?, name: avro.text()?, email: avro.text()?, city: avro.text()? },
            items: Vec::new(),
            labels: Labels::default(),
        };
        while let count @ 1.. = avro.long()? {
            order.items.reserve(count as usize);
            for _ in 0..count {
                let (sku, title) = (avro.text()?, avro.text()?);
                order.items.push(Item { sku, title, quantity: avro.long()? as i32, price: avro.double()? });
            }
        }
        while let count @ 1.. = avro.long()? {
            for _ in 0..count {
                match avro.text()? {
                    "campaign" => order.labels.campaign = avro.text()?,
                    _ => order.labels.channel = avro.text()?,
                }
            }
        }
        avro.0.is_empty().then_some(order)
    }
}

/// The unread part of a payload.
struct Avro<'a>(&'a [u8]);

impl<'a> Avro<'a> {
    fn long(&mut self) -> Option<i64> {
        let mut zigzag = 0;
        for shift in (0..u64::BITS).step_by(7) {
            let byte = *self.0.split_off_first()?;
            zigzag |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64));
            }
        }
        None
    }

    fn double(&mut self) -> Option<f64> {
        Some(f64::from_le_bytes(*self.0.split_off(..8)?.first_chunk()?))
    }

    fn text(&mut self) -> Option<&'a str> {
        let length = self.long()? as usize;
        str::from_utf8(self.0.split_off(..length)?).ok()
    }
}
