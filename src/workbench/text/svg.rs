//! Writes SVG pictures. The background is white. A dark page inverts the colours. Lengths are in pixels.

use std::fmt::{self, Display, Write as _};
use std::ops::Range;

use super::format::Escaped;

/// Colour of text.
pub(crate) const INK: &str = "#0f172a";
/// Colour of less important text.
pub(crate) const FAINT: &str = "#64748b";
/// Colour of grids and lanes.
pub(crate) const LINE: &str = "#e2e8f0";
/// Colour of errors.
pub(crate) const WRONG: &str = "#dc2626";
/// Colour of the background, and of text on a dark shape.
pub(crate) const WHITE: &str = "#ffffff";

/// Class of the element that a page scrolls into view if the picture does not fit. Of several, the last has priority.
pub(crate) const FOCUS: &str = "focus";

/// Returns a width that suffices for a text in the usual fonts.
pub(crate) fn text_width(text: &str) -> usize {
    7 * text.chars().count() + 4
}

/// A picture that is being drawn. It escapes all texts and attributes, and closes all elements.
pub(crate) struct Svg {
    markup: String,
}

/// The point of a text that is at its x coordinate.
#[derive(Clone, Copy)]
pub(crate) enum Anchor {
    Start,
    Middle,
    End,
}

impl Anchor {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Start => "start",
            Self::Middle => "middle",
            Self::End => "end",
        }
    }
}

/// Whether a text is empty, or begins as each picture does.
#[cfg(all(unix, feature = "cli"))]
pub(crate) fn can_begin(text: &str) -> bool {
    let without_digits = |text: &str| text.replace(|c: char| c.is_ascii_digit(), "");
    let start = without_digits(&Svg::new(0, 0).markup);
    without_digits(text).bytes().zip(start.bytes()).all(|(found, expected)| found == expected)
}

impl Svg {
    pub(crate) fn new(width: usize, height: usize) -> Self {
        let markup = format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" \
             viewBox=\"0 0 {width} {height}\" font-family=\"ui-sans-serif, system-ui, sans-serif\" font-size=\"11\">"
        );
        let mut svg = Self { markup };
        svg.element("rect").with("width", width).with("height", height).with("fill", WHITE).empty();
        svg
    }

    /// Returns the picture as an `svg` element.
    pub(crate) fn finish(self) -> String {
        self.markup + "</svg>"
    }

    pub(crate) fn element(&mut self, name: &'static str) -> Element<'_> {
        self.markup.push('<');
        self.markup.push_str(name);
        Element { svg: self, name }
    }

    pub(crate) fn rectangle(&mut self, x: usize, y: usize, width: usize, height: usize, colour: &str) {
        let rectangle = self.element("rect").at(x, y).with("width", width).with("height", height);
        rectangle.with("rx", 2).with("fill", colour).empty();
    }

    pub(crate) fn text(&mut self, x: usize, y: impl Display, colour: &str, anchor: Anchor, text: &str) {
        self.element("text").at(x, y).with("fill", colour).with("text-anchor", anchor.name()).text(text);
    }

    /// Draws labels that end at `right`, each with the y of its text. A page keeps them in view while the rows scroll.
    ///
    /// They hide what is behind them between the two y of `span`, so they have to be drawn after the rows.
    pub(crate) fn row_labels(&mut self, right: usize, span: Range<usize>, labels: &[(usize, String)]) {
        const PADDING: usize = 8;

        let width = labels.iter().map(|(_, label)| text_width(label) + PADDING).max().unwrap_or(0).min(right);
        self.element("g").class("labels").children(|svg| {
            svg.rectangle(right - width, span.start, width, span.len(), WHITE);
            for (y, label) in labels {
                svg.text(right - PADDING, y, INK, Anchor::End, label);
            }
        });
    }

    /// Draws shapes that are the [`FOCUS`] if `is_focus` holds.
    pub(crate) fn focus_if(&mut self, is_focus: bool, draw: impl FnOnce(&mut Self)) {
        if is_focus {
            self.element("g").class(FOCUS).children(draw);
        } else {
            draw(self);
        }
    }

    /// Adds a tooltip with these lines to the enclosing element.
    pub(crate) fn tooltip(&mut self, lines: &[impl AsRef<str>]) {
        self.element("title").children(|svg| {
            for (index, line) in lines.iter().enumerate() {
                if index > 0 {
                    svg.newline();
                }
                svg.push_text(line.as_ref());
            }
        });
    }

    /// Draws shapes that link to an operation of the page. `operation` is an index into the history.
    pub(crate) fn link(&mut self, operation: usize, draw: impl FnOnce(&mut Self)) {
        self.element("a").with("href", format_args!("index.html#op={operation}")).children(draw);
    }

    /// Adds complete elements, without escapes.
    pub(crate) fn constant(&mut self, markup: &'static str) {
        self.markup.push_str(markup);
    }

    /// Ends a line of the file. The picture stays the same.
    pub(crate) fn newline(&mut self) {
        self.markup.push('\n');
    }

    fn push_text(&mut self, text: &str) {
        write!(self.markup, "{}", Escaped(text)).expect("writing to a string cannot fail");
    }
}

