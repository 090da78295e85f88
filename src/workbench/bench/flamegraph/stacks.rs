//! Reads the output of `perf script`.
//!
//! A sample is a line `THREAD TIME: EVENT:`, a line `ADDRESS FUNCTION (FILE)` for each frame from the innermost one, and
//! an empty line.

use std::collections::BTreeMap;
use std::io::{self, BufRead};
use std::ops::Range;
use std::time::Duration;

use super::functions::is_of_library;
use crate::workbench::bench::figures::Owners;
use crate::workbench::text::format::printable;

/// What perf prints for a function or a file without a name.
const UNKNOWN: &str = "[unknown]";

/// The address of the frame with which perf ends an incomplete stack.
const NO_ADDRESS: &str = "ffffffffffffffff";

/// The functions in which a system call enters Linux, on x86-64 and ARM64.
const SYSTEM_CALL_ENTRIES: [&str; 2] = ["entry_SYSCALL", "el0_svc"];

/// A file gets a note if this percentage of the samples is in its functions without a name.
const UNNAMED_PERCENT: usize = 25;

/// The samples of one event.
#[derive(Default)]
pub(super) struct Stacks {
    /// The samples in the format of `perf script`, with names that inferno can parse and XML can hold.
    script: String,
    samples: usize,
    pub(super) owners: Owners,
    /// Frames with a name in all samples, except those of the kernel.
    named_frames: usize,
    /// For each file, the samples whose innermost frame is in a function without a name.
    unnamed: BTreeMap<String, usize>,
    lacks_kernel: bool,
}

impl Stacks {
    /// The event of all samples in [`script`](Self::script).
    pub(super) const EVENT: &str = "cpu";

    /// Reads the samples that were taken during the loads.
    ///
    /// Returns the event with more named frames: the other way of unwinding does not suit the program.
    pub(super) fn read(mut script: impl BufRead, loads: &[Range<Duration>]) -> io::Result<Self> {
        let (mut dwarf, mut frame_pointers) = (Self::default(), Self::default());
        let mut bytes = Vec::new();
        while read_sample(&mut script, &mut bytes)? {
            let text = String::from_utf8_lossy(&bytes);
            let mut lines = text.lines();
            let Some(header) = lines.next().and_then(Header::parse) else { continue };
            if is_during(loads, header.time) {
                let stacks = if header.event.starts_with("fp") { &mut frame_pointers } else { &mut dwarf };
                let mut frames = lines.filter_map(Frame::parse).collect();
                remove_false_callers(&mut frames);
                stacks.push(&header, &frames);
            }
        }
        Ok(if frame_pointers.named_frames > dwarf.named_frames { frame_pointers } else { dwarf })
    }

    pub(super) fn script(&self) -> &str {
        &self.script
    }

    pub(super) const fn samples(&self) -> usize {
        self.samples
    }

    /// Returns what the samples lack, and the remedies.
    pub(super) fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        for (file, &count) in &self.unnamed {
            let percent = 100 * count / self.samples;
            if percent >= UNNAMED_PERCENT {
                notes.push(format!("{percent} % of the samples have no function name: {}", remedy(file)));
            }
        }
        if self.lacks_kernel {
            notes.push(
                "the flamegraph lacks the time in the kernel: run `sudo sysctl kernel.perf_event_paranoid=1`"
                    .into(),
            );
        }
        notes
    }

    fn push(&mut self, header: &Header<'_>, frames: &[Frame<'_>]) {
        // A sample whose unwinding has failed still counts for its thread.
        let frames = if frames.is_empty() { &[Frame::UNKNOWN] } else { frames };

        self.samples += 1;
        if frames[0].is_kernel {
            self.owners.kernel += 1;
        } else if is_of_library(frames.iter().map(|frame| frame.function)) {
            self.owners.library += 1;
        } else {
            self.owners.program += 1;
        }
        self.lacks_kernel |= header.event.ends_with(":u:");
        self.named_frames += frames.iter().filter(|frame| frame.is_named() && !frame.is_kernel).count();
        if !frames[0].is_named() {
            *self.unnamed.entry(frames[0].label()).or_default() += 1;
        }

        // As one word after a tab, a name such as `#1` or `worker 7` has neither a comment nor the thread's id.
        let thread = escaped(header.thread).replace(' ', "_");
        self.script.extend(["\t", &thread, " 0 0: ", Self::EVENT, ":\n"]);
        // Failed unwinding can repeat a frame without a name a hundred times.
        for run in frames.chunk_by(|a, b| !a.is_named() && !b.is_named() && a.label() == b.label()) {
            let frame = &run[0];
            self.script.extend(["\t0 ", &escaped(&frame.label()), " (file)\n"]);
        }
        self.script.push('\n');
    }
}

