//! Tests the detection and reading of other tools' formats.

use std::fs;
use std::path::PathBuf;

use crate::read::{Format, open, read, sniff};
use crate::tests::common::{self, ACCESSES, TXT, bytes, dump, sample};
use crate::{History, Kind};

/// Reads what a file's content speaks for.
fn detected(text: &[u8], format: Format) -> History {
    assert_eq!(sniff(text).unwrap(), format, "{}", text.escape_ascii());
    read(text, None).unwrap()
}

/// Process, type, value and error of every event.
fn rows(history: &History) -> Vec<(i64, &str, Option<&str>, Option<&str>)> {
    let row = |row| (history.process(row), history.kind(row).name(), history.value(row), history.error(row));
    (0..history.len()).map(row).collect()
}

fn notes(history: &History) -> Vec<String> {
    history.notes().iter().map(ToString::to_string).collect()
}

/// An empty folder of this test's own.
fn folder(name: &str) -> PathBuf {
    let path = std::env::temp_dir().join(format!("splitbrain-foreign-{}-{name}", std::process::id()));
    fs::create_dir_all(&path).unwrap();
    path
}

#[test]
fn history_txt() {
    let history = detected(TXT.as_bytes(), Format::Txt);
    assert_eq!(
        rows(&history),
        [
            (0, "invoke", Some("[\"a\"]"), None),
            (-1, "info", Some("{\"n1\":[\"n2\",\"n3\"]}"), None),
            (1, "invoke", None, None),
            (0, "info", Some("[\"a\"]"), Some("\"Connection refused\"")),
            (1, "ok", Some("[\"a\"]"), None),
        ]
    );
    assert_eq!((history.line(4), history.completion(0)), (Some(6), Some(3)));
}

#[test]
fn logs_of_every_age() {
    for prefix in [
        "INFO  jepsen.util - ",
        "INFO [2017-03-30 22:38:51,892] jepsen worker 1 - jepsen.util ",
        "2020-08-10 23:29:43,970{GMT}\tINFO\t[jepsen worker 7] jepsen.util: ",
        "2026-01-02 03:04:05,678{GMT}\tINFO\t[jepsen worker 7] jepsen.print: ",
        "2024-12-18 01:04:10,882{GMT}\tINFO\t[jepsen worker 3] jepsen.util: [ 2327886777 ] ",
    ] {
        let log = format!(
            "{prefix}7\t:invoke\t:write\t4\n{prefix}Run complete\n at some.trace\n{prefix}:nemesis\t:info\t:stop\tnil\n\
             {prefix}7\t:fail\t:write\t4\t[:late \"x\"]\n"
        );
        let history = detected(log.as_bytes(), Format::EtcdLog);
        let expected = [
            (7, "invoke", Some("4"), None),
            (-1, "info", None, None),
            (7, "fail", Some("4"), Some("[\"late\",\"x\"]")),
        ];
        assert_eq!(rows(&history), expected, "{prefix}");
    }
    let begins_elsewhere = "2025-05-24 22:00:32,479{GMT}\tINFO\t[main] jepsen.cli: Options:\n{:a 1}\n\
                            INFO [x] jepsen worker 1 - jepsen.util 1 :invoke :read nil\n";
    assert_eq!(detected(begins_elsewhere.as_bytes(), Format::EtcdLog).len(), 1);
}

#[test]
fn a_last_line_that_may_be_cut_off_is_left_out() {
    for (line, length) in
        [("1 :ok :read 4", 1), ("1 :ok :read [4 2]", 2), ("1 :ok :read nil", 2), ("1 :info :read nil", 1)]
    {
        let text = format!("1 :invoke :read nil\n{line}");
        let history = read(text.as_bytes(), None).unwrap();
        assert_eq!((history.len(), history.truncated()), (length, length == 1), "{line}");
        assert_eq!(notes(&history).len(), usize::from(length == 1), "{line}");
    }
}

