"""Runs the benchmarks of the manual, and writes their tables and charts: `tools/bench report`."""
