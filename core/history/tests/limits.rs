//! Input past a limit is refused before it can exhaust the memory or the stack.

use std::io::{Read, repeat};

use crate::read::{Format, read};
use crate::tests::common::{self, parse};

fn refusal(text: &str, format: Format) -> String {
    parse(text.as_bytes(), format).err().map(|error| error.to_string()).unwrap_or_default()
}

/// Long runs only: each format takes 5 s without optimization. `test_size_limits.py` tests the limit in the quick tier.
#[test]
fn a_line_without_an_end() {
    let lines = [
        ("{\"type\":\"ok\",\"value\":\"", Format::JsonLines),
        ("{:type :ok :value \"", Format::Edn),
        ("0 :ok :read ", Format::Txt),
        ("INFO jepsen.util - ", Format::EtcdLog),
        ("w 1 ", Format::Sessions),
        ("{\"Input\":\"", Format::EtcdReport),
    ];
    for (begun, format) in lines.into_iter().take(common::cases(0, lines.len())) {
        let error = read(begun.as_bytes().chain(repeat(b'x')), Some(format)).err().map(|error| error.to_string());
        assert_eq!(error.as_deref(), Some("line 1: an event or line is larger than the limit of 64 MiB"), "{format:?}");
    }
}

#[test]
fn discards_within_discards() {
    let text = format!("{{:type :ok :value {}", "#_[".repeat(100_000));
    assert!(refusal(&text, Format::Edn).contains("nested deeper than 4"));
}