struct Header<'a> {
    thread: &'a str,
    time: Duration,
    /// With a colon at its end. perf appends `:u` if it may not sample the kernel.
    event: &'a str,
}

impl<'a> Header<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let (rest, event) = line.trim().rsplit_once(' ')?;
        let (thread, seconds) = rest.trim_end().strip_suffix(':')?.rsplit_once(' ')?;
        let time = Duration::try_from_secs_f64(seconds.parse().ok()?).ok()?;
        Some(Self { thread: thread.trim_end(), time, event })
    }
}

struct Frame<'a> {
    /// A function and those that are inlined into it have the same address.
    address: &'a str,
    function: &'a str,
    file: &'a str,
    is_kernel: bool,
}

impl<'a> Frame<'a> {
    const UNKNOWN: Self = Self { address: NO_ADDRESS, function: UNKNOWN, file: UNKNOWN, is_kernel: false };

    fn parse(line: &'a str) -> Option<Self> {
        let (address, rest) = line.trim().split_once(' ').filter(|&(address, _)| address != NO_ADDRESS)?;
        let rest = rest.strip_suffix(')')?;
        // A path can have parentheses too.
        let (function, file) = rest.split_once(" (/").or_else(|| rest.rsplit_once(" ("))?;
        let is_kernel = address.len() == 16 && address.starts_with("ffff");
        Some(Self { address, function, file, is_kernel })
    }

    fn is_named(&self) -> bool {
        self.function != UNKNOWN
    }

    /// Returns the name of the function, or else of its file in brackets.
    fn label(&self) -> String {
        let file = self.file.rsplit('/').next().unwrap_or_default();
        if self.is_named() {
            self.function.to_owned()
        } else if self.is_kernel {
            "[kernel]".to_owned()
        } else if file.starts_with("perf-") && file.rsplit('.').next() == Some("map") {
            "[JIT]".to_owned()
        } else {
            format!("[{}]", file.trim_matches(['[', ']']))
        }
    }
}

/// Removes the inlined functions below a system call, so that it stands on the function that contains them.
///
/// perf looks up the instruction after `syscall`. That instruction belongs to the code that checks the result.
fn remove_false_callers(frames: &mut Vec<Frame<'_>>) {
    let (kernel, user) = frames.split_at(frames.iter().take_while(|frame| frame.is_kernel).count());
    // After an interrupt or a page fault, the address is right. Without names, a system call is the likely cause.
    let is_entry =
        |frame: &Frame<'_>| SYSTEM_CALL_ENTRIES.iter().any(|entry| frame.function.starts_with(entry));
    if kernel.iter().any(is_entry) || kernel.last().is_some_and(|frame| !frame.is_named()) {
        let inlined = user.windows(2).take_while(|pair| pair[0].address == pair[1].address).count();
        let start = kernel.len();
        frames.drain(start..start + inlined);
    }
}

/// Reads lines up to an empty one. Returns `false` at the end of the input.
fn read_sample(script: &mut impl BufRead, bytes: &mut Vec<u8>) -> io::Result<bool> {
    bytes.clear();
    while script.read_until(b'\n', bytes)? > 1 {}
    Ok(!bytes.is_empty())
}

fn is_during(loads: &[Range<Duration>], time: Duration) -> bool {
    loads.get(loads.partition_point(|load| load.end <= time)).is_some_and(|load| load.contains(&time))
}

/// Replaces control characters, the two signs at which inferno splits a name, and the prefix for which it drops a frame.
fn escaped(name: &str) -> String {
    printable(name).replace("->", "→").replace(';', ":").replace("(anonymous namespace)", "{anonymous}")
}

