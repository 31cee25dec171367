"""A file of checksummed JSON records."""

import json
import os
import time
import zlib


def sync_directory():
    fd = os.open(".", os.O_RDONLY)
    try:
        os.fsync(fd)
    finally:
        os.close(fd)


class Journal:
    def __init__(self, path):
        while True:
            try:
                self.recovered = self.open(path)
                return
            except OSError as error:
                print(f"cannot open {path}: {error}", flush=True)
                time.sleep(0.5)

    def open(self, path):
        self.fd = os.open(path, os.O_RDWR | os.O_CREAT, 0o644)
        records, self.end, last = [], 0, b""
        with open(path, "rb") as file:
            for line in file:
                if not line.endswith(b"\n") or line[:9] != b"%08x " % zlib.crc32(line[9:]):
                    break
                records.append(json.loads(line[9:]))
                self.end, last = self.end + len(line), line
        self.write(last, self.end - len(last))
        os.ftruncate(self.fd, self.end)
        os.fsync(self.fd)
        sync_directory()
        return records

    def write(self, data, offset):
        while data:
            count = os.pwrite(self.fd, data, offset)
            data, offset = data[count:], offset + count

    def append(self, record):
        body = json.dumps(record).encode() + b"\n"
        line = b"%08x " % zlib.crc32(body) + body
        self.write(line, self.end)
        os.fsync(self.fd)
        self.end += len(line)
