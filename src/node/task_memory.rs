//! The boxes of the futures of tasks. A task reuses the box of an earlier task with the same type of future.

use std::any::{Any, TypeId};
use std::pin::Pin;
use std::task::{Context, Poll};

use super::answer::Answer;
use crate::wire::error::RpcError;

/// Maximum bytes in the empty boxes for one type of future.
const BYTES_KEPT: usize = 256 << 10;

pub(super) type BoxedFuture = Pin<Box<dyn TaskFuture>>;

/// The future of a task.
pub(super) trait TaskFuture {
    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<Answer, RpcError>>;

    /// Drops the future, and keeps its box.
    fn recycle(self: Pin<Box<Self>>, memory: &mut TaskMemory);
}

/// The [`EmptyBoxes`] for each type of future.
#[derive(Default)]
pub(super) struct TaskMemory(Vec<(TypeId, Box<dyn Any>)>);

type EmptyBoxes<F> = Vec<Pin<Box<Option<F>>>>;

impl TaskMemory {
    #[inline(always)]
    pub(super) fn pin<F>(&mut self, future: F) -> BoxedFuture
    where
        F: Future<Output = Result<Answer, RpcError>> + 'static,
    {
        let mut boxed = self.empty_boxes().pop().unwrap_or_else(|| Box::pin(None));
        boxed.set(Some(future));
        boxed
    }

    /// A program has few types of tasks, so the search is linear.
    #[inline(always)]
    fn empty_boxes<F: 'static>(&mut self) -> &mut EmptyBoxes<F> {
        let known = self.0.iter().position(|(id, _)| *id == TypeId::of::<F>());
        let index = known.unwrap_or_else(|| self.add_type::<F>());
        self.0[index].1.downcast_mut().expect("the id is that of this type")
    }

    #[cold]
    fn add_type<F: 'static>(&mut self) -> usize {
        self.0.push((TypeId::of::<F>(), Box::new(EmptyBoxes::<F>::new())));
        self.0.len() - 1
    }
}

impl<F: Future<Output = Result<Answer, RpcError>> + 'static> TaskFuture for Option<F> {
    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        self.as_pin_mut().expect("an empty box belongs to no task").poll(cx)
    }

    fn recycle(mut self: Pin<Box<Self>>, memory: &mut TaskMemory) {
        self.set(None);
        let boxes = memory.empty_boxes();
        if (boxes.len() + 1) * size_of::<Self>() <= BYTES_KEPT {
            boxes.push(self);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::{Ready, ready};

    use super::*;

    #[test]
    fn boxes_are_reused_up_to_the_limit() {
        type Done = Ready<Result<Answer, RpcError>>;
        let done = || ready(Ok(Answer::new("")));
        let limit = BYTES_KEPT / size_of::<Option<Done>>();

        let mut memory = TaskMemory::default();
        let futures: Vec<_> = (0..=limit).map(|_| memory.pin(done())).collect();
        for future in futures {
            future.recycle(&mut memory);
        }
        assert_eq!(memory.empty_boxes::<Done>().len(), limit);
        assert!(memory.empty_boxes::<Done>().iter().all(|boxed| boxed.is_none()));

        drop(memory.pin(done()));
        assert_eq!(memory.empty_boxes::<Done>().len(), limit - 1);
    }
}
