"""The bundled workloads, which are found through entry points.

Workloads build on `base.BaseWorkload`, and the clients of the bundled stores on `connected.Connected`.
"""
