"""Reads of records that are not in the page cache."""

import subprocess

import pytest


def test_a_read_from_a_stalled_disk_delays_no_other_client(system):
    if subprocess.check_output(["stat", "-f", "-c", "%T", system.folder], text=True).strip() == "tmpfs":
        pytest.skip("tmpfs keeps all pages in memory")
    system.scenario("cold_reads.py")
