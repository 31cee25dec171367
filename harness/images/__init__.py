"""Fetches, caches and unpacks container images, and turns them into the root file systems of nodes.

`sources` puts an image into the `cache`, `image` reads its settings, and `stack` its files. `node_roots` and
`bind_mounts` prepare a node's file systems. `_offline` keeps `sources` from building and downloading.
"""
