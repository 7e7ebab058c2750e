"""Runs each gate of zone_gates.py as a program, because it moves into a network namespace."""

import subprocess
import sys

import pytest

import zone_gates
from harness import PROGRAM_SECONDS
from scripts.namespaces import NOT_PERMITTED


@pytest.mark.release
@pytest.mark.alone
@pytest.mark.parametrize("gate", zone_gates.GATES)
def test_three_racks_with_minio(system, gate):
    arguments = [gate, "--program", system.dmq, "--directory", system.new_path("region")]
    with subprocess.Popen([sys.executable, "-B", zone_gates.__file__, *arguments]) as process:
        try:
            status = process.wait(PROGRAM_SECONDS)
        finally:
            # `system` would kill it, and leave its servers, which have process groups of their own.
            process.terminate()
    if status == NOT_PERMITTED:
        pytest.skip("this machine does not permit network namespaces")
    assert status == 0
