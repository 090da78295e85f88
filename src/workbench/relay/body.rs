//! The bodies with which segments and datagrams stand in the journal.

use super::{Control, Datagram, Segment, SocketMessage};
use crate::json::write::WriteJson as _;

/// Maximum bytes of a chunk or datagram that its body shows.
const SHOWN_MAX: usize = 120;

impl SocketMessage {
    /// The `type` of the body.
    pub(crate) const fn kind(&self) -> &'static str {
        match self {
            Self::Control(_, Control::Request | Control::Acceptance) | Self::Segment(_, Segment::Open) => {
                "tcp:open"
            }
            Self::Segment(_, Segment::Data(_)) => "tcp:data",
            Self::Segment(_, Segment::Close) => "tcp:close",
            Self::Control(_, Control::Refusal | Control::Abort) | Self::Segment(_, Segment::Reset) => {
                "tcp:reset"
            }
            Self::Datagram(_) => "udp:data",
        }
    }

    /// Returns a text such as `{"type":"tcp:data","connection":3,"from":"…","to":"…","bytes":6,"text":"PING\r\n"}`.
    pub(crate) fn body(&self) -> String {
        let connection = match self {
            Self::Segment(flow, _) | Self::Control(flow, _) => {
                format!(r#","connection":{}"#, flow.connection)
            }
            Self::Datagram(_) => String::new(),
        };
        let content = match self {
            Self::Segment(_, Segment::Data(bytes)) | Self::Datagram(Datagram { bytes, .. }) => {
                format!(r#","bytes":{},"text":{}"#, bytes.len(), shown(bytes))
            }
            Self::Control(_, Control::Request) => r#","step":"SYN""#.to_owned(),
            Self::Control(_, Control::Acceptance) => r#","step":"SYN-ACK""#.to_owned(),
            Self::Segment(_, Segment::Open) => r#","step":"ACK""#.to_owned(),
            Self::Segment(..) | Self::Control(..) => String::new(),
        };

        let [from, to] = self.endpoints().map(|endpoint| endpoint.address);
        format!(r#"{{"type":"{}"{connection},"from":"{from}","to":"{to}"{content}}}"#, self.kind())
    }
}

/// Returns the beginning of some bytes as a JSON string. Each byte that is not text in ASCII is a dot.
fn shown(bytes: &[u8]) -> String {
    let is_text = |byte: u8| byte.is_ascii_graphic() || b" \t\r\n".contains(&byte);
    let start = bytes.iter().take(SHOWN_MAX).map(|&byte| if is_text(byte) { char::from(byte) } else { '.' });
    let text: String = start.chain((bytes.len() > SHOWN_MAX).then_some('…')).collect();

    let mut json = Vec::new();
    text.write_json(&mut json);
    String::from_utf8_lossy(&json).into_owned()
}

/// Whether this is the type of a segment or a datagram.
pub(crate) fn is_socket_type(kind: &str) -> bool {
    matches!(kind, "tcp:open" | "tcp:data" | "tcp:close" | "tcp:reset" | "udp:data")
}

/// The type of a body, if it is that of a segment or a datagram.
pub(crate) fn socket_type(body: &str) -> Option<&str> {
    body.strip_prefix(r#"{"type":""#)?.split('"').next().filter(|kind| is_socket_type(kind))
}

pub(crate) fn is_socket_body(body: &str) -> bool {
    socket_type(body).is_some()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::workbench::relay::{Endpoint, Flow};

    fn endpoints() -> [Endpoint; 2] {
        ["127.0.0.1:61000", "[::1]:80"].map(|address| Endpoint { node: 0, address: address.parse().unwrap() })
    }

    #[test]
    fn a_body_is_json_with_the_size_and_a_printable_beginning() {
        let [from, to] = endpoints();
        let bytes = [b"\"a\\\r\n\x00\xff\x1b".as_slice(), &[b'x'; SHOWN_MAX]].concat();
        let body = SocketMessage::Segment(Flow { connection: 3, from, to }, Segment::Data(bytes)).body();

        let text = format!("\"a\\\r\n...{}…", "x".repeat(SHOWN_MAX - 8));
        let expected = json!({
            "type": "tcp:data", "connection": 3, "from": "127.0.0.1:61000", "to": "[::1]:80", "bytes": 128, "text": text,
        });
        assert_eq!(serde_json::from_str::<Value>(&body).unwrap(), expected);
    }

    #[test]
    fn each_body_is_recognized() {
        let [from, to] = endpoints();
        let segments = [Segment::Open, Segment::Data(vec![1]), Segment::Close, Segment::Reset];
        let segments =
            segments.map(|segment| SocketMessage::Segment(Flow { connection: 0, from, to }, segment));
        let controls = [Control::Request, Control::Acceptance, Control::Refusal, Control::Abort];
        let controls =
            controls.map(|control| SocketMessage::Control(Flow { connection: 0, from, to }, control));
        let datagram = SocketMessage::Datagram(Datagram { from, to, bytes: Vec::new() });
        for message in segments.into_iter().chain(controls).chain([datagram]) {
            serde_json::from_str::<Value>(&message.body()).unwrap();
            assert!(is_socket_body(&message.body()), "{message:?}");
        }
        assert!(!is_socket_body(r#"{"type":"tcp","text":"tcp:data"}"#));
    }
}
