//! A read-only HTTP server: one `GET` or `HEAD` request per connection.

use std::fmt::Write as _;
use std::fs::File;
use std::io::{self, Cursor, Read, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::thread;
use std::time::{Duration, Instant};

/// Maximum open connections. Others wait in the queue of the listener. A browser opens up to six.
const CONNECTIONS_MAX: usize = 64;

/// Maximum bytes of a request's line and headers.
const HEAD_MAX: usize = 64 << 10;

const HEADERS_MAX: usize = 100;

/// Maximum time for the arrival of a request, and for each write of its response.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Pause after a failed `accept`, whose cause may last: for example, there is no free file descriptor.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

pub(super) const HTML: &str = "text/html; charset=utf-8";
pub(super) const TEXT: &str = "text/plain; charset=utf-8";

pub(super) struct Response {
    status: &'static str,
    headers: Vec<(&'static str, String)>,
    length: u64,
    body: Box<dyn Read>,
}

impl Response {
    pub(super) fn new(status: &'static str, content_type: &str, body: String) -> Self {
        let headers = vec![("Content-Type", content_type.to_owned())];
        Self { status, headers, length: body.len() as u64, body: Box::new(Cursor::new(body)) }
    }

    pub(super) fn error(status: &'static str, reason: &str) -> Self {
        Self::new(status, TEXT, format!("{reason}\n"))
    }

    pub(super) fn file(file: File, content_type: &str) -> io::Result<Self> {
        let length = file.metadata()?.len();
        let headers = vec![("Content-Type", content_type.to_owned())];
        // The log of a running test grows while it is sent.
        Ok(Self { status: "200 OK", headers, length, body: Box::new(file.take(length)) })
    }

    pub(super) fn with_header(mut self, name: &'static str, value: &str) -> Self {
        self.headers.push((name, value.to_owned()));
        self
    }

    fn without_body(self) -> Self {
        Self { body: Box::new(io::empty()), ..self }
    }

    fn write(mut self, stream: &mut TcpStream) -> io::Result<()> {
        let mut head = format!("HTTP/1.1 {}\r\nContent-Length: {}\r\n", self.status, self.length);
        for (name, value) in &self.headers {
            let _ = write!(head, "{name}: {value}\r\n");
        }
        head.push_str("X-Content-Type-Options: nosniff\r\nConnection: close\r\n\r\n");

        stream.write_all(head.as_bytes())?;
        io::copy(&mut self.body, stream).map(drop)
    }
}

/// Handles requests until a signal ends the process. `get` returns the response for a URL's path and query.
pub(super) fn serve(listener: &TcpListener, get: impl Fn(&str) -> Response + Sync) {
    thread::scope(|scope| {
        for _ in 0..CONNECTIONS_MAX {
            scope.spawn(|| {
                for stream in listener.incoming() {
                    match stream {
                        // Ignore errors, because the browser may have closed the connection.
                        Ok(stream) => drop(handle(stream, &get)),
                        Err(_) => thread::sleep(ACCEPT_PAUSE),
                    }
                }
            });
        }
    });
}

fn handle(mut stream: TcpStream, get: impl Fn(&str) -> Response) -> io::Result<()> {
    let deadline = Instant::now() + TIMEOUT;
    let mut buffer = [0; 4096];
    let mut head = Vec::new();
    let response = loop {
        let count = read_before(deadline, &mut stream, &mut buffer)?;
        head.extend_from_slice(&buffer[..count]);
        if let Some(response) = respond(&head, &get) {
            break response;
        }
    };

    stream.set_write_timeout(Some(TIMEOUT))?;
    response.write(&mut stream)?;

    // Closing a socket with unread bytes resets the connection, which can discard the response.
    stream.shutdown(Shutdown::Write)?;
    while read_before(deadline, &mut stream, &mut buffer).is_ok() {}
    Ok(())
}

/// Reads at least one byte.
fn read_before(deadline: Instant, stream: &mut TcpStream, buffer: &mut [u8]) -> io::Result<usize> {
    // After the deadline the timeout is zero, which is an error.
    stream.set_read_timeout(Some(deadline.saturating_duration_since(Instant::now())))?;
    match stream.read(buffer)? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        count => Ok(count),
    }
}

/// Returns the response to a request, or `None` if its head is incomplete.
fn respond(head: &[u8], get: impl Fn(&str) -> Response) -> Option<Response> {
    let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut request = httparse::Request::new(&mut headers);
    let response = match request.parse(&head[..head.len().min(HEAD_MAX)]) {
        Ok(httparse::Status::Complete(_)) => match request.method? {
            "GET" => get(request.path?),
            "HEAD" => get(request.path?).without_body(),
            _ => Response::error("405 Method Not Allowed", "this server is read-only")
                .with_header("Allow", "GET, HEAD"),
        },
        Ok(httparse::Status::Partial) if head.len() < HEAD_MAX => return None,
        Ok(httparse::Status::Partial) | Err(httparse::Error::TooManyHeaders) => {
            let reason =
                format!("request is too large: the limits are {HEAD_MAX} bytes and {HEADERS_MAX} headers");
            Response::error("431 Request Header Fields Too Large", &reason)
        }
        Err(error) => Response::error("400 Bad Request", &format!("invalid request: {error}")),
    };
    Some(response)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(head: &str) -> Option<&'static str> {
        let response = respond(head.as_bytes(), |_| Response::new("200 OK", TEXT, String::new()))?;
        Some(&response.status[..3])
    }

    #[test]
    fn a_request_has_limits() {
        let of_length = |length: usize| format!("GET /{} HTTP/1.1\r\n\r\n", "a".repeat(length - 18));
        assert_eq!(status(&of_length(HEAD_MAX)), Some("200"));
        assert_eq!(status(&of_length(HEAD_MAX + 1)), Some("431"));

        let with_headers = |count| format!("GET / HTTP/1.1\r\n{}\r\n", "A: b\r\n".repeat(count));
        assert_eq!(status(&with_headers(HEADERS_MAX)), Some("200"));
        assert_eq!(status(&with_headers(HEADERS_MAX + 1)), Some("431"));
    }

    #[test]
    fn an_incomplete_request_waits_and_an_invalid_one_is_refused() {
        assert_eq!(status("GET / HTTP/1.1\r\nHost: a"), None);
        assert_eq!(status("GET / SMTP\r\n\r\n"), Some("400"));
    }
}
