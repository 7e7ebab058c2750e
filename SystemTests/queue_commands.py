"""A queue as the command line and REST see it."""

import json
import subprocess
from typing import Any, Self

from harness import System
from rest_client import TIMEOUT_SECONDS, Rest
from scripts.waiting import eventually

SMALL = {"offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1"}


class Queue:
    """The topic `jobs` and the group `workers`, through one node."""

    def __init__(self, system: System, address: str, headers: dict[str, str] | None = None) -> None:
        self.system = system
        self.address = address
        self.rest = Rest(address, headers)

    def dmq(self, line: str, status: int = 0) -> str:
        """Returns the standard output, or the standard error of a failure."""
        command = [str(self.system.dmq), *line.split(), "-b", self.address]
        done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_SECONDS, check=False)
        assert done.returncode == status, done
        return done.stderr if status else done.stdout

    def json(self, line: str) -> list[Any]:
        return [json.loads(text) for text in self.dmq(f"{line} --json").splitlines()]

    def create(self, settings: str = "", partitions: int = 1, **fields: Any) -> Self:
        self.rest.create_topic("jobs", partitions, **fields)
        self.dmq(f"config set --group workers share.auto.offset.reset=earliest {settings}")
        return self

    def write(self, values: str, partition: int = 0, topic: str = "jobs", **fields: Any) -> None:
        records = [{"value": value, **fields} for value in values]
        self.rest.post(f"storage/topics/{topic}/partitions/{partition}", {"records": records}, 201)

    def try_receive(self, query: str = "", status: int = 200) -> Any:
        return self.rest.post(f"queues/workers/topics/jobs/receive?{query}", status=status)

    def receive(self, limit: int = 1) -> Any:
        return eventually(lambda: self.try_receive(f"limit={limit}&waitMs=5s")["records"])

    def acknowledge(self, **lists: list[Any]) -> dict[str, str]:
        """Returns the errors by receipt."""
        body = {verb: [record["receipt"] for record in records] for verb, records in lists.items()}
        answer = self.rest.post("queues/workers/acknowledge", body)
        assert answer["count"] + len(answer["failures"]) == sum(map(len, body.values()))
        return {failure["receipt"]: failure["error"] for failure in answer["failures"]}

    def drain(self) -> str:
        return "".join(self.dmq("consume jobs --share workers --exit").split())

    def with_each_state(self, key: str = "k") -> Self:
        """Leaves one record in flight, two blocked, three delayed and four dead without their letters."""
        self.create(
            "dmq.share.retry.backoff.ms=10m dmq.share.key.order.enable=true"
            " errors.deadletterqueue.topic.name=dlq.jobs share.record.lock.duration.ms=1m"
        )
        self.write("abc", key=key)
        self.write("defghij")
        jobs = self.receive(10)
        assert values(jobs) == "adefghij"
        assert self.acknowledge(release=jobs[1:4], reject=jobs[4:]) == {}
        return self


def values(records: list[Any]) -> str:
    return "".join(record["value"] for record in records)
