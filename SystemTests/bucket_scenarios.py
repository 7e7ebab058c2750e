"""Checks of replication through the bucket that run on loopback with a mock, and in namespaces with MinIO."""

import time
from collections.abc import Callable

from delayed_store import DelayedStore, Fault
from racks import FAILURES, OBJECTS, SUSPENDED, THROUGH_BUCKET, URL, RackCluster
from scripts.waiting import wait_for

WARNING = "replicates directly"
SHORT_RETENTION = {
    "dmq.replica.bucket.retention.ms": 1000,
    "dmq.remote.upload.interval.ms": 500,
    "remote.log.manager.task.interval.ms": 200,
}


def survive(cluster: RackCluster, store: DelayedStore, fault: Fault, rate: int) -> None:
    cluster.create("events", THROUGH_BUCKET)
    with cluster.writer("events", rate) as writer:
        cluster.wait_for_downloads()
        failures = cluster.total(FAILURES)
        store.fault = fault
        wait_for("a failure", lambda: cluster.total(FAILURES) > failures)
        wait_for("the warning", lambda: WARNING in cluster.health())
        writer.advance()
        store.fault = None
        wait_for("the bucket's return", lambda: cluster.total(SUSPENDED) == 0)
        cluster.wait_for_downloads()
        wait_for("the end of the warning", lambda: WARNING not in cluster.health())
    cluster.expect_records(writer)
    cluster.expect_no_shrink()
    cluster.stop_and_compare("events")


def expect_no_upload(store: DelayedStore, seconds: float) -> None:
    count = len(store.uploads)
    time.sleep(seconds)
    assert len(store.uploads) == count, f"idle brokers have uploaded {store.uploads[count:]}"


def clean_up(cluster: RackCluster, keys: Callable[[str], list[str]]) -> None:
    """The cluster, with tiered storage and SHORT_RETENTION, must remove its objects for replication only."""
    # A dead cluster has left objects under the same URL. They are older than any that must go.
    settings = {name: value for name, value in cluster.settings.items() if name != "dmq.remote.storage.url"}
    settings |= {"dmq.replica.bucket.url": URL, "dmq.replica.bucket.retention.ms": 600_000}
    other = RackCluster(cluster.system, settings, cluster.machines)
    other.create("events", THROUGH_BUCKET)
    with other.writer("events"):
        other.wait_for_downloads()
    other.stop(*other.nodes, kills=True)
    foreign = keys(OBJECTS)
    (foreign_folder,) = {key.rpartition("/")[0] for key in foreign}

    def own() -> list[str]:
        return [key for key in keys(OBJECTS) if not key.startswith(foreign_folder)]

    def tiered() -> set[str]:
        return {key for key in keys("") if key.endswith(".segment")}

    cluster.create("events", {**THROUGH_BUCKET, "remote.storage.enable": "true"})
    with cluster.writer("events") as writer:
        uploaded = wait_for("tiered segments", tiered)
        wait_for("an object of broker 3", lambda: any(key.split("-")[-2] == "3" for key in own()))
        cluster.stop(3, kills=True)
        writer.advance()
    wait_for("the removal of all objects", lambda: not own(), pause=0.3)
    assert set(foreign) <= set(keys(OBJECTS)), "objects of another cluster are gone"
    assert uploaded <= tiered(), "tiered segments are gone"
    cluster.expect_records(writer)
