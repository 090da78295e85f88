//! The host names under which the server responds.
//!
//! A web page can point its own name at 127.0.0.1 (DNS rebinding). The browser then lets it read from a local server, but still
//! sends that name as the host.

use std::net::IpAddr;

pub(super) enum Hosts {
    Any,
    /// `localhost`, loopback addresses, and these names.
    Local(Vec<String>),
}

impl Hosts {
    /// Whether the server responds to `name`, `name:port` or `[::1]:port`.
    pub(super) fn allow(&self, authority: &str) -> bool {
        let Self::Local(others) = self else { return true };
        let name = name(authority);
        name == "localhost"
            || name.ends_with(".localhost")
            || name.parse::<IpAddr>().is_ok_and(|address| address.to_canonical().is_loopback())
            || others.iter().any(|other| self::name(other) == name)
    }
}

/// Parses the value of `--allow-host`.
pub(super) fn parse(text: &str) -> Result<String, &'static str> {
    if text.is_empty() || text.contains(['/', '*']) {
        return Err("expected a host name such as lab.example, without a scheme or a path");
    }
    Ok(text.to_owned())
}

/// Returns a host in lower case, without a port, brackets or a final dot.
fn name(authority: &str) -> String {
    let authority = authority.trim();
    let host = match authority.rsplit_once(':') {
        _ if authority.parse::<IpAddr>().is_ok() => authority,
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        _ => authority,
    };
    let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    host.trim_end_matches('.').to_ascii_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_local_and_listed_names_are_allowed() {
        let hosts = Hosts::Local(vec!["Lab.example".to_owned(), "fd00::1".to_owned()]);
        assert!(hosts.allow("[fd00::1]:80") && parse("https://lab.example").is_err());
        for name in
            ["localhost", "LocalHost.:80", "a.localhost", "127.0.0.2:1", "[::1]", "[::1]:8", "lab.example:8"]
        {
            assert!(hosts.allow(name), "{name}");
        }
        for name in
            ["", "a.example", "localhost.example", "127.0.0.1.example", "localhost:1@a.example", "192.0.2.1"]
        {
            assert!(!hosts.allow(name) && Hosts::Any.allow(name), "{name}");
        }
    }
}
