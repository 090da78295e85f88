//! Charts over the time of a test. Lengths are in pixels.
//!
//! A narrow page shrinks a chart and enlarges its font to at most 24 pixels. The margins have room for that font.

use std::collections::{BTreeMap, BTreeSet};
use std::f64::consts::TAU;
use std::fmt::Display;

use super::format::rounded;
use super::svg::{Anchor, Element, FAINT, INK, LINE, Svg};
use crate::json::text::beginning;
use crate::time::Instant;

/// Maximum series of a chart with their own colours. All others share the last colour.
pub(crate) const SERIES_MAX: usize = 9;

/// The colours of series.
pub(crate) const COLOURS: [&str; SERIES_MAX + 1] = [
    "#2563eb", "#16a34a", "#7c3aed", "#0891b2", "#db2777", "#65a30d", "#d97706", "#dc2626", "#475569",
    "#a8a29e",
];

/// Class of the labels of a chart's axes. A page fits a picture with this class to its width.
pub(crate) const AXES: &str = "axes";

/// Width of the picture of a chart. `page.css` has it too.
pub(crate) const PICTURE_WIDTH: usize = 820;

/// Width of the area with the data.
pub(crate) const WIDTH: usize = 640;
const HEIGHT: usize = 240;
const LEFT: usize = 132;
const TOP: usize = 44;
const RIGHT: usize = LEFT + WIDTH;
const BOTTOM: usize = TOP + HEIGHT;

const DOT_RADIUS: u32 = 3;

const LEGEND_LEFT: usize = 16;
const LEGEND_TOP: usize = BOTTOM + 40;
const LEGEND_COLUMNS: usize = 3;
const LEGEND_COLUMN_WIDTH: usize = 268;
const LEGEND_ROW_HEIGHT: usize = 28;

/// Maximum characters of a name in the legend.
const NAME_MAX: usize = 17;

/// A chart whose horizontal axis is the time of a test.
pub(crate) struct Chart {
    svg: Svg,
    /// The end of the test in microseconds.
    end: f64,
    scale: Scale,
}

/// An entry of the legend.
pub(crate) struct Series {
    pub name: String,
    pub colour: &'static str,
}

/// The centre of a dot.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Cell {
    x: u32,
    y: u32,
}

impl Chart {
    /// Creates a chart with axes and a legend, but without data.
    pub(crate) fn new(title: &str, unit: &str, scale: Scale, end: Instant, legend: &[Series]) -> Self {
        let legend_height = LEGEND_ROW_HEIGHT * legend.len().div_ceil(LEGEND_COLUMNS);
        let svg = Svg::new(PICTURE_WIDTH, LEGEND_TOP + legend_height + 4);
        let mut chart = Self { svg, end: micros(end).max(1.0), scale };

        label(&mut chart.svg, LEFT, 20, INK, Anchor::Start, title);
        chart.draw_axes(unit);
        chart.draw_legend(legend);
        chart
    }

