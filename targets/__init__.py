"""The systems under test.

`program`, `compose`, `maelstrom` and `toy` adapt a user's system, and `bundled` has the stores of splitbrain. Each real
database has a package; their clients build on `wire`, `http`, `sql` and `request_errors`.
"""
