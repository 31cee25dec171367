"""The bundled nemeses, which are found through entry points.

`targeted`, `stopping` and `endpoints` have their base classes. `victims` selects nodes, and `down` records the faults
that keep a node down.
"""
