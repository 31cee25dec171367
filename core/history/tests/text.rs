//! Tests that spreadsheets, terminals and CI logs do not interpret the text of a history.

use crate::History;
use crate::read::Format;
use crate::tests::common::{dump, parse};
use crate::write::{TextFormat, write_text};

/// One event that has this JSON string in every column of text.
fn with(text: &str) -> History {
    let fields = ["f", "key", "value", "node", "error"].map(|name| format!("\"{name}\":\"{text}\"")).join(",");
    parse(format!("{{\"process\":0,\"type\":\"invoke\",{fields}}}").as_bytes(), Format::JsonLines).unwrap()
}

fn written(history: &History, format: TextFormat) -> String {
    let mut out = Vec::new();
    write_text(history, format, &mut out).unwrap();
    String::from_utf8(out).unwrap()
}

#[test]
fn no_cell_is_a_formula() {
    let formulas = ["=1+1", "+1", "-1+1", "@SUM(1)", " =1", "-inf", "＝1"].map(|text| (text, format!("'{text}")));
    let others = [("-5", "-5"), ("-1.5e-7", "-1.5e-7"), ("a=1", "a=1"), (r"\t=1", r"'\t=1"), (r"\u001b", r"\u001b")];
    for (text, cell) in formulas.into_iter().chain(others.map(|(text, cell)| (text, cell.to_owned()))) {
        let json = format!("\"\"\"{text}\"\"\"");
        let row = format!("0,0,0,invoke,{cell},{cell},{json},{cell},{json}");
        assert_eq!(written(&with(text), TextFormat::Csv).lines().nth(1), Some(row.as_str()));
    }
}

#[test]
fn no_format_has_a_raw_control_character() {
    let history = with(r"\u001b[2J\u007f\u009b\u202e\r\n::error::é##[error]");
    for format in [TextFormat::Csv, TextFormat::JsonLines, TextFormat::Edn] {
        let text = written(&history, format);
        let row = text.strip_prefix("index,time,process,type,f,key,value,node,error\n").unwrap_or(&text).trim_end();
        assert!(row.replace('é', "").bytes().all(|byte| matches!(byte, b' '..=b'~')) && !row.contains("##["), "{row}");
    }
    for (written_as, read_as) in [(TextFormat::JsonLines, Format::JsonLines), (TextFormat::Edn, Format::Edn)] {
        assert_eq!(dump(&parse(written(&history, written_as).as_bytes(), read_as).unwrap()), dump(&history));
    }
}
