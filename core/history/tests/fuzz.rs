//! Tests that no input makes a reader panic, and that accepted input yields a valid history.

use crate::History;
use crate::read::{Format, read};
use crate::tests::common::{self, Random, bytes, dump, parse, sample};
use crate::write::{TextFormat, render};

const FORMATS: [Format; 9] = [
    Format::Arrow,
    Format::Edn,
    Format::JsonLines,
    Format::Sessions,
    Format::EtcdLog,
    Format::Txt,
    Format::Accesses,
    Format::Dbcop,
    Format::Jepsen,
];

/// Whatever it came from: every row can be read, paired and written, and its values are JSON.
fn is_sound(history: &History) {
    let mut out = Vec::new();
    for row in 0..history.len() {
        for json in [history.value(row), history.error(row)].into_iter().flatten() {
            let numbers_too_large_for_it = |error: &serde_json::Error| error.to_string().contains("out of range");
            let half_surrogates = |error: &serde_json::Error| {
                error.to_string().contains("surrogate") || error.to_string().contains("hex escape")
            };
            if let Err(error) = serde_json::from_str::<serde_json::Value>(json) {
                assert!(numbers_too_large_for_it(&error) || half_surrogates(&error), "{json}: {error}");
            }
        }
        if let Some(completion) = history.completion(row) {
            assert_eq!(history.invocation(completion), Some(row));
        }
    }
    for format in [TextFormat::JsonLines, TextFormat::Edn, TextFormat::Csv] {
        render(history, format, 0..history.len(), &mut out);
    }
    history.problems(10);
    history.by_key();
}

/// Bits of syntax, more likely to matter than random bytes.
const BITS: [&[u8]; 46] = [
    b"{",
    b"}",
    b"[",
    b"]",
    b"(",
    b")",
    b"#{",
    b"#_",
    b"#a ",
    b"#",
    b"##NaN",
    b"\\",
    b"\\u",
    b"\\ud800",
    b"\"",
    b":",
    b"nil",
    b"null",
    b";",
    b"\n",
    b",",
    b" ",
    b"-",
    b"+",
    b"1/2",
    b"1N",
    b"1.5M",
    b"1e999",
    b"0x",
    b"\xff",
    b"\xc3",
    b"\0",
    b"\t:ok\t",
    b"99999999999999999999",
    b"{:process 0}",
    b"INFO jepsen.util - ",
    b"\n-----\n",
    b"\nw 1 2\n",
    b"\nr(1,2,3,4)\n",
    b"#<",
    b"#\"",
    b"```\n",
    b"\"process\":\"a\"",
    b":type :ok",
    b"\xff\xfe",
    b"\r",
];

fn mutate(bytes: &mut Vec<u8>, rng: &mut Random) {
    for _ in 0..1 + rng.below(4) {
        let at = rng.below(bytes.len() + 1);
        match rng.below(6) {
            0 => bytes.truncate(at),
            1 if at < bytes.len() => bytes[at] = rng.next() as u8,
            2 if at < bytes.len() => bytes[at] ^= 1 << rng.below(8),
            3 => {
                let bit = rng.pick(&BITS).iter().copied();
                bytes.splice(at..at, bit);
            }
            4 => {
                let end = bytes.len().min(at + rng.below(40));
                bytes.drain(at..end);
            }
            _ => {
                let end = bytes.len().min(at + rng.below(200));
                let copy = bytes[at..end].to_vec();
                let to = rng.below(bytes.len() + 1);
                bytes.splice(to..to, copy);
            }
        }
    }
}

fn check(bytes: &[u8], format: Format) {
    for history in [parse(bytes, format), read(bytes, None)].into_iter().flatten() {
        is_sound(&history);
    }
}

#[test]
fn mutated_files() {
    let history = sample();
    let mut rng = Random(7);
    for format in FORMATS {
        let whole = bytes(&history, format);
        for _ in 0..common::cases(150, 2_000) {
            let mut mutated = whole.clone();
            mutate(&mut mutated, &mut rng);
            check(&mutated, format);
        }
    }
}

#[test]
fn random_bytes() {
    let mut rng = Random(11);
    for round in 0..common::cases(150, 2_000) {
        let mut random: Vec<u8> = (0..rng.below(200)).map(|_| rng.next() as u8).collect();
        if round % 2 == 0 {
            random = (0..rng.below(60)).flat_map(|_| rng.pick(&BITS).to_vec()).collect();
        }
        for format in FORMATS {
            check(&random, format);
            let mut begun = bytes(&sample(), format);
            begun.truncate(rng.below(40));
            begun.extend_from_slice(&random);
            check(&begun, format);
        }
    }
}

#[test]
fn cut_off_anywhere() {
    let history = sample();
    // What ends with the file in `Sessions` and `Accesses` may have been longer, and a `test.jepsen` has its index last.
    let is_distinguishable = |format: &Format| !matches!(format, Format::Sessions | Format::Accesses | Format::Jepsen);
    for format in FORMATS.into_iter().filter(is_distinguishable) {
        let whole = bytes(&history, format);
        let uncut = parse(&whole, format).unwrap();
        let mut most = 0;
        for length in (0..whole.len()).step_by(common::cases(5, 1)) {
            let Ok(part) = parse(&whole[..length], format) else {
                // Nothing can be said of an Arrow stream before its schema, or of a log without an event.
                assert!(most == 0, "{format:?} cut at {length} is refused, though shorter parts were read");
                continue;
            };
            is_sound(&part);
            assert!(part.len() >= most, "{format:?} cut at {length}");
            most = part.len();
            let rows: Vec<u32> = (0..part.len() as u32).collect();
            let reread = uncut.select(&rows).unwrap();
            assert_eq!(dump(&part), dump(&reread), "{format:?} cut at {length}");
        }
        assert!(!dump(&uncut).is_empty() && most > 0);
    }
}

#[test]
fn nested_too_deep_is_refused() {
    for depth in [150, 250, 100_000] {
        let (open, close) = ("[".repeat(depth), "]".repeat(depth));
        let jsonl = format!("{{\"process\":0,\"type\":\"invoke\",\"f\":\"x\",\"value\":{open}{close}}}\n");
        let edn = format!("{{:process 0 :type :invoke :f :x :value {open}{close}}}");
        let tags = format!("{{:process 0 :type :invoke :f :x :value {}1}}", "#a ".repeat(depth));
        for (text, format) in [(jsonl, Format::JsonLines), (edn, Format::Edn), (tags, Format::Edn)] {
            let read = parse(text.as_bytes(), format);
            assert_eq!(read.is_ok(), depth < 200, "{depth}");
        }
    }
}