/// Returns how the functions with this [label](Frame::label) get names.
fn remedy(label: &str) -> String {
    match label {
        "[kernel]" => "for those of the kernel, run `sudo sysctl kernel.kptr_restrict=0`".to_owned(),
        "[JIT]" => "a JIT compiler has to write a perf map, as `node --perf-basic-prof` does".to_owned(),
        UNKNOWN => "perf could not unwind their stacks; build the node with frame pointers".to_owned(),
        file => format!("build {file} without stripping its symbols, or install its debug symbols"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(script: &str) -> Stacks {
        let load = |seconds: Range<u64>| Duration::from_secs(seconds.start)..Duration::from_secs(seconds.end);
        Stacks::read(script.as_bytes(), &[load(1..2), load(4..6)]).unwrap()
    }

    #[test]
    fn only_the_samples_of_the_loads_count() {
        let samples = (0..7).map(|second| format!("node {second}.5: dwarf: \n\t1 f{second} (/node)\n\n"));
        let stacks = read(&samples.collect::<Vec<_>>().concat());
        let functions: Vec<_> =
            stacks.script.split_whitespace().filter(|word| word.starts_with('f')).collect();
        assert_eq!(functions, ["f1", "f4", "f5"]);
    }

    #[test]
    fn the_event_with_more_named_frames_is_used() {
        let deep = "\t1 handle (/node)\n\t2 main (/node)\n";
        let broken = "\t1 handle (/node)\n\t7 [unknown] ([unknown])\n\t8 [unknown] ([unknown])\n";
        for (dwarf, frame_pointers) in [(deep, broken), (broken, deep)] {
            let stacks = read(&format!("node 1.5: dwarf: \n{dwarf}\nnode 1.5:    fp: \n{frame_pointers}\n"));
            assert_eq!(stacks.script, "\tnode 0 0: cpu:\n\t0 handle (file)\n\t0 main (file)\n\n");
        }
    }

    #[test]
    fn a_thread_is_one_word_and_no_frame_begins_with_a_parenthesis() {
        let stacks = read("io 1 2: x 1.5: dwarf: \n\t1 (anonymous namespace)::handle (/node)\n\n");
        assert_eq!(stacks.script, "\tio_1_2:_x 0 0: cpu:\n\t0 {anonymous}::handle (file)\n\n");
    }

    #[test]
    fn a_system_call_stands_on_the_function_that_makes_it() {
        let user =
            "\t7 le (inlined)\n\t7 read (inlined)\n\t7 turn (/node)\n\t9 run (inlined)\n\t9 main (/node)\n";
        for (entry, callers) in
            [("entry_SYSCALL_64", "turn run main"), ("asm_exc_page_fault", "le read turn run main")]
        {
            let stacks =
                read(&format!("node 1.5: dwarf: \n\tffffffff81000cb2 {entry} ([kernel.kallsyms])\n{user}\n"));
            let functions: Vec<_> =
                stacks.script.lines().skip(2).filter_map(|line| line.split(' ').nth(1)).collect();
            assert_eq!(functions.join(" "), callers);
        }
    }

    #[test]
    fn repeated_frames_are_merged_only_if_they_have_no_name() {
        let frames = "\t1 [unknown] (/node)\n".repeat(3) + &"\t2 walk (/node)\n".repeat(2);
        let stacks = read(&format!("node 1.5: dwarf: \n{frames}\n"));
        assert_eq!(["[node]", "walk"].map(|name| stacks.script.matches(name).count()), [1, 2]);
    }

    #[test]
    fn frames_without_a_name_have_a_label_and_a_remedy() {
        for (frame, label, remedy) in [
            ("\t1 [unknown] (/my nodes (old)/echo)\n", "[echo]", "build [echo] without stripping"),
            ("\t1 [unknown] (/tmp/perf-12.map)\n", "[JIT]", "perf map"),
            ("\tffffffff81000cb2 [unknown] ([unknown])\n", "[kernel]", "kptr_restrict"),
            ("\tffffffffffffffff [unknown] ([unknown])\n", "[unknown]", "frame pointers"),
        ] {
            let stacks = read(&format!("node 1.5: dwarf: \n{frame}\n"));
            assert!(stacks.script.contains(label), "{}", stacks.script);
            assert!(stacks.notes()[0].starts_with("100 % of the samples"));
            assert!(stacks.notes()[0].contains(remedy), "{:?}", stacks.notes());
        }
    }

    #[test]
    fn samples_of_user_space_alone_get_a_note() {
        let notes = |event: &str| read(&format!("node 1.5: {event}: \n\t1 main (/node)\n\n")).notes();
        assert!(notes("dwarf").is_empty());
        assert!(notes("dwarf:u")[0].contains("perf_event_paranoid"));
    }
}
