//! Reads one line: checks the envelope and finds its fields and the value to echo.
//!
//! `cargo bench --bench parse`. The line is copied and indexed alone, as in `Node::handle_line`. That is compared with
//! simd-json's tape, which would still have to be searched, and with `serde_json` and `sonic-rs`, which read into borrowed
//! structs. `cargo bench --bench node` reads many lines at once.

mod settings;

use std::borrow::Cow;
use std::hint::black_box;

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use messenger::internals::{self, Parser, UncheckedEnvelope};
use messenger::wire::lines::Line;
use serde::Deserialize;
use serde_json::value::RawValue;
use simd_json::{Buffers, INPUT_PADDING, Tape};
use sonic_rs::LazyValue;

#[derive(Deserialize)]
struct Envelope<'a, Raw> {
    #[serde(borrow)]
    src: Cow<'a, str>,
    #[serde(bound(deserialize = "Raw: Deserialize<'de>"))]
    body: Body<'a, Raw>,
}

#[derive(Deserialize)]
struct Body<'a, Raw> {
    #[serde(borrow, rename = "type")]
    kind: Cow<'a, str>,
    msg_id: u64,
    echo: Raw,
}

fn read_a_line(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("read a line");
    for size in [100, 256, 4096, 65536] {
        let around = r#"{"id":4,"src":"c4","dest":"n0","body":{"echo":"","type":"echo","msg_id":1}}"#.len();
        let echo = "x".repeat(size - around);
        let line = format!(
            r#"{{"id":4,"src":"c4","dest":"n0","body":{{"echo":"{echo}","type":"echo","msg_id":1}}}}"#
        );
        let mut padded = line.clone().into_bytes();
        padded.resize(size + INPUT_PADDING, 0);
        group.throughput(Throughput::Bytes(size as u64));

        let look = |message: &internals::Envelope<'_>| {
            let internals::Envelope { src, body, .. } = message;
            black_box((src, &body.kind, body.msg_id, body.get("echo")));
        };
        let mut parser = Parser::new();
        group.bench_function(BenchmarkId::new("messenger", size), |bencher| {
            bencher.iter(|| {
                let line = Line::new(black_box(line.as_bytes()));
                look(UncheckedEnvelope::parse(&mut parser, line).unwrap().check().unwrap());
            });
        });

        let (mut buffers, mut tape) = (Buffers::new(size), Some(Tape::null()));
        group.bench_function(BenchmarkId::new("simd_json tape", size), |bencher| {
            bencher.iter(|| {
                let mut filled = tape.take().unwrap().reset();
                simd_json::fill_tape_padded(black_box(&mut padded), size, &mut buffers, &mut filled).unwrap();
                tape = Some(black_box(filled).reset());
            });
        });

        group.bench_function(BenchmarkId::new("serde_json", size), |bencher| {
            bencher.iter(|| {
                let Envelope { src, body } = serde_json::from_str(black_box(&line)).unwrap();
                let Body { kind, msg_id, echo }: Body<'_, &RawValue> = body;
                black_box((src, kind, msg_id, echo.get()));
            });
        });

        group.bench_function(BenchmarkId::new("sonic-rs", size), |bencher| {
            bencher.iter(|| {
                let Envelope { src, body } = sonic_rs::from_str(black_box(&line)).unwrap();
                let Body { kind, msg_id, echo }: Body<'_, LazyValue<'_>> = body;
                black_box((src, kind, msg_id, echo.as_raw_str()));
            });
        });
    }
    group.finish();
}

criterion_group!(name = benches; config = settings::criterion(); targets = read_a_line);
criterion_main!(benches);
