//! `messenger help`: prints the help of the program, a subcommand, a workload or a part of the protocol.

mod page;
mod tasks;
mod words;

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fmt::Write as _;
use std::io;
use std::process::ExitCode;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::error::{ContextKind, ContextValue};
use clap::{Arg, Args, Command};

use crate::cli::job::long_help;
use crate::cli::job::options::with_workloads;
use crate::cli::print::screen::Screen;
use crate::cli::print::terminal::{INVALID_ARGUMENTS, invalid, print, print_styled};
use crate::services::Service;
use crate::workbench::text::manual_table::Row;
use crate::workbench::verdict::catalog;
use crate::workbench::workload::Workload;
use crate::workbench::workload::manual::manual;

#[derive(Args, Default)]
pub(in crate::cli) struct HelpArgs {
    /// A subcommand; a task, such as 3c or 1-2-1; a workload, to list its requests, responses and errors; services, errors, data, agree, workload, project, course, verdicts or glossary; or a word from the output, such as lost, G1b or time scale
    #[arg(value_name = "SUBCOMMAND|WORKLOAD|TOPIC")]
    topic: Vec<String>,
}

/// A part of the protocol or of the results that is the same in all workloads.
struct Topic {
    name: &'static str,
    about: &'static str,
    body: Body,
}

