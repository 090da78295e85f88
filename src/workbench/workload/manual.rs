//! Describes a workload for authors of nodes. The description uses the workload's [`Rpc`]s, which also check responses.

use std::fmt::{self, Write as _};

use super::contract::Workload;
use super::rpc::{Field, Rpc, Shape};
use crate::wire::error::ErrorCode;
use crate::workbench::environment::settings::Settings;

/// The requests, responses and errors of a workload, each with an example.
///
/// # Panics
/// Never: writing to a string cannot fail.
pub fn manual(workload: &dyn Workload) -> String {
    let mut text = String::new();
    write(workload, &mut text).expect("writing to a string cannot fail");
    text
}

fn write(workload: &dyn Workload, out: &mut String) -> fmt::Result {
    writeln!(out, "{}: {}.", workload.name(), workload.about())?;
    for rpc in workload.rpcs() {
        write_rpc(out, rpc)?;
    }

    let definite: Vec<_> =
        (0..=30).filter(|&code| ErrorCode(code).is_definite()).map(|code| code.to_string()).collect();
    writeln!(
        out,
        r#"
Any request except `init` and `topology` can get an error as its response. The codes {} state that the operation did not
happen. After any other code, or without a code, it may have happened. For example, nothing happened here:
  {{"src":"n1","dest":"c1","body":{{"type":"error","in_reply_to":1,"code":11,"text":"not now"}}}}

A response has its type, in_reply_to, the fields listed here, optionally a msg_id, and nothing else. A client times out
after {} s, or later if messages between nodes have a high latency. Requests that change nothing: {}."#,
        definite.join(", "),
        workload.patience(&Settings::default()).as_micros() / 1_000_000,
        idempotent(workload),
    )
}

fn write_rpc(out: &mut String, rpc: &Rpc) -> fmt::Result {
    let Rpc { request, about, fields, reply, reply_fields, errors } = rpc;
    writeln!(out, "\n{request}\n  {about}.")?;
    write_fields(out, fields)?;
    writeln!(out, "  {}", example("c1", "n1", request, "msg_id", fields))?;

    writeln!(out, "{reply}")?;
    write_fields(out, reply_fields)?;
    writeln!(out, "  {}", example("n1", "c1", reply, "in_reply_to", reply_fields))?;

    for (code, meaning) in *errors {
        writeln!(out, "error {}: {meaning}", code.0)?;
    }
    Ok(())
}

fn write_fields(out: &mut String, fields: &[Field]) -> fmt::Result {
    for Field { name, shape, about, .. } in fields {
        match shape {
            Shape::Any => writeln!(out, "  {name}: {about}")?,
            _ => writeln!(out, "  {name}: {shape}; {about}")?,
        }
    }
    Ok(())
}

/// Lists the requests that change nothing.
fn idempotent(workload: &dyn Workload) -> String {
    let names = workload.rpcs().into_iter().map(|rpc| rpc.request);
    let names: Vec<_> = names.filter(|request| workload.is_idempotent(request)).collect();
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}

/// An example of a message. `id_field` is `msg_id` or `in_reply_to`.
fn example(src: &str, dest: &str, kind: &str, id_field: &str, fields: &[Field]) -> String {
    let mut line = format!(r#"{{"src":"{src}","dest":"{dest}","body":{{"type":"{kind}","{id_field}":1"#);
    for Field { name, example, .. } in fields {
        // Writing to a string cannot fail.
        let _ = write!(line, r#","{name}":{example}"#);
    }
    line + "}}"
}
