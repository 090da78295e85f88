//! `messenger serve`: serves the reports of a store over HTTP, read-only.

mod connections;
mod hosts;
mod http;

use std::ffi::OsStr;
use std::fmt::Write as _;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::net::TcpListener;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use clap::Args;
use percent_encoding::percent_decode_str;

use self::hosts::Hosts;
use self::http::{HTML, Response, TEXT};
use crate::args::whole_number;
use crate::cli::store::StoreArgs;
use crate::workbench::text::format::Escaped;
use crate::workbench::text::url::url_path;

#[derive(Args)]
#[command(args_override_self = true)]
pub(super) struct ServeArgs {
    /// Address to listen on: 0.0.0.0 lets other machines read the reports
    #[arg(short = 'b', long, value_name = "ADDRESS", default_value = "127.0.0.1")]
    host: String,
    /// On a loopback address, also respond to this host name, as behind a proxy; repeatable [default: only local names]
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = hosts::parse)]
    allow_host: Vec<String>,
    /// Port to listen on; 0 takes a free one
    #[arg(short, long, value_name = "PORT", default_value_t = 8080, value_parser = whole_number(0..=u16::MAX))]
    port: u16,
    #[command(flatten)]
    store: StoreArgs,
}

/// Handles requests until a signal ends the process.
pub(super) fn run(args: &ServeArgs) -> io::Result<()> {
    let ServeArgs { host, allow_host, port, store: StoreArgs { path: store, .. } } = args;
    let listener = TcpListener::bind((host.as_str(), *port))
        .map_err(|error| io::Error::other(format!("cannot listen on {host}:{port}: {error}")))?;
    let address = listener.local_addr()?;
    let _ = writeln!(io::stdout(), "reports of {} at http://{address}/", store.display());

    let hosts = if address.ip().to_canonical().is_loopback() {
        Hosts::Local(allow_host.iter().chain([host]).cloned().collect())
    } else {
        Hosts::Any
    };
    let get = |url: &str| {
        get(store, url)
            .unwrap_or_else(|error| Response::error("500 Internal Server Error", &error.to_string()))
    };
    // Ignore errors, because the browser may have closed the connection.
    connections::accept_all(&listener, |connection| drop(http::handle(connection, &hosts, get)));
    Ok(())
}

/// Returns a file, the page of a folder, or the list of a folder without a page.
fn get(store: &Path, url: &str) -> io::Result<Response> {
    let path = url.split(['?', '#']).next().unwrap_or_default();
    let Some(found) = find(store, path) else {
        return Ok(Response::error(
            "404 Not Found",
            "no such file in the store: `messenger clean` or store-limit may have removed it",
        ));
    };
    if found.is_file() {
        return Response::file(File::open(&found)?, content_type(&found));
    }

    if !path.ends_with('/') {
        // Links in a page are relative to its folder, so the URL must end with `/`. After `//` a browser expects a host.
        let location = format!("/{}/", path.trim_start_matches('/'));
        return Ok(
            Response::new("301 Moved Permanently", TEXT, String::new()).with_header("Location", &location)
        );
    }
    match find(store, &format!("{path}index.html")).filter(|page| page.is_file()) {
        Some(page) => Response::file(File::open(page)?, HTML),
        None => Ok(Response::new("200 OK", HTML, list(&found)?)),
    }
}

/// Returns the regular file or folder that a URL path names, if it is in the store.
fn find(store: &Path, path: &str) -> Option<PathBuf> {
    let store = store.canonicalize().ok()?;
    let path: Vec<u8> = percent_decode_str(path.trim_start_matches('/')).collect();
    let found = store.join(OsStr::from_bytes(&path)).canonicalize().ok()?;
    (found.starts_with(&store) && (found.is_file() || found.is_dir())).then_some(found)
}

fn content_type(file: &Path) -> &'static str {
    match file.extension().and_then(OsStr::to_str) {
        Some("html") => HTML,
        Some("svg") => "image/svg+xml",
        Some("json") => "application/json",
        _ => TEXT,
    }
}

/// Returns a page that lists the files of a folder.
fn list(folder: &Path) -> io::Result<String> {
    let mut names: Vec<_> =
        fs::read_dir(folder)?.filter_map(Result::ok).map(|entry| entry.file_name()).collect();
    names.sort_unstable();

    let mut page = "<!DOCTYPE html>\n<ul>\n".to_owned();
    for name in names {
        let link = url_path(name.as_ref());
        let _ = writeln!(page, "<li><a href=\"./{link}\">{}</a></li>", Escaped(&name.to_string_lossy()));
    }
    Ok(page + "</ul>\n")
}
