//! Errors of other libraries as responses.

use std::error::Error;
use std::fmt;

use messenger::{CallError, ErrorCode, OrCode as _, RpcError};

/// An error with a cause. Like an error of anyhow, it prints the cause only for `{:#}`.
#[derive(Debug)]
struct Context(&'static str, Box<dyn Error + Send + Sync>);

impl fmt::Display for Context {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if f.alternate() { write!(f, "{}: {:#}", self.0, self.1) } else { f.write_str(self.0) }
    }
}

impl Error for Context {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        Some(&*self.1)
    }
}

fn nested() -> Context {
    Context("reading the limit", Box::new(Context("opening the file", "no such file".into())))
}

const NESTED: &str = "reading the limit: opening the file: no such file";

#[test]
fn or_code_keeps_the_causes_that_an_error_prints() {
    assert_eq!(
        Err::<(), _>(nested()).or_code(ErrorCode::ABORT),
        Err(RpcError::new(ErrorCode::ABORT, NESTED))
    );
}

#[test]
fn a_boxed_error_is_indefinite_and_keeps_its_causes() {
    let expected = RpcError::new(ErrorCode::CRASH, NESTED);
    assert_eq!(RpcError::from(Box::new(nested()) as Box<dyn Error>), expected);
    assert_eq!(RpcError::from(Box::new(nested()) as Box<dyn Error + Send + Sync>), expected);
}

#[test]
fn a_box_does_not_change_an_error_of_this_crate() {
    let refusal = RpcError::precondition_failed("another value");
    assert_eq!(RpcError::from(Box::<dyn Error>::from(refusal.clone())), refusal);
    let timeout = CallError::Timeout { attempts: 2 };
    assert_eq!(RpcError::from(Box::<dyn Error>::from(timeout.clone())), timeout.into());
}

#[test]
fn a_definite_cause_does_not_make_its_error_definite() {
    let error: Box<dyn Error> =
        Box::new(Context("the second write", Box::new(RpcError::malformed("no key"))));
    assert_eq!(RpcError::from(error).code, ErrorCode::CRASH);
}

#[test]
fn a_cause_that_the_error_prints_is_not_repeated() {
    let error = Context("reading: no such file", "no such file".into());
    assert_eq!(RpcError::with_causes(ErrorCode::ABORT, &error).text, "reading: no such file");
}

#[test]
fn causes_beyond_the_limit_are_marked() {
    let text = |causes: usize| {
        let error = (0..causes).fold("end".into(), |cause, index| -> Box<dyn Error + Send + Sync> {
            Box::new(Context(["a", "b"][index % 2], cause))
        });
        RpcError::with_causes(ErrorCode::CRASH, &*error).text
    };
    assert!(text(32).ends_with("b: a: end"), "{}", text(32));
    assert!(text(33).ends_with("b: a: …"), "{}", text(33));
}
