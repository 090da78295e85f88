//! The settings of criterion for this folder. Its flags override them: `cargo bench -- --measurement-time 5`.

use std::time::Duration;

use criterion::Criterion;

/// Criterion's defaults take over eight seconds for each of over 200 benchmarks.
pub fn criterion() -> Criterion {
    Criterion::default()
        .warm_up_time(Duration::from_millis(200))
        .measurement_time(Duration::from_millis(800))
        .sample_size(10)
}
