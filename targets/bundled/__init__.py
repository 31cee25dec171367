"""The targets for the bundled stores. Each module defines a store's options, claims, self-tests and planted bugs.

The stores themselves are in `servers`. `promises` has the functions that declare claims.
"""
