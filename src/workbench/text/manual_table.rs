//! Reads the tables of a page of the manual, so that the program prints the same text as the page.

/// A row whose first column has names.
#[derive(Clone, Copy)]
pub(crate) struct Row {
    pub(crate) section: &'static str,
    header: &'static str,
    line: &'static str,
}

impl Row {
    /// The names in backticks in the first column.
    pub(crate) fn names(self) -> impl Iterator<Item = &'static str> {
        cells(self.line).next().unwrap_or_default().split('`').skip(1).step_by(2)
    }

    /// The heading and the text of each column after the first.
    pub(crate) fn columns(self) -> impl Iterator<Item = (&'static str, String)> {
        cells(self.header).zip(cells(self.line).map(without_links)).skip(1)
    }

    pub(crate) fn has_name(self, name: &str) -> bool {
        self.names().any(|known| known == name)
    }

    #[cfg(test)]
    pub(crate) fn assert_is_complete(self) {
        assert!(self.names().count() > 0, "{}", self.line);
        assert_eq!(cells(self.line).count(), cells(self.header).count(), "{}", self.line);
        assert!(self.columns().all(|(_, text)| !text.is_empty() && !text.contains("](")), "{}", self.line);
    }
}

/// Returns the rows of each section's table whose header begins with `start`.
pub(crate) fn rows(page: &'static str, start: &'static str) -> impl Iterator<Item = Row> {
    page.split("\n## ").flat_map(move |text| {
        let section = text.lines().next().unwrap_or_default();
        let mut table = text.lines().skip_while(move |line| !line.starts_with(start));
        let header = table.next().unwrap_or_default();
        table.skip(1).take_while(|line| line.starts_with('|')).map(move |line| Row { section, header, line })
    })
}

pub(crate) fn cells(line: &str) -> impl Iterator<Item = &str> {
    line.trim_matches('|').split('|').map(str::trim)
}

/// Replaces each `[text](target)` with its text.
pub(crate) fn without_links(mut rest: &str) -> String {
    let mut plain = String::new();
    while let Some((before, after)) = rest.split_once("](") {
        plain.extend(before.rsplit_once('[').into_iter().flat_map(<[_; 2]>::from));
        rest = after.split_once(')').map_or("", |(_target, rest)| rest);
    }
    plain + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_becomes_its_text() {
        assert_eq!(
            without_links("see [a] or [the limits](disk.md#limits), (b)"),
            "see [a] or the limits, (b)"
        );
    }
}
