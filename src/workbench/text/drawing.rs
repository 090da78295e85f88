//! Functions that draw SVG pictures. The background is white. A dark page inverts the colours. Lengths are in pixels.

use std::fmt::Write as _;

use super::format::{Escaped, brief};
use crate::json::text::beginning;
use crate::time::Instant;

/// Colour of text.
pub const INK: &str = "#0f172a";
/// Colour of less important text.
pub const FAINT: &str = "#64748b";
/// Colour of grids and lanes.
pub const LINE: &str = "#e2e8f0";
/// Colour of errors.
pub const WRONG: &str = "#dc2626";

/// Maximum series of a chart with their own colours. All others share the last colour.
pub const SERIES_MAX: usize = 9;

/// The colours of series.
pub const COLOURS: [&str; SERIES_MAX + 1] = [
    "#2563eb", "#16a34a", "#7c3aed", "#0891b2", "#db2777", "#65a30d", "#d97706", "#dc2626", "#475569",
    "#a8a29e",
];

/// Starts an SVG element. The caller appends `</svg>`.
pub fn open(width: usize, height: usize) -> String {
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" viewBox=\"0 0 {width} {height}\" \
         font-family=\"ui-sans-serif, system-ui, sans-serif\" font-size=\"11\">\
         <rect width=\"{width}\" height=\"{height}\" fill=\"#ffffff\"/>"
    )
}

pub fn rectangle(svg: &mut String, x: usize, y: usize, width: usize, height: usize, colour: &str) {
    // Writing to a string cannot fail.
    let _ = write!(
        svg,
        "<rect x=\"{x}\" y=\"{y}\" width=\"{width}\" height=\"{height}\" rx=\"2\" fill=\"{colour}\"/>"
    );
}

/// Writes a text. `anchor` is `start`, `middle` or `end`.
pub fn text(svg: &mut String, x: usize, y: usize, colour: &str, anchor: &str, text: &str) {
    let text = Escaped(text);
    let _ = write!(svg, "<text x=\"{x}\" y=\"{y}\" fill=\"{colour}\" text-anchor=\"{anchor}\">{text}</text>");
}

/// Shortens a value to the width of a cell. A long number keeps its last digits, because similar numbers differ there.
pub fn short(value: &str) -> String {
    const SHOWN: usize = 6;
    match value.char_indices().rev().nth(SHOWN) {
        Some((at, _)) if value.bytes().all(|byte| byte.is_ascii_digit()) => {
            format!("…{}", value[at..].chars().skip(2).collect::<String>())
        }
        Some(_) => format!("{}…", value.chars().take(SHOWN - 1).collect::<String>()),
        None => value.to_owned(),
    }
}

/// Starts a link to an operation of the page. [`end_link`] ends it.
pub fn link(svg: &mut String, operation: Option<usize>) {
    if let Some(operation) = operation {
        let _ = write!(svg, "<a href=\"index.html#op={operation}\">");
    }
}

pub fn end_link(svg: &mut String, operation: Option<usize>) {
    svg.push_str(if operation.is_some() { "</a>" } else { "" });
}

/// Converts a name to a part of a file name.
pub fn file_name(name: &str) -> String {
    name.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '_' }).take(40).collect()
}

const CHART_WIDTH: usize = 720;
const CHART_HEIGHT: usize = 180;
const CHART_LEFT: usize = 64;
const CHART_TOP: usize = 34;

/// A chart whose horizontal axis is the time of a test.
pub struct Chart {
    svg: String,
    /// The end of the test in microseconds.
    end: f64,
    scale: Scale,
}

/// The vertical scale of a chart.
#[derive(Clone, Copy)]
pub enum Scale {
    /// From 0 to a value.
    Linear(f64),
    /// Logarithmic, from one power of ten to another.
    Decades(i32, i32),
}

impl Scale {
    /// A scale from 0 to a round number that is at least `value`.
    pub fn up_to(value: f64) -> Self {
        let power = 10_f64.powf(value.max(1e-6).log10().floor());
        let round = [1.0, 2.0, 4.0, 8.0, 10.0].map(|digit| digit * power);
        Self::Linear(round.into_iter().find(|round| *round >= value).unwrap_or(value))
    }

    /// The height of a value, from 0 to 1.
    pub fn height(self, value: f64) -> f64 {
        match self {
            Self::Linear(most) => value / most,
            Self::Decades(low, high) => (value.log10() - f64::from(low)) / f64::from(high - low),
        }
    }

    pub fn ticks(self) -> Vec<f64> {
        match self {
            Self::Linear(most) => (0..=4).map(|step| most * f64::from(step) / 4.0).collect(),
            Self::Decades(low, high) => (low..=high).map(|power| 10_f64.powi(power)).collect(),
        }
    }
}

