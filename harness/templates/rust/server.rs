//! A key-value store over HTTP: the first node has the data, and the others forward connections to it.
//!
//! `server ADDRESS PORT FIRST-ADDRESS LOG-FILE`

use std::collections::HashMap;
use std::fs::{read_to_string, File, OpenOptions};
use std::io::{copy, BufRead, BufReader, Read, Result, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::{env, thread};

struct Store {
    values: HashMap<String, String>,
    log: File,
}

impl Store {
    fn open(file: &str) -> Result<Store> {
        let saved = read_to_string(file).unwrap_or_default();
        let lines = saved.lines().map(|line| line.split(' ').map(String::from).collect::<Vec<_>>());
        let whole = lines.filter(|words| words.len() == 3); // skip records truncated by a crash
        let values = whole.map(|words| (words[0].clone(), words[1].clone())).collect();
        Ok(Store { values, log: OpenOptions::new().append(true).create(true).open(file)? })
    }

    /// Handles a request, and returns the response's status and body.
    fn answer(&mut self, method: &str, key: &str, body: String) -> Result<(&str, String)> {
        if method == "GET" {
            let found = self.values.get(key).cloned();
            return Ok(if let Some(value) = found { ("200 OK", value) } else { ("404 Not Found", String::new()) });
        }
        self.log.write_all(format!("\n{key} {body} .").as_bytes())?;
        self.log.sync_data()?; // To plant a bug, remove this line: a power loss then loses acknowledged writes.
        self.values.insert(key.to_string(), body);
        Ok(("200 OK", String::new()))
    }
}

/// Serves the requests of one connection.
fn serve(client: TcpStream, store: &Mutex<Store>) -> Result<()> {
    let mut reader = BufReader::new(client.try_clone()?);
    let mut writer = client;
    loop {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            if reader.read_line(&mut head)? == 0 {
                return Ok(());
            }
        }
        let lower = head.to_lowercase();
        let length = lower.lines().find_map(|line| line.strip_prefix("content-length:")?.trim().parse().ok());
        let mut body = vec![0; length.unwrap_or(0)];
        reader.read_exact(&mut body)?;
        let mut words = head.split(' ');
        let (method, path) = (words.next().unwrap_or(""), words.next().unwrap_or(""));
        let key = path.trim_start_matches("/kv/");
        let mut store = store.lock().unwrap();
        let (status, text) = store.answer(method, key, String::from_utf8_lossy(&body).into())?;
        writer.write_all(format!("HTTP/1.1 {status}\r\nContent-Length: {}\r\n\r\n{text}", text.len()).as_bytes())?;
        if lower.contains("connection: close") {
            return Ok(());
        }
    }
}

/// Proxies a connection to the first node.
fn forward(client: TcpStream, first: &str) -> Result<()> {
    let there = TcpStream::connect(first)?;
    let (mut from, mut to) = (there.try_clone()?, client.try_clone()?);
    thread::spawn(move || {
        let _ = copy(&mut from, &mut to);
        to.shutdown(Shutdown::Both)
    });
    let _ = copy(&mut &client, &mut &there);
    there.shutdown(Shutdown::Both)
}

fn main() -> Result<()> {
    let words: Vec<String> = env::args().collect();
    let (own, first) = (format!("{}:{}", words[1], words[2]), format!("{}:{}", words[3], words[2]));
    let store = if own == first { Some(Arc::new(Mutex::new(Store::open(&words[4])?))) } else { None };
    for client in TcpListener::bind(&own)?.incoming() {
        let (client, store, first) = (client?, store.clone(), first.clone());
        thread::spawn(move || match store {
            Some(store) => serve(client, &store),
            None => forward(client, &first),
        });
    }
    Ok(())
}
