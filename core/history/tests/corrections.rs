//! Tests that irregular input is either corrected with a note or rejected with a reason, and that equal values have
//! identical text.

use crate::History;
use crate::read::{Format, read};

const EDN: &str = "{:process 0, :type :invoke, :f :write, :value \"é\", :time 10}
{:process 0, :type :ok, :f :write, :value \"é\", :time 20}
";

const JSON: &str = "{\"process\": 0, \"type\": \"invoke\", \"f\": \"write\", \"value\": \"é\", \"time\": 10}
{\"process\": 0, \"type\": \"ok\", \"f\": \"write\", \"value\": \"é\", \"time\": 20}
";

fn rows(history: &History) -> Vec<(i64, i64, &str, &str, Option<&str>)> {
    let row =
        |row| (history.process(row), history.time(row), history.kind(row).name(), history.f(row), history.value(row));
    (0..history.len()).map(row).collect()
}

fn notes(text: &str) -> Vec<String> {
    let history = read(text.as_bytes(), None).unwrap_or_else(|error| panic!("{text}: {error}"));
    let expected = [(0, 10, "invoke", "write", Some("\"é\"")), (0, 20, "ok", "write", Some("\"é\""))];
    assert_eq!(rows(&history), expected, "{text}");
    history.notes().iter().map(ToString::to_string).collect()
}

#[test]
fn encodings_and_line_ends_change_nothing() {
    for text in [EDN, JSON] {
        let marked = format!("\u{feff}{text}");
        let windows = text.replace('\n', "\r\n");
        for variant in [text, &marked, &windows, text.trim_end(), &text.replace('\n', "\r"), &format!("\n\n{text}\n\n")]
        {
            assert!(notes(variant).is_empty());
            let utf16: Vec<u16> = variant.encode_utf16().collect();
            for file in [
                utf16.iter().flat_map(|unit| unit.to_le_bytes()).collect::<Vec<u8>>(),
                utf16.iter().flat_map(|unit| unit.to_be_bytes()).collect(),
            ] {
                assert_eq!(rows(&read(&file[..], None).unwrap()), rows(&read(text.as_bytes(), None).unwrap()));
            }
        }
        let page: Vec<u8> = text.chars().map(|letter| letter as u8).collect();
        let refusal = read(&page[..], None).err().unwrap().to_string();
        assert!(
            refusal.starts_with("line 1: the byte 0xe9 is not UTF-8") && refusal.contains("save it as"),
            "{refusal}"
        );
    }
}

#[test]
fn forms_of_json() {
    let array = format!("[{}]", JSON.trim_end().replace('\n', ",\n"));
    let pretty = JSON.replace(", ", ",\n    ").replace('{', "{\n    ").replace('}', "\n}");
    let trailing = array.replace('}', ",}").replace(']', ",\n]");
    for text in [array, pretty, trailing, JSON.replace('\n', " ")] {
        assert!(notes(&text).is_empty());
    }
}

#[test]
fn what_is_corrected_is_noted() {
    for (text, note) in [
        (JSON.replace("\"time\": 10", "\"time\": \"10\""), Some("line 1: a number in quotes")),
        (JSON.replace("0,", "\"0\","), Some("a number in quotes")),
        (JSON.replace("0,", "\"0.0\","), Some("a number in quotes")),
        (JSON.replace("0,", "\"client-a\","), Some("processes with names are numbered (2 times)")),
        (EDN.replace("0,", ":a,"), Some("processes with names")),
        (JSON.replace("\"ok\"", "\"OK\""), Some("line 2: a type or function")),
        (JSON.replace("\"write\"", "\" :Write\""), Some("a type or function")),
        (EDN.replace(":ok", ":Ok"), Some("line 2: a type or function")),
        (EDN.replace("0,", "nil,"), Some("events without a process are assigned to one client")),
        (EDN.replace(":process 0,", ""), Some("events without a process")),
        (format!("```\n{EDN}```\n"), Some("line 1: a comment or Markdown")),
        (format!("// exported\n{JSON}"), Some("a comment or Markdown")),
        (JSON.replace("0,", "0.0,").replace("10}", "10.0}").replace("20}", "2e1}"), None),
        (EDN.replace("0,", "0.0,"), None),
    ] {
        let notes = notes(&text);
        assert_eq!(notes.len(), usize::from(note.is_some()), "{text}: {notes:?}");
        assert!(note.is_none_or(|note| notes[0].contains(note)), "{text}: {notes:?}");
    }
}

#[test]
fn names_get_numbers_that_the_file_does_not_use() {
    let text = "{:process :a :type :invoke :f :x} {:process 3 :type :invoke :f :x} {:process :b :type :invoke :f :x}
                {:process :a :type :ok :f :x} {:process :Nemesis :type :info :f :x}";
    assert_eq!(read(text.as_bytes(), None).unwrap().processes(), [4, 3, 5, 4, -1]);
}

#[test]
fn refusals_name_the_cause() {
    for (text, cause) in [
        (JSON.replace("10", "\"n/a\""), "line 1: expected a time in integer nanoseconds, got `\"n/a\""),
        (JSON.replace("10", "NaN"), "line 1: expected a time in integer nanoseconds"),
        (JSON.replace("\"ok\"", "\"done\""), "line 2: expected a type: invoke, ok, fail or info, got `\"done\""),
        (EDN.replace("\"é\"", "“é”)"), "line 1: expected a value, got `)"),
        (JSON.replace('\"', "'"), "json.dumps"),
    ] {
        let refusal = read(text.as_bytes(), None).err().unwrap_or_else(|| panic!("{text}")).to_string();
        assert!(refusal.contains(cause), "{text}: {refusal}");
    }
}

/// The text of a value in this format.
fn value(text: &str, format: Format) -> String {
    let event = match format {
        Format::Edn => format!("{{:process 0 :type :invoke :f :x :value {text}}}"),
        _ => format!("{{\"process\": 0, \"type\": \"invoke\", \"f\": \"x\", \"value\": {text}}}"),
    };
    let history = read(event.as_bytes(), Some(format)).unwrap_or_else(|error| panic!("{text}: {error}"));
    history.value(0).unwrap_or("null").to_owned()
}

#[test]
fn equal_values_have_one_text() {
    for (canonical, edn, json) in [
        ("1", &["1", "1.0", "1e0", "1N", "1M", "+1", "0x1"][..], &["1", "1.0", "1e0", "10e-1", "1.000"][..]),
        ("0", &["0", "-0", "0.0", "-0.0"], &["0", "-0", "0.0", "-0.0", "0e5"]),
        (
            "9223372036854775808",
            &["9223372036854775808", "9223372036854775808N", "9223372036854775808.0"],
            &["9223372036854775808", "9223372036854775808.0", "9.223372036854775808e18"],
        ),
        (
            "123456789012345678901234567890",
            &["123456789012345678901234567890N"],
            &["123456789012345678901234567890", "123456789012345678901234567890.0"],
        ),
        ("1.5", &["1.5", "1.50M", "15e-1"], &["1.5", "1.50", "0.15e1"]),
        ("\"é\"", &["\"é\"", "\"\\u00e9\"", "\\é", ":é"], &["\"é\"", "\"\\u00e9\"", "\"\\u00E9\""]),
        ("\"/\"", &["\"/\""], &["\"/\"", "\"\\/\""]),
        (
            "{\"a\":1,\"b\":{\"c\":2,\"d\":3}}",
            &["{:a 1 :b {:c 2 :d 3}}", "{\"b\" {:d 3.0 :c 2}, \"a\" 1}"],
            &["{\"b\": {\"d\": 3, \"c\": 2}, \"a\": 1}"],
        ),
        ("[1,2,10]", &["#{10 2 1}", "#{1 2 10 2}", "[1 2 10]", "(1 2.0 10)"], &["[1, 2, 10]"]),
        ("[[1,2],{\"a\":[3,4]}]", &["#{{:a #{4 3}} #{2 1}}"], &["[[1,2],{\"a\":[3,4]}]"]),
        ("\"NaN\"", &["##NaN"], &["NaN"]),
        ("\"-Inf\"", &["##-Inf"], &["-Infinity"]),
    ] {
        edn.iter().for_each(|text| assert_eq!(value(text, Format::Edn), canonical, "{text}"));
        json.iter().for_each(|text| assert_eq!(value(text, Format::JsonLines), canonical, "{text}"));
    }
}

#[test]
fn a_change_to_nothing_is_no_key_and_value() {
    let history = |text: &str| read(text.as_bytes(), Some(Format::Edn)).unwrap();
    assert!(!history("{:process 0 :type :invoke :f :cas :value [2 nil]}").has_tuples());
    let keyed = history(
        "{:process 0 :type :invoke :f :cas :value [:k 1 2]} {:process 1 :type :invoke :f :write :value [:k 3]}
         {:process 0 :type :ok :f :cas :value [:k 1 2]}",
    );
    assert!(keyed.has_tuples());
    let taken = keyed.untupled().unwrap();
    let rows: Vec<_> = (0..3).map(|row| (taken.key(row), taken.value(row))).collect();
    assert_eq!(rows, [(Some("k"), Some("[1,2]")), (Some("k"), Some("3")), (Some("k"), Some("[1,2]"))]);
}
