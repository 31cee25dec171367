//! Builds a small `test.jepsen` file whose history has two chunks.

/// Blocks of a file in the making, and where they are.
struct Blocks {
    bytes: Vec<u8>,
    index: Vec<u8>,
}

impl Blocks {
    fn add(&mut self, number: u32, kind: u16, data: &[u8]) {
        let offset = self.bytes.len() as u64;
        self.index.extend_from_slice(&number.to_be_bytes());
        self.index.extend_from_slice(&offset.to_be_bytes());
        self.append(kind, data);
    }

    fn append(&mut self, kind: u16, data: &[u8]) {
        let mut header = (28 + data.len() as u64).to_be_bytes().to_vec();
        header.extend_from_slice(&[0; 4]);
        header.extend_from_slice(&kind.to_be_bytes());
        header.extend_from_slice(&[0; 14]);
        let sum = crc32(data.iter().chain(&header));
        header[8..12].copy_from_slice(&sum.to_be_bytes());
        self.bytes.extend_from_slice(&header);
        self.bytes.extend_from_slice(data);
    }
}

/// Bit by bit, as the definition has it.
fn crc32<'a>(bytes: impl Iterator<Item = &'a u8>) -> u32 {
    let step = |rest: u32| if rest & 1 == 1 { rest >> 1 ^ 0xedb8_8320 } else { rest >> 1 };
    !bytes.fold(u32::MAX, |rest, &byte| (0..8).fold(rest ^ u32::from(byte), |rest, _| step(rest)))
}

fn text(out: &mut Vec<u8>, text: &str) {
    out.extend_from_slice(&[0xe3, text.len() as u8]);
    out.extend_from_slice(text.as_bytes());
}

fn keyword(out: &mut Vec<u8>, name: &str) {
    out.extend_from_slice(&[0xca, 0xf7]);
    text(out, name);
}

/// The tag of an operation: in full once a piece, then by its number.
fn operation(out: &mut Vec<u8>, is_first: bool, index: u8, kind: &str, value: &[u8], others: &[u8]) {
    if is_first {
        out.push(0xef);
        text(out, "jepsen.history.Op");
        out.push(7);
    } else {
        out.push(0xa0);
    }
    out.extend_from_slice(&[index, 0x50, index]);
    keyword(out, kind);
    out.push(index / 2);
    keyword(out, "write");
    out.extend_from_slice(value);
    out.extend_from_slice(others);
}

/// Two writes: one of 5 that succeeds, one of a set that times out.
pub fn file() -> Vec<u8> {
    let mut file = Blocks { bytes: b"JEPSEN\0\0\0\x01\0\0\0\0\0\0\0\0".to_vec(), index: 1_u32.to_be_bytes().to_vec() };
    let mut test = vec![0xc0, 0xe6];
    keyword(&mut test, "history");
    test.push(0xef);
    text(&mut test, "block-ref");
    test.extend_from_slice(&[1, 2]);
    file.add(1, 2, &test);

    let mut first = Vec::new();
    operation(&mut first, true, 0, "invoke", &[5], &[0xf7]);
    operation(&mut first, false, 1, "ok", &[5], &[0xf7]);
    let mut second = Vec::new();
    let mut set = vec![0xef];
    text(&mut set, "persistent-hash-set");
    set.extend_from_slice(&[1, 0xe6, 9, 7]);
    operation(&mut second, true, 2, "invoke", &set, &[0xf7]);
    let mut error = vec![0xc0, 0xe6];
    keyword(&mut error, "error");
    keyword(&mut error, "timeout");
    operation(&mut second, false, 3, "info", &[0xa1, 0xe6, 7, 9], &error);
    file.add(3, 4, &first);
    file.add(4, 4, &second);

    let mut pieces = 4_u64.to_be_bytes().to_vec();
    for (index, block) in [(0_u64, 3_u32), (2, 4)] {
        pieces.extend_from_slice(&index.to_be_bytes());
        pieces.extend_from_slice(&block.to_be_bytes());
    }
    file.add(2, 5, &pieces);

    let offset = file.bytes.len() as u64;
    let index = std::mem::take(&mut file.index);
    file.append(1, &index);
    file.bytes[10..18].copy_from_slice(&offset.to_be_bytes());
    file.bytes
}
