//! The chart of latency over load. Lengths are in pixels, and the margins are those of a chart over time.

#![expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "pixels and exponents are small"
)]

use crate::workbench::bench::figures::{LoadFigures, ProgramFigures};
use crate::workbench::bench::table::time;
use crate::workbench::text::chart::{AXES, COLOURS, PICTURE_WIDTH, Scale, float, label};
use crate::workbench::text::format::rounded;
use crate::workbench::text::svg::{Anchor, FAINT, LINE, Svg, WHITE};

const HOLLOW: &str = "At a hollow point the driver or the machine was the limit, so the node may be faster.";
const RING: &str = "A ring marks a load that stayed below its rate, at the rate that it reached.";

const LEFT: usize = 132;
const RIGHT: usize = 772;
const TOP: usize = 20;
const BOTTOM: usize = 340;

/// Returns the chart as an `svg` element. The programs have the [`COLOURS`] in their order.
pub(super) fn draw(programs: &[ProgramFigures]) -> String {
    let loads: Vec<_> = programs.iter().flat_map(plotted).collect();
    let axes = Axes {
        rate: decades(loads.iter().copied().map(rate)),
        latency: decades(loads.iter().flat_map(|figures| [figures.latency_us.p50, figures.latency_us.p99])),
    };

    let mut svg = Svg::new(PICTURE_WIDTH, BOTTOM + 68);
    svg.element("g").class(AXES).children(|svg| axes.draw_grid(svg));

    for (program, colour) in programs.iter().zip(COLOURS) {
        let loads = plotted(program);
        axes.draw_curve(&mut svg, &loads, Curve::Median, colour);
        axes.draw_curve(&mut svg, &loads, Curve::Tail, colour);
    }
    svg.finish()
}

/// Returns the sentences that explain the marks in the chart. A single load has points, but no lines.
pub(super) fn caption(programs: &[ProgramFigures]) -> String {
    let loads = || programs.iter().flat_map(plotted);
    let curves = if programs.iter().any(|program| plotted(program).len() > 1) {
        "Solid: median. Dashed: p99."
    } else if loads().any(|figures| Curve::Tail.latency(figures).is_some()) {
        "The chart has one load. Lower point: median. Upper point: p99."
    } else {
        "The chart has one load. A point is the median; p99 needs 100 responses."
    };

    let mut sentences = vec![curves];
    sentences.extend(loads().any(|figures| figures.driver_limited).then_some(HOLLOW));
    sentences.extend(loads().any(|figures| figures.below_rate).then_some(RING));
    sentences.push("Both axes are logarithmic.");
    sentences.join(" ")
}

/// Formats a rate for the axis: `100`, `10k`, `1M`.
fn short_rate(rate: f64) -> String {
    match rate {
        1e6.. => rounded(rate / 1e6) + "M",
        1e3.. => rounded(rate / 1e3) + "k",
        _ => rounded(rate),
    }
}

/// Returns the open loops by rate, or all loads if there is no open loop.
fn plotted(program: &ProgramFigures) -> Vec<&LoadFigures> {
    let mut loads: Vec<_> = program.loads.iter().filter(|figures| figures.load.rate().is_some()).collect();
    if loads.is_empty() {
        loads.extend(&program.loads);
    }
    loads.sort_by(|a, b| rate(a).total_cmp(&rate(b)));
    loads
}

/// Returns the rate that a load has reached.
const fn rate(figures: &LoadFigures) -> f64 {
    figures.messages_per_second.median
}

/// Returns a logarithmic scale that contains all positive values.
fn decades(values: impl Iterator<Item = f64>) -> Scale {
    let exponents = values.filter(|value| value.is_normal()).map(|value| value.log10().floor() as i32);
    let exponents: Vec<_> = exponents.collect();
    let lowest = exponents.iter().min().unwrap_or(&0);
    let highest = exponents.iter().max().unwrap_or(&0);
    Scale::Decades(*lowest, highest + 1)
}

#[derive(Clone, Copy)]
enum Curve {
    Median,
    Tail,
}

impl Curve {
    fn latency(self, figures: &LoadFigures) -> Option<f64> {
        let [p50, _, p99, ..] = figures.latency_us.measured();
        match self {
            Self::Median => p50,
            Self::Tail => p99,
        }
    }

    const fn dashes(self) -> &'static str {
        match self {
            Self::Median => "none",
            Self::Tail => "5 4",
        }
    }
}

struct Axes {
    rate: Scale,
    latency: Scale,
}

impl Axes {
    fn x(&self, rate: f64) -> usize {
        LEFT + (float(RIGHT - LEFT) * self.rate.height(rate)) as usize
    }

    fn y(&self, micros: f64) -> usize {
        BOTTOM - (float(BOTTOM - TOP) * self.latency.height(micros)) as usize
    }

    fn draw_grid(&self, svg: &mut Svg) {
        for micros in self.latency.ticks() {
            let y = self.y(micros);
            svg.element("path").with("d", format_args!("M{LEFT} {y}H{RIGHT}")).with("stroke", LINE).empty();
            label(svg, LEFT - 8, y, FAINT, Anchor::End, &time(micros));
        }
        for rate in self.rate.ticks() {
            let x = self.x(rate);
            svg.element("path").with("d", format_args!("M{x} {TOP}V{BOTTOM}")).with("stroke", LINE).empty();
            label(svg, x, BOTTOM + 22, FAINT, Anchor::Middle, &short_rate(rate));
        }
        label(svg, LEFT.midpoint(RIGHT), BOTTOM + 50, FAINT, Anchor::Middle, "requests per second");
    }

    fn draw_curve(&self, svg: &mut Svg, loads: &[&LoadFigures], curve: Curve, colour: &str) {
        let mut points = Vec::new();
        for figures in loads {
            let Some(latency) = curve.latency(figures) else { continue };
            let x = self.x(rate(figures));
            let y = self.y(latency);
            points.push(format!("{x},{y}"));

            if figures.below_rate {
                let ring = svg.element("circle").with("cx", x).with("cy", y).with("r", 8);
                ring.with("fill", "none").with("stroke", colour).empty();
            }
            let fill = if figures.driver_limited { WHITE } else { colour };
            let dot = svg.element("circle").with("cx", x).with("cy", y).with("r", 4);
            dot.with("fill", fill)
                .with("stroke", colour)
                .children(|svg| svg.tooltip(&[format!("{}: {}", figures.load, time(latency))]));
        }

        svg.element("polyline")
            .with("points", points.join(" "))
            .with("fill", "none")
            .with("stroke", colour)
            .with("stroke-width", 2)
            .with("stroke-dasharray", curve.dashes())
            .empty();
    }
}
