//! Finds the words by which a request is named, such as `UPDATE orders SET status WHERE`.
//!
//! No protocol is decoded. The rules rest on conventions that many protocols share: commands and the names of tables
//! are words, whereas values are numbers, identifiers, quoted text or headers.
use std::collections::BTreeMap;

/// The number of bytes of a write that are examined.
const BYTES_MAX: usize = 1024;
const WORDS_MAX: usize = 16;
const WORD_LENGTHS: std::ops::RangeInclusive<usize> = 3..=40;
/// The length of 15 bytes in Base64. Nonces and keys are longer.
const BASE64_LENGTH_MIN: usize = 20;
/// The number of prepared statements that a connection remembers. Drivers usually keep 100 to 256.
const STATEMENTS_MAX: usize = 512;
/// A secret is recognized by this many of its first bytes, because a write may end in the middle of it.
const SECRET_PREFIX: usize = 32;
/// A name ends with such a word, because a credential may follow that the harness does not know.
const CREDENTIALS: [&str; 6] = ["auth", "bearer", "passwd", "password", "secret", "token"];

/// The usual verbs of requests that change data. A wrong guess changes only the order in which kinds are hit.
#[rustfmt::skip]
const CHANGING: [&str; 26] = [
    "ack", "add", "append", "commit", "create", "decr", "del", "enqueue", "eval", "exec", "incr", "insert", "merge",
    "move", "patch", "pop", "post", "pub", "push", "put", "rem", "replace", "set", "update", "upsert", "write",
];

/// The texts of a connection's prepared statements, by their names. Later requests contain only the name.
#[derive(Default)]
pub struct Statements(BTreeMap<Vec<u8>, Vec<u8>>);

impl Statements {
    /// Remembers each name in a binary message that is directly followed by a sentence.
    pub fn learn(&mut self, write: &[u8]) {
        if !write.iter().take(4).any(|byte| *byte == 0) {
            return;
        }
        let text = without_lengths(write);
        let fields = || text.split(|byte| *byte == 0);
        for (name, statement) in fields().zip(fields().skip(1)) {
            if name.len() >= 2 && name.iter().all(u8::is_ascii_graphic) && is_sentence(statement) {
                if self.0.len() >= STATEMENTS_MAX {
                    self.0.pop_first();
                }
                self.0.insert(name.to_vec(), statement.to_vec());
            }
        }
    }

    /// Returns the text of a write up to the end of its first sentence. A statement's name is replaced by its text.
    pub fn text_of(&self, write: &[u8]) -> Vec<u8> {
        let mut text = vec![];
        for field in without_lengths(write).split(|byte| *byte == 0) {
            let field = self.0.get(field).map_or(field, Vec::as_slice);
            text.extend_from_slice(field);
            text.push(0);
            if is_sentence(field) {
                break;
            }
        }
        text
    }
}

fn is_sentence(field: &[u8]) -> bool {
    field.len() >= 8 && field.contains(&b' ') && field.iter().all(|byte| *byte >= b' ' || byte.is_ascii_whitespace())
}

/// Returns the start of a write with zeros in place of the lengths of fields, whose last byte may look like a letter.
fn without_lengths(write: &[u8]) -> Vec<u8> {
    let mut text = write[..write.len().min(BYTES_MAX)].to_vec();
    let mut zeros = 0;
    for at in 0..text.len() {
        if write[at] == 0 {
            zeros += 1;
            continue;
        }
        if zeros >= 2 && !follows_its_length(write, at, zeros) {
            text[at] = 0;
            let is_two_bytes = |low: &u8| usize::from(u16::from_be_bytes([write[at], *low])) <= write.len();
            if zeros == 2 && text.get(at + 1).is_some_and(is_two_bytes) {
                text[at + 1] = 0;
            }
        }
        zeros = 0;
    }
    text
}

/// Returns whether the zeros before `at` belong to a little-endian length of the text that begins there.
fn follows_its_length(write: &[u8], at: usize, zeros: usize) -> bool {
    let Some(length) = at.checked_sub(zeros + 1).map(|place| usize::from(write[place])) else { return false };
    let text = write[at..].iter().take(256).take_while(|byte| **byte >= b' ').count();
    let is_own_length = usize::from(write[at]) == text + 4;
    (length == text || length == text + 1) && !is_own_length
}

/// Returns whether a write looks encrypted or compressed. Any words in it are then accidents.
pub fn is_opaque(write: &[u8]) -> bool {
    let start = &write[..write.len().min(BYTES_MAX)];
    let is_text = std::str::from_utf8(start).err().and_then(|error| error.error_len()).is_none();
    // Half of all random bytes are outside ASCII.
    !is_text && start.iter().filter(|byte| !byte.is_ascii()).count() * 3 > start.len()
}

/// Returns the first distinct words of a text, other than those of `secrets`.
pub fn words_of(text: &[u8], secrets: &[Vec<u8>]) -> Vec<String> {
    let mut text = text.to_vec();
    for secret in secrets {
        hide(&mut text, secret);
    }
    erase_headers(&mut text);
    erase_quotations(&mut text);
    erase_base64(&mut text);
    let mut words: Vec<String> = vec![];
    for token in text.split(|byte| !byte.is_ascii_alphanumeric() && *byte != b'_').filter(|token| is_word(token)) {
        let word = String::from_utf8_lossy(token).into_owned();
        let is_last = CREDENTIALS.iter().any(|name| word.to_ascii_lowercase().ends_with(name));
        if !words.contains(&word) {
            words.push(word);
        }
        if is_last || words.len() == WORDS_MAX {
            break;
        }
    }
    words
}

/// Returns whether a name begins with a verb that changes data. One letter may precede the verb, as in `HSET`.
pub fn changes_data(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let forms = [name.as_str(), name.get(1..).unwrap_or_default()];
    forms.iter().any(|form| CHANGING.iter().any(|verb| form.starts_with(verb)))
}

