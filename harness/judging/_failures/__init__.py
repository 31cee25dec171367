"""Reads the failures of programs from a run's history and logs.

`crashes` and `start_errors` find them, `log_excerpt` quotes the log, and `causes` tells failures apart.
"""
