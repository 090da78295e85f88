//! Flat, borrowed structs for bodies. A tagged enum or `flatten` would be slower, because serde buffers their fields.

use std::borrow::Cow;
use std::hint::black_box;

use serde::Deserialize;

use crate::library::Library;
use crate::node::Node;
use crate::output::Client;

/// A kind of messages, and their handler for a node of type `N`.
pub trait Traffic<N> {
    type Body<'a>: Deserialize<'a>;

    fn handle(body: Self::Body<'_>, src: &[u8], node: &mut N);
}

#[derive(Deserialize)]
pub struct Envelope<'a, B> {
    pub src: &'a str,
    pub dest: &'a str,
    pub body: B,
}

/// Passes a message to its handler.
#[inline(always)]
pub fn deliver<N, T: Traffic<N>>(message: Envelope<'_, T::Body<'_>>, node: &mut N) {
    black_box(message.dest);
    T::handle(message.body, message.src.as_bytes(), node);
}

/// Defines a struct with `type`, `msg_id` and the listed fields. A missing `optional` field has its default value.
macro_rules! body {
    (
        $(#[$attribute:meta])*
        struct $name:ident
        $({ $($(#[$required_attribute:meta])* $required:ident: $required_type:ty),* $(,)? })?
        $(optional { $($(#[$optional_attribute:meta])* $optional:ident: $optional_type:ty),* $(,)? })?
    ) => {
        $(#[$attribute])*
        #[derive(serde::Deserialize)]
        #[allow(clippy::struct_field_names, reason = "the names are those in the messages")]
        pub struct $name<'a> {
            pub r#type: &'a str,
            #[serde(default)]
            pub msg_id: u64,
            $($($(#[$required_attribute])* pub $required: $required_type,)*)?
            $($($(#[$optional_attribute])* #[serde(default)] pub $optional: $optional_type,)*)?
        }
    };
}

/// Defines structs as [`body!`] does, each with a handler that has an action for each `type`.
///
/// The actions can use `$node`, `$client` and the fields. In the type of the node, `L` is the library.
macro_rules! handlers {
    (|$node:ident: $node_type:ty, $client:ident| $(
        $(#[$attribute:meta])*
        struct $name:ident
        $({ $($(#[$required_attribute:meta])* $required:ident: $required_type:ty),* $(,)? })?
        $(optional { $($(#[$optional_attribute:meta])* $optional:ident: $optional_type:ty),* $(,)? })?
        $(let $variable:ident = $value:expr;)?
        match type { $($kind:pat => $action:expr,)* }
    )*) => {$(
        $crate::body::body! {
            $(#[$attribute])*
            struct $name
            $({ $($(#[$required_attribute])* $required: $required_type),* })?
            $(optional { $($(#[$optional_attribute])* $optional: $optional_type),* })?
        }

        impl<L: $crate::library::Library> $crate::body::Traffic<$node_type> for $name<'_> {
            type Body<'a> = $name<'a>;

            #[inline(always)]
            fn handle(body: $name<'_>, src: &[u8], $node: &mut $node_type) {
                let $name { r#type, msg_id, $($($required,)*)? $($($optional,)*)? } = body;
                let $client = $crate::output::Client { name: src, msg_id };
                $(let $variable = $value;)?
                match r#type {
                    $($kind => $action,)*
                    other => $crate::body::unknown_type(other),
                }
            }
        }
    )*};
}

pub(crate) use {body, handlers};

#[cold]
pub fn unknown_type(kind: &str) -> ! {
    panic!("unknown type: {kind}")
}

body! {
    /// The only body that is the same in recorded and in generated traffic.
    struct Echo { #[serde(borrow)] echo: Cow<'a, str> }
}

impl<L: Library, State, Call> Traffic<Node<L, State, Call>> for Echo<'_> {
    type Body<'a> = Echo<'a>;

    #[inline(always)]
    fn handle(Echo { r#type, msg_id, echo }: Echo<'_>, src: &[u8], node: &mut Node<L, State, Call>) {
        match r#type {
            "echo" => node.out.respond(Client { name: src, msg_id }, r#""echo_ok","echo":"#, &echo),
            other => unknown_type(other),
        }
    }
}
