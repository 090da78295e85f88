//! Reads a request in one pass, straight into the type of its body.
//!
//! At any doubt the line stays in its buffer, unchanged. The [reader](super::reader) then parses it whole, and learns its
//! template if it can. Templates come first, so later lines of this layout, such as responses, do not get here.

use std::borrow::Cow;
use std::mem::ManuallyDrop;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use serde_core::Deserialize;

use super::envelope::{Body, Envelope};
use super::lines::Lines;
use super::template::Templates;
use crate::json::members::{LazyTape, Members};
use crate::json::pass::Pass;
use crate::json::text::Text;
use crate::json::typed::BodyPass;
use crate::json::value::Integer;

/// With this number of templates, a short and flat request is left to the other reader, which learns its template too.
///
/// A node that gets responses compares each line with their templates, up to its body. To go on from there takes less time
/// than to begin again with one pass. That does not hold for nested values, or among many templates.
const FEW_TEMPLATES: Range<usize> = 1..32;

/// Maximum bytes of such a body.
const FLAT_BODY_MAX: usize = 200;

/// The lines from one without a template on.
#[derive(Debug)]
pub struct UnreadLines<'l, 'r> {
    pub(super) lines: &'r mut Lines<'l>,
    pub(super) templates: &'r mut Templates,
}

/// What the reader does next, after it has tried to read [`UnreadLines`] in one pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnePass {
    /// At least one line is handled: go on with the next one.
    Handled,
    /// The same, but stop: the output has no room for further responses, or a timeout has to run.
    OutputFull,
    /// Parse the next line whole, and learn its template. One pass does not suit any line of its layout.
    ParseAndLearn,
    /// Parse the next line whole, without a template. One pass may suit a later line of its layout.
    ParseOnly,
}

impl<'l> UnreadLines<'l, '_> {
    /// Passes requests whose bodies are a `T` to `handle`, as long as it returns [`OnePass::Handled`]. If there are templates,
    /// this ends after one line, because they come first.
    ///
    /// `handle` takes the body out of its `Option`. By value, each closure on the way would copy it.
    #[inline(always)]
    pub(crate) fn take<T: Deserialize<'l>>(
        self,
        mut handle: impl FnMut(&mut Option<T>, &Envelope<'_>) -> OnePass,
    ) -> OnePass {
        let Self { lines, templates } = self;
        let Some((bytes, text)) = lines.ahead() else { return OnePass::ParseOnly };
        let end = if templates.known.is_empty() { text.len() } else { 0 };
        let has_few_templates = FEW_TEMPLATES.contains(&templates.known.len());
        let (nested, tape) = templates.memory();
        let Some(pass) = Pass::new(bytes, text, nested, tape) else { return OnePass::ParseOnly };

        // One guard for all lines: a body that leaves a guard is copied.
        let mut is_in_type = false;
        let result = catch_unwind(AssertUnwindSafe(|| {
            let mut body = BodyPass::new(pass);
            loop {
                let status = read_request(&mut body, lines, has_few_templates, &mut is_in_type, &mut handle);
                if status != Some(OnePass::Handled) || body.pass.at() >= end {
                    return status.unwrap_or(OnePass::ParseAndLearn);
                }
            }
        }));
        // The other reader repeats a panic of `T`, if the line is a request at all.
        result.unwrap_or_else(|panic| if is_in_type { OnePass::ParseAndLearn } else { resume_unwind(panic) })
    }
}

