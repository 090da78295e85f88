//! Searches with programs in virtual time.

mod copies;
mod durable_nodes;
mod fit;
mod recovery;
mod reduction;
mod search;
