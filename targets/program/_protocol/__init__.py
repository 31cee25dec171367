"""Connects a protocol that the `client` field names to a target file or a compose file.

settings.py   the options that follow the protocol's name
service.py    the protocol's clients, claims and preparation for one target
written.py    the check that reads return only values which clients have sent
"""