    /// Draws values as dots that do not overlap. A dot for values of several colours has a sector of each colour.
    pub(crate) fn dots(&mut self, values: impl Iterator<Item = (Instant, f64, &'static str)>) {
        let mut cells: BTreeMap<Cell, BTreeSet<&str>> = BTreeMap::new();
        for (at, value, colour) in values {
            cells.entry(self.cell(at, value)).or_default().insert(colour);
        }

        for (Cell { x, y }, colours) in cells {
            let count = colours.len();
            for (index, colour) in colours.into_iter().enumerate() {
                let shape = if count == 1 {
                    self.svg.element("circle").with("cx", x).with("cy", y).with("r", DOT_RADIUS)
                } else {
                    self.svg.element("path").with("d", format_args!("M{x} {y}{}", sector(index, count)))
                };
                shape.with("fill", colour).empty();
            }
        }
    }

    /// Draws a line. An earlier one with the same values shows through a dashed line.
    pub(crate) fn line(
        &mut self,
        points: impl Iterator<Item = (Instant, f64)>,
        colour: &str,
        is_dashed: bool,
    ) {
        let line = self.shape("polyline", points).with("fill", "none").with("stroke", colour);
        line.with("stroke-width", 2).with("stroke-dasharray", if is_dashed { "5" } else { "none" }).empty();
    }

    /// Fills the area inside an outline.
    pub(crate) fn area(&mut self, outline: impl Iterator<Item = (Instant, f64)>, colour: &str) {
        self.shape("polygon", outline).with("fill", colour).with("fill-opacity", "0.7").empty();
    }

    /// Shades a span of time. Without `to`, the span extends to the right edge.
    pub(crate) fn shade(&mut self, from: Instant, to: Option<Instant>, tooltip: &str) {
        let left = self.x(from);
        let right = to.map_or(float(RIGHT), |to| self.x(to));
        let width = (right - left).max(1.0);

        self.svg
            .element("rect")
            .at(format_args!("{left:.1}"), TOP)
            .with("width", format_args!("{width:.1}"))
            .with("height", HEIGHT)
            .with("fill", "#fecaca")
            .with("fill-opacity", "0.5")
            .children(|svg| svg.tooltip(&[tooltip]));
    }

    /// Returns the chart as an `svg` element.
    pub(crate) fn finish(self) -> String {
        self.svg.finish()
    }

    fn draw_axes(&mut self, unit: &str) {
        let ticks: Vec<_> = self.scale.ticks().into_iter().map(|value| (value, self.y(value))).collect();
        self.svg.element("g").class(AXES).children(|svg| {
            for (value, y) in ticks {
                svg.element("path")
                    .with("d", format_args!("M{LEFT} {y:.1}H{RIGHT}"))
                    .with("stroke", LINE)
                    .empty();
                label(svg, LEFT - 8, format_args!("{y:.1}"), FAINT, Anchor::End, &(rounded(value) + unit));
            }

            // Round times have exact labels.
            let step = round_up(self.end / 1e6 / 5.0, &[1.0, 2.0, 5.0]);
            let times = (0..).map(|index| step * float(index));
            for seconds in times.take_while(|seconds| seconds * 1e6 <= self.end + 0.5) {
                let x = format!("{:.1}", float(LEFT) + float(WIDTH) * seconds * 1e6 / self.end);
                svg.element("path").with("d", format_args!("M{x} {BOTTOM}v5")).with("stroke", FAINT).empty();
                label(svg, x, BOTTOM + 27, FAINT, Anchor::Middle, &format!("{} s", rounded(seconds)));
            }
        });
    }

    fn draw_legend(&mut self, legend: &[Series]) {
        for (index, Series { name, colour }) in legend.iter().enumerate() {
            let x = LEGEND_LEFT + LEGEND_COLUMN_WIDTH * (index % LEGEND_COLUMNS);
            let y = LEGEND_TOP + LEGEND_ROW_HEIGHT * (index / LEGEND_COLUMNS) + LEGEND_ROW_HEIGHT / 2;
            self.svg.rectangle(x, y - 7, 14, 14, colour);
            label(&mut self.svg, x + 20, y, INK, Anchor::Start, &beginning(name, NAME_MAX));
        }
    }

    /// Returns the nearest place of a dot.
    fn cell(&self, at: Instant, value: f64) -> Cell {
        const PITCH: u32 = 2 * DOT_RADIUS;

        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it is within the chart")]
        let snap = |pixel: f64| PITCH * (pixel / f64::from(PITCH)).round() as u32;
        Cell { x: snap(self.x(at)), y: snap(self.y(value)) }
    }

    /// Starts an element that has the attribute `points`.
    fn shape(&mut self, name: &'static str, points: impl Iterator<Item = (Instant, f64)>) -> Element<'_> {
        let mut pixels = String::new();
        for (at, value) in points {
            push_tenths(&mut pixels, self.x(at));
            pixels.push(',');
            push_tenths(&mut pixels, self.y(value));
            pixels.push(' ');
        }
        self.svg.element(name).with("points", pixels)
    }

    fn x(&self, at: Instant) -> f64 {
        float(LEFT) + float(WIDTH) * (micros(at) / self.end).min(1.0)
    }

    fn y(&self, value: f64) -> f64 {
        float(TOP) + float(HEIGHT) * (1.0 - self.scale.height(value).clamp(0.0, 1.0))
    }
}

/// Draws a text whose middle is at `y`, for any size of its font.
pub(crate) fn label(
    svg: &mut Svg,
    x: impl Display,
    y: impl Display,
    colour: &str,
    anchor: Anchor,
    text: &str,
) {
    let element = svg.element("text").at(x, y).with("dy", "0.35em");
    element.with("fill", colour).with("text-anchor", anchor.name()).text(text);
}

/// Returns the outline of one of `count` equal sectors of a dot, as a path from its centre. `count` is at least 2.
fn sector(index: usize, count: usize) -> String {
    let [(x, y), (next_x, next_y)] = [index, index + 1].map(|index| {
        let (sine, cosine) = (TAU * float(index) / float(count)).sin_cos();
        (f64::from(DOT_RADIUS) * cosine, f64::from(DOT_RADIUS) * sine)
    });
    format!("l{x:.1} {y:.1}a{DOT_RADIUS} {DOT_RADIUS} 0 0 1 {:.1} {:.1}z", next_x - x, next_y - y)
}

/// Appends a length with one decimal. A shape has thousands of them, and `{:.1}` is slow.
#[allow(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "a length within the chart is small and not negative"
)]
fn push_tenths(text: &mut String, length: f64) {
    let tenths = (length * 10.0).round() as u32;
    text.push_str(itoa::Buffer::new().format(tenths / 10));
    text.push('.');
    text.push(char::from(b'0' + (tenths % 10) as u8));
}

