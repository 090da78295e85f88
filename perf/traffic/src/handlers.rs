//! The two ways to run the same code as a node: with `request.parse()`, and as a `TypedHandler`.

use std::borrow::{Borrow, BorrowMut};

use messenger::{Context, Handler, Request, RpcError, TypedHandler};

use crate::behaviour::Behaviour;
use crate::state::State;
use crate::store::{Store, Untagged};

macro_rules! parsing_handlers {
    ($($behaviour:ty)*) => {$(
        impl Handler for $behaviour {
            fn on_init(&mut self, cx: &mut Context<'_, Self>) {
                self.start(cx);
            }

            fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
                self.handle(request.parse()?, request, cx)
            }
        }
    )*};
}

parsing_handlers! { State Store Untagged }

/// A behaviour as a [`TypedHandler`].
pub struct Typed<B>(pub B);

impl<B: Behaviour> TypedHandler for Typed<B> {
    type Body<'a> = B::Body<'a>;

    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        self.0.start(cx);
    }

    fn on_request(
        &mut self,
        body: B::Body<'_>,
        request: &Request<'_>,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), RpcError> {
        self.0.handle(body, request, cx)
    }
}

impl<B> Borrow<B> for Typed<B> {
    fn borrow(&self) -> &B {
        &self.0
    }
}

impl<B> BorrowMut<B> for Typed<B> {
    fn borrow_mut(&mut self) -> &mut B {
        &mut self.0
    }
}
