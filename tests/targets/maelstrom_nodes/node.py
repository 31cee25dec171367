#!/usr/bin/env python3
"""A node for most of Maelstrom's workloads. Its argument is a mistake that it makes."""

from __future__ import annotations

import json
import sys
import threading
import time
from collections.abc import Callable
from contextlib import nullcontext
from typing import Any

MISTAKE = sys.argv[1] if len(sys.argv) > 1 else ""
RETRY_S = 0.5


class Node:
    def __init__(self) -> None:
        self.name = ""
        self.nodes: list[str] = []
        self.near: list[str] = []
        self.values: list[Any] = []
        self.unacknowledged: dict[tuple[str, Any], bool] = {}
        self.registers: dict[int, int] = {}
        self.made = 0
        self.last_id = 0
        self.waiting: dict[int, Callable[[dict[str, Any]], None]] = {}
        self.lock = threading.RLock()

    def send(self, dest: str, **body: Any) -> None:
        sys.stdout.write(json.dumps({"src": self.name, "dest": dest, "body": body}) + "\n")
        if MISTAKE != "no flush":
            sys.stdout.flush()

    def ask(self, dest: str, then: Callable[[dict[str, Any]], None], **body: Any) -> None:
        self.last_id += 1
        self.waiting[self.last_id] = then
        self.send(dest, msg_id=self.last_id, **body)

    def take(self, message: dict[str, Any]) -> None:
        source, body = message["src"], message["body"]
        if then := self.waiting.pop(body.get("in_reply_to"), None):
            then(body)
        elif "in_reply_to" not in body:
            getattr(self, "on_" + body["type"])(source, body, lambda **more: self.reply(source, body, **more))

    def reply(self, source: str, request: dict[str, Any], **more: Any) -> None:
        if MISTAKE == "prints":
            sys.stdout.write(f"answering {source}\n")
        kind = {"type": request["type"] + "_ok", **more}
        self.send(source, **kind, **({} if MISTAKE == "no in_reply_to" else {"in_reply_to": request["msg_id"]}))

    def on_init(self, source: str, body: dict[str, Any], reply: Callable[..., None]) -> None:
        self.name, self.nodes = body["node_id"], body["node_ids"]
        if MISTAKE == "crashes":
            raise SystemExit("no configuration")
        self.send(source, type="init_ok", in_reply_to=body["msg_id"])

    def on_echo(self, source: str, body: dict[str, Any], reply: Callable[..., None]) -> None:
        reply(echo="hello" if MISTAKE == "wrong echo" else body["echo"])

    def on_generate(self, source: str, body: dict[str, Any], reply: Callable[..., None]) -> None:
        self.made += 1
        reply(id=[self.name, self.made] if MISTAKE == "counts" else [self.name, time.time_ns(), self.made])

    def on_topology(self, source: str, body: dict[str, Any], reply: Callable[..., None]) -> None:
        self.near = body["topology"][self.name]
        reply()

    def on_broadcast(self, source: str, body: dict[str, Any], reply: Callable[..., None]) -> None:
        value = body["message"]
        if value not in self.values or MISTAKE == "passes on all":
            self.values.append(value)
            for other in self.near:
                if other != source:
                    self.unacknowledged[other, value] = True
                    self.send(other, type="broadcast", message=value, msg_id=0)
        reply()

    def on_broadcast_ok(self, source: str, body: dict[str, Any], reply: Callable[..., None]) -> None:
        """Never comes: answers have `in_reply_to`."""

    def on_read(self, source: str, body: dict[str, Any], reply: Callable[..., None]) -> None:
        if "key" in body:
            self.forward(source, body)
        elif self.near:
            reply(messages=self.values)
        else:
            self.count(lambda found: reply(value=found.get("value", 0)))

    def count(self, then: Callable[[dict[str, Any]], None]) -> None:
        """Reads the sum. Without a write before it, the store may answer with an old one."""
        if MISTAKE == "stale":
            self.ask("seq-kv", then, type="read", key="sum")
            return
        self.made += 1
        write = {"type": "write", "key": "now", "value": [self.name, self.made]}
        self.ask("seq-kv", lambda _: self.ask("seq-kv", then, type="read", key="sum"), **write)

    def on_add(self, source: str, body: dict[str, Any], reply: Callable[..., None]) -> None:
        def add(found: dict[str, Any]) -> None:
            old = found.get("value", 0)
            change = {"type": "cas", "key": "sum", "from": old, "to": old + body["delta"], "create_if_not_exists": True}
            self.ask("seq-kv", lambda done: reply() if done["type"] == "cas_ok" else self.count(add), **change)

        self.count(add)

    def forward(self, source: str, body: dict[str, Any]) -> None:
        store = "lww-kv" if MISTAKE == "weak" else "lin-kv"
        request = {name: value for name, value in body.items() if name != "msg_id"}
        self.ask(store, lambda found: self.send(source, **{**found, "in_reply_to": body["msg_id"]}), **request)

    on_write = on_cas = lambda self, source, body, reply: self.forward(source, body)

    def on_txn(self, source: str, body: dict[str, Any], reply: Callable[..., None]) -> None:
        threading.Thread(target=self.transact, args=(body["txn"], reply)).start()

    def transact(self, steps: list[list[Any]], reply: Callable[..., None]) -> None:
        with nullcontext() if MISTAKE == "mixes writes" else self.lock:
            done, own = [], {}
            for f, key, value in steps:
                if f == "w":
                    self.registers[key] = own[key] = value
                done.append([f, key, own.get(key, self.registers.get(key))])
                time.sleep(0.001)
            reply(txn=done)

    def retry(self) -> None:
        while True:
            time.sleep(RETRY_S)
            with self.lock:
                for other, value in list(self.unacknowledged):
                    self.send(other, type="gossip", message=value)

    def on_gossip(self, source: str, body: dict[str, Any], reply: Callable[..., None]) -> None:
        self.on_broadcast(source, body, lambda: None)
        self.send(source, type="known", message=body["message"])

    def on_known(self, source: str, body: dict[str, Any], reply: Callable[..., None]) -> None:
        self.unacknowledged.pop((source, body["message"]), None)


def main() -> None:
    node = Node()
    if MISTAKE != "no retry":
        threading.Thread(target=node.retry, daemon=True).start()
    for line in sys.stdin:
        with node.lock:
            node.take(json.loads(line))


main()
