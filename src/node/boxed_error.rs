//! Boxed errors as responses.

use std::error::Error;

use super::call::outcome::CallError;
use super::executor::timeout::TimedOut;
use super::quorum::votes::NoQuorum;
use crate::wire::envelope::SchemaError;
use crate::wire::error::{ErrorCode, RpcError};

/// Code 13, with the texts of the error and of its causes. An error of this crate has the same result as without a box.
impl From<Box<dyn Error>> for RpcError {
    fn from(error: Box<dyn Error>) -> Self {
        let own_types =
            [unbox::<Self>, unbox::<CallError>, unbox::<NoQuorum>, unbox::<SchemaError>, unbox::<TimedOut>];
        let own = own_types.iter().find_map(|unbox| unbox(&*error));
        own.unwrap_or_else(|| Self::with_causes(ErrorCode::CRASH, &*error))
    }
}

/// As for `Box<dyn Error>`.
impl From<Box<dyn Error + Send + Sync>> for RpcError {
    fn from(error: Box<dyn Error + Send + Sync>) -> Self {
        Self::from(error as Box<dyn Error>)
    }
}

fn unbox<E: Error + Clone + Into<RpcError> + 'static>(error: &(dyn Error + 'static)) -> Option<RpcError> {
    error.downcast_ref::<E>().cloned().map(Into::into)
}
