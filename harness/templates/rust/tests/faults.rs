//! Calls splitbrain's fault API: see `splitbrain docs scenarios`. An error panics with the server's message.
#![allow(dead_code)]

use std::io::{Read, Write};
use std::net::TcpStream;

pub fn kill(node: &str) {
    call("POST", &format!("/nodes/{node}/kill"), &[]);
}

pub fn start(node: &str) {
    call("POST", &format!("/nodes/{node}/start"), &[]);
}

pub fn logs(node: &str) -> String {
    call("GET", &format!("/nodes/{node}/logs"), &[])
}

/// Ends and heals the faults of the plan, campaign or gate.
pub fn stop_faults() {
    call("POST", "/stop-faults", &[]);
}

/// Returns the ID of a new fault, as in `inject("partition", &[("targets", "db")])`.
pub fn inject(nemesis: &str, options: &[(&str, &str)]) -> String {
    call("POST", &format!("/faults/{nemesis}"), options)
}

/// Loses or holds one request or reply, and returns the fault's ID. Encrypted connections cannot be read.
/// The options are caller, callee, containing and action: lose-reply, lose-request, hold-request or hold-reply.
pub fn intercept(options: &[(&str, &str)]) -> String {
    call("POST", "/intercept", options)
}

pub fn matched(id: &str) -> bool {
    call("GET", &format!("/faults/{id}/matched"), &[]) == "true"
}

pub fn heal(id: &str) {
    call("POST", &format!("/faults/{id}/heal"), &[]);
}

/// Makes any call of the API, and returns the response's body.
pub fn call(method: &str, path: &str, options: &[(&str, &str)]) -> String {
    let endpoint = std::env::var("SPLITBRAIN_URL").expect("SPLITBRAIN_URL is not set: run this test with splitbrain");
    let encoded = |text: &str| text.bytes().map(|byte| format!("%{byte:02X}")).collect::<String>();
    let query: Vec<_> = options.iter().map(|(name, value)| format!("{name}={}", encoded(value))).collect();
    let (status, text) = http(method, &format!("{endpoint}{path}?{}", query.join("&")), "");
    assert!(status == 200, "{method} {path}: {status}: {text}");
    text
}

/// Sends a request to a URL of the form `http://HOST:PORT/PATH`, and returns the response's status and body.
pub fn http(method: &str, url: &str, body: &str) -> (u16, String) {
    let (host, path) = url.trim_start_matches("http://").split_once('/').expect("a URL with a path");
    let headers = format!("Host: {host}\r\nConnection: close\r\nContent-Length: {}", body.len());
    let mut server = TcpStream::connect(host).expect(host);
    server.write_all(format!("{method} /{path} HTTP/1.0\r\n{headers}\r\n\r\n{body}").as_bytes()).expect(host);
    let mut response = Vec::new();
    server.read_to_end(&mut response).expect(host);
    let response = String::from_utf8_lossy(&response);
    let (head, text) = response.split_once("\r\n\r\n").expect("a complete response");
    let status = head.split(' ').nth(1).and_then(|code| code.parse().ok()).expect("a status");
    (status, text.trim().to_string())
}
