"""The benchmarks of `tools/bench` that need other clients, limited volumes or network namespaces."""
