"""A key-value store."""
