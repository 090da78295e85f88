//! Runs the node of `lib.rs` on stdin and stdout. `--help` lists its options.

fn main() -> std::io::Result<()> {
    messenger::args::run(node::Node::default())
}