impl Chart {
    /// An empty chart. Its legend lists these series with their colours.
    pub fn new(title: &str, unit: &str, scale: Scale, end: Instant, series: &[(String, &str)]) -> Self {
        let bottom = CHART_TOP + CHART_HEIGHT;
        let rows = series.len().div_ceil(5);
        let svg = open(CHART_LEFT + CHART_WIDTH + 24, bottom + 30 + 18 * rows);
        let mut chart = Self { svg, end: micros(end).max(1.0), scale };
        text(&mut chart.svg, CHART_LEFT, 18, INK, "start", title);
        for value in scale.ticks() {
            let (y, right) = (chart.y(value), CHART_LEFT + CHART_WIDTH);
            let _ = write!(
                chart.svg,
                "<path d=\"M{CHART_LEFT} {y:.1}H{right}\" stroke=\"{LINE}\"/>\
                 <text x=\"{}\" y=\"{:.1}\" fill=\"{FAINT}\" text-anchor=\"end\">{}{unit}</text>",
                CHART_LEFT - 8,
                y + 4.0,
                brief(value)
            );
        }
        for step in 0..=4_u8 {
            let seconds = chart.end / 1e6 * f64::from(step) / 4.0;
            let x = CHART_LEFT + CHART_WIDTH * usize::from(step) / 4;
            text(&mut chart.svg, x, bottom + 16, FAINT, "middle", &format!("{seconds:.1} s"));
        }
        for (place, (name, colour)) in series.iter().enumerate() {
            let (x, y) = (CHART_LEFT + 140 * (place % 5), bottom + 24 + 18 * (place / 5));
            rectangle(&mut chart.svg, x, y, 10, 10, colour);
            text(&mut chart.svg, x + 15, y + 9, INK, "start", &beginning(name, 19));
        }
        chart
    }

    fn x(&self, at: Instant) -> f64 {
        float(CHART_LEFT) + float(CHART_WIDTH) * (micros(at) / self.end).min(1.0)
    }

    fn y(&self, value: f64) -> f64 {
        float(CHART_TOP) + float(CHART_HEIGHT) * (1.0 - self.scale.height(value).clamp(0.0, 1.0))
    }

    /// Returns the pixel of a value, rounded to a multiple of three, because closer dots look like one dot.
    pub fn cell(&self, at: Instant, value: f64) -> (u32, u32) {
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it is within the chart")]
        let snap = |pixel: f64| 3 * (pixel / 3.0) as u32;
        (snap(self.x(at)), snap(self.y(value)))
    }

    pub fn dot(&mut self, (x, y): (u32, u32), colour: &str) {
        let _ = write!(self.svg, "<circle cx=\"{x}\" cy=\"{y}\" r=\"2\" fill=\"{colour}\"/>");
    }

    /// Draws a line, or a filled polygon.
    pub fn line(&mut self, points: impl Iterator<Item = (Instant, f64)>, colour: &str, is_filled: bool) {
        self.svg.push_str(if is_filled { "<polygon points=\"" } else { "<polyline points=\"" });
        for (at, value) in points {
            let _ = write!(self.svg, "{:.1},{:.1} ", self.x(at), self.y(value));
        }
        let _ = if is_filled {
            write!(self.svg, "\" fill=\"{colour}\" fill-opacity=\"0.7\"/>")
        } else {
            write!(self.svg, "\" fill=\"none\" stroke=\"{colour}\" stroke-width=\"2\"/>")
        };
    }

    /// Shades a span of time. `what` is the tooltip.
    pub fn shade(&mut self, from: Instant, to: Option<Instant>, what: &str) {
        let left = self.x(from);
        let width = (to.map_or(float(CHART_LEFT + CHART_WIDTH), |to| self.x(to)) - left).max(1.0);
        let _ = write!(
            self.svg,
            "<rect x=\"{left:.1}\" y=\"{CHART_TOP}\" width=\"{width:.1}\" height=\"{CHART_HEIGHT}\" fill=\"#fecaca\" \
             fill-opacity=\"0.5\"><title>{}</title></rect>",
            Escaped(what)
        );
    }

    pub fn svg(self) -> String {
        self.svg + "</svg>"
    }
}

#[allow(clippy::cast_precision_loss, reason = "counts and lengths of a picture are small")]
pub const fn float(count: usize) -> f64 {
    count as f64
}

/// Microseconds from the start of the test.
#[allow(clippy::cast_precision_loss, reason = "times of a test are far below 2^53 microseconds")]
pub const fn micros(at: Instant) -> f64 {
    at.as_micros() as f64
}
