//! A test of whether this machine can run simulations. The test runs a tiny simulation in a child process.

/// The simulation features that this machine supports.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Support {
    /// Whether each node can have its own namespaces.
    pub is_isolated: bool,
    /// The ways in which this machine can influence a history.
    pub leaks: Vec<String>,
}

/// Returns the reason why this machine cannot run simulations, or `None` if simulations are supported.
pub fn probe() -> Option<String> {
    support().err()
}

/// Returns what simulations can do on this machine, or the reason why they cannot run.
#[cfg(not(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64"))))]
pub fn support() -> Result<Support, String> {
    Err(format!(
        "Linux on x86-64 or arm64 is required, but this is {} on {}",
        std::env::consts::OS,
        std::env::consts::ARCH
    ))
}

#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
pub use linux::support;

#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
mod linux {
    use super::Support;
    use crate::{config::Config, engine};
    use serde_json::{Value, json};
    use std::io::{Error, Read, Write};
    use std::os::unix::net::UnixStream;

    const KERNEL_MIN: (u32, u32) = (5, 19);
    const STATUS: i32 = 7;
    const SIMULATION: &str = r#"{"seed": 0, "directory": "/", "until": "probe", "limit_ms": 60000,
        "nodes": [{"name": "n1", "address": "10.0.0.1"}],
        "programs": [{"name": "probe", "node": "n1", "argv": ["/bin/sh", "-c", "exit 7"], "log": "/dev/null"}]}"#;

    /// Returns what simulations can do on this machine, or the reason why they cannot run.
    pub fn support() -> Result<Support, String> {
        let release = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
        let mut numbers = release.split(|letter: char| !letter.is_ascii_digit()).filter_map(|word| word.parse().ok());
        if (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0)) < KERNEL_MIN {
            return Err(format!("Linux 5.19 or newer is required, but this is {}", release.trim()));
        }
        // SAFETY: the call takes no pointers.
        check_page_size(unsafe { libc::sysconf(libc::_SC_PAGESIZE) } as usize)?;
        let report = simulate_in_child().map_err(|error| format!("a test simulation failed: {error}"))?;
        if let Some(error) = report["error"].as_str() {
            return Err(explain(error));
        }
        if report["status"] != STATUS {
            return Err(explain(&format!("it ended with {}, {}", report["ended"], report["unsupported"])));
        }
        let leaks: Vec<String> = report["chance"].as_object().into_iter().flat_map(|all| all.keys()).cloned().collect();
        Ok(Support { is_isolated: !leaks.iter().any(|leak| leak == engine::NO_NAMESPACES), leaks })
    }

    fn check_page_size(size: usize) -> Result<(), String> {
        if size == engine::PAGE {
            return Ok(());
        }
        Err(format!("a kernel with 4 KiB pages is required, but this one has {} KiB pages", size >> 10))
    }

    #[test]
    fn larger_pages_are_refused_by_their_size() {
        assert_eq!(check_page_size(4096), Ok(()));
        assert!(check_page_size(65536).is_err_and(|why| why.ends_with("has 64 KiB pages")));
    }

    /// Returns the report of the simulation, or an object with an `error`. Runs in a child process, because a
    /// simulation needs exclusive use of its process.
    fn simulate_in_child() -> std::io::Result<Value> {
        let (mut ours, mut theirs) = UnixStream::pair()?;
        // SAFETY: the child only runs the simulation and exits. It takes no lock except the allocator's, which the C
        // library resets after a fork.
        let child = unsafe { libc::fork() };
        if child == 0 {
            // SAFETY: the call takes no pointers.
            unsafe { libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL, 0, 0, 0) };
            let simulate = || Config::parse(SIMULATION).and_then(|config| engine::supervise(config, &mut || false));
            let report = std::panic::catch_unwind(simulate).unwrap_or_else(|_| Err("the supervisor panicked".into()));
            let _ = theirs.write_all(report.unwrap_or_else(|error| json!({"error": error})).to_string().as_bytes());
            let _ = theirs.shutdown(std::net::Shutdown::Write);
            // SAFETY: the child must not return into the caller's code.
            unsafe { libc::_exit(0) }
        } else if child < 0 {
            return Err(Error::last_os_error());
        }
        drop(theirs);
        let mut text = String::new();
        let read = ours.set_read_timeout(Some(std::time::Duration::from_secs(120))).and(ours.read_to_string(&mut text));
        // SAFETY: `child` has not been reaped, and the status may be null.
        unsafe {
            libc::kill(child, libc::SIGKILL);
            while libc::waitpid(child, std::ptr::null_mut(), 0) < 0 && *libc::__errno_location() == libc::EINTR {}
        }
        read.and_then(|_| Ok(serde_json::from_str(&text)?))
    }

    fn explain(error: &str) -> String {
        // WSL2 installs a listener of its own in mirrored networking mode.
        if error.contains("seccomp") && error.contains(&format!("os error {}", libc::EBUSY)) {
            return "a seccomp listener is already installed, and Linux allows only one (under WSL2, switch from \
                    mirrored to NAT networking: set networkingMode=nat in .wslconfig and run `wsl --shutdown`)"
                .into();
        }
        format!(
            "a test simulation failed: {error} (in a container, add `--cap-add SYS_PTRACE --security-opt \
             seccomp=unconfined`)"
        )
    }
}
