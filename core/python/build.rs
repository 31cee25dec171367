//! Compiles `voidstar/lib.rs` to a shared library, which the extension module embeds. The file is empty except on Linux.
#![allow(clippy::print_stdout)]

use std::{env, error::Error, fs, path::Path, process::Command};

const SOURCE: &str = "voidstar/lib.rs";

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed={SOURCE}");
    let library = Path::new(&env::var("OUT_DIR")?).join("libvoidstar.so");
    if env::var("CARGO_CFG_TARGET_OS")? != "linux" {
        return Ok(fs::write(library, [])?);
    }
    let status = Command::new(env::var("RUSTC")?)
        .args([SOURCE, "--crate-name=voidstar", "--crate-type=cdylib", "--edition=2024", "-O"])
        .args(["-Cpanic=abort", "-Cstrip=symbols", "-Ctarget-feature=-crt-static", "-Clink-arg=-nostdlib"])
        .args(env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")))
        .args(["--target", &env::var("TARGET")?, "-o"])
        .arg(library)
        .status()?;
    status.success().then_some(()).ok_or_else(|| format!("cannot compile {SOURCE}").into())
}
