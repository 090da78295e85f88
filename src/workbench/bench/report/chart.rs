//! The chart of latency over load. Lengths are in pixels.

#![expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "pixels and exponents are small"
)]

use crate::json::text::beginning;
use crate::workbench::bench::figures::{LoadFigures, ProgramFigures};
use crate::workbench::bench::table::time;
use crate::workbench::text::chart::{COLOURS, Scale, float};
use crate::workbench::text::format::brief;
use crate::workbench::text::svg::{Anchor, FAINT, INK, LINE, Svg, WHITE};

pub(super) const CAPTION: &str = "Solid: median. Dashed: p99. At a hollow point the driver was the limit, so the node may be faster. Both axes are logarithmic.";

const LEFT: usize = 72;
const RIGHT: usize = 760;
const TOP: usize = 20;
const BOTTOM: usize = 280;
const MARGIN: usize = 48;
const LEGEND_ROW: usize = 18;

/// Maximum characters of a program in the legend.
const NAME_MAX: usize = 100;

/// Returns the chart as an `svg` element.
pub(super) fn draw(programs: &[ProgramFigures]) -> String {
    let loads: Vec<_> = programs.iter().flat_map(plotted).collect();
    let axes = Axes {
        rate: decades(loads.iter().copied().map(rate)),
        latency: decades(loads.iter().flat_map(|figures| [figures.latency_us.p50, figures.latency_us.p99])),
    };

    let mut svg = Svg::new(RIGHT + MARGIN, legend_y(programs.len()));
    axes.draw_grid(&mut svg);

    for (index, (program, colour)) in programs.iter().zip(COLOURS).enumerate() {
        let loads = plotted(program);
        axes.draw_curve(&mut svg, &loads, Curve::Median, colour);
        axes.draw_curve(&mut svg, &loads, Curve::Tail, colour);

        let y = legend_y(index);
        svg.rectangle(LEFT, y, 10, 10, colour);
        svg.text(LEFT + 15, y + 9, INK, Anchor::Start, &beginning(&program.program, NAME_MAX));
    }
    svg.finish()
}

const fn legend_y(row: usize) -> usize {
    BOTTOM + MARGIN + LEGEND_ROW * row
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

fn rate(figures: &LoadFigures) -> f64 {
    figures.load.rate().unwrap_or(figures.messages_per_second.median)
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
    const fn latency(self, figures: &LoadFigures) -> f64 {
        match self {
            Self::Median => figures.latency_us.p50,
            Self::Tail => figures.latency_us.p99,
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
            svg.text(LEFT - 8, y + 4, FAINT, Anchor::End, &time(micros));
        }
        for rate in self.rate.ticks() {
            let x = self.x(rate);
            svg.element("path").with("d", format_args!("M{x} {TOP}V{BOTTOM}")).with("stroke", LINE).empty();
            svg.text(x, BOTTOM + 16, FAINT, Anchor::Middle, &brief(rate));
        }
        svg.text(LEFT.midpoint(RIGHT), BOTTOM + 34, FAINT, Anchor::Middle, "requests per second");
    }

    fn draw_curve(&self, svg: &mut Svg, loads: &[&LoadFigures], curve: Curve, colour: &str) {
        let mut points = Vec::new();
        for figures in loads {
            let latency = curve.latency(figures);
            let x = self.x(rate(figures));
            let y = self.y(latency);
            points.push(format!("{x},{y}"));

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
