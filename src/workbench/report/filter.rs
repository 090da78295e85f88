//! The filter of a table: that of the tests of a store, or that of the grades.

use maud::{Markup, PreEscaped, html};

use super::html::script;
use crate::workbench::text::format::counted;

/// A table below its filter and the number of its rows.
///
/// Each row of the body has the attribute `data-tags` with its [`tags`]. It can name an element with its details in
/// `data-details`. A cell of the class `pass`, `fail` or `error` is the result of the task in its column's heading.
/// `example` is a filter, and `noun` is what a row is.
pub(crate) fn filtered(table: &Markup, rows: usize, noun: &str, example: &'static str) -> Markup {
    // The browser must not restore the text of the field, because the address has it.
    let field = format!(
        r#"<input id="find" type="search" autocomplete="off" placeholder="filter: {example}" aria-label="filter"/>"#
    );
    html! {
        p.filter {
            (PreEscaped(field))
            span #count .note role="status" data-total=(counted(rows, noun)) { (counted(rows, noun)) }
        }
        div.wide { (table) }
        (script(concat!(include_str!("assets/folded.js"), include_str!("assets/filter.js"))))
    }
}

/// Returns the facts of a row that a filter compares exactly. The same words in a reason or a name do not count.
pub(crate) fn tags(is_passed: bool, verdict: Option<&str>, seeds: impl IntoIterator<Item = u64>) -> String {
    let words = [if is_passed { "passed" } else { "failed" }].into_iter().chain(verdict).map(str::to_owned);
    words.chain(seeds.into_iter().map(|seed| format!("seed={seed}"))).collect::<Vec<_>>().join(" ")
}
