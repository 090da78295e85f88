//! Makes the records of a turn durable, before its messages are sent.

use std::io;
use std::path::Path;
use std::sync::Once;

use crate::node::{Handler, Node};
use crate::store::{Folder, Store as _};
use crate::wire::out::OutBuffer;

/// The data folder. Without one, the records are lost when the process ends.
pub(super) struct Records(Option<Folder>);

impl Records {
    pub(super) fn open(folder: Option<&Path>) -> io::Result<Self> {
        Ok(Self(folder.map(Folder::open).transpose()?))
    }

    /// Passes the stored records to the node.
    pub(super) fn recover<H: Handler>(&mut self, node: &mut Node<H>) -> io::Result<()> {
        let Some(folder) = &mut self.0 else { return Ok(()) };
        Ok(folder.start(node.handler().accepts_copied_data(), &mut |record| node.recover(record))?)
    }

    /// Commits the new records, and then releases the output that depends on them.
    #[inline(always)]
    pub(super) fn commit<H: Handler>(&mut self, node: &mut Node<H>, out: &mut OutBuffer) -> io::Result<()> {
        if self.0.is_some() || node.has_records() { self.commit_all(node, out) } else { Ok(()) }
    }

    #[inline(never)]
    fn commit_all<H: Handler>(&mut self, node: &mut Node<H>, out: &mut OutBuffer) -> io::Result<()> {
        static WARNING: Once = Once::new();

        if let Some(folder) = &mut self.0 {
            if let Some((number, error)) = node.take_bad_record() {
                return Err(folder.bad_record(number, error).into());
            }
            if let Some(cluster) = node.cluster() {
                folder.identify(cluster.id());
            }
        }

        while let Some(records) = node.poll_persist() {
            match &mut self.0 {
                Some(folder) => folder.commit(records)?,
                None => WARNING.call_once(|| {
                    log::warn!("persisted records are in memory only: set a data folder with --data or MESSENGER_DATA");
                }),
            }
            node.handle_durable(out);
        }
        Ok(())
    }
}
