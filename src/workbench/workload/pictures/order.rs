//! The picture of reads that contradict each other: a row for each read, a column for each place in the list.

use crate::workbench::checker::isolation::Orders;
use crate::workbench::history::Names;
use crate::workbench::text::drawing::{FAINT, INK, WRONG, open, rectangle, text};
use crate::workbench::workload::contract::Picture;

/// Maximum elements in the picture before the first difference, and from the first difference on.
const BEFORE: usize = 3;
const AFTER: usize = 14;

// All lengths are in pixels.
const CELL: usize = 44;
const ROW: usize = 24;
const TOP: usize = 44;
const CHARACTER: usize = 6;

const COLOURS: [&str; 8] =
    ["#bfdbfe", "#fecaca", "#bbf7d0", "#fde68a", "#ddd6fe", "#a5f3fc", "#fbcfe8", "#d9f99d"];

pub fn draw(orders: &Orders, _names: &Names) -> Picture {
    let Orders { key, agree, reads } = orders;
    let first = agree.saturating_sub(BEFORE);
    let longest = reads.iter().map(|(_, list)| list).max_by_key(|list| list.len());
    let last = longest.map_or(0, Vec::len).min(agree + AFTER);
    let labels = reads.iter().map(|(who, _)| who.chars().count() * CHARACTER).max().unwrap_or(0) + 16;
    let width = labels + CELL * (last - first.min(last)) + 24;
    let mut svg = open(width.max(420), TOP + ROW * reads.len() + 12);
    let title = format!("key {key}: from element {} on, the reads differ", agree + 1);
    text(&mut svg, 8, 16, INK, "start", &title);
    for place in first..last {
        let x = labels + CELL * (place - first);
        let colour = if place == *agree { WRONG } else { FAINT };
        text(&mut svg, x + CELL / 2, 36, colour, "middle", &(place + 1).to_string());
    }
    for (row, (who, list)) in reads.iter().enumerate() {
        let y = TOP + ROW * row;
        text(&mut svg, labels - 8, y + 16, INK, "end", who);
        for (place, element) in list.iter().enumerate().take(last).skip(first) {
            let x = labels + CELL * (place - first);
            let known = longest.and_then(|longest| longest.iter().position(|of| of == element));
            let colour = known.map_or("#ffffff", |place| COLOURS[place % COLOURS.len()]);
            rectangle(&mut svg, x + 1, y + 1, CELL - 2, ROW - 2, colour);
            text(&mut svg, x + CELL / 2, y + 16, INK, "middle", &element.to_string());
        }
    }
    Picture {
        file: format!("incompatible-order-{key}.svg"),
        caption: format!(
            "incompatible-order: two reads of key {key}. An element has the same colour in both; neither list is a prefix of \
             the other"
        ),
        svg: svg + "</svg>",
    }
}
