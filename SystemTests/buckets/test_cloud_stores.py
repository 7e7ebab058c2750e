"""Each use of a store, against an emulator of Google Cloud Storage and the mock of Azure."""

import json

import pytest

from mirror_sites import Site
from racks import OBJECTS, THROUGH_BUCKET, RackCluster
from scripts.waiting import eventually, wait_for

pytestmark = pytest.mark.parametrize("cloud", ["google-emulator", "azure"], indirect=True)


@pytest.mark.seconds(6)
def test_tiering_a_restore_and_backups(system, cloud):
    def run(program, words):
        finished = system.run(system.dmq.with_name(program), *words.split(), *cloud.options.split())
        return finished.output if finished.status == 0 else ""

    url, backup = cloud.url(), cloud.url("main/backups/daily")
    old = Site(system, cloud.tiering)
    old.dmq("topic create t -c remote.storage.enable=true -c local.retention.ms=1")
    # Several chunks, with the line ends and dashes of which multipart uploads are made.
    values = [f"{number}\r\n--\r\n\r" * 3000 for number in range(40)]
    old.write(values)
    eventually(lambda: '"localStartOffset":40' in old.dmq("topic describe t --offsets --json"))
    assert old.text() == "".join(values)
    eventually(lambda: '"nextOffset":40' in run("dmq", f"bucket verify {url} --json"))
    old.broker.kill()

    new = Site(system, cloud.tiering)
    new.dmq(f"restore {url} {cloud.options}")
    assert new.text() == "".join(values)
    assert json.loads(run("dmq-dump-log", f"{url} --verify --json").splitlines()[-1])["records"] == 40
    new.dmq(f"backup {backup} {cloud.options}")
    new.dmq("topic delete t")
    eventually(lambda: not cloud.server.keys("main/segments/"))
    new.dmq(f"restore {backup} {cloud.options}")
    assert new.text() == "".join(values)
    cloud.expect_no_secret()


@pytest.mark.seconds(8)
def test_replication_goes_through_the_store_and_leaves_nothing(system, cloud):
    cloud.server.PAGE_LENGTH = 100
    cloud.server.has_versioning = True
    quick = {"dmq.replica.bucket.retention.ms": 1000, "dmq.replica.bucket.interval.ms": 100}
    cluster = RackCluster(system, cloud.settings | quick | {"dmq.replica.bucket.url": cloud.url()})
    cluster.create("events", THROUGH_BUCKET)
    with cluster.writer("events") as writer:
        cluster.wait_for_downloads()
        cloud.tokens.expire()
        cluster.wait_for_downloads()
        wait_for("an object of broker 3", lambda: any("-3-" in key for key in cloud.server.keys(OBJECTS)))
    cluster.stop(3, kills=True)
    left = cloud.server.keys(OBJECTS)
    cluster.expect_records(writer)
    wait_for("the removal", lambda: not cloud.server.keys(OBJECTS))
    if cloud.scheme == "az":
        # The kill may fall between the deletion of a blob and that of its version.
        def has_only_such_versions():
            return all("-3-" in key and key not in left for key in list(cloud.server.versions.values()))

        wait_for("the removal of versions", has_only_such_versions)
        assert len(cloud.server.versions) < 5


@pytest.mark.release
def test_the_benchmarks_run(system, cloud):
    settings = cloud.settings | {"dmq.remote.storage.url": cloud.url()}
    options = [word for name, value in settings.items() for word in ("--set", f"{name}={value}")]
    bench = system.dmq.with_name("dmq-bench")
    finished = system.run(bench, "broker", "tiering", "--smoke", "--directory", system.folder, *options)
    assert finished.status == 0 and finished.output.count("tiered storage, ") == 5, finished.output
    assert {"gs": "GCS", "az": "Azure"}[cloud.scheme] in finished.output
