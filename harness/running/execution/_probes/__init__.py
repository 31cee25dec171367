"""Continues a workload after the faults, to try each node again. `probes.Probes` is the entry point."""