fn is_word(token: &[u8]) -> bool {
    let is_hexadecimal = token.len() >= 4 && token.iter().all(|byte| matches!(byte, b'a'..=b'f'));
    let has_letters = token.iter().any(u8::is_ascii_alphabetic);
    WORD_LENGTHS.contains(&token.len()) && has_letters && !is_hexadecimal && !token.iter().any(u8::is_ascii_digit)
}

/// Returns the position of the first occurrence of `wanted`, which must not be empty.
pub fn find(bytes: &[u8], wanted: &[u8]) -> Option<usize> {
    bytes.windows(wanted.len()).position(|window| window[0] == wanted[0] && window == wanted)
}

/// Overwrites a secret with digits, so that no token that overlaps it is a word.
fn hide(text: &mut [u8], secret: &[u8]) {
    let prefix = &secret[..secret.len().min(SECRET_PREFIX)];
    let mut from = 0;
    while let Some(start) = find(&text[from..], prefix).map(|offset| from + offset) {
        let end = text.len().min(start + secret.len());
        text[start..end].fill(b'0');
        from = end;
    }
}

/// Erases the lines of the form `Name: value` after the first. They are alike in all requests, and carry credentials.
fn erase_headers(text: &mut [u8]) {
    for line in text.split_mut(|byte| *byte == b'\n').skip(1) {
        let name = line.iter().take_while(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_')).count();
        if name > 0 && line[name..].starts_with(b": ") {
            line.fill(b' ');
        }
    }
}

/// Erases the text in single quotation marks.
fn erase_quotations(text: &mut [u8]) {
    let (mut is_quoted, mut previous) = (false, 0);
    for byte in text {
        let current = *byte;
        if current == b'\'' {
            is_quoted = !is_quoted && b" (,='".contains(&previous);
        }
        if is_quoted {
            *byte = b' ';
        }
        previous = current;
    }
}

/// Erases nonces, proofs and other Base64 text, in which `+` and `/` would otherwise delimit accidental words.
fn erase_base64(text: &mut [u8]) {
    for run in text.split_mut(|byte| !byte.is_ascii_alphanumeric() && !matches!(byte, b'+' | b'/')) {
        // Two fifths of such text are in each case, whereas a path has few capitals.
        let is_common = |class: fn(&u8) -> bool| run.iter().filter(|byte| class(byte)).count() * 6 >= run.len();
        let is_mixed = is_common(u8::is_ascii_uppercase) && is_common(u8::is_ascii_lowercase);
        if run.len() >= BASE64_LENGTH_MIN && is_mixed && !run.iter().all(u8::is_ascii_alphabetic) {
            run.fill(b' ');
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::random::Random;

    fn name(statements: &mut Statements, write: &[u8]) -> String {
        statements.learn(write);
        words_of(&statements.text_of(write), &[b"correct-horse-battery".to_vec()]).join(" ")
    }

    /// Returns a message with a type and a big-endian length that includes itself.
    fn framed(kind: u8, body: &[u8]) -> Vec<u8> {
        [&[kind][..], &(body.len() as u32 + 4).to_be_bytes(), body].concat()
    }

    #[test]
    fn values_and_headers_are_not_part_of_a_name() {
        let examples: [(&[u8], &str); 7] = [
            (b"PROOF r=BLl/ONaB+HHLtUdZhFFG7xQe,p=3", "PROOF"),
            (b"*3\r\n$3\r\nSET\r\n$7\r\nprice:1\r\n$8\r\ndeadbeef\r\n", "SET price"),
            (b"PUT /orders/17 HTTP/1.1\r\nCookie: abc=xyz\r\n\r\n{\"price\": 3}", "PUT orders HTTP price"),
            (b"UPDATE users SET name = 'it''s alice' WHERE id = 4", "UPDATE users SET name WHERE"),
            (b"\x02insert\0\x07\0\0\0orders\0", "insert orders"),
            (b"LOGIN correct-horse-battery now", "LOGIN now"),
            (b"*2\r\n$4\r\nAUTH\r\n$9\r\nswordfish\r\n", "AUTH"),
        ];
        for (write, expected) in examples {
            assert_eq!(name(&mut Statements::default(), write), expected);
        }
    }

    #[test]
    fn a_name_does_not_depend_on_the_length_of_the_message() {
        for padding in 0..600 {
            let query = format!("SELECT price FROM products{}\0", " ".repeat(padding));
            let write = framed(b'Q', query.as_bytes());
            assert_eq!(name(&mut Statements::default(), &write), "SELECT price FROM products", "{padding}");
        }
    }

    #[test]
    fn a_prepared_statement_keeps_its_words() {
        let mut statements = Statements::default();
        let prepare = framed(b'P', b"_pg3_0\0UPDATE orders SET status = $1\0\0\0");
        let execute = framed(b'B', b"\0_pg3_0\0\0\0\0\x01\0\0\0\x04paid\0\0");
        assert_eq!(name(&mut statements, &prepare), "UPDATE orders SET status");
        assert_eq!(name(&mut statements, &execute), "UPDATE orders SET status");
    }

    #[test]
    fn random_bytes_are_opaque_and_never_cause_a_panic() {
        let mut random = Random::stream(1, 0);
        for length in 0..1500 {
            let bytes = random.bytes(length);
            assert!(length < 200 || is_opaque(&bytes));
            let sparse: Vec<u8> = bytes.iter().map(|byte| b"\0\0\0\x01 a'\n:"[usize::from(*byte) % 9]).collect();
            name(&mut Statements::default(), &sparse);
        }
        assert!(!is_opaque("SET 名前 山田太郎".as_bytes()));
    }
}
