//! A decoder for the lengths of x86-64 instructions.
//!
//! The decoder rejects some valid instructions that ordinary programs never use, such as port I/O and far jumps. In
//! total, about a quarter of all byte values cannot start an accepted instruction. Decoding therefore soon fails if the
//! input is data rather than code.

// The operands of each opcode: `.` none, `m` ModRM, `b` one byte, `d` four bytes, `z` two or four bytes, `v` two, four
// or eight bytes, `B` and `Z` ModRM followed by `b` and `z`, `g` depends on ModRM, `x` rejected or handled separately.
const ONE_BYTE: &[u8; 256] = b"\
    mmmmbzxxmmmmbzxx\
    mmmmbzxxmmmmbzxx\
    mmmmbzxxmmmmbzxx\
    mmmmbzxxmmmmbzxx\
    xxxxxxxxxxxxxxxx\
    ................\
    xxxmxxxxzZbBxxxx\
    bbbbbbbbbbbbbbbb\
    BZxBmmmmmmmmxmxm\
    ..........x.....\
    xxxx....bz......\
    bbbbbbbbvvvvvvvv\
    BBx.xxBZx.xx.bxx\
    mmmmxxxxmmmmmmmm\
    xxbbxxxxddxbxxxx\
    xxxx..gg..xx..mm";
const TWO_BYTES: &[u8; 256] = b"\
    xmxxx.xxxxx.xmxx\
    mmmmmmmmmmmmmmmm\
    xxxxxxxxmmmmmmmm\
    x.x.xxxxxxxxxxxx\
    mmmmmmmmmmmmmmmm\
    mmmmmmmmmmmmmmmm\
    mmmmmmmmmmmmmmmm\
    BBBBmmm.mmmmmmmm\
    dddddddddddddddd\
    mmmmmmmmmmmmmmmm\
    xx.mBmmmxxxmBmmm\
    mmmmmmmmmmBmmmmm\
    mmBmBBBm........\
    mmmmmmmmmmmmmmmm\
    mmmmmmmmmmmmmmmm\
    mmmmmmmmmmmmmmmm";
const PREFIXES: [u8; 11] = [0x26, 0x2e, 0x36, 0x3e, 0x64, 0x65, 0x66, 0x67, 0xf0, 0xf2, 0xf3];
pub const LENGTH_MAX: usize = 15;

/// Returns the length of the instruction at the start of `code`, or `None` if it is rejected or incomplete.
pub fn length(code: &[u8]) -> Option<usize> {
    let mut at = code.iter().take_while(|byte| PREFIXES.contains(byte)).count();
    let is_wide = code.get(at)? & 0xf8 == 0x48;
    let word = if code[..at].contains(&0x66) && !is_wide { 2 } else { 4 };
    at += usize::from(code[at] & 0xf0 == 0x40);
    // The opcode map, and the number of bytes that select it.
    let (map, escape) = match code[at..] {
        // Small positive and negative integers consist mostly of these pairs.
        [0, 0, ..] | [0xff, 0xf8..=0xff, ..] => return None,
        [0x0f, 0x38, ..] => (2, 2),
        [0x0f, 0x3a, ..] => (3, 2),
        [0x0f, ..] => (1, 1),
        [0xc5, ..] => (1, 2),
        [0xc4, map, ..] if map & 31 != 0 => (map & 31, 3),
        [0x62, map, ..] if map & 7 != 0 => (map & 7, 4),
        _ => (0, 0),
    };
    let opcode = *code.get(at + escape)?;
    at += escape + 1;
    let operands = match map {
        0 => ONE_BYTE[opcode as usize],
        1 => TWO_BYTES[opcode as usize],
        2 | 5 | 6 => b'm',
        3 => b'B',
        _ => return None,
    };
    let rest = &code[at..];
    at += match operands {
        b'.' => 0,
        b'b' => 1,
        b'd' => 4,
        b'z' => word,
        b'v' if is_wide => 8,
        b'v' => word,
        b'm' => address_length(rest)?,
        b'B' => address_length(rest)? + 1,
        b'Z' => address_length(rest)? + word,
        // Of the instructions with these opcodes, only TEST has an immediate operand.
        b'g' if rest.first()? & 0x38 == 0 => address_length(rest)? + if opcode == 0xf6 { 1 } else { word },
        b'g' => address_length(rest)?,
        _ => return None,
    };
    (at <= LENGTH_MAX.min(code.len())).then_some(at)
}

/// Returns the length of a ModRM byte together with its SIB byte and displacement.
fn address_length(code: &[u8]) -> Option<usize> {
    let (mode, register) = (code.first()? >> 6, code[0] & 7);
    let has_sib = mode != 3 && register == 4;
    let base = if has_sib { code.get(1)? & 7 } else { register };
    let displacement = match (mode, base) {
        (0, 5) | (2, _) => 4,
        (1, _) => 1,
        _ => 0,
    };
    Some(1 + usize::from(has_sib) + displacement)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_of_instructions() {
        let instructions: [&[u8]; 12] = [
            b"\xc3",
            b"\xf3\x0f\x1e\xfa",                             // endbr64
            b"\x48\xb8\x01\x02\x03\x04\x05\x06\x07\x08",     // movabs rax, ...
            b"\x66\xc7\x44\x24\x08\x01\x02",                 // mov word [rsp + 8], ...
            b"\x48\x8d\x05\x0f\xa2\x00\x00",                 // lea rax, [rip + ...]
            b"\x64\x48\x8b\x04\x25\x28\x00\x00\x00",         // mov rax, fs:[0x28]
            b"\xf7\xc1\x00\x00\x00\x40",                     // test ecx, ...
            b"\xf7\xd8",                                     // neg eax
            b"\xc5\xf8\x77",                                 // vzeroupper
            b"\xc4\xe3\x7d\x18\xc1\x01",                     // vinsertf128
            b"\x62\xf1\xfe\x48\x6f\x46\x01",                 // vmovdqu64 zmm0, [rsi + 64]
            b"\x66\x66\x2e\x0f\x1f\x84\x00\x00\x00\x00\x00", // nop
        ];
        for code in instructions {
            assert_eq!(length(&[code, &[0x90; 16]].concat()), Some(code.len()), "{code:x?}");
            assert!((0..code.len()).all(|end| length(&code[..end]).is_none()), "{code:x?}");
        }
    }
}
