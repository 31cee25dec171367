"""Adapts a target's clients to a run.

`distant_clients` adds the distance between regions, `large_values` payloads, and `threads` a thread for a blocking
client. `guessed_client` ends requests that a server rejects, and `rpc` classifies the errors of bundled stores.
`stand_ins` decides when a node gets temporary clients.
"""
