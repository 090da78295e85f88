//! The starters in Python, JavaScript and Go: calls, timeouts and exceptions.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use crate::support::{INIT, INIT_OK, Node, folder, installed, messenger, python, run_text};

/// Creates a starter in a folder with the name of its language, inside a project with ES modules.
fn create(language: &str) -> PathBuf {
    let project = folder(language);
    fs::write(project.join("package.json"), r#"{"type":"module"}"#).unwrap();
    let node = project.join(language);
    let (status, _, stderr) = run_text(messenger(&["new", node.to_str().unwrap(), "--lang", language]), b"");
    assert_eq!(status, Some(0), "{stderr}");
    node
}

/// Returns the text of the file with the handlers inserted before `place`.
fn with_handlers(file: &Path, handlers: &str, place: &str) -> String {
    let code = fs::read_to_string(file).unwrap();
    assert!(code.contains(place), "{code}");
    code.replacen(place, &[handlers, place].concat(), 1)
}

fn send(node: &mut Node, src: &str, body: &Value) {
    node.send(&json!({"src": src, "dest": "n1", "body": body}).to_string());
}

fn receive(node: &mut Node) -> Value {
    serde_json::from_str::<Value>(&node.line()).unwrap()["body"].take()
}

/// Sends `ask`, and returns the `msg_id` of the node's call.
fn ask(node: &mut Node, timeout_ms: u64) -> Value {
    send(node, "c1", &json!({"type": "ask", "msg_id": 7, "ms": timeout_ms}));
    receive(node)["msg_id"].take()
}

fn start(program: &Path) -> Node {
    let mut node = Node::spawn(&mut Command::new(program));
    let response: Value = serde_json::from_str(&node.request(INIT)).unwrap();
    assert_eq!(response, serde_json::from_str::<Value>(INIT_OK).unwrap());
    node
}

/// Tests a node whose handler `ask` forwards the response of n2, and whose handler `bug` throws an exception.
fn check(program: &Path, place_in_trace: &str) {
    let mut node = start(program);

    // Responses arrive in the other order, and one of them twice.
    let [first, second] = [(); 2].map(|()| ask(&mut node, 100_000));
    for _ in 0..2 {
        send(&mut node, "n2", &json!({"type": "read_ok", "in_reply_to": second, "value": 5}));
    }
    assert_eq!(receive(&mut node)["value"], 5);
    send(&mut node, "n2", &json!({"type": "error", "in_reply_to": first, "code": 20}));
    assert_eq!(receive(&mut node)["code"], 20);

    // A response after the timeout is ignored.
    let late = ask(&mut node, 1);
    assert_eq!(receive(&mut node)["code"], 0);
    send(&mut node, "n2", &json!({"type": "read_ok", "in_reply_to": late, "value": 6}));

    send(&mut node, "c1", &json!({"type": "bug", "msg_id": 8}));
    let response = receive(&mut node);
    assert_eq!((&response["code"], &response["in_reply_to"]), (&json!(13), &json!(8)));

    // A pending call does not keep the node running.
    ask(&mut node, 1_000_000);
    let stderr = node.end();
    assert!(stderr.contains(place_in_trace), "{stderr}");

    assert_ne!(ask(&mut start(program), 100_000), first, "a restarted node repeats the ids of its calls");
}

#[test]
fn the_python_starter_has_calls_and_survives_exceptions() {
    let handlers = r#"
async def on_ask(request):
    node.reply(request, await node.call("n2", {"type": "read"}, request["body"]["ms"] / 1000))

def on_bug(request):
    {}["total"]

"#;
    let program = create("python").join("node.py");
    let Some(()) = python(&program, &with_handlers(&program, handlers, "def on_echo")) else { return };
    check(&program, "in on_bug");
}

#[test]
fn the_javascript_starter_has_calls_and_survives_exceptions() {
    let handlers = r#"
  async ask(request) { reply(request, await call("n2", { type: "read" }, field(request, "ms"))); },
  bug() { null.total; },
"#;
    let Some(_) = installed(&["node"]) else { return };
    let program = create("js").join("node.js");
    fs::write(&program, with_handlers(&program, handlers, "  echo(request)")).unwrap();
    check(&program, "at Object.bug");
}

#[test]
fn the_go_starter_has_calls_and_survives_panics() {
    let handlers = r#"
	case "ask":
		var ms time.Duration
		request.Body.get("ms", &ms)
		response, err := node.call("n2", Body{"type": "read"}, ms*time.Millisecond)
		if err != nil {
			return err
		}
		node.reply(request, response)
	case "bug":
		panic("bug")
"#;
    let Some(_) = installed(&["go"]) else { return };
    let node = create("go");
    let code = node.join("main.go");
    fs::write(&code, with_handlers(&code, handlers, "\tcase \"echo\"")).unwrap();

    let mut build = Command::new("go");
    build.args(["build", "-buildvcs=false"]).current_dir(&node);
    let (status, _, stderr) = run_text(build, b"");
    assert_eq!(status, Some(0), "{stderr}");
    check(&node.join("go"), "main.go:");
}
