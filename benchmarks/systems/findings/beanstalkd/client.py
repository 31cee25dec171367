"""A queue is a tube. A dequeue reserves a job, and deletes it."""

import socket


class Client:
    def __init__(self, host, port):
        self.link = socket.create_connection((host, port)).makefile("rwb")
        self.watched = "default"

    def enqueue(self, key, value):
        self.ask(f"use q{key}", "USING")
        self.ask(f"put 0 0 5 {len(str(value))}\r\n{value}", "INSERTED")

    def dequeue(self, key):
        self.watch_only(f"q{key}")
        status, *details = self.ask("reserve-with-timeout 0", "RESERVED", "TIMED_OUT")
        if status == "TIMED_OUT":
            return None
        job, size = details
        body = self.link.read(int(size) + len("\r\n"))
        self.ask(f"delete {job}", "DELETED")
        return int(body)

    def watch_only(self, tube):
        if tube != self.watched:
            self.ask(f"watch {tube}", "WATCHING")
            self.ask(f"ignore {self.watched}", "WATCHING")
            self.watched = tube

    def ask(self, command, *expected):
        self.link.write(f"{command}\r\n".encode())
        self.link.flush()
        words = self.link.readline().decode().split()
        if not words or words[0] not in expected:
            raise OSError(f"{command!r} was answered with {words}")
        return words
