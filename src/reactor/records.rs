//! Makes the records of a turn durable, before its messages are sent.

use std::io;
use std::path::Path;
use std::sync::Once;

use super::options::is_memory_chosen;
use crate::node::{Handler, Node};
use crate::store::{Folder, MEMORY, Store as _, StoreError};
use crate::wire::out::OutBuffer;

/// The place of the records.
pub(super) struct Records {
    folder: Option<Folder>,
    /// Whether the records may be lost when the process ends.
    is_in_memory: bool,
}

impl Records {
    pub(super) fn open(data: Option<&Path>) -> io::Result<Self> {
        let is_in_memory = data.map_or_else(is_memory_chosen, |data| data.as_os_str() == MEMORY);
        let folder = data.filter(|_| !is_in_memory).map(Folder::open).transpose()?;
        Ok(Self { folder, is_in_memory })
    }

    /// Passes the stored records to the node.
    pub(super) fn recover<H: Handler>(&mut self, node: &mut Node<H>) -> io::Result<()> {
        if let Some(folder) = &mut self.folder {
            node.keep_calls_at_snapshots();
            folder.start(node.handler().accepts_copied_data(), &mut |record| node.recover(record))?;
        } else {
            node.set_volatile();
            if !self.is_in_memory {
                node.refuse_records();
            }
        }
        Ok(())
    }

    /// Commits the new records, and then releases the output that depends on them. After an error, no output may be written.
    #[inline(always)]
    pub(super) fn commit<H: Handler>(&mut self, node: &mut Node<H>, out: &mut OutBuffer) -> io::Result<()> {
        if self.folder.is_some() || node.has_records() { self.commit_all(node, out) } else { Ok(()) }
    }

    #[inline(never)]
    fn commit_all<H: Handler>(&mut self, node: &mut Node<H>, out: &mut OutBuffer) -> io::Result<()> {
        static NOTE: Once = Once::new();

        if let Some(folder) = &mut self.folder {
            if let Some((number, error)) = node.take_bad_record() {
                return Err(folder.bad_record(number, error).into());
            }
            if let Some(cluster) = node.cluster() {
                folder.identify(cluster.id(), node.handler().accepts_copied_data())?;
            }
        }

        while let Some(records) = node.poll_persist() {
            match &mut self.folder {
                Some(folder) => folder.commit(records)?,
                None => NOTE.call_once(|| {
                    log::info!(
                        "the records are in memory only: to keep them, set MESSENGER_DATA to a folder"
                    );
                }),
            }
            node.handle_durable(out);
        }
        node.halted().map_or(Ok(()), |halt| Err(StoreError::Halted(halt.clone()).into()))
    }
}
