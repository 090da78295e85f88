//! Descriptors, paths, pipes and sockets of a node.

pub(super) mod connections;
pub(super) mod descriptors;
pub(super) mod fifo;
pub(super) mod inodes;
pub(super) mod leftovers;
mod outside;
pub(super) mod paths;
pub(super) mod pipes;
pub(super) mod shared;
pub(super) mod shared_memory;
pub(super) mod stray;
pub(super) mod times;
