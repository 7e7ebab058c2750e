"""Runs the benchmarks of docs/benchmarks.md, and writes their tables and charts: `tools/bench report`."""
