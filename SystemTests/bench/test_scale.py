"""dmq-bench scale at small sizes. The benchmark itself checks that all that it created survives each step."""

import subprocess

import pytest

SIZES = {
    "partitions": 400,
    "segments": 400,
    "groups": 100,
    "members": 20,
    "acls": 600,
    "connections": 100,
    "transactional-ids": 600,
    "producer-ids": 500,
}


@pytest.mark.parametrize("dimension", SIZES)
def test_a_cluster_keeps_what_the_benchmark_created(system, dimension):
    options = ["--dimension", dimension, "--size", str(SIZES[dimension]), "--directory", system.folder]
    command = [system.dmq.with_name("dmq-bench"), "scale", "--server", system.dmq, *options]
    result = subprocess.run(command, capture_output=True, text=True, timeout=240, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    name, *figures = result.stdout.strip().splitlines()[-1].split()
    # Seconds, CPU time, memory, files, mappings, the bystander's wait and the longest turn.
    assert name == "all"
    assert all(float(figure) > 0 for figure in figures[:7]), result.stdout
