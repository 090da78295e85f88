//! Forwarded writes that arrive twice, and nodes for which that is harmless.

use super::Project;

/// n0 keeps the data, and n1 forwards requests to it. The arguments select how, and further behaviour.
const PRIMARY: &str = r#"
data, responses = {}, {}
def execute(body):
    if body["type"] == "txn":
        for op in body["txn"]:
            if op[0] == "r": op[2] = data.get(op[1])
            else: data[op[1]] = data.get(op[1], []) + [op[2]]
        return {"type": "txn_ok", "txn": body["txn"]}
    old = data.get(body["key"])
    if body["type"] == "read": return {"type": "read_ok", "value": old}
    if body.get("from", old) != old: return {"type": "error", "code": 22}
    new = body["to" if body["type"] == "cas" else "value"]
    if "loses-writes" not in sys.argv or new != 3: data[body["key"]] = new
    return {"type": body["type"] + "_ok"}
def forward(message, body):
    def relay(response): reply(message, **{**response, "in_reply_to": body["msg_id"]})
    if "same-src" in sys.argv: print(json.dumps({**message, "dest": "n0"}), flush=True)
    elif "envelope" in sys.argv: send("n0", type="forward", envelope=message)
    elif "wrapped" in sys.argv: call("n0", relay, type="forward", request={"to": 0, "value": 0, **body})
    else: call("n0", relay, **{name: body[name] for name in body if name != "msg_id"})
def handle(message, body):
    if "logs" in sys.argv: print("KeyError: 'metrics'", file=sys.stderr, flush=True)
    if me != "n0": return forward(message, body)
    message = body.get("envelope", message)
    request = message["src"], message["body"]["msg_id"]
    if request in responses and "ignores" in sys.argv: return
    if request not in responses or "caches" not in sys.argv:
        responses[request] = execute(body.get("request", message["body"]))
    reply(message, **responses[request])
"#;

const FORWARDS: [&str; 4] = ["same-src", "own-src", "wrapped", "envelope"];

const REMARK: &str = "Maelstrom never duplicates a message: to omit this fault, ";

/// Returns the summary of an invalid test with duplicates.
fn test(project: &Project, workload: &str, arguments: &str) -> String {
    let flags = "--node-count 2 --concurrency 2n --rate 30 --time-limit 3 --fault duplicate,1,1s,at,0s";
    project.test_node(&format!("-w {workload} {flags} -- {arguments}"), 1)
}

#[test]
fn a_write_that_took_effect_twice_is_the_cause() {
    let Some(project) = Project::new("duplicate-applied", PRIMARY) else { return };
    for workload in ["lin-kv", "txn-list-append"] {
        for forward in FORWARDS {
            let summary = test(&project, workload, forward);
            let why = summary.lines().find(|line| line.starts_with("  why: ")).unwrap_or_default();
            assert!(why.contains(" twice") && why.contains(REMARK), "{summary}");
        }
    }
}

#[test]
fn a_copy_without_an_effect_is_no_cause() {
    let Some(project) = Project::new("duplicate-harmless", PRIMARY) else { return };
    for on_copy in ["ignores", "caches"] {
        for forward in FORWARDS {
            let summary = test(&project, "lin-kv", &format!("{forward} {on_copy} loses-writes"));
            assert!(!summary.contains(REMARK), "{summary}");
        }
    }
}

#[test]
fn an_unrelated_exception_follows_the_duplicate() {
    let Some(project) = Project::new("duplicate-exception", PRIMARY) else { return };
    let summary = test(&project, "lin-kv", "same-src logs");
    assert!(summary.find(REMARK).unwrap() < summary.find("KeyError").unwrap(), "{summary}");
    assert!(summary.contains("help: a call can take effect twice"), "{summary}");
}
