//! A read-only HTTP server: one `GET` or `HEAD` request per connection.

use std::fmt::Write as _;
use std::fs::File;
use std::io::{self, Cursor, Read, Write as _};
use std::net::{Shutdown, TcpStream};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant, SystemTime};

use super::connections::Connection;
use super::hosts::Hosts;

/// Maximum bytes of a request's line and headers.
const HEAD_MAX: usize = 64 << 10;

const HEADERS_MAX: usize = 100;

/// Maximum time for the arrival of a request, and for each write of its response.
const TIMEOUT: Duration = Duration::from_secs(10);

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

    fn write(mut self, mut stream: &TcpStream) -> io::Result<()> {
        let mut head = format!("HTTP/1.1 {}\r\nContent-Length: {}\r\n", self.status, self.length);
        self.headers.push(("Date", httpdate::fmt_http_date(SystemTime::now())));
        for (name, value) in &self.headers {
            let _ = write!(head, "{name}: {value}\r\n");
        }
        head.push_str("X-Content-Type-Options: nosniff\r\nConnection: close\r\n\r\n");

        stream.write_all(head.as_bytes())?;
        io::copy(&mut self.body, &mut stream).map(drop)
    }
}

/// Handles the request of a connection. `get` returns the response for a URL's path and query.
pub(super) fn handle(
    connection: &Connection,
    hosts: &Hosts,
    get: impl Fn(&str) -> Response,
) -> io::Result<()> {
    let Connection { stream, is_busy, .. } = connection;
    let deadline = Instant::now() + TIMEOUT;
    let mut buffer = [0; 4096];
    let mut head = Vec::new();
    let response = loop {
        let count = read_before(deadline, stream, &mut buffer)?;
        head.extend_from_slice(&buffer[..count]);
        is_busy.store(true, Ordering::Relaxed);
        if let Some(response) = respond(&head, hosts, &get) {
            break response;
        }
        is_busy.store(false, Ordering::Relaxed);
    };

    stream.set_write_timeout(Some(TIMEOUT))?;
    response.write(stream)?;
    is_busy.store(false, Ordering::Relaxed);

    // Closing a socket with unread bytes resets the connection, which can discard the response.
    stream.shutdown(Shutdown::Write)?;
    while read_before(deadline, stream, &mut buffer).is_ok() {}
    Ok(())
}

/// Reads at least one byte.
fn read_before(deadline: Instant, mut stream: &TcpStream, buffer: &mut [u8]) -> io::Result<usize> {
    // After the deadline the timeout is zero, which is an error.
    stream.set_read_timeout(Some(deadline.saturating_duration_since(Instant::now())))?;
    match stream.read(buffer)? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        count => Ok(count),
    }
}

/// Returns the response to a request, or `None` if its head is incomplete.
fn respond(head: &[u8], hosts: &Hosts, get: impl Fn(&str) -> Response) -> Option<Response> {
    let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut request = httparse::Request::new(&mut headers);
    let response = match request.parse(&head[..head.len().min(HEAD_MAX)]) {
        // RFC 9112, section 3.2, requires the header for each method and each form of the target.
        Ok(httparse::Status::Complete(_))
            if request.version == Some(1) && !request.headers.iter().any(is_host) =>
        {
            let response =
                Response::error("400 Bad Request", "invalid request: HTTP/1.1 requires the header Host");
            if request.method? == "HEAD" { response.without_body() } else { response }
        }
        Ok(httparse::Status::Complete(_)) => match request.method? {
            "GET" => get_for_host(request.path?, request.headers, hosts, get),
            "HEAD" => get_for_host(request.path?, request.headers, hosts, get).without_body(),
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

fn is_host(header: &httparse::Header<'_>) -> bool {
    header.name.eq_ignore_ascii_case("host")
}

/// Responds to a target such as `/a`, or `http://localhost/a`, whose host replaces the header `Host`.
fn get_for_host(
    target: &str,
    headers: &[httparse::Header<'_>],
    hosts: &Hosts,
    get: impl Fn(&str) -> Response,
) -> Response {
    let absolute = target.split_once("://").filter(|(scheme, _)| scheme.eq_ignore_ascii_case("http"));
    let (is_allowed, path) = if let Some((_, rest)) = absolute {
        let (host, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        (hosts.allow(host), if path.starts_with('/') { path } else { "/" })
    } else {
        // A browser always sends the header, so a request without it is not from a web page.
        let mut named = headers.iter().filter(|header| is_host(header));
        (named.all(|header| hosts.allow(&String::from_utf8_lossy(header.value))), target)
    };

    if !is_allowed {
        return Response::error(
            "403 Forbidden",
            "unknown host: use localhost, or name this host with --allow-host",
        );
    }
    get(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(head: &str) -> Option<&'static str> {
        let response =
            respond(head.as_bytes(), &Hosts::Any, |_| Response::new("200 OK", TEXT, String::new()))?;
        Some(&response.status[..3])
    }

    #[test]
    fn a_request_has_limits() {
        let of_length = |length: usize| format!("GET /{} HTTP/1.0\r\n\r\n", "a".repeat(length - 18));
        assert_eq!(status(&of_length(HEAD_MAX)), Some("200"));
        assert_eq!(status(&of_length(HEAD_MAX + 1)), Some("431"));

        let with_headers = |count| format!("GET / HTTP/1.0\r\n{}\r\n", "A: b\r\n".repeat(count));
        assert_eq!(status(&with_headers(HEADERS_MAX)), Some("200"));
        assert_eq!(status(&with_headers(HEADERS_MAX + 1)), Some("431"));
    }

    #[test]
    fn only_http_1_1_requires_a_host() {
        for line in ["GET /", "HEAD /", "DELETE /", "GET http://localhost/"] {
            assert_eq!(status(&format!("{line} HTTP/1.1\r\nA: b\r\n\r\n")), Some("400"), "{line}");
        }
        assert_eq!(status("GET / HTTP/1.1\r\nhOST: a\r\n\r\n"), Some("200"));
        assert_eq!(status("GET / HTTP/1.0\r\n\r\n"), Some("200"));
    }

    #[test]
    fn an_incomplete_request_waits_and_an_invalid_one_is_refused() {
        assert_eq!(status("GET / HTTP/1.1\r\nHost: a"), None);
        assert_eq!(status("GET / SMTP\r\n\r\n"), Some("400"));
    }
}
