"""The generators with which `harness.running.execution.probes` continues a workload after the faults."""
