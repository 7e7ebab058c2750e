"""Three brokers in three racks, for the tests of the traffic report."""

import json
from typing import Any

from clusters import Cluster
from commands import dmq

# The last name must stay text in a page and in a shell.
RACKS = {1: "zone-a", 2: "zone-b", 3: "<b>it's</b>"}
RECORD_BYTES = 1000


class RackedCluster(Cluster):
    login = ""

    def settings_of(self, node: int) -> dict[str, object]:
        return {**super().settings_of(node), "broker.rack": RACKS[node]}

    def run(self, line: str, data: bytes = b"", status: int = 0) -> str:
        return dmq(self.system, f"{line} -b {self.bootstrap} {self.login}", data, status)

    def create(self, topic: str) -> None:
        """Each broker leads one partition."""
        self.run(f"topic create {topic} --partitions 3 --replication-factor 3")

    def write(self, topic: str, options: str = "", count: int = 200) -> set[int]:
        """Returns the partitions that have got records."""
        lines = (b"x" * RECORD_BYTES + b"\n") * count
        printed = self.run(f"produce {topic} --batch 2KiB --json {options}", lines)
        return {json.loads(line)["partition"] for line in printed.splitlines() if line.startswith("{")}

    def traffic(self, options: str = "--since-start", status: int = 0) -> Any:
        return json.loads(self.run(f"cluster traffic --json {options}", status=status).splitlines()[0])
