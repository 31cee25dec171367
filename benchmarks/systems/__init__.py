"""Systems that are not bundled, on which `benchmarks.search` measures the default campaign."""
