//! The head and the body of an HTTP/1.1 message, as far as the proxy and the benchmark's loop need them.

use std::io::{self, BufRead, Write};

/// The most bytes of an upload in one system call. The kernel may not preempt a call, and one of megabytes would delay the
/// benchmark's producer on the same core by milliseconds.
pub(super) const CALL_BYTES: usize = 32 << 10;

/// The first line and the headers of a request or a response.
#[derive(Clone, Debug)]
pub struct Head {
    lines: Vec<String>,
}

impl Head {
    /// Reads a head. Fails with `UnexpectedEof` if the connection has ended.
    pub fn read(reader: &mut impl BufRead) -> io::Result<Head> {
        let mut lines = Vec::new();
        loop {
            match line(reader)? {
                line if line.is_empty() => return Ok(Head { lines }),
                line => lines.push(line),
            }
        }
    }

    /// A word of the first line: the method and the target of a request, or the version and the status of a response.
    pub fn word(&self, index: usize) -> &str {
        self.lines.first().and_then(|line| line.split(' ').nth(index)).unwrap_or_default()
    }

    /// The value of a header.
    pub fn header(&self, name: &str) -> Option<&str> {
        let mut headers = self.lines.iter().skip(1).filter_map(|line| line.split_once(':'));
        headers.find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
    }

    /// The length of the body, if the head states it.
    pub fn content_length(&self) -> Option<u64> {
        self.header("content-length")?.parse().ok()
    }

    /// Reads the body that follows this head.
    pub(super) fn read_body(&self, reader: &mut impl BufRead) -> io::Result<Vec<u8>> {
        if self.header("transfer-encoding").is_none() {
            let mut body = vec![0; self.content_length().unwrap_or(0) as usize];
            body.chunks_mut(CALL_BYTES).try_for_each(|piece| reader.read_exact(piece))?;
            return Ok(body);
        }
        let mut body = Vec::new();
        loop {
            let (start, size) = (body.len(), usize::from_str_radix(&line(reader)?, 16).map_err(io::Error::other)?);
            body.resize(start + size, 0);
            reader.read_exact(&mut body[start..])?;
            line(reader)?;
            if size == 0 {
                return Ok(body);
            }
        }
    }

    /// Writes the head as it was read.
    pub(super) fn write(&self, writer: &mut impl Write) -> io::Result<()> {
        writer.write_all(format!("{}\r\n\r\n", self.lines.join("\r\n")).as_bytes())
    }

    /// The same head, for a body of this length that is sent in one piece.
    pub(super) fn with_length(mut self, length: usize) -> Head {
        let framing = ["content-length:", "transfer-encoding:"];
        self.lines.retain(|line| !framing.iter().any(|name| line.to_ascii_lowercase().starts_with(name)));
        self.lines.push(format!("content-length: {length}"));
        self
    }
}

fn line(reader: &mut impl BufRead) -> io::Result<String> {
    let mut line = String::new();
    if reader.read_line(&mut line)? == 0 {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(line.trim_end().to_owned())
}
