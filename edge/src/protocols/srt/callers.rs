//! Routes datagrams to callers, by source address and destination socket id.

use super::caller::Caller;
use std::{cell::RefCell, collections::HashMap, net::SocketAddr, rc::Rc};

#[derive(Default)]
pub(super) struct Callers(RefCell<HashMap<(SocketAddr, u32), Rc<Caller>>>);

impl Callers {
    pub(super) fn get(&self, from: SocketAddr, socket: u32) -> Option<Rc<Caller>> {
        self.0.borrow().get(&(from, socket)).cloned()
    }

    /// Whether there are callers, and all are publishers that nobody waits for.
    pub(super) fn are_batched(&self) -> bool {
        let callers = self.0.borrow();
        !callers.is_empty() && callers.values().all(|caller| caller.is_batched())
    }

    pub(super) fn insert(&self, caller: &Rc<Caller>) {
        self.0.borrow_mut().insert((caller.from, caller.socket()), caller.clone());
    }

    /// After the handshake, a caller's datagrams name the node's socket id. False if another caller at its address has that id.
    pub(super) fn alias(&self, caller: &Rc<Caller>, server: u32) -> bool {
        let is_free =
            Rc::ptr_eq(self.0.borrow_mut().entry((caller.from, server)).or_insert_with(|| caller.clone()), caller);
        if is_free {
            caller.server.set(Some(server));
        }
        is_free
    }

    pub(super) fn remove(&self, caller: &Caller) {
        for socket in caller.server.get().into_iter().chain([caller.socket()]) {
            self.0.borrow_mut().remove(&(caller.from, socket));
        }
    }
}
