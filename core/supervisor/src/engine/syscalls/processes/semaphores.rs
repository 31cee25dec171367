//! System V semaphores. Each node has separate semaphores, even without an IPC namespace.
use crate::engine::Engine;
use crate::engine::clock::SECOND;
use crate::engine::collections::VecMap;
use crate::engine::kernel::memory;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::threads::{State, WaitFor};
use libc::*;
use std::collections::BTreeMap;
use std::mem::offset_of;

// The limits are Linux's defaults.
const VALUE_MAX: i32 = 32767;
const SETS_MAX: usize = 32000;
const SET_SIZE_MAX: i32 = 32000;
const OPERATIONS_MAX: u64 = 500;

/// The key of a semaphore set: a node index, and the set's ID on that node.
type SetId = (usize, i32);

#[derive(Default)]
pub struct Semaphores {
    sets: BTreeMap<SetId, Set>,
    /// The number of semaphore sets that each node has created.
    created: VecMap<usize, i32>,
}

impl Semaphores {
    /// Removes the semaphore sets of a node that has lost power.
    pub fn clear(&mut self, node: usize) {
        self.sets.retain(|id, _| id.0 != node);
    }
}

#[derive(Default)]
struct Set {
    key: i32,
    /// The user and group IDs of the set's creator.
    owner: (u32, u32),
    mode: u32,
    values: Vec<i32>,
    /// The ID of the process that last changed each semaphore.
    changed_by: Vec<i32>,
    /// The wall-clock times of the last operation and of the last control command, in seconds.
    operated_s: u64,
    controlled_s: u64,
    /// The `SEM_UNDO` adjustments, by process and semaphore. When a process exits, each of its adjustments is added to
    /// the corresponding semaphore.
    adjustments: VecMap<(usize, usize), i32>,
    waiters: Vec<Request>,
}

#[derive(Clone, Copy)]
struct Operation {
    semaphore: usize,
    change: i32,
    flags: i32,
}

struct Request {
    caller: Caller,
    /// The ID that the calling process has on its node.
    id: i32,
    /// The sequence number of the caller's wait for this request (see `Thread::waits`).
    wait: u64,
    operations: Vec<Operation>,
    /// The index of the semaphore operation that blocked this request most recently.
    blocker: usize,
}

impl Set {
    /// Performs all operations of a request or none. Returns `None` if the caller must wait.
    fn perform(&mut self, request: &mut Request, now_s: u64) -> Option<Result<i64, i32>> {
        let mut changed = VecMap::new();
        for (i, operation) in request.operations.iter().enumerate() {
            let value = changed.entry(operation.semaphore).or_insert(self.values[operation.semaphore]);
            *value += operation.change;
            if *value < 0 || operation.change == 0 && *value != 0 {
                request.blocker = i;
                return (operation.flags & IPC_NOWAIT != 0).then_some(Err(EAGAIN));
            }
            if *value > VALUE_MAX {
                return Some(Err(ERANGE));
            }
        }
        for (semaphore, value) in changed {
            (self.values[semaphore], self.changed_by[semaphore]) = (value, request.id);
        }
        for undone in request.operations.iter().filter(|operation| operation.flags & SEM_UNDO != 0) {
            let adjustment = self.adjustments.entry((request.caller.process, undone.semaphore)).or_default();
            *adjustment = adjustment.saturating_sub(undone.change);
        }
        self.operated_s = now_s;
        Some(Ok(0))
    }
    fn assign(&mut self, first: usize, values: &[i32], id: i32, now_s: u64) -> Result<(), i32> {
        if !values.iter().all(|value| (0..=VALUE_MAX).contains(value)) {
            return Err(ERANGE);
        }
        let range = first..first + values.len();
        self.adjustments.retain(|(_, semaphore), _| !range.contains(semaphore));
        self.values[range.clone()].copy_from_slice(values);
        self.changed_by[range].fill(id);
        self.controlled_s = now_s;
        Ok(())
    }
    /// Returns the set's `struct semid_ds`.
    fn describe(&self) -> [u8; size_of::<semid_ds>()] {
        let mut bytes = [0; size_of::<semid_ds>()];
        let (user, group) = self.owner;
        let permissions = [self.key as u32, user, group, user, group, self.mode].map(u32::to_le_bytes);
        bytes[..24].copy_from_slice(permissions.as_flattened());
        let words = [
            (offset_of!(semid_ds, sem_otime), self.operated_s),
            (offset_of!(semid_ds, sem_ctime), self.controlled_s),
            (offset_of!(semid_ds, sem_nsems), self.values.len() as u64),
        ];
        for (at, word) in words {
            bytes[at..at + 8].copy_from_slice(&word.to_le_bytes());
        }
        bytes
    }
}

