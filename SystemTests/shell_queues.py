"""A queue whose workers are `dmq queue work`."""

import json
import subprocess
from pathlib import Path
from typing import Any

import confluent_kafka

from harness import System
from queue_commands import SMALL
from scripts.waiting import PATIENCE_SECONDS, eventually

SHORT_LOCKS = {**SMALL, "group.share.min.record.lock.duration.ms": "1000"}
# `hold` notes the ID of a grandchild of the worker, which waits until the test opens the job's gate.
PRELUDE = """cd "$0"; job=$(cat); echo "$job $DMQ_JOB_ATTEMPT" >> started
hold() { sh -c 'echo $$ >> held; until [ -e "open-$0" ] || [ -e open ]; do sleep 0.05; done' "$job"; }
"""


class ShellQueue:
    def __init__(self, system: System, bootstrap: str, name: str, *options: object) -> None:
        self.system, self.bootstrap, self.name = system, bootstrap, name
        self.folder = system.new_path(name)
        self.folder.mkdir()
        self.dmq("create", "--backoff", "1ms", *options)

    def command(self, action: str, *words: object) -> list[str]:
        return [str(self.system.dmq), "queue", action, self.name, "-b", self.bootstrap, *map(str, words)]

    def dmq(self, action: str, *words: object, status: int = 0) -> str:
        finished = self.system.run(*self.command(action, *words), seconds=PATIENCE_SECONDS)
        assert finished.status == status, finished.output
        return finished.output

    def send(self, *values: str | bytes | None, **fields: Any) -> None:
        producer = confluent_kafka.Producer({"bootstrap.servers": self.bootstrap, "enable.idempotence": True})
        # Otherwise librdkafka looks the topic up only after a second.
        producer.list_topics(self.name, PATIENCE_SECONDS)
        for value in values:
            producer.produce(self.name, value, **fields)
        assert producer.flush(PATIENCE_SECONDS) == 0

    def script(self, text: str) -> list[object]:
        return ["--", "sh", "-c", PRELUDE + text, self.folder]

    def start(self, script: str, *options: object) -> tuple[subprocess.Popen[bytes], Path]:
        return self.system.start("worker", *self.command("work", *options, *self.script(script)))

    def lines(self, name: str) -> list[str]:
        path = self.folder / name
        return path.read_text().splitlines() if path.exists() else []

    def held(self, count: int) -> list[str]:
        """Waits until so many jobs have called `hold`, and returns their processes."""
        eventually(lambda: len(self.lines("held")) >= count)
        return self.lines("held")

    def open(self, job: str | None = None) -> None:
        (self.folder / (f"open-{job}" if job else "open")).touch()

    def count(self, state: str) -> int:
        return sum(row[state] for row in json.loads(self.dmq("describe", "--json"))["offsets"])


def have_ended(processes: list[str]) -> bool:
    def has_ended(process: str) -> bool:
        try:
            return ") Z " in Path(f"/proc/{process}/stat").read_text()
        except OSError:
            return True

    return all(map(has_ended, processes))
