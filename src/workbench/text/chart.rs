//! Charts over the time of a test. Lengths are in pixels.

use super::format::brief;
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

const WIDTH: usize = 720;
const HEIGHT: usize = 180;
const LEFT: usize = 64;
const TOP: usize = 34;
const RIGHT: usize = LEFT + WIDTH;
const BOTTOM: usize = TOP + HEIGHT;

const LEGEND_COLUMNS: usize = 5;
const LEGEND_COLUMN_WIDTH: usize = 140;
const LEGEND_ROW_HEIGHT: usize = 18;

/// Maximum characters of a name in the legend.
const NAME_MAX: usize = 19;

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
pub(crate) struct Cell {
    x: u32,
    y: u32,
}

impl Chart {
    /// Creates a chart with axes and a legend, but without data.
    pub(crate) fn new(title: &str, unit: &str, scale: Scale, end: Instant, legend: &[Series]) -> Self {
        let legend_height = LEGEND_ROW_HEIGHT * legend.len().div_ceil(LEGEND_COLUMNS);
        let svg = Svg::new(RIGHT + 24, BOTTOM + 30 + legend_height);
        let mut chart = Self { svg, end: micros(end).max(1.0), scale };

        chart.svg.text(LEFT, 18, INK, Anchor::Start, title);
        chart.draw_value_axis(unit);
        chart.draw_time_axis();
        chart.draw_legend(legend);
        chart
    }

    /// Returns the pixel of a value, rounded to a multiple of three, because closer dots look like one dot.
    pub(crate) fn cell(&self, at: Instant, value: f64) -> Cell {
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it is within the chart")]
        let snap = |pixel: f64| 3 * (pixel / 3.0) as u32;
        Cell { x: snap(self.x(at)), y: snap(self.y(value)) }
    }

    pub(crate) fn dot(&mut self, Cell { x, y }: Cell, colour: &str) {
        self.svg.element("circle").with("cx", x).with("cy", y).with("r", 2).with("fill", colour).empty();
    }

    pub(crate) fn line(&mut self, points: impl Iterator<Item = (Instant, f64)>, colour: &str) {
        let line = self.shape("polyline", points);
        line.with("fill", "none").with("stroke", colour).with("stroke-width", 2).empty();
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

    fn draw_value_axis(&mut self, unit: &str) {
        for value in self.scale.ticks() {
            let y = self.y(value);
            let label = brief(value) + unit;
            let path = format!("M{LEFT} {y:.1}H{RIGHT}");
            self.svg.element("path").with("d", path).with("stroke", LINE).empty();
            self.svg.text(LEFT - 8, format_args!("{:.1}", y + 4.0), FAINT, Anchor::End, &label);
        }
    }

    fn draw_time_axis(&mut self) {
        for quarter in 0..=4 {
            let seconds = self.end / 1e6 * float(quarter) / 4.0;
            let x = LEFT + WIDTH * quarter / 4;
            self.svg.text(x, BOTTOM + 16, FAINT, Anchor::Middle, &format!("{seconds:.1} s"));
        }
    }

    fn draw_legend(&mut self, legend: &[Series]) {
        for (index, Series { name, colour }) in legend.iter().enumerate() {
            let x = LEFT + LEGEND_COLUMN_WIDTH * (index % LEGEND_COLUMNS);
            let y = BOTTOM + 24 + LEGEND_ROW_HEIGHT * (index / LEGEND_COLUMNS);
            self.svg.rectangle(x, y, 10, 10, colour);
            self.svg.text(x + 15, y + 9, INK, Anchor::Start, &beginning(name, NAME_MAX));
        }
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
        let power = 10_f64.powf(value.max(1e-6).log10().floor());
        let round = [1.0, 2.0, 4.0, 8.0, 10.0].map(|digit| digit * power);
        Self::Linear(round.into_iter().find(|round| *round >= value).unwrap_or(value))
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
