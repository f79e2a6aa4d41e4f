//! A mailbox is a thread's queue. All messages keep their order. Under overload, only droppable ones, such as packets,
//! are lost.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
        mpsc::{self, RecvTimeoutError},
    },
    time::Duration,
};

pub(super) trait Message {
    /// Whether it may be lost, as on a congested network. The number of other messages is bounded by those of connections and feeds.
    fn is_droppable(&self) -> bool;
}

pub(super) struct Sender<T> {
    queue: mpsc::Sender<T>,
    droppable: Arc<AtomicUsize>,
    droppable_max: usize,
}

pub(super) struct Receiver<T> {
    queue: mpsc::Receiver<T>,
    droppable: Arc<AtomicUsize>,
}

pub(super) fn channel<T>(droppable_max: usize) -> (Sender<T>, Receiver<T>) {
    let (sender, receiver) = mpsc::channel();
    let droppable = Arc::<AtomicUsize>::default();
    (Sender { queue: sender, droppable: droppable.clone(), droppable_max }, Receiver { queue: receiver, droppable })
}

impl<T: Message> Sender<T> {
    /// Never waits. Returns false if the message was dropped.
    pub(super) fn send(&self, message: T) -> bool {
        if message.is_droppable() && self.droppable.fetch_add(1, Relaxed) >= self.droppable_max {
            self.droppable.fetch_sub(1, Relaxed);
            return false;
        }
        // The thread ends only at shutdown.
        drop(self.queue.send(message));
        true
    }
}

impl<T: Message> Receiver<T> {
    pub(super) fn try_recv(&self) -> Option<T> {
        self.queue.try_recv().ok().inspect(|message| self.count(message))
    }

    pub(super) fn recv_timeout(&self, timeout: Duration) -> Result<T, RecvTimeoutError> {
        self.queue.recv_timeout(timeout).inspect(|message| self.count(message))
    }

    fn count(&self, message: &T) {
        self.droppable.fetch_sub(message.is_droppable().into(), Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Message for char {
        fn is_droppable(&self) -> bool {
            self.is_lowercase()
        }
    }

    #[test]
    fn a_full_mailbox_drops_packets_and_keeps_commands_in_order() {
        let (sender, receiver) = channel(2);
        for _ in 0..2 {
            let accepted: String = "aBcdEf".chars().filter(|message| sender.send(*message)).collect();
            assert_eq!(accepted, "aBcE");
            assert_eq!(std::iter::from_fn(|| receiver.try_recv()).collect::<String>(), accepted);
        }
    }
}