#[test]
fn accesses_are_put_together_by_transaction() {
    let history = detected(ACCESSES.as_bytes(), Format::Accesses);
    assert!(history.lacks_order());
    let answers: Vec<_> = rows(&history).into_iter().filter(|row| row.1 != "invoke").collect();
    assert_eq!(
        answers,
        [
            (0, "ok", Some("[[\"w\",1,1],[\"r\",2,null]]"), None),
            (1, "ok", Some("[[\"w\",2,5],[\"r\",1,1]]"), None),
            (0, "ok", Some("[[\"w\",1,2]]"), None),
            (1, "fail", Some("[[\"w\",1,9]]"), None),
        ]
    );
    let notes = notes(&history);
    assert!(notes[0].starts_with("line 6: a transaction that was aborted"), "{notes:?}");
    assert!(notes[1].contains("treated as the initial value"), "{notes:?}");
    assert_eq!(history.line(0), Some(1));
}

#[test]
fn zero_is_a_value_where_it_is_written() {
    let history = read(&b"w(1,0,0,0)\nr(1,0,1,1)\nr(2,0,1,1)\n"[..], None).unwrap();
    assert_eq!(history.value(3), Some("[[\"r\",1,0],[\"r\",2,null]]"));
}

#[test]
fn dbcop_in_all_its_forms() {
    let expected = [
        (0, "invoke", Some("[[\"w\",1,1],[\"r\",2,null]]"), None),
        (0, "ok", Some("[[\"w\",1,1],[\"r\",2,null]]"), None),
        (0, "invoke", Some("[[\"w\",2,7]]"), None),
        (0, "ok", Some("[[\"w\",2,7]]"), None),
        (1, "invoke", Some("[[\"r\",1,null]]"), None),
        (1, "fail", Some("[[\"r\",1,null]]"), None),
    ];
    assert_eq!(rows(&detected(&common::dbcop(), Format::Dbcop)), expected);
    let first = [
        "{\"write\":true,\"variable\":1,\"value\":1,\"success\":true},{\"write\":false,\"variable\":2,\"value\":0,\"success\":true}",
        "{\"write\":true,\"variable\":2,\"value\":7,\"success\":true},{\"write\":true,\"variable\":9,\"value\":9,\"success\":false}",
        "{\"write\":false,\"variable\":1,\"value\":1,\"success\":true}",
    ];
    let later = [
        "{\"Write\":{\"variable\":1,\"version\":1}},{\"Read\":{\"variable\":2,\"version\":null}}",
        "{\"Write\":{\"variable\":2,\"version\":7}}",
        "{\"Read\":{\"variable\":1,\"version\":1}}",
    ];
    let compact = ["[\"w\",1,1],[\"r\",2,null]", "[\"w\",2,7]", "[\"r\",1,1]"];
    for ([one, two, three], committed) in [(first, "success"), (later, "committed"), (compact, "committed")] {
        let transaction = |events: &str, is_so: bool| format!("{{\"events\":[{events}],\n\"{committed}\":{is_so}}}");
        let text = format!(
            "{{\n \"params\": {{\"id\":0}}, \"info\": \"\", \"data\": [[{},{}],[{}]]}}",
            transaction(one, true),
            transaction(two, true),
            transaction(three, false)
        );
        assert_eq!(rows(&detected(text.as_bytes(), Format::Dbcop)), expected, "{text}");
    }
}

#[test]
fn the_logs_of_cobras_clients() {
    let folder = folder("cobra");
    let entry = |letter: u8, integers: &[i64]| {
        [letter].into_iter().chain(integers.iter().flat_map(|integer| integer.to_be_bytes())).collect::<Vec<_>>()
    };
    let one =
        [entry(b'S', &[1]), entry(b'W', &[70, 5, 1]), entry(b'C', &[1]), entry(b'S', &[2]), entry(b'W', &[71, 5, 2])];
    let (none, other) = (0xbebe_ebee, 5);
    let two = [entry(b'S', &[3]), entry(b'R', &[1, 70, other, 1]), entry(b'R', &[none, none, 6, 0]), entry(b'C', &[3])];
    fs::write(folder.join("T0.log"), one.concat()).unwrap();
    fs::write(folder.join("T1.log"), two.concat()).unwrap();
    fs::write(folder.join("notes.txt"), "x").unwrap();
    let history = open(&folder, None).unwrap();
    let alone = open(&folder.join("T1.log"), None).err().unwrap().to_string();
    fs::remove_dir_all(&folder).unwrap();
    let answers: Vec<_> = rows(&history).into_iter().filter(|row| row.1 != "invoke").collect();
    assert_eq!(
        answers,
        [
            (0, "ok", Some("[[\"w\",5,70]]"), None),
            (0, "info", Some("[[\"w\",5,71]]"), None),
            (1, "ok", Some("[[\"r\",5,70],[\"r\",6,null]]"), None),
        ]
    );
    assert!(alone.contains("expected the folder with the logs of all clients"), "{alone}");
}

