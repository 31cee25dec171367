//! Epoll instances, which report watched objects in the order in which they became ready.
use super::World;
use super::object::{ERROR, HANG_UP, Kind, Watch};
use std::collections::{BTreeMap, VecDeque};

const EDGE: u32 = libc::EPOLLET as u32;
const ONCE: u32 = libc::EPOLLONESHOT as u32;

/// The identity of an epoll watch: a descriptor number and an object. The descriptor referred to that object when the
/// watch was added.
pub type Key = (i32, usize);

struct Item {
    events: u32,
    data: u64,
    is_pending: bool,
}

impl Item {
    fn wanted(&self) -> u32 {
        if self.events & !(EDGE | ONCE) == 0 {
            0 // a one-shot watch that has fired
        } else {
            self.events | ERROR | HANG_UP
        }
    }
}

#[derive(Default)]
pub struct Epoll {
    items: BTreeMap<Key, Item>,
    pending: VecDeque<Key>,
}

impl Epoll {
    pub fn objects(&self) -> Vec<usize> {
        self.items.keys().map(|key| key.1).collect()
    }
    pub fn remove(&mut self, key: Key) -> bool {
        self.pending.retain(|pending| *pending != key);
        self.items.remove(&key).is_some()
    }
    /// Returns the watches that may be ready, each with its event mask.
    pub fn ready(&self) -> impl Iterator<Item = (Key, u32)> + '_ {
        self.pending.iter().filter_map(|key| Some((*key, self.items.get(key)?.wanted())))
    }
    /// Handles a change to a watched object. Queues the watch and returns `true` if the watch requests any of the
    /// events in `ready`.
    ///
    /// An edge-triggered watch fires on any new data, even if the object was already ready.
    pub fn changed(&mut self, key: Key, ready: u32) -> bool {
        let Some(item) = self.items.get_mut(&key) else { return false };
        let counts = item.wanted() & ready != 0;
        if counts && !item.is_pending {
            item.is_pending = true;
            self.pending.push_back(key);
        }
        counts
    }
}

impl World {
    pub fn epoll(&mut self, object: usize) -> Option<&mut Epoll> {
        match &mut self.find_mut(object)?.kind {
            Kind::Epoll(epoll) => Some(epoll),
            _ => None,
        }
    }

    /// Adds a watch if `is_new` is true (`EPOLL_CTL_ADD`). Otherwise modifies an existing watch (`EPOLL_CTL_MOD`).
    pub fn watch(&mut self, epoll: usize, key: Key, events: u32, data: u64, is_new: bool) -> Result<(), i32> {
        let ready = self.readiness(key.1);
        let poll = self.epoll(epoll).ok_or(libc::EINVAL)?;
        if is_new == poll.items.contains_key(&key) {
            return Err(if is_new { libc::EEXIST } else { libc::ENOENT });
        }
        poll.remove(key);
        poll.items.insert(key, Item { events, data, is_pending: false });
        let is_ready = poll.changed(key, ready);
        if is_new {
            self.object(key.1).watchers.push(Watch { epoll, key });
        }
        if is_ready {
            self.notify(epoll);
        }
        Ok(())
    }
    /// Removes a watch (`EPOLL_CTL_DEL`).
    pub fn unwatch(&mut self, epoll: usize, key: Key) -> Result<(), i32> {
        if !self.epoll(epoll).ok_or(libc::EINVAL)?.remove(key) {
            return Err(libc::ENOENT);
        }
        self.object(key.1).watchers.retain(|watch| watch.epoll != epoll || watch.key != key);
        Ok(())
    }
    /// Dequeues up to `count_max` ready events, each with its user data.
    pub fn take_events(&mut self, epoll: usize, count_max: usize) -> Result<Vec<(u32, u64)>, i32> {
        let mut events = vec![];
        for _ in 0..self.epoll(epoll).ok_or(libc::EINVAL)?.pending.len() {
            let Some(poll) = self.epoll(epoll).filter(|_| events.len() < count_max) else { break };
            let Some(key) = poll.pending.pop_front() else { break };
            let ready = self.readiness(key.1);
            let Some(poll) = self.epoll(epoll) else { break };
            let Some(item) = poll.items.get_mut(&key) else { continue };
            item.is_pending = false;
            let hit = ready & item.wanted();
            if hit == 0 {
                continue;
            }
            events.push((hit, item.data));
            if item.events & ONCE != 0 {
                item.events &= EDGE | ONCE;
            } else if item.events & EDGE == 0 {
                item.is_pending = true;
                poll.pending.push_back(key);
            }
        }
        Ok(events)
    }
}
