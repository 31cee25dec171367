//! The seccomp listener, through which the supervisor receives and answers system calls.
use libc::{c_int, ioctl};
use std::io::Error;
use std::os::fd::{AsRawFd, OwnedFd};

const RECEIVE: u64 = 0xc050_2100;
const SEND: u64 = 0xc018_2101;
const ADD_DESCRIPTOR: u64 = 0x4018_2103;
const SET_FLAGS: u64 = 0x4008_2104;

/// A system call that is blocked until the supervisor replies (`struct seccomp_notif`).
#[repr(C)]
#[derive(Clone, Copy, Default, Debug)]
pub struct Call {
    pub id: u64,
    pub tid: i32,
    flags: u32,
    pub number: i32,
    architecture: u32,
    instruction: u64,
    pub args: [u64; 6],
}

#[repr(C)]
struct Answer {
    id: u64,
    value: i64,
    error: i32,
    flags: u32,
}

#[repr(C)]
struct AddDescriptor {
    id: u64,
    flags: u32,
    source: u32,
    number: u32,
    number_flags: u32,
}

/// Options for installing a descriptor in a program.
#[derive(Clone, Copy, Default)]
pub struct Place {
    pub number: Option<i32>,
    pub close_on_exec: bool,
    /// Whether the new descriptor's number is also the result of the system call. If so, the thread resumes
    /// immediately.
    pub is_answer: bool,
}

pub struct Listener(pub OwnedFd);

impl Listener {
    /// Asks the kernel to stay on one CPU when switching between the supervisor and a program. This is cheaper than
    /// waking a second CPU. The request has no effect before Linux 6.6.
    pub fn wake_synchronously(&self) {
        // SAFETY: this request takes its flags by value.
        unsafe { ioctl(self.0.as_raw_fd(), SET_FLAGS, 1u64) };
    }
    /// Blocks until a system call arrives. Returns `None` if a signal interrupts the wait.
    pub fn receive(&self) -> Option<Call> {
        let mut call = Call::default();
        // SAFETY: `Call` has the layout of `struct seccomp_notif`, which this request writes.
        (unsafe { ioctl(self.0.as_raw_fd(), RECEIVE, &mut call) } == 0).then_some(call)
    }
    /// Completes a call with `result`. Returns `false` if the thread no longer exists.
    pub fn answer(&self, id: u64, result: Result<i64, i32>) -> bool {
        let (value, error) = result.map_or_else(|error| (0, -error), |value| (value, 0));
        self.send(&Answer { id, value, error, flags: 0 })
    }
    /// Lets the kernel execute a call. Returns `false` if the thread no longer exists.
    pub fn pass_on(&self, id: u64) -> bool {
        self.send(&Answer { id, value: 0, error: 0, flags: 1 })
    }
    fn send(&self, answer: &Answer) -> bool {
        // SAFETY: `Answer` has the layout of `struct seccomp_notif_resp`, which this request reads.
        unsafe { ioctl(self.0.as_raw_fd(), SEND, answer) == 0 }
    }
    /// Installs a duplicate of the supervisor's descriptor `source` in the calling program, and returns the new
    /// descriptor's number.
    pub fn add_descriptor(&self, id: u64, source: c_int, place: Place) -> Result<i32, i32> {
        let request = AddDescriptor {
            id,
            flags: u32::from(place.number.is_some()) | u32::from(place.is_answer) << 1,
            source: source as u32,
            number: place.number.unwrap_or(0) as u32,
            number_flags: if place.close_on_exec { libc::O_CLOEXEC as u32 } else { 0 },
        };
        loop {
            // SAFETY: `AddDescriptor` has the layout of `struct seccomp_notif_addfd`, which this request reads.
            let number = unsafe { ioctl(self.0.as_raw_fd(), ADD_DESCRIPTOR, &request) };
            match Error::last_os_error().raw_os_error() {
                _ if number >= 0 => return Ok(number),
                // A signal interrupted the supervisor before the descriptor was added. Retry.
                Some(libc::EINTR) => {}
                error => return Err(error.unwrap_or(libc::EMFILE)),
            }
        }
    }
}