impl Engine {
    pub(crate) fn semget(&mut self, c: Caller) -> Answer {
        let [key, size, flags, ..] = c.args;
        let (key, size, flags) = (key as i32, size as i32, flags as i32);
        if !(0..=SET_SIZE_MAX).contains(&size) {
            return Err(EINVAL);
        }
        let (size, controlled_s) = (size as usize, self.wall_clock(c.node) / SECOND);
        let sets = self.semaphores.sets.range((c.node, 0)..=(c.node, i32::MAX));
        match sets.clone().find(|(_, set)| key != IPC_PRIVATE && set.key == key) {
            Some(_) if flags & (IPC_CREAT | IPC_EXCL) == IPC_CREAT | IPC_EXCL => return Err(EEXIST),
            Some((_, set)) if size > set.values.len() => return Err(EINVAL),
            Some((id, _)) => return Ok(Return(i64::from(id.1))),
            None if key != IPC_PRIVATE && flags & IPC_CREAT == 0 => return Err(ENOENT),
            None if size == 0 => return Err(EINVAL),
            None if sets.count() >= SETS_MAX => return Err(ENOSPC),
            None => {}
        }
        let created = self.semaphores.created.entry(c.node).or_default();
        let id = *created;
        *created = id.checked_add(1).ok_or(ENOSPC)?;
        let (values, changed_by, mode) = (vec![0; size], vec![0; size], flags as u32 & 0o777);
        let owner = self.credentials_of(c.process);
        let set = Set { key, owner, mode, values, changed_by, controlled_s, ..Set::default() };
        self.semaphores.sets.insert((c.node, id), set);
        Ok(Return(i64::from(id)))
    }

    pub(crate) fn semop(&mut self, c: Caller) -> Answer {
        let [id, _, _, timeout_at, ..] = c.args;
        let (id, operations) = ((c.node, id as i32), read_operations(c)?);
        let limit = if c.number == SYS_semtimedop { self.timeout_at(c, timeout_at)? } else { None };
        let (thread, now_s) = (&self.threads[&c.tid], self.wall_clock(c.node) / SECOND);
        let set = self.semaphores.sets.get_mut(&id).ok_or(if thread.has_waited { EIDRM } else { EINVAL })?;
        if operations.iter().any(|operation| operation.semaphore >= set.values.len()) {
            return Err(EFBIG);
        }
        let (process_id, wait) = (self.processes[c.process].inner_id, thread.waits + 1);
        let mut request = Request { caller: c, id: process_id, wait, operations, blocker: 0 };
        if let Some(result) = set.perform(&mut request, now_s) {
            self.serve_waiters(id);
            return result.map(Return);
        }
        if limit == Some(0) || thread.is_timed_out {
            return Err(EAGAIN);
        }
        set.waiters.retain(|waiter| waiter.caller.tid != c.tid);
        set.waiters.push(request);
        let deadline = thread.deadline.or(limit.map(|limit| self.clock.after(c.node, limit)));
        Ok(Wait(WaitFor::Objects(vec![]), deadline))
    }
    /// Completes every blocked `semop` call that can now proceed, oldest first. Calls that are no longer waiting are
    /// removed from the queue.
    fn serve_waiters(&mut self, id: SetId) {
        let now_s = self.wall_clock(id.0) / SECOND;
        while let Some(set) = self.semaphores.sets.get_mut(&id) {
            let mut waiters = std::mem::take(&mut set.waiters);
            waiters.retain(|Request { caller, wait, .. }| {
                let thread = self.threads.get(&caller.tid);
                thread.is_some_and(|t| t.state == State::Waiting && t.waits == *wait && t.call.id == caller.id)
            });
            let served = waiters.iter_mut().find_map(|one| Some((one.caller.tid, set.perform(one, now_s)?)));
            set.waiters = waiters;
            let Some((tid, result)) = served else { return };
            self.answer_later(tid, result);
        }
    }

