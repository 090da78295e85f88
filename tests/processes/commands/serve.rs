//! `messenger serve`: many connections, and files that it must not send.

use std::fs;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use crate::support::{folder, messenger};

const CONNECTIONS_MAX: usize = 100;

struct Server {
    process: Child,
    address: String,
    store: PathBuf,
}

impl Server {
    fn start(test: &str) -> Self {
        let store = folder(test).join("store");
        fs::create_dir_all(store.join("run")).unwrap();
        let mut command = messenger(&["serve", "--port", "0", "--store", store.to_str().unwrap()]);
        command.args(["--allow-host", "proxy.example"]);
        let mut process = command.stdout(Stdio::piped()).spawn().unwrap();

        let mut line = String::new();
        BufReader::new(process.stdout.take().unwrap()).read_line(&mut line).unwrap();
        let address = line.split_once("http://").unwrap().1.trim_end_matches(['/', '\n']).to_owned();
        Self { process, address, store }
    }

    fn connect(&self) -> TcpStream {
        let stream = TcpStream::connect(&self.address).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        stream
    }

    fn get(&self, path: &str) -> String {
        request(&self.connect(), "GET", path)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }
}

fn request(mut stream: &TcpStream, method: &str, path: &str) -> String {
    write!(stream, "{method} {path} HTTP/1.1\r\nHost: localhost\r\n\r\n").unwrap();
    io::read_to_string(stream).unwrap()
}

#[test]
fn each_open_connection_gets_a_response() {
    let server = Server::start("serve-connections");
    let streams: Vec<_> = (0..CONNECTIONS_MAX).map(|_| server.connect()).collect();
    for stream in streams.iter().rev() {
        assert!(request(stream, "GET", "/").starts_with("HTTP/1.1 200"));
    }
}

#[test]
fn a_new_connection_replaces_the_oldest_idle_one() {
    let server = Server::start("serve-idle");
    let idle: Vec<_> = (0..CONNECTIONS_MAX).map(|_| server.connect()).collect();
    assert!(server.get("/").starts_with("HTTP/1.1 200"));

    // If the timeout had made room, it would have closed the newest one too.
    assert_eq!(io::read_to_string(&idle[0]).unwrap(), "");
    assert!(request(idle.last().unwrap(), "GET", "/").starts_with("HTTP/1.1 200"));
}

#[test]
fn only_local_and_allowed_hosts_get_reports() {
    let server = Server::start("serve-hosts");
    for (target, host, status) in [
        ("/", &*server.address, 200),
        ("/", "proxy.example:443", 200),
        ("/", "other.example", 403),
        ("HTTP://localhost:80/run/", "other.example", 200),
        ("http://localhost", "localhost", 200),
        ("http://other.example/", "localhost", 403),
    ] {
        let mut stream = server.connect();
        write!(stream, "GET {target} HTTP/1.1\r\nhost: {host}\r\n\r\n").unwrap();
        let response = io::read_to_string(stream).unwrap();
        assert!(response.starts_with(&format!("HTTP/1.1 {status}")), "{target} {host}: {response}");
        assert!(response.contains("\r\nDate: "), "{response}");
    }
}

#[test]
fn a_page_that_links_out_of_the_store_is_not_sent() {
    let server = Server::start("serve-link");
    fs::write(server.store.join("../private.txt"), "beside the store").unwrap();
    symlink("../../private.txt", server.store.join("run/index.html")).unwrap();
    symlink("../private.txt", server.store.join("index.html")).unwrap();

    for path in ["/", "/run/", "/run/?a", "/run/index.html", "/run/./"] {
        let response = server.get(path);
        assert!(!response.contains("beside the store"), "{path}: {response}");
    }
}

#[test]
fn links_and_redirects_stay_on_the_server() {
    let server = Server::start("serve-names");
    fs::write(server.store.join("run/a\"#?%.log"), "a log").unwrap();

    assert!(server.get("//run").contains("Location: /run/\r\n"));
    assert!(server.get("/run/").contains("href=\"./a%22%23%3F%25.log\""));
    assert!(server.get("/run/a%22%23%3F%25.log").ends_with("\r\n\r\na log"));
    let head = request(&server.connect(), "HEAD", "/run/a%22%23%3F%25.log");
    assert!(head.contains("Content-Length: 5\r\n") && head.ends_with("\r\n\r\n"), "{head}");
}

#[test]
fn a_fifo_is_not_opened() {
    let server = Server::start("serve-fifo");
    assert!(Command::new("mkfifo").arg(server.store.join("run/fifo")).status().unwrap().success());
    assert!(server.get("/run/fifo").starts_with("HTTP/1.1 404"));
}