/// Reads a line with its newline, and passes it to `handle`. Returns `None` at any doubt.
///
/// `is_in_type` is set while `T` reads the body.
#[inline(always)]
fn read_request<'l, T: Deserialize<'l>>(
    body: &mut BodyPass<'l, '_>,
    lines: &mut Lines<'l>,
    leaves_flat_body: bool,
    is_in_type: &mut bool,
    handle: &mut impl FnMut(&mut Option<T>, &Envelope<'_>) -> OnePass,
) -> Option<OnePass> {
    let start = body.pass.at();
    body.pass.start_line();
    let mut head = Head::default();
    if head.read_usual(&mut body.pass).is_none() {
        body.pass.move_to(start);
        head.read_before_body(&mut body.pass)?;
    }
    body.open()?;
    *is_in_type = true;
    let mut value = T::deserialize(&mut *body).ok();
    *is_in_type = false;
    value.as_ref()?;
    let kind = body.close()?;
    if leaves_flat_body && is_short_and_flat(&body.pass.bytes()[body.start..body.pass.at()]) {
        return None;
    }
    let range = body.start - start..body.pass.at() - start;
    if body.pass.token("}\n").is_none() {
        head.read_after_body(&mut body.pass)?;
    }

    let all = body.pass.text();
    let text = Text { line: all.get(start..body.pass.at() - 1)?, ..all };
    if !lines.allows(text.line.len()) {
        return Some(OnePass::ParseOnly);
    }

    let tape = LazyTape::new(text, range);
    // It owns nothing, but the compiler would test each `Cow`.
    let envelope = ManuallyDrop::new(Envelope {
        src: Cow::Borrowed(head.src?),
        dest: Cow::Borrowed(head.dest?),
        body: Body::new(Cow::Borrowed(kind), body.msg_id.map(Integer::new), None, text, Members::Lazy(&tape)),
        is_bare: !head.has_id,
    });
    let status = handle(&mut value, &envelope);
    if matches!(status, OnePass::Handled | OnePass::OutputFull) {
        lines.advance(text.line.len());
    }
    Some(status)
}

/// Whether a body certainly fits into a template, and has no nested values other than arrays of numbers.
///
/// An empty array can have any elements in a later line.
#[inline(never)]
fn is_short_and_flat(body: &[u8]) -> bool {
    let inside = &body[1..];
    let begins_numbers = |at: usize| matches!(inside[at..], [b'[', b'0'..=b'9', ..]);
    body.len() <= FLAT_BODY_MAX && memchr::memchr2_iter(b'[', b'{', inside).all(begins_numbers)
}

/// The fields of an envelope other than `body`.
#[derive(Default)]
struct Head<'l> {
    src: Option<&'l str>,
    dest: Option<&'l str>,
    has_id: bool,
}

impl<'l> Head<'l> {
    /// Steps to the value of `body`, if the keys have Maelstrom's order.
    #[inline(always)]
    fn read_usual(&mut self, pass: &mut Pass<'l, '_>) -> Option<()> {
        self.has_id = pass.separator(r#"{"id":"#).is_some();
        if self.has_id {
            pass.digits()?;
            next_key(pass, r#","src":"#, r#", "src": "#)?;
        } else {
            pass.separator(r#"{"src":"#)?;
        }
        self.src = Some(pass.plain()?);
        next_key(pass, r#","dest":"#, r#", "dest": "#)?;
        self.dest = Some(pass.plain()?);
        next_key(pass, r#","body":"#, r#", "body": "#)
    }

    /// Steps to the value of `body`.
    #[inline(never)]
    fn read_before_body(&mut self, pass: &mut Pass<'l, '_>) -> Option<()> {
        pass.token("{")?;
        while pass.separator(r#""body":"#).is_none() {
            self.read_member(pass)?;
            pass.separator(",")?;
        }
        Some(())
    }

    /// Steps from the end of the body over the newline.
    #[inline(never)]
    fn read_after_body(&mut self, pass: &mut Pass<'l, '_>) -> Option<()> {
        while pass.token("}\n").is_none() {
            pass.separator(",")?;
            self.read_member(pass)?;
        }
        Some(())
    }

    /// Of repeated keys, the last one counts.
    fn read_member(&mut self, pass: &mut Pass<'l, '_>) -> Option<()> {
        match pass.key()? {
            b"src" => self.src = Some(pass.plain()?),
            b"dest" => self.dest = Some(pass.plain()?),
            b"id" => {
                pass.digits()?;
                self.has_id = true;
            }
            _ => return None,
        }
        Some(())
    }
}

/// Steps over a comma, a key and a colon, in either spelling.
#[inline(always)]
fn next_key(pass: &mut Pass<'_, '_>, compact: &str, with_spaces: &str) -> Option<()> {
    pass.token(compact).or_else(|| pass.token(with_spaces))
}