/// An element whose start tag is open for attributes.
#[must_use = "`empty`, `text` or `children` closes the element"]
pub(crate) struct Element<'a> {
    svg: &'a mut Svg,
    name: &'static str,
}

impl Element<'_> {
    /// Adds an attribute.
    pub(crate) fn with(self, name: &'static str, value: impl Display) -> Self {
        let markup = &mut self.svg.markup;
        markup.push(' ');
        markup.push_str(name);
        markup.push_str("=\"");
        write!(AttributeWriter(markup), "{value}").expect("writing to a string cannot fail");
        markup.push('"');
        self
    }

    /// Adds the attributes `x` and `y`.
    pub(crate) fn at(self, x: impl Display, y: impl Display) -> Self {
        self.with("x", x).with("y", y)
    }

    pub(crate) fn class(self, class: impl Display) -> Self {
        self.with("class", class)
    }

    /// Closes the element without content.
    pub(crate) fn empty(self) {
        self.svg.markup.push_str("/>");
    }

    /// Closes the element after a text.
    pub(crate) fn text(self, text: &str) {
        self.children(|svg| svg.push_text(text));
    }

    /// Closes the element after the elements that `draw` adds.
    pub(crate) fn children(self, draw: impl FnOnce(&mut Svg)) {
        self.svg.markup.push('>');
        draw(self.svg);
        self.svg.markup.extend(["</", self.name, ">"]);
    }
}

/// Escapes the value of an attribute.
struct AttributeWriter<'a>(&'a mut String);

impl fmt::Write for AttributeWriter<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        // Nearly all values are numbers and colours.
        let is_plain = |byte| matches!(byte, b' '..=b'~') && !matches!(byte, b'"' | b'&' | b'<');
        if text.bytes().all(is_plain) {
            self.0.push_str(text);
        } else {
            self.0.push_str(&Escaped(text).to_string().replace('"', "&quot;"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_and_attributes_are_escaped() {
        let mut svg = Svg::new(1, 1);
        svg.element("text").class("\"><&").text("<b>&\u{1b}");

        let expected = r#"<text class="&quot;&gt;&lt;&amp;">&lt;b&gt;&amp;\u{1b}</text></svg>"#;
        assert!(svg.finish().ends_with(expected));
    }

    #[test]
    fn nested_elements_are_closed() {
        let mut svg = Svg::new(1, 1);
        svg.link(7, |svg| svg.element("g").children(|svg| svg.tooltip(&["a\nb", "c"])));

        let expected = "<a href=\"index.html#op=7\"><g><title>a\\nb\nc</title></g></a></svg>";
        assert!(svg.finish().ends_with(expected));
    }
}
