//! Tests of the public interface. They are a module of the crate, so that `cargo test` compiles the crate only once.
#![allow(clippy::unwrap_used)] // a test that cannot continue has failed
mod arrow;
mod common;
mod corrections;
mod foreign;
mod formats;
mod fuzz;
mod limits;
mod recorder;
mod text;
mod timeline;
