//! The bare loop of the benchmark `table-cpu`: the least work that turns its orders into the files of a table.
//!
//! ```text
//! bare_parquet avro|json VALUES ROWS FOLDER
//! ```
//!
//! The file `VALUES` has each value after its length, four bytes in big endian. The loop takes them in a circle, and prints
//! its CPU time in nanoseconds and the bytes of its files. It shares no code with Weir, and has its one schema compiled in:
//! `order` decodes, and `columns` writes.

mod columns;
mod order;

use std::error::Error;
use std::{env, fs, iter};

use crate::columns::Columns;
use crate::order::Order;

/// About as many as a node with the default memory puts into a file.
const ROWS_PER_FILE: usize = 100_000;

fn main() -> Result<(), Box<dyn Error>> {
    let arguments = Vec::from_iter(env::args().skip(1));
    let [format, values, rows, folder] = &arguments[..] else {
        return Err("usage: bare_parquet avro|json VALUES ROWS FOLDER".into());
    };
    let (is_avro, values, rows) = (format == "avro", fs::read(values)?, rows.parse()?);
    let mut records = split(&values).cycle().take(rows).zip(0..).peekable();
    let (started_ns, mut written_bytes) = (cpu_ns()?, 0);
    while let Some(&(_, first_offset)) = records.peek() {
        let mut columns = Columns::new(is_avro);
        for (value, offset) in records.by_ref().take(ROWS_PER_FILE) {
            let order = if is_avro {
                Order::from_avro(value).ok_or("bad Avro")?
            } else {
                serde_json::from_str(str::from_utf8(value)?)?
            };
            columns.push(&order, offset);
        }
        let file = columns.write()?;
        written_bytes += file.len();
        fs::write(format!("{folder}/{first_offset}.parquet"), file)?;
    }
    println!("[{}, {written_bytes}]", cpu_ns()? - started_ns);
    Ok(())
}

fn split(mut rest: &[u8]) -> impl Iterator<Item = &[u8]> + Clone {
    iter::from_fn(move || {
        let length = u32::from_be_bytes(*rest.split_off(..4)?.first_chunk()?);
        rest.split_off(..length as usize)
    })
}

fn cpu_ns() -> Result<u64, Box<dyn Error>> {
    Ok(fs::read_to_string("/proc/self/schedstat")?.split(' ').next().unwrap_or_default().parse()?)
}
