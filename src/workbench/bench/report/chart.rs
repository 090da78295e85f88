//! The chart of latency over load. Lengths are in pixels.

#![expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "pixels and exponents are small"
)]

use std::fmt::{self, Write as _};

use super::table::time;
use crate::json::text::beginning;
use crate::workbench::bench::figures::{LoadFigures, ProgramFigures};
use crate::workbench::text::drawing::{self, COLOURS, FAINT, INK, LINE, Scale, float};
use crate::workbench::text::format::brief;

pub const CAPTION: &str = "Solid: median. Dashed: 99th percentile. Both axes are logarithmic.";

const LEFT: usize = 72;
const RIGHT: usize = 760;
const TOP: usize = 20;
const BOTTOM: usize = 280;
const MARGIN: usize = 48;
const LEGEND_ROW: usize = 18;

/// Maximum characters of a program in the legend.
const NAME_MAX: usize = 100;

pub fn write(svg: &mut String, programs: &[ProgramFigures]) -> fmt::Result {
    let all = || programs.iter().flat_map(plotted);
    let axes = Axes {
        rate: decades(all().map(rate)),
        latency: decades(all().flat_map(|figures| [figures.latency_us.p50, figures.latency_us.p99])),
    };
    let legend_y = |index: usize| BOTTOM + MARGIN + LEGEND_ROW * index;

    svg.push_str(&drawing::open(RIGHT + MARGIN, legend_y(programs.len())));
    axes.write_grid(svg)?;

    for (index, (program, colour)) in programs.iter().zip(COLOURS).enumerate() {
        let loads = plotted(program);
        axes.write_curve(svg, &loads, Curve::Median, colour)?;
        axes.write_curve(svg, &loads, Curve::Tail, colour)?;

        let y = legend_y(index);
        drawing::rectangle(svg, LEFT, y, 10, 10, colour);
        drawing::text(svg, LEFT + 15, y + 9, INK, "start", &beginning(&program.program, NAME_MAX));
    }
    write!(svg, "</svg>")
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

    fn write_grid(&self, svg: &mut String) -> fmt::Result {
        for micros in self.latency.ticks() {
            let y = self.y(micros);
            write!(svg, r#"<path d="M{LEFT} {y}H{RIGHT}" stroke="{LINE}"/>"#)?;
            drawing::text(svg, LEFT - 8, y + 4, FAINT, "end", &time(micros));
        }
        for rate in self.rate.ticks() {
            let x = self.x(rate);
            write!(svg, r#"<path d="M{x} {TOP}V{BOTTOM}" stroke="{LINE}"/>"#)?;
            drawing::text(svg, x, BOTTOM + 16, FAINT, "middle", &brief(rate));
        }
        drawing::text(svg, LEFT.midpoint(RIGHT), BOTTOM + 34, FAINT, "middle", "requests per second");
        Ok(())
    }

    fn write_curve(
        &self,
        svg: &mut String,
        loads: &[&LoadFigures],
        curve: Curve,
        colour: &str,
    ) -> fmt::Result {
        let mut points = String::new();
        for figures in loads {
            let latency = curve.latency(figures);
            let x = self.x(rate(figures));
            let y = self.y(latency);
            write!(points, "{x},{y} ")?;
            write!(svg, r#"<circle cx="{x}" cy="{y}" r="3.5" fill="{colour}">"#)?;
            write!(svg, "<title>{}: {}</title></circle>", figures.load, time(latency))?;
        }

        let stroke = format!(r#"stroke="{colour}" stroke-width="2" stroke-dasharray="{}""#, curve.dashes());
        write!(svg, r#"<polyline points="{points}" fill="none" {stroke}/>"#)
    }
}
