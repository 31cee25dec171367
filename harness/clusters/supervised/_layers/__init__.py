"""Storage for the writable layers of simulated containers.

`storage` is the entry point. It starts the program `holder`.
"""
