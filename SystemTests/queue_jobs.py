"""A producer and a worker of a queue, over REST."""

from typing import Any

from rest_client import Rest
from scripts.waiting import eventually


class Jobs:
    """Calls are repeated while a leader or a coordinator is away."""

    def __init__(self, address: str, group: str = "jobs", topic: str = "jobs") -> None:
        self.rest, self.group, self.topic = Rest(address), group, topic

    def _call(self, method: str, path: str, body: object = None) -> Any:
        def attempt() -> Any:
            answer = self.rest.send(method, path, body)
            assert answer.status < 300 or answer.status == 503, answer.body
            return answer.status < 300 and answer.json

        return eventually(attempt)

    def send(self, *values: str, partition: int = 0) -> None:
        records = [{"value": value} for value in values]
        self._call("POST", f"storage/topics/{self.topic}/partitions/{partition}", {"records": records})

    def receive(self, limit: int = 1000, wait: int = 200) -> Any:
        path = f"queues/{self.group}/topics/{self.topic}/receive?limit={limit}&waitMs={wait}"
        return self._call("POST", path)["records"]

    def begin(self) -> None:
        """Fixes where a new group begins."""
        eventually(
            lambda: (
                not self.receive() and None not in [p["startOffset"] for p in self.describe()["partitions"]]
            )
        )

    def take(self, count: int) -> list[Any]:
        jobs: list[Any] = []

        def has_all() -> bool:
            jobs.extend(self.receive(count - len(jobs)))
            return len(jobs) == count

        eventually(has_all)
        return jobs

    def finish(self, count: int, verb: str = "accept") -> list[str]:
        """Receives and settles so many jobs, and returns their values."""
        jobs = self.take(count)
        body = {verb: [job["receipt"] for job in jobs]}
        assert self._call("POST", f"queues/{self.group}/acknowledge", body)["failures"] == []
        return [job["value"] for job in jobs]

    def bury(self, *values: str) -> None:
        """Makes dead letters of new jobs."""
        self.send(*values)
        self.finish(len(values), "reject")
        eventually(lambda: self.count("archiving") == 0)

    def describe(self) -> Any:
        return eventually(
            lambda: (found := self._call("GET", f"queues/{self.group}"))["isComplete"] and found
        )

    def count(self, state: str) -> int:
        return int(self.describe()["records"][state])
