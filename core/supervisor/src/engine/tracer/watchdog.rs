//! Finds the thread that will hardly ever make another call.
use super::link::{Link, News};
use super::PROD;
use crate::engine::kernel::procfs;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// After so long asleep without a call, the simulation cannot go on.
const STUCK: Duration = Duration::from_secs(30);
/// So many times as long may it take while no other thread could run.
const ALONE: u64 = 10;
const INTERVAL: Duration = Duration::from_millis(50);
/// After the first interruption, the limit is so many times shorter. The run is no longer repeatable by then, and a thread
/// that spins until another one has run may need many rounds.
const SOONER: u64 = 20;

/// Watches until the simulation is gone. After `compute_ns` of processor time without a call, other threads get their turn.
/// It is measured, so here chance comes in.
pub fn start(link: &Arc<Link>, compute_ns: u64) -> std::io::Result<()> {
    let link = Arc::downgrade(link);
    std::thread::Builder::new().name("watchdog".into()).spawn(move || watch(&link, compute_ns)).map(drop)
}

fn watch(link: &Weak<Link>, compute_ns: u64) {
    let (mut turn, mut used_before, mut since) = (u64::MAX, 0, Instant::now());
    let mut limit_ns = compute_ns;
    loop {
        std::thread::sleep(INTERVAL);
        let Some(link) = link.upgrade() else { return };
        let (now, tid) = (link.turns.load(SeqCst), link.running.load(SeqCst) as i32);
        if tid == 0 {
            turn = u64::MAX;
            continue;
        }
        let used = procfs::thread_nanoseconds(tid);
        if now != turn {
            (turn, used_before, since) = (now, used, Instant::now());
        } else if used.saturating_sub(used_before) >= limit_ns * if link.others_wait.load(SeqCst) { 1 } else { ALONE } {
            limit_ns = compute_ns / SOONER;
            unsafe { libc::syscall(libc::SYS_tkill, tid, PROD) };
            turn = u64::MAX;
        } else if ![tid, link.main_tid].into_iter().all(procfs::is_asleep) {
            // On a busy machine, each may wait for a processor for long.
            since = Instant::now();
        } else if since.elapsed() > STUCK {
            link.report(News::Stuck(tid));
            link.wake_main();
            turn = u64::MAX;
        }
    }
}
