"""Measures how long the listing of many connections holds up a lane.

One broker with one lane has connections with a client ID each, of which some send requests all the time. The
longest turn is the broker's own figure, which covers up to two minutes, so the run waits for that long. The
exit status is 1 if a turn has taken more than 10 ms of CPU time.
"""

import argparse
import contextlib
import itertools
import json
import resource
import sys
import tempfile
import time
from pathlib import Path

from client_loads import API_VERSIONS, greet
from clusters import ALONE, Cluster
from harness import System
from scripts.frames import request_on

LONGEST_TURN = "dmq_lane_longest_turn_seconds"
WINDOWS_SECONDS = 125
LIMIT_SECONDS = 0.010


def measure(system: System, options: argparse.Namespace, stack: contextlib.ExitStack) -> bool:
    limits = {"max.connections": 2 * options.connections, "max.connections.per.ip": 2 * options.connections}
    cluster = Cluster(system, ALONE | limits, voters=1)
    names = [f"consumer-orders-service-{number}" for number in range(options.connections)]
    peers = [stack.enter_context(greet(cluster.addresses[1], name)) for name in names]
    turns = itertools.cycle(zip(peers, names, strict=True))

    def send_request() -> None:
        peer, name = next(turns)
        request_on(peer, API_VERSIONS, 0, b"", name)
        time.sleep(0.005)

    end = time.monotonic() + WINDOWS_SECONDS
    while time.monotonic() < end:
        send_request()
    before = cluster.total(LONGEST_TURN)
    words = ["top", "--json", "--limit", 1, "--interval", "100ms", "--count", options.listings]
    start = time.monotonic()
    top, log = system.start("top", system.dmq, *words, "-b", cluster.bootstrap)
    while top.poll() is None:
        send_request()
    seconds = (time.monotonic() - start) / options.listings
    after = cluster.total(LONGEST_TURN)
    listed = json.loads(log.read_text().splitlines()[-1])["rowCount"]
    print("| clients listed | longest turn before, ms | with listings, ms | one update of dmq top, s |")
    print("| ---: | ---: | ---: | ---: |")
    print(f"| {listed:,} | {before * 1000:.1f} | {after * 1000:.1f} | {seconds:.2f} |")
    return after <= LIMIT_SECONDS


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/bench clients", description=__doc__)
    parser.add_argument("--program", type=Path, required=True)
    parser.add_argument("--connections", type=int, default=10_000)
    parser.add_argument("--listings", type=int, default=20)
    options = parser.parse_args()
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        system = stack.enter_context(contextlib.closing(System(options.program, Path(folder))))
        return 0 if measure(system, options, stack) else 1


if __name__ == "__main__":
    sys.exit(main())