    pub(crate) fn semctl(&mut self, c: Caller) -> Answer {
        let [id, semaphore, command, argument, ..] = c.args;
        let (id, command) = ((c.node, id as i32), command as i32);
        if matches!(command, IPC_INFO | SEM_INFO | SEM_STAT | SEM_STAT_ANY) {
            self.refused(c, format!("semctl command {command}"));
            return Err(EINVAL);
        }
        self.serve_waiters(id);
        let (process_id, now_s) = (self.processes[c.process].inner_id, self.wall_clock(c.node) / SECOND);
        let set = self.semaphores.sets.get_mut(&id).ok_or(EINVAL)?;
        let semaphore = Some(semaphore as i32 as usize).filter(|semaphore| *semaphore < set.values.len()).ok_or(EINVAL);
        let write = |bytes: &[u8]| memory::write(c.tid, argument, bytes).then_some(Return(0)).ok_or(EFAULT);
        match command {
            GETVAL => return Ok(Return(i64::from(set.values[semaphore?]))),
            GETPID => return Ok(Return(i64::from(set.changed_by[semaphore?]))),
            GETNCNT | GETZCNT => {
                let wanted = (semaphore?, command == GETZCNT);
                let blockers = set.waiters.iter().map(|waiter| waiter.operations[waiter.blocker]);
                return Ok(Return(blockers.filter(|one| (one.semaphore, one.change == 0) == wanted).count() as i64));
            }
            GETALL => return write(&set.values.iter().flat_map(|v| (*v as u16).to_le_bytes()).collect::<Vec<_>>()),
            IPC_STAT => return write(&set.describe()),
            IPC_SET => set.mode = memory::read_u32(c.tid, argument.wrapping_add(20)).ok_or(EFAULT)? & 0o777,
            SETVAL => set.assign(semaphore?, &[argument as i32], process_id, now_s)?,
            SETALL => {
                let values = read_words(c, argument, set.values.len())?;
                set.assign(0, &values.into_iter().map(i32::from).collect::<Vec<_>>(), process_id, now_s)?;
            }
            IPC_RMID => {
                for waiter in std::mem::take(&mut set.waiters) {
                    self.answer_later(waiter.caller.tid, Err(EIDRM));
                }
                self.semaphores.sets.remove(&id);
            }
            _ => return Err(EINVAL),
        }
        self.serve_waiters(id);
        Ok(Return(0))
    }

    /// Reverts the `SEM_UNDO` operations of a process that has exited.
    pub(crate) fn undo_semaphore_operations(&mut self, process: usize) {
        let node = self.processes[process].node;
        let mut changed = vec![];
        for (id, set) in self.semaphores.sets.range_mut((node, 0)..=(node, i32::MAX)) {
            set.adjustments.retain(|(owner, semaphore), adjustment| {
                if *owner == process {
                    set.values[*semaphore] = set.values[*semaphore].saturating_add(*adjustment).clamp(0, VALUE_MAX);
                    changed.push(*id);
                }
                *owner != process
            });
        }
        changed.into_iter().for_each(|id| self.serve_waiters(id));
    }
}

fn read_words(c: Caller, address: u64, count: usize) -> Result<Vec<u16>, i32> {
    let bytes = Some(memory::read(c.tid, address, 2 * count)).filter(|bytes| bytes.len() == 2 * count).ok_or(EFAULT)?;
    Ok(bytes.as_chunks().0.iter().copied().map(u16::from_le_bytes).collect())
}

fn read_operations(c: Caller) -> Result<Vec<Operation>, i32> {
    let [_, operations_at, count, ..] = c.args;
    let count = match u64::from(count as u32) {
        0 => return Err(EINVAL),
        count @ ..=OPERATIONS_MAX => count as usize,
        _ => return Err(E2BIG),
    };
    let operation = |words: &[u16; 3]| Operation {
        semaphore: usize::from(words[0]),
        change: i32::from(words[1] as i16),
        flags: i32::from(words[2]),
    };
    Ok(read_words(c, operations_at, 3 * count)?.as_chunks::<3>().0.iter().map(operation).collect())
}