#[test]
fn jepsens_binary_file() {
    let history = detected(&common::jepsen::file(), Format::Jepsen);
    assert_eq!(
        rows(&history),
        [
            (0, "invoke", Some("5"), None),
            (0, "ok", Some("5"), None),
            (1, "invoke", Some("[7,9]"), None),
            (1, "info", Some("[7,9]"), Some("\"timeout\"")),
        ]
    );
    assert_eq!((history.times(), history.line(0)), (&[0, 1, 2, 3][..], None));
    let mut damaged = common::jepsen::file();
    let last = damaged.len() - 1;
    damaged[last] ^= 1;
    assert!(read(&damaged[..], None).err().unwrap().to_string().contains("checksum"));
}

#[test]
fn a_folder_of_jepsens_store() {
    let folder = folder("store");
    let history = sample();
    fs::write(folder.join("test.jepsen"), common::jepsen::file()).unwrap();
    assert_eq!(open(&folder, None).unwrap().len(), 4);
    fs::write(folder.join("history.txt"), TXT).unwrap();
    assert_eq!(open(&folder, None).unwrap().len(), 5);
    // The disk was full.
    fs::write(folder.join("history.edn"), "").unwrap();
    assert_eq!(notes(&open(&folder, None).unwrap()), ["the history was read from history.txt"]);
    fs::write(folder.join("history.edn"), bytes(&history, Format::Edn)).unwrap();
    let read = open(&folder, None).unwrap();
    fs::write(folder.join("history.edn"), "{:type :odd}").unwrap();
    let refusal = open(&folder, None).err().unwrap().to_string();
    fs::remove_dir_all(&folder).unwrap();
    assert_eq!(dump(&read), dump(&history));
    assert!(refusal.starts_with("history.edn:1: expected a type"), "{refusal}");
}

#[test]
fn completions_alone_are_transactions_without_an_order() {
    let history =
        read(&b"{:type :ok, :value [[:append 1 1]]} {:type :fail, :process nil, :value [[:append 1 2]]}"[..], None);
    let history = history.unwrap();
    assert_eq!(
        rows(&history),
        [
            (0, "invoke", Some("[[\"append\",1,1]]"), None),
            (0, "ok", Some("[[\"append\",1,1]]"), None),
            (1, "invoke", Some("[[\"append\",1,2]]"), None),
            (1, "fail", Some("[[\"append\",1,2]]"), None),
        ]
    );
    assert!(history.lacks_order() && history.f(0) == "txn" && history.kind(0) == Kind::Invoke);
    assert!(notes(&history).iter().any(|note| note.contains("between processes is unknown")), "{:?}", notes(&history));
}

#[test]
fn vectors_of_early_knossos() {
    let maps = "{:process 70 :type :invoke :f :cas :value [1 2]} {:process :nemesis :type :info :f :start}
        {:process 70 :type :info :f :cas :value [1 2] :error :timeout}";
    let expected = common::dump(&common::parse(maps.as_bytes(), Format::Edn).unwrap());
    let vectors = "[70  :invoke :cas [1 2]]\n[:nemesis :info :start nil]\n[70\t:info :cas [1 2] :timeout]\n";
    for text in [vectors.to_owned(), format!("[{vectors}]"), format!("({vectors})")] {
        assert_eq!(common::dump(&crate::read::read(text.as_bytes(), None).unwrap()), expected, "{text}");
    }
    assert!(common::parse(b"[0 :ok :read 1 :why :more]", Format::Edn).is_err());
}
