"""What the validation of one topic costs the others."""

import json
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from functools import partial
from pathlib import Path

import pytest
from kafka.record.default_records import DefaultRecordBatchBuilder

from clusters import ALONE, Cluster
from scripts import shared_imports
from scripts.waiting import wait_for
from single_requests import ask

# The costly topic and the others must share a lane.
pytestmark = pytest.mark.lanes(1)


def post(cluster, path, body):
    status, answer = cluster.http(1, path, body)
    assert status in (200, 201), answer
    return answer


def batch(value, count=1):
    builder = DefaultRecordBatchBuilder(2, 0, 0, -1, -1, -1, 1 << 20)
    for offset in range(count):
        builder.append(offset, None, None, value, [])
    return bytes(builder.build())


def is_accepted(cluster, topic, records):
    data = [{"name": topic, "partition_data": [{"index": 0, "records": records}]}]
    answer = ask(cluster.addresses[1], "produce", 8, acks=1, timeout=timedelta(minutes=5), topic_data=data)
    return answer.responses[0].partition_responses[0].error_code == 0


@pytest.mark.parametrize("kind", shared_imports.FORMATS)
def test_topics_hold_a_shared_import_once(system, kind):
    cluster = Cluster(system, ALONE, voters=1)
    shared_imports.register_common(partial(post, cluster), kind)
    values = {f"t{n}": shared_imports.create_topic(partial(post, cluster), kind, f"t{n}") for n in range(32)}
    kilobytes = []
    for topic, value in values.items():
        wait_for(topic, partial(is_accepted, cluster, topic, batch(value)))
        status = Path(f"/proc/{cluster.running[1].pid}/status").read_text()
        kilobytes.append(int(status.split("RssAnon:")[1].split()[0]))
    # Thirty copies take more than 30 MB in each format.
    assert kilobytes[-1] - kilobytes[1] < 12_000


def test_costly_batches_hold_no_other_topic(system):
    cluster = Cluster(system, ALONE, voters=1)
    # Each level of a record doubles the work.
    schema = json.dumps({"oneOf": [{"items": {"$ref": "#"}}, {"items": {"$ref": "#"}, "not": {}}]})
    small, large = batch(b"\0\0\0\0\1[]"), batch(b"\0\0\0\0\1[]" + b" " * 500_000)
    costly = batch(b"\0\0\0\0\1" + b"[" * 13 + b"]" * 13, 10_000)
    for topic in ["other", *"abcde"]:
        shared_imports.create_checked_topic(partial(post, cluster), topic)
        post(cluster, f"/subjects/{topic}-value/versions", {"schemaType": "JSON", "schema": schema})
        wait_for(topic, partial(is_accepted, cluster, topic, small))
    cpu_seconds = partial(time.clock_gettime, ~cluster.running[1].pid << 3 | 2)
    pool, pending = ThreadPoolExecutor(5), []

    def occupy(topics):
        pending.extend(pool.submit(is_accepted, cluster, topic, costly) for topic in topics)
        start = cpu_seconds()
        wait_for("the checks", lambda: cpu_seconds() > start + 0.3)

    occupy("a")
    # This batch needs a thread of its own too.
    assert is_accepted(cluster, "other", large)
    occupy("bcde")
    # All those threads are taken now.
    assert is_accepted(cluster, "other", small)
    assert not any(answer.done() for answer in pending)
    # The checks would take minutes to end by themselves.
    assert cluster.stop(1) == [0]
    assert not any(answer.result() for answer in pending)
