//! A DNS server for the names of the nodes. The server is needed by resolvers that do not read `/etc/hosts`. It also
//! makes lookups of any other name fail immediately.

pub const PORT: u16 = 53;

const HEADER: usize = 12;
/// The type and class fields of a DNS question that asks for an IPv4 address.
const ADDRESS: [u8; 4] = [0, 1, 0, 1];
const NO_SUCH_NAME: u8 = 3;

/// Returns the response to `query`, or `None` if the query is malformed. `resolve` returns the address of a name.
pub fn respond(query: &[u8], resolve: impl Fn(&str) -> Option<u32>) -> Option<Vec<u8>> {
    let (mut labels, mut at) = (vec![], HEADER);
    while let length @ 1.. = usize::from(*query.get(at)?) {
        labels.push(String::from_utf8_lossy(query.get(at + 1..at + 1 + length)?));
        at += 1 + length;
    }
    let mut response = query.get(..at + 1 + ADDRESS.len())?.to_vec();
    let known = resolve(&labels.join("."));
    let answer = known.filter(|_| response.ends_with(&ADDRESS));
    // The flags mark an authoritative response from a recursive server. The counts of the four sections follow.
    let flags = [0x84 | query[2] & 1, 0x80 | if known.is_some() { 0 } else { NO_SUCH_NAME }];
    response[2..4].copy_from_slice(&flags);
    response[4..HEADER].copy_from_slice(&[0, 1, 0, answer.is_some().into(), 0, 0, 0, 0]);
    if let Some(ip) = answer {
        let (name_of_question, time_to_live, length) = ([0xc0, HEADER as u8], 600u32.to_be_bytes(), [0, 4]);
        response.extend([&name_of_question[..], &ADDRESS, &time_to_live, &length, &ip.to_be_bytes()].concat());
    }
    Some(response)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_truncated_query_gets_no_response() {
        let query = b"ab\x01\0\0\x01\0\0\0\0\0\0\x02n1\0\0\x01\0\x01";
        assert!(respond(query, |_| Some(7)).is_some_and(|response| response.ends_with(&[0, 0, 0, 7])));
        assert!((0..query.len()).all(|length| respond(&query[..length], |_| Some(7)).is_none()));
    }
}