/// The scale of an axis.
#[derive(Clone, Copy)]
pub(crate) enum Scale {
    /// From 0 to a value.
    Linear(f64),
    /// Logarithmic, from one power of ten to another.
    Decades(i32, i32),
}

impl Scale {
    /// A scale from 0 to a round number that is at least `value`.
    pub(crate) fn up_to(value: f64) -> Self {
        Self::Linear(round_up(value, &[1.0, 2.0, 4.0, 8.0]))
    }

    /// The height of a value, from 0 to 1.
    pub(crate) fn height(self, value: f64) -> f64 {
        match self {
            Self::Linear(max) => value / max,
            Self::Decades(low, high) => (value.log10() - f64::from(low)) / f64::from(high - low),
        }
    }

    pub(crate) fn ticks(self) -> Vec<f64> {
        match self {
            Self::Linear(max) => (0..=4).map(|quarter| max * f64::from(quarter) / 4.0).collect(),
            Self::Decades(low, high) => (low..=high).map(|power| 10_f64.powi(power)).collect(),
        }
    }
}

/// Returns the smallest number from `value` on that is one of these digits times a power of ten.
fn round_up(value: f64, digits: &[f64]) -> f64 {
    let power = 10_f64.powf(value.max(1e-6).log10().floor());
    digits.iter().map(|digit| digit * power).find(|round| *round >= value).unwrap_or(10.0 * power)
}

#[allow(clippy::cast_precision_loss, reason = "counts and lengths of a picture are small")]
pub(crate) const fn float(count: usize) -> f64 {
    count as f64
}

/// Microseconds from the start of the test.
#[allow(clippy::cast_precision_loss, reason = "times of a test are far below 2^53 microseconds")]
pub(crate) const fn micros(at: Instant) -> f64 {
    at.as_micros() as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_length_has_one_decimal() {
        for length in [0.0, 0.04, 9.96, 70.0, 123.46, 999.99] {
            let mut text = String::new();
            push_tenths(&mut text, length);
            assert_eq!(text, format!("{length:.1}"));
        }
    }
}
