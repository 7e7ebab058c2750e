"""What a release has stored of dead letters: a killed node with open ones, between which two are settled."""

import json
from pathlib import Path
from typing import Any

from harness import System
from queue_commands import SMALL, Queue
from queue_jobs import Jobs
from scripts.waiting import wait_for

ARCHIVE = "dead-letters.tar.zst"
SETTINGS = {**SMALL, "log.retention.ms": "-1", "offsets.retention.minutes": str(2**31 - 1)}


def record(system: System, release: Path) -> None:
    stored = system.new_path("stored")
    broker = system.broker(SETTINGS, stored / "data")
    site, jobs = Queue(system, broker.address), Jobs(broker.address)
    site.dmq("queue create jobs")
    for topic in ("jobs", "dlq.jobs"):
        site.dmq(f"topic alter {topic} -c retention.ms=-1")
    jobs.bury(*"abcde")
    site.dmq("queue redrive jobs --only jobs-0:1")
    site.dmq("queue discard jobs --only jobs-0:3")
    assert jobs.finish(1) == ["b"]
    jobs.send("f")
    # This letter has a cause.
    worker = ["sh", "-c", "echo no such customer >&2; exit 65"]
    system.run(system.dmq, "queue", "work", "jobs", "-n", 1, "-b", site.address, "--", *worker)
    wait_for("the last letter", lambda: jobs.count("deadLetters") == 4)
    letters = site.json("queue dead-letters jobs")
    assert [letter["value"] for letter in letters] == list("acef") and "no such customer" in str(letters[-1])
    broker.kill()
    (stored / "expected.json").write_text(json.dumps(letters))
    system.script("stored_data.py", "pack", stored, release / ARCHIVE, "stored")


def compare(system: System, release: Path) -> None:
    stored = system.new_path("letters") / "stored"
    system.script("stored_data.py", "unpack", release / ARCHIVE, stored.parent)
    expected: list[dict[str, Any]] = json.loads((stored / "expected.json").read_text())
    broker = system.broker(SETTINGS, stored / "data")
    site, jobs = Queue(system, broker.address), Jobs(broker.address)
    wait_for("the count of open letters", lambda: jobs.count("deadLetters") == len(expected))
    # Later releases may add fields.
    found = zip(site.json("queue dead-letters jobs"), expected, strict=True)
    assert [{name: letter.get(name) for name in like} for letter, like in found] == expected
    assert site.json("queue redrive jobs")[0]["sent"] == len(expected)
    assert (jobs.finish(len(expected)), jobs.receive()) == ([one["value"] for one in expected], [])
    assert site.json("queue dead-letters jobs") == []
    system.expect_no_damage(broker.address)
    assert broker.stop() == 0
