//! `messenger serve`: serves the reports of a store over HTTP, read-only.

use std::ffi::OsStr;
use std::fmt::Write as _;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::thread;

use clap::Args;
use tiny_http::{Header, Method, Request, Response, ResponseBox, Server};

use crate::workbench::text::format::Escaped;

#[derive(Args)]
#[command(args_override_self = true)]
pub(super) struct ServeArgs {
    /// Address to listen on: 0.0.0.0 lets other machines read the reports
    #[arg(short = 'b', long, value_name = "ADDRESS", default_value = "127.0.0.1")]
    host: String,
    /// Port to listen on; 0 takes a free one
    #[arg(short, long, value_name = "PORT", default_value_t = 8080)]
    port: u16,
    /// Folder of the reports
    #[arg(long, value_name = "FOLDER", default_value = "store")]
    store: PathBuf,
}

/// Maximum number of requests that are handled at the same time.
const THREADS: usize = 4;

/// Handles requests until a signal ends the process.
pub(super) fn run(args: &ServeArgs) -> io::Result<()> {
    let ServeArgs { host, port, store } = args;
    let server = Server::http((host.as_str(), *port))
        .map_err(|error| io::Error::other(format!("cannot listen on {host}:{port}: {error}")))?;
    let _ = writeln!(io::stdout(), "reports of {} at http://{}/", store.display(), server.server_addr());

    thread::scope(|scope| {
        for _ in 0..THREADS {
            scope.spawn(|| {
                while let Ok(request) = server.recv() {
                    let response = respond(store, &request);
                    // Ignore errors, because the browser may have closed the connection.
                    let _ = request.respond(response);
                }
            });
        }
    });
    Ok(())
}

fn respond(store: &Path, request: &Request) -> ResponseBox {
    if !matches!(request.method(), Method::Get | Method::Head) {
        return text_response(405, "this server is read-only\n");
    }

    let path = request.url().split(['?', '#']).next().unwrap_or_default();
    let Some(found) = find(store, path) else {
        return text_response(404, "no such file in the store\n");
    };
    if found.is_dir() && !path.ends_with('/') {
        // Links in a page are relative to its folder, so the URL must end with `/`.
        return text_response(301, "").with_header(header("Location", &format!("{path}/")));
    }

    let page = found.join("index.html");
    let file = if page.is_file() { page } else { found };
    file_response(&file).unwrap_or_else(|error| text_response(500, &format!("{error}\n")))
}

fn text_response(status: u16, text: &str) -> ResponseBox {
    Response::from_string(text).with_status_code(status).boxed()
}

/// Returns the contents of a file, or the list of a folder.
fn file_response(path: &Path) -> io::Result<ResponseBox> {
    let response = if path.is_dir() {
        Response::from_string(list(path)?).boxed()
    } else {
        Response::from_file(File::open(path)?).boxed()
    };
    Ok(response.with_header(header("Content-Type", content_type(path))))
}

/// Returns the file or folder that a URL path names, if it is in the store.
fn find(store: &Path, path: &str) -> Option<PathBuf> {
    let store = store.canonicalize().ok()?;
    let path = percent_decode(path.trim_start_matches('/'))?;
    let found = store.join(OsStr::from_bytes(&path)).canonicalize().ok()?;
    found.starts_with(&store).then_some(found)
}

fn percent_decode(text: &str) -> Option<Vec<u8>> {
    let mut parts = text.split('%');
    let mut bytes = parts.next()?.as_bytes().to_vec();
    for part in parts {
        bytes.push(u8::from_str_radix(part.get(..2)?, 16).ok()?);
        bytes.extend_from_slice(&part.as_bytes()[2..]);
    }
    Some(bytes)
}

fn content_type(file: &Path) -> &'static str {
    match (file.is_dir(), file.extension().and_then(OsStr::to_str)) {
        (true, _) | (_, Some("html")) => "text/html; charset=utf-8",
        (_, Some("svg")) => "image/svg+xml",
        (_, Some("json")) => "application/json",
        _ => "text/plain; charset=utf-8",
    }
}

fn header(name: &str, value: &str) -> Header {
    Header::from_bytes(name, value).expect("a URL and a content type are ASCII")
}

/// Returns a page that lists the files of a folder.
fn list(folder: &Path) -> io::Result<String> {
    let mut names: Vec<String> = fs::read_dir(folder)?
        .filter_map(Result::ok)
        .map(|entry| entry.file_name().to_string_lossy().into_owned())
        .collect();
    names.sort_unstable();

    let mut page = "<!DOCTYPE html>\n<ul>\n".to_owned();
    for name in names {
        let _ = writeln!(page, "<li><a href=\"./{0}\">{0}</a></li>", Escaped(&name));
    }
    Ok(page + "</ul>\n")
}
