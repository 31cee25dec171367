// A small Redis client for ASCII values. It reconnects when needed, and never repeats a command.
"use strict";
const net = require("node:net");

const TIMEOUT_MS = 5000;

// Returns the reply that begins at `start` and the position after it, or null if it is incomplete.
function parse(text, start) {
  const end = text.indexOf("\r\n", start);
  if (end < 0) return null;
  const [type, line] = [text[start], text.slice(start + 1, end)];
  let next = end + 2;
  if (type === "+") return [line, next];
  if (type === "-") return [new Error(line), next];
  const number = Number(line);
  if (type === ":") return [number, next];
  if (number < 0) return [null, next];
  if (type === "$") return text.length < next + number + 2 ? null : [text.slice(next, next + number), next + number + 2];
  const items = [];
  while (items.length < number) {
    const item = parse(text, next);
    if (!item) return null;
    items.push(item[0]);
    next = item[1];
  }
  return [items, next];
}

function connect(host) {
  const socket = net.connect({ host, port: 6379, noDelay: true }).setEncoding("latin1");
  const waiting = [];
  let buffer = "";
  socket.on("data", (data) => {
    buffer += data;
    for (let reply; (reply = parse(buffer, 0)); buffer = buffer.slice(reply[1])) waiting.shift()?.(reply[0]);
  });
  socket.on("error", (error) => console.error(`redis: ${error.message}`));
  socket.on("close", () => waiting.splice(0).forEach((settle) => settle(new Error("the connection was closed"))));
  return { socket, waiting };
}

exports.client = (host) => {
  let connection;
  return (...words) =>
    new Promise((resolve, reject) => {
      if (!connection?.socket.writable) connection = connect(host);
      const { socket, waiting } = connection;
      const timer = setTimeout(() => socket.destroy(), TIMEOUT_MS);
      waiting.push((reply) => {
        clearTimeout(timer);
        if (reply instanceof Error) reject(reply);
        else resolve(reply);
      });
      socket.write(`*${words.length}\r\n` + words.map((word) => `$${String(word).length}\r\n${word}\r\n`).join(""));
    });
};
