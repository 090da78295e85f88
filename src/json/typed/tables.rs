//! Decides which collections are written in sorted order.
//!
//! The order of a hash table can differ in each run. But `cas` compares stored values, and the same seed has to give the
//! same bytes.

use std::cell::Cell;

use super::type_names::{is_flattened_key, is_hash_table};

thread_local! {
    /// Not a field of the writer, where each message would pay for it.
    static SORTS: Cell<bool> = const { Cell::new(true) };
}

/// Sets whether this thread sorts hash tables, until it is dropped.
#[cfg(any(unix, test))]
pub(crate) struct SortTables {
    previous: bool,
}

#[cfg(any(unix, test))]
impl SortTables {
    pub(crate) fn set(sorts: bool) -> Self {
        Self { previous: SORTS.replace(sorts) }
    }
}

#[cfg(any(unix, test))]
impl Drop for SortTables {
    fn drop(&mut self) {
        SORTS.set(self.previous);
    }
}

/// Whether the collection `I` is sorted when it is written.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(super) fn sorts_collection<I>() -> bool {
    is_hash_table::<I>() && SORTS.get()
}

/// Whether single entries with keys of type `K` are sorted. A flattened map can be a hash table.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(super) fn sorts_entries<K: ?Sized>() -> bool {
    is_flattened_key::<K>() && SORTS.get()
}

#[cfg(test)]
mod tests {
    use std::collections::{HashMap, HashSet};

    use serde::Serialize;

    use super::*;
    use crate::json::typed::write_value;

    #[derive(Serialize)]
    struct Tables {
        set: HashSet<u32>,
        map: HashMap<u32, u32>,
        #[serde(flatten)]
        flattened: HashMap<u32, u32>,
    }

    #[test]
    fn tables_keep_their_own_order_only_while_sorting_is_off() {
        let map: HashMap<_, _> = (0..100).zip(0..).collect();
        let tables = Tables { set: (0..100).collect(), flattened: map.clone(), map };
        let written = || {
            let mut out = Vec::new();
            write_value(&tables, &mut out).unwrap();
            String::from_utf8(out).unwrap()
        };
        let sorted = written();
        assert!(sorted.starts_with(r#"{"set":[0,1,10,11,"#), "{sorted}");

        let off = SortTables::set(false);
        assert_eq!(written(), serde_json::to_string(&tables).unwrap());
        drop(off);
        assert_eq!(written(), sorted);
    }
}
