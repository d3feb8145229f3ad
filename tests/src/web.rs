//! A blocking client of a node's web listener.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::Value;
use weir_wait::PATIENCE;

use crate::tls_client::TlsClient;

/// The address of a listener, and the headers of each request.
#[derive(Clone, Debug)]
pub struct Web {
    address: SocketAddr,
    tls: Option<TlsClient>,
    headers: Vec<(String, String)>,
}

/// An answer.
#[derive(Clone, Debug)]
pub struct Answer {
    /// Its status.
    pub status: u16,
    /// Its headers, with names in lower case.
    pub headers: Vec<(String, String)>,
    /// Its body.
    pub text: String,
}

impl Answer {
    /// The body as JSON; null if it is none.
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.text).unwrap_or_default()
    }

    /// The first value of a header.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|header| header.0 == name).map(|header| header.1.as_str())
    }
}

impl Web {
    /// A client without TLS or login, whose bodies are `application/json`.
    pub fn at(address: impl Into<SocketAddr>) -> Self {
        let web = Self { address: address.into(), tls: None, headers: Vec::new() };
        web.with_header("host", &web.address.to_string()).with_header("content-type", "application/json")
    }

    /// The URL of the root.
    pub fn url(&self) -> String {
        format!("{}://{}", if self.tls.is_some() { "https" } else { "http" }, self.address)
    }

    /// The same client with this header, in the place of an earlier one of that name.
    pub fn with_header(&self, name: &str, value: &str) -> Self {
        let others = self.headers.iter().filter(|header| !header.0.eq_ignore_ascii_case(name)).cloned();
        Self { headers: others.chain([(name.to_owned(), value.to_owned())]).collect(), ..self.clone() }
    }

    /// The same client with a Basic login.
    pub fn with_password(&self, user: &str, password: &str) -> Self {
        self.with_header("authorization", &format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{password}"))))
    }

    /// The same client over TLS.
    pub fn with_tls(&self, tls: TlsClient) -> Self {
        Self { tls: Some(tls), ..self.clone() }
    }

    /// One GET.
    pub fn get(&self, path: &str) -> io::Result<Answer> {
        self.send("GET", path, "")
    }

    /// One POST.
    pub fn post(&self, path: &str, body: &Value) -> io::Result<Answer> {
        self.send("POST", path, &body.to_string())
    }

    /// One request, on a connection of its own.
    pub fn send(&self, method: &str, path: &str, body: &str) -> io::Result<Answer> {
        self.connect()?.exchange(&self.request(method, path, body))
    }

    /// The text of a request.
    pub fn request(&self, method: &str, path: &str, body: &str) -> String {
        let headers: String = self.headers.iter().flat_map(|(name, value)| [name, ": ", value, "\r\n"]).collect();
        format!("{method} {path} HTTP/1.1\r\n{headers}content-length: {}\r\n\r\n{body}", body.len())
    }

    /// A connection for several requests, or for a stream.
    pub fn connect(&self) -> io::Result<WebConnection> {
        let socket = TcpStream::connect_timeout(&self.address, PATIENCE)?;
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(PATIENCE))?;
        Ok(WebConnection(BufReader::new(match &self.tls {
            Some(tls) => Box::new(tls.over(socket)?),
            None => Box::new(socket),
        })))
    }
}

trait Stream: Read + Write + Send {}

impl<S: Read + Write + Send> Stream for S {}

/// One connection.
pub struct WebConnection(BufReader<Box<dyn Stream>>);

impl WebConnection {
    /// Sends a [request](Web::request), and reads its whole answer.
    pub fn exchange(&mut self, request: &str) -> io::Result<Answer> {
        self.write(request)?;
        let (answer, mut body) = (self.head()?, Vec::new());
        if let Some(length) = answer.header("content-length") {
            body = self.bytes(length.parse().map_err(io::Error::other)?)?;
        } else if answer.header("transfer-encoding").is_some() {
            while let Some(chunk) = self.chunk()? {
                body.extend(chunk);
            }
        } else if answer.status != 204 {
            self.0.read_to_end(&mut body)?;
        }
        Ok(Answer { text: String::from_utf8(body).map_err(io::Error::other)?, ..answer })
    }

    /// Sends any text.
    pub fn write(&mut self, text: &str) -> io::Result<()> {
        self.0.get_mut().write_all(text.as_bytes())
    }

    /// Reads an answer up to its body.
    pub fn head(&mut self) -> io::Result<Answer> {
        let status = self.line()?.split(' ').nth(1).unwrap_or_default().parse().map_err(io::Error::other)?;
        let mut headers = Vec::new();
        while let Some((name, value)) = self.line()?.split_once(':') {
            headers.push((name.to_ascii_lowercase(), value.trim().to_owned()));
        }
        Ok(Answer { status, headers, text: String::new() })
    }

    /// Reads the next chunk of a streamed body; `None` at its end.
    pub fn chunk(&mut self) -> io::Result<Option<Vec<u8>>> {
        let length = usize::from_str_radix(self.line()?.trim(), 16).map_err(io::Error::other)?;
        let chunk = self.bytes(length)?;
        self.line()?;
        Ok((length > 0).then_some(chunk))
    }

    fn bytes(&mut self, count: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; count];
        self.0.read_exact(&mut bytes).map(|()| bytes)
    }

    fn line(&mut self) -> io::Result<String> {
        let mut line = String::new();
        if self.0.read_line(&mut line)? == 0 { Err(io::ErrorKind::UnexpectedEof.into()) } else { Ok(line) }
    }
}
