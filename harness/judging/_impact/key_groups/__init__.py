"""Finds the times in which one group of keys, such as a shard or a queue, kept no write while others were served.

A history does not list the shards. They follow from the servers that answered (`shards`) if the clients choose a
server by the key, from the keys that failed until a takeover (`failed_over`), and in any system from the keys that
failed together (`search`, `evidence`).
"""
