"""Registers in shared files. A node rewrites a file while it holds its lease. The first node has all files and leases.

The store is correct unless the variable `BUG` names a bug. Earlier releases import this module too, so it uses only
released names.
"""

import asyncio
import json
import os
from contextlib import suppress
from zlib import crc32

from splitbrain import Claim, Node, NodeService, RpcError, Toy

FILES = 8
LEASE_NS = 2_000_000_000
CALL_S = 5.0
INDETERMINATE, UNAVAILABLE, MISMATCH = 0, 11, 22


def file_of(key):
    return crc32(key.encode()) % FILES


class Store(Node):
    def __init__(self, host, bug=""):
        super().__init__(host)
        self.bug = bug
        self.files = {}
        self.leases = {}
        self.used_tokens = set()
        self.writing = asyncio.Lock()
        self.grants_from_ns = 0

    async def start(self):
        log = self.disk.read("log") or b""
        for line in log.split(b"\n"):
            with suppress(ValueError):  # a torn write, which was never acknowledged
                file, registers, token = json.loads(line)
                self.files[file] = registers
                self.used_tokens.add(token)
        if log:  # the leases from before the restart must expire first
            self.grants_from_ns = self.clock.monotonic() + LEASE_NS

    async def on_read(self, source, body):
        key = str(body["key"])
        reply = await self.ask("load", file=file_of(key))
        return {"type": "read_ok", "value": reply["registers"].get(key)}

    async def on_write(self, source, body):
        await self.update(body, body["value"])
        return {"type": "write_ok"}

    async def on_cas(self, source, body):
        await self.update(body, body["to"])
        return {"type": "cas_ok"}

    async def update(self, request, value):
        expires_ns = self.clock.monotonic() + LEASE_NS
        key = str(request["key"])
        file = file_of(key)
        token = (await self.ask("acquire", file=file))["token"]
        registers = (await self.ask("load", file=file))["registers"]
        current = registers.get(key)
        if request.get("from", current) != current:
            await self.ask("release", file=file, token=token)
            raise RpcError(MISMATCH, "the register has another value")
        if self.bug == "holder-checks-expiry" and self.clock.monotonic() >= expires_ns:
            raise RpcError(UNAVAILABLE, "the lease has expired")
        await self.ask("save", file=file, token=token, registers=registers | {key: value})

    async def ask(self, kind, **fields):
        try:
            return await self.rpc(self.nodes[0], {"type": kind, **fields}, CALL_S)
        except TimeoutError:
            raise RpcError(INDETERMINATE, "the first node did not answer") from None

    def on_acquire(self, source, body):
        _, expires_ns = self.leases.get(body["file"], (None, self.grants_from_ns))
        if self.clock.monotonic() < expires_ns:
            raise RpcError(UNAVAILABLE, "another request holds the lease")
        token = self.random.getrandbits(52)
        self.leases[body["file"]] = token, self.clock.monotonic() + LEASE_NS
        return {"type": "acquire_ok", "token": token}

    def holds_lease(self, body):
        token, _ = self.leases.get(body["file"], (None, 0))
        return token == body["token"]

    def on_release(self, source, body):
        if self.holds_lease(body):
            del self.leases[body["file"]]
        return {"type": "release_ok"}

    async def on_load(self, source, body):
        async with self.writing:
            return {"type": "load_ok", "registers": self.files.get(body["file"], {})}

    async def on_save(self, source, body):
        async with self.writing:
            is_fenced_off = not self.bug and not self.holds_lease(body)
            if is_fenced_off or body["token"] in self.used_tokens:
                raise RpcError(INDETERMINATE, "the lease has ended, perhaps by a copy of this request")
            self.used_tokens.add(body["token"])
            self.disk.append("log", b"\n" + json.dumps([body["file"], body["registers"], body["token"]]).encode())
            await self.disk.sync("log")
            self.files[body["file"]] = body["registers"]
            self.on_release(source, body)
        return {"type": "save_ok"}


def target():
    faults = ("partition", "kill", "pause", "clock", "packet", "power")
    claim = Claim.of("linearizable", "linearizable", workload="register", nemeses=faults)
    service = NodeService("leases:Store", options={"bug": os.environ.get("BUG", "")})
    return Toy("leases", service, [claim])
