//! Runs the node of `lib.rs` on stdin and stdout.

fn main() -> std::io::Result<()> {
    messenger::run(node::Node::default())
}
