"""Fetches, caches and unpacks container images, and turns them into the root file systems of nodes."""
