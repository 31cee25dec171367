"""Reduces a message to what it says, without the framing of its protocol.

`reader` recognizes the protocol of a connection. `http`, `postgres` and `resp` each read one protocol. Their input may
be cut off or garbled, because faults do that to it, so they are more lenient than a client's parser would be.
"""
