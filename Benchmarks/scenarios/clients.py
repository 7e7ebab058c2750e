"""Measures how long the listing of many connections holds up a lane.

One broker with one lane has connections with a client ID each, of which some send requests all the time. The
longest turn is the broker's own figure, which covers up to two minutes, so the run waits for that long. The
exit status is 1 if a turn has taken more than 10 ms of CPU time.
"""

import itertools
import json
import resource
import sys
import time
from collections.abc import Sequence

from client_loads import API_VERSIONS, greet
from clusters import ONE_LANE
from common.nodes import new_site
from common.options import count, new_parser
from common.tables import table
from scripts.frames import request_on

_LONGEST_TURN = "dmq_lane_longest_turn_seconds"
_WINDOWS_SECONDS = 125
_LIMIT_SECONDS = 0.010


def main(arguments: Sequence[str]) -> None:
    parser = new_parser("clients", __doc__)
    parser.add_argument("--connections", type=count, default=10_000)
    parser.add_argument("--listings", type=count, default=20)
    options = parser.parse_args(arguments)
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    with new_site(options) as site:
        cluster = site.nodes(ONE_LANE)
        names = [f"consumer-orders-service-{number}" for number in range(options.connections)]
        turns = itertools.cycle([(greet(cluster.bootstrap, name), name) for name in names])

        def send_request() -> None:
            peer, name = next(turns)
            request_on(peer, API_VERSIONS, 0, b"", name)
            time.sleep(0.005)

        end = time.monotonic() + _WINDOWS_SECONDS
        while time.monotonic() < end:
            send_request()
        before, start = cluster.total(_LONGEST_TURN), time.monotonic()
        words = ["top", "--json", "--limit", 1, "--interval", "100ms", "--count", options.listings]
        top, log = site.start("top", site.dmq, *words, "-b", cluster.bootstrap)
        while top.poll() is None:
            send_request()
        seconds, after = (time.monotonic() - start) / options.listings, cluster.total(_LONGEST_TURN)
        listed = json.loads(log.read_text().splitlines()[-1])["rowCount"]
    header = ["clients listed", "longest turn before, ms", "with listings, ms", "one update of dmq top, s"]
    print(
        table(header, [[f"{listed:,}", f"{before * 1000:.1f}", f"{after * 1000:.1f}", f"{seconds:.2f}"]], 0)
    )
    sys.exit(after > _LIMIT_SECONDS)