#[derive(Clone, Copy)]
enum Body {
    Plain(&'static str),
    /// A page of the manual.
    Page(&'static str),
    /// A part of a page.
    Excerpt(fn() -> String),
    /// The names in these rows of a page.
    Names(fn() -> Vec<Row>),
}

impl Topic {
    fn print(&self) -> io::Result<()> {
        let mut screen = Screen::of_stdout(false).unwrap_or_else(Screen::of_pipe);
        match self.body {
            Body::Plain(text) => return print(text.as_bytes()),
            Body::Page(page) => page::add(&mut screen, page),
            Body::Excerpt(text) => page::add(&mut screen, &text()),
            Body::Names(rows) => words::add_names(&mut screen, &rows()),
        }
        print_styled(&screen.finish())
    }
}

const SERVICES: Topic = Topic {
    name: "services",
    about: "Requests of lin-kv, seq-kv, lww-kv and lin-tso",
    body: Body::Plain(include_str!("services.txt")),
};

const ERRORS: Topic = Topic {
    name: "errors",
    about: "Error codes and their meanings",
    body: Body::Plain(include_str!("errors.txt")),
};

const AGREE: Topic = Topic {
    name: "agree",
    about: "Assertions in a node: agree!, always! and sometimes!",
    body: Body::Plain(include_str!("agree.txt")),
};

/// Further names of [`AGREE`].
const ASSERTIONS: [&str; 2] = ["always", "sometimes"];

const TOPICS: [Topic; 9] = [
    SERVICES,
    ERRORS,
    Topic {
        name: "data",
        about: "The folder for state that survives a kill",
        body: Body::Plain(include_str!("data.txt")),
    },
    AGREE,
    Topic {
        name: "workload",
        about: "A program with your own requests, and your rules for their responses",
        body: Body::Page(include_str!("../../../docs/own-workload.md")),
    },
    Topic {
        name: "project",
        about: "messenger.toml: your node, its build, and defaults for flags",
        body: Body::Plain(include_str!("project.txt")),
    },
    Topic {
        name: "course",
        about: "The tasks of the course \"The Messenger\"; `help 1-2-1` describes one",
        body: Body::Excerpt(tasks::course),
    },
    Topic {
        name: "verdicts",
        about: "The names of all findings; `help NAME` gives the usual cause and next step",
        body: Body::Names(|| catalog::rows().collect()),
    },
    Topic {
        name: "glossary",
        about: "The words in Messenger's output; `help WORD` explains one",
        body: Body::Names(|| words::rows().collect()),
    },
];

/// Sets the workloads of all subcommands, and the topics that `help` accepts. Shell completions list these names.
pub(in crate::cli) fn with_topics(command: Command, all: &[&'static dyn Workload]) -> Command {
    let command = with_workloads(command, all).mut_subcommand("test", long_help::with_headings);
    let topics = Topics::of(&command, all);
    command.mut_subcommand("help", |help| {
        help.mut_arg("topic", |arg| arg.value_parser(topics).hide_possible_values(true))
    })
}

/// The names that `help` accepts.
#[derive(Clone)]
struct Topics {
    pages: Vec<String>,
}

impl Topics {
    fn of(program: &Command, all: &[&'static dyn Workload]) -> Self {
        let subcommands = program.get_subcommands().filter(|subcommand| !subcommand.is_hide_set());
        let mut pages: Vec<String> = subcommands.map(|subcommand| subcommand.get_name().to_owned()).collect();
        pages.extend(all.iter().map(|workload| workload.name().to_owned()));
        let others = TOPICS.map(|topic| topic.name).into_iter().chain(Service::ALL.map(Service::name));
        for name in others {
            if !pages.iter().any(|page| page == name) {
                pages.push(name.to_owned());
            }
        }
        Self { pages }
    }

    /// Returns the pages, and then the words.
    ///
    /// This parses pages of the manual, so a node must not call it at startup.
    fn names(&self) -> impl Iterator<Item = String> {
        let words: BTreeSet<_> = words::names().chain(ASSERTIONS.map(str::to_owned)).collect();
        self.pages.iter().cloned().chain(words.into_iter().filter(|word| !self.pages.contains(word)))
    }

    /// Finds a name in any case. The error lists only the pages, because the words would fill a screen.
    fn find(&self, arguments: &[String], help: &Command) -> Result<String, clap::Error> {
        // A user can copy a word with its punctuation, as in `why:` or `agree!`.
        let name = words::hyphenated(arguments.join(" ").trim_end_matches([':', '!']));
        let label = without_count(&name);
        if let Some(known) = self.names().find(|known| label.eq_ignore_ascii_case(known)) {
            return Ok(known);
        }
        if is_error_code(&name) {
            return Ok(ERRORS.name.to_owned());
        }
        let arg = help.get_positionals().next();
        PossibleValuesParser::new(self.names()).parse_ref(help, arg, name.as_ref()).map_err(|mut error| {
            error.insert(ContextKind::ValidValue, ContextValue::Strings(self.pages.clone()));
            error
        })
    }
}

/// Removes the number before a label, as in `8-at-a-time` or `1-skipped`.
fn without_count(name: &str) -> &str {
    let is_count = |word: &str| word.replace(',', "").parse::<u64>().is_ok();
    name.split_once('-').filter(|(first, _)| is_count(first)).map_or(name, |(_, label)| label)
}

/// Whether the name is like `error-22` or `22`.
fn is_error_code(name: &str) -> bool {
    name.to_ascii_lowercase().trim_start_matches("error-").parse::<u32>().is_ok()
}

/// Accepts any argument, because it can be one word of a term. [`Topics::find`] checks the whole name.
impl TypedValueParser for Topics {
    type Value = String;

    fn parse_ref(&self, _: &Command, _: Option<&Arg>, value: &OsStr) -> Result<String, clap::Error> {
        Ok(value.to_string_lossy().into_owned())
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(self.names().map(PossibleValue::new)))
    }
}

pub(in crate::cli) fn run(
    args: &HelpArgs,
    mut program: Command,
    all: &[&'static dyn Workload],
) -> io::Result<ExitCode> {
    program.build();
    if args.topic.is_empty() {
        return print(overview(&mut program, all).as_bytes()).map(|()| ExitCode::SUCCESS);
    }
    if let Some(text) = tasks::help(&args.topic, Screen::of_stdout(false)) {
        print_styled(&text)?;
        // 1 is also the code of an error.
        if args.topic != ["1"] {
            return Ok(ExitCode::SUCCESS);
        }
    }
    let help = program.find_subcommand("help").expect("this subcommand is running");
    let topic = match Topics::of(&program, all).find(&args.topic, help) {
        Ok(topic) => topic,
        Err(error) => {
            // The status is the same if stderr is closed.
            let _ = error.print();
            return Ok(INVALID_ARGUMENTS.into());
        }
    };

    if let Some(text) = topic_help(&topic, &mut program, all) {
        print(text.as_bytes())?;
    } else if let Some(topic) = find_topic(&topic) {
        topic.print()?;
    } else {
        let text = words::help(&topic, Screen::of_stdout(false));
        print_styled(&text.ok_or_else(|| invalid(format!("no help for {topic}")))?)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns the help of the program, and lists of its workloads and topics.
fn overview(program: &mut Command, all: &[&'static dyn Workload]) -> String {
    let mut text =
        format!("{}\nWorkloads (`help WORKLOAD` lists its messages):\n", program.render_long_help());
    for workload in all {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "  {:<15} {}", workload.name(), workload.about());
    }
    text + "\nTopics (`help TOPIC`):\n" + &topic_list("")
}

/// Returns one line for each topic, with the prefix before its name.
fn topic_list(prefix: &str) -> String {
    TOPICS.map(|Topic { name, about, .. }| format!("  {prefix}{name:<15} {about}\n")).concat()
}

fn topic_help(topic: &str, program: &mut Command, all: &[&'static dyn Workload]) -> Option<String> {
    if let Some(subcommand) = program.find_subcommand_mut(topic) {
        return Some(subcommand.render_long_help().to_string());
    }
    // `lin-kv` is both a workload and a service.
    let workload = all.iter().find(|workload| workload.name() == topic)?;
    Some(format!("{}\nSee also:\n{}", manual(*workload), topic_list("help ")))
}

fn find_topic(name: &str) -> Option<Topic> {
    if Service::ALL.map(Service::name).contains(&name) {
        return Some(SERVICES);
    }
    if ASSERTIONS.contains(&name) {
        return Some(AGREE);
    }
    TOPICS.into_iter().find(|topic| topic.name == name)
}
