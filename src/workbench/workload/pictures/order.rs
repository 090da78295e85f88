//! The picture of reads that contradict each other: a row for each read, a column for each position in the list.

use std::ops::Range;

use crate::workbench::checker::isolation::Orders;
use crate::workbench::history::Names;
use crate::workbench::text::svg::{Anchor, FAINT, INK, Svg, WHITE, WRONG, text_width};
use crate::workbench::workload::contract::Picture;

/// Maximum elements in the picture before the first difference, and from the first difference on.
const BEFORE: usize = 3;
const AFTER: usize = 14;

// All lengths are in pixels.
const CELL_WIDTH_MIN: usize = 44;
const ROW_HEIGHT: usize = 24;
const TITLE_BOTTOM: usize = 22;
const TOP: usize = 44;

const COLOURS: [&str; 8] =
    ["#bfdbfe", "#fecaca", "#bbf7d0", "#fde68a", "#ddd6fe", "#a5f3fc", "#fbcfe8", "#d9f99d"];

pub(crate) fn draw(orders: &Orders, names: &Names) -> Picture {
    Picture {
        file: format!("incompatible-order-{}.svg", orders.key),
        caption: format!(
            "incompatible-order: two reads of key {}. An element has the same colour in both; neither list is a prefix of \
             the other",
            names.value(orders.key)
        ),
        svg: Grid::new(orders, names).draw(),
    }
}

struct Grid<'a> {
    orders: &'a Orders,
    names: &'a Names,
    /// The longest list. An element's position in it determines the element's colour.
    longest: &'a [i64],
    /// The positions that have a column.
    positions: Range<usize>,
    labels_width: usize,
    cell_width: usize,
}

impl<'a> Grid<'a> {
    fn new(orders: &'a Orders, names: &'a Names) -> Self {
        let lists = orders.reads.iter().map(|(_, list)| list.as_slice());
        let longest = lists.max_by_key(|list| list.len()).unwrap_or_default();
        let positions = orders.agree.saturating_sub(BEFORE)..longest.len().min(orders.agree + AFTER);

        let label_width = orders.reads.iter().map(|(client, _)| text_width(client)).max().unwrap_or(0);
        let drawn = orders
            .reads
            .iter()
            .flat_map(|(_, list)| positions.clone().filter_map(|position| list.get(position)));
        let cell_width =
            drawn.map(|element| text_width(&names.value(*element))).fold(CELL_WIDTH_MIN, usize::max);
        Self { orders, names, longest, positions, labels_width: label_width + 16, cell_width }
    }

    fn draw(&self) -> String {
        let Orders { key, agree, ref reads, .. } = *self.orders;
        let title = format!("key {}: from element {} on, the reads differ", self.names.value(key), agree + 1);
        let width = self.x(self.positions.end).max(text_width(&title)) + 16;
        let mut svg = Svg::new(width, TOP + ROW_HEIGHT * reads.len() + 12);

        svg.text(8, 16, INK, Anchor::Start, &title);
        for position in self.positions.clone() {
            let colour = if position == agree { WRONG } else { FAINT };
            svg.text(
                self.x(position) + self.cell_width / 2,
                36,
                colour,
                Anchor::Middle,
                &(position + 1).to_string(),
            );
        }

        let mut labels = Vec::new();
        for (row, (client, list)) in reads.iter().enumerate() {
            let y = TOP + ROW_HEIGHT * row;
            self.draw_read(&mut svg, y, list);
            labels.push((y + 16, client.clone()));
        }
        svg.row_labels(self.labels_width, TITLE_BOTTOM..TOP + ROW_HEIGHT * reads.len(), &labels);
        svg.finish()
    }

    fn draw_read(&self, svg: &mut Svg, y: usize, list: &[i64]) {
        for position in self.positions.clone() {
            let Some(&element) = list.get(position) else { break };
            let x = self.x(position);
            svg.focus_if(position == self.orders.agree, |svg| {
                svg.rectangle(x + 1, y + 1, self.cell_width - 2, ROW_HEIGHT - 2, self.colour(element));
                svg.text(x + self.cell_width / 2, y + 16, INK, Anchor::Middle, &self.names.value(element));
            });
        }
    }

    const fn x(&self, position: usize) -> usize {
        self.labels_width + self.cell_width * (position - self.positions.start)
    }

    fn colour(&self, element: i64) -> &'static str {
        match self.longest.iter().position(|other| *other == element) {
            Some(position) => COLOURS[position % COLOURS.len()],
            None => WHITE,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_and_the_elements_have_their_names() {
        let mut names = Names::default();
        let key = names.number(&"k".into(), None);
        let element = names.number(&"<v>".into(), None);
        let reads = vec![("c1".to_owned(), vec![element]), ("c2".to_owned(), vec![5])];

        let Picture { caption, svg, .. } = draw(&Orders { key, agree: 0, reads }, &names);
        assert!(caption.contains("two reads of key k."), "{caption}");
        for text in [">key k: ", ">&lt;v&gt;<", ">5<"] {
            assert!(svg.contains(text), "{text} is not in {svg}");
        }
    }
}
