//! The help for one finding, such as `messenger help lost`.

use crate::cli::print::screen::Screen;
use crate::cli::print::text::Text;
use crate::workbench::verdict::catalog;

const SEE_ALSO: &str = "See also: help verdicts";

/// Returns what the manual says about a finding. Two workloads can have an anomaly of the same name.
pub(in crate::cli) fn help(name: &str, screen: Option<Screen>) -> Option<Text> {
    catalog::rows_of(name).next()?;

    let mut screen = screen.unwrap_or_else(Screen::unlimited);
    for row in catalog::rows_of(name) {
        // A cycle with a suffix has a row for each of its two parts.
        let title = if row.names().any(|known| known == name) { name } else { row.names().next()? };
        screen.line(&format!("{title} ({})", row.section));
        for (heading, text) in row.columns() {
            screen.paragraph(heading, &text);
        }
    }
    screen.line("");
    screen.line(SEE_ALSO);
    Some(screen.finish())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plain(name: &str) -> Option<String> {
        let text = String::from_utf8(help(name, None)?.as_bytes().to_vec()).unwrap();
        Some(anstream::adapter::strip_str(&text).to_string())
    }

    #[test]
    fn each_name_has_a_help() {
        for name in catalog::names() {
            let text = plain(&name).unwrap();
            assert!(["meaning: ", "usual cause: ", "next step: "].iter().all(|label| text.contains(label)));
        }
        assert_eq!(plain("verdict"), None);
        assert_eq!(plain("G2-item-realtime").unwrap().matches("usual cause: ").count(), 2);

        let text = plain("G1c-realtime").unwrap();
        assert!(
            text.starts_with("G1c-realtime (Kafka)\n  meaning: ") && text.contains("(Transactions)"),
            "{text}"
        );
    }
}
