//! Latencies in the text format of `HdrHistogram`, which its plotter reads. The crate `hdrhistogram` has only the binary formats.

use std::fmt;

use hdrhistogram::Histogram;

use crate::workbench::bench::figures::ProgramFigures;
use crate::workbench::bench::settings::Load;

/// The default of `outputPercentileDistribution` in the Java library.
const TICKS_PER_HALF_DISTANCE: u32 = 5;

/// Returns a name for each load of a program, such as `latency-against-1-3-rate-1000.hgrm`. The first program has number 0.
pub(super) fn latency_files(number: usize, program: &ProgramFigures) -> impl Iterator<Item = String> {
    let against = if number == 0 { String::new() } else { format!("against-{number}-") };
    (1..).zip(&program.loads).map(move |(row, figures)| match figures.load {
        Load::Flood => format!("latency-{against}{row}-flood.hgrm"),
        Load::Closed { concurrency } => format!("latency-{against}{row}-concurrency-{concurrency}.hgrm"),
        Load::Open { rate } => format!("latency-{against}{row}-rate-{rate}.hgrm"),
    })
}

/// Displays a histogram of nanoseconds in microseconds.
pub(super) struct Hgrm<'a>(pub &'a Histogram<u64>);

impl fmt::Display for Hgrm<'_> {
    #[expect(clippy::cast_precision_loss, reason = "latencies are below 2^53 nanoseconds")]
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(histogram) = self;
        writeln!(
            f,
            "{:>12} {:>14} {:>10} {:>14}\n",
            "Value", "Percentile", "TotalCount", "1/(1-Percentile)"
        )?;

        let mut count = 0;
        for step in histogram.iter_quantiles(TICKS_PER_HALF_DISTANCE) {
            count += step.count_since_last_iteration();
            let (micros, quantile) = (step.value_iterated_to() as f64 / 1e3, step.quantile_iterated_to());
            write!(f, "{micros:12.3} {quantile:2.12} {count:10}")?;
            if quantile < 1.0 {
                write!(f, " {:14.2}", 1.0 / (1.0 - quantile))?;
            }
            writeln!(f)?;
        }

        let (mean, deviation, max) =
            (histogram.mean() / 1e3, histogram.stdev() / 1e3, histogram.max() as f64 / 1e3);
        let sub_buckets = (2 * 10_u32.pow(histogram.sigfig().into())).next_power_of_two();
        writeln!(f, "#[Mean    = {mean:12.3}, StdDeviation   = {deviation:12.3}]")?;
        writeln!(f, "#[Max     = {max:12.3}, Total count    = {:12}]", histogram.len())?;
        writeln!(f, "#[Buckets = {:12}, SubBuckets     = {sub_buckets:12}]", histogram.buckets())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_histogram_has_the_columns_and_the_footer_of_the_java_library() {
        let mut histogram = Histogram::new_with_max(10_000, 3).unwrap();
        for nanos in 1..=1000 {
            histogram.record(nanos).unwrap();
        }
        let text = Hgrm(&histogram).to_string();
        let lines: Vec<_> = text.lines().collect();
        let start = [
            "       Value     Percentile TotalCount 1/(1-Percentile)",
            "",
            "       0.001 0.000000000000          1           1.00",
            "       0.100 0.100000000000        100           1.11",
        ];
        let end = [
            "       1.000 1.000000000000       1000",
            "#[Mean    =        0.500, StdDeviation   =        0.289]",
            "#[Max     =        1.000, Total count    =         1000]",
            "#[Buckets =            4, SubBuckets     =         2048]",
        ];
        assert!(lines.starts_with(&start) && lines.ends_with(&end), "{text}");
    }
}
