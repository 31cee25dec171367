"""The generators with which `harness.running.execution._probes.probes` continues a workload after the faults."""
