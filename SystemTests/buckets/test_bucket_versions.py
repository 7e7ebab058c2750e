"""A bucket with versioning: replication leaves nothing in it, and what else stays is reported."""

import pytest

from health_reports import codes, gone, told
from object_stores import BUCKET, Response, S3Server, check, error
from racks import OBJECTS, THROUGH_BUCKET, URL, RackCluster, bucket_settings
from scripts.ports import free_port
from scripts.waiting import wait_for
from versioned_store import Versioning, lifecycle

CODE = "bucket-keeps-versions"
RULE = "add a lifecycle rule"


@pytest.fixture
def versioning(mock_store):
    mock_store.PAGE_LENGTH = 100
    return Versioning(mock_store)


def relaying_cluster(system, store):
    quick = {"dmq.replica.bucket.retention.ms": 1000, "dmq.replica.bucket.interval.ms": 50}
    cluster = RackCluster(system, bucket_settings(store) | quick)
    cluster.create("events", THROUGH_BUCKET)
    return cluster


def replicate_and_clean_up(system, store):
    cluster = relaying_cluster(system, store)
    with cluster.writer("events"):
        cluster.wait_for_downloads()
        wait_for("an object of broker 3", lambda: any("-3-" in key for key in store.keys(OBJECTS)))
        cluster.stop(3, kills=True)
    wait_for("the removal", lambda: not store.keys(OBJECTS))
    assert CODE not in codes(system, cluster.bootstrap)


@pytest.mark.seconds(8)
def test_replication_removes_its_versions_and_those_of_a_killed_broker(system, mock_store, versioning):
    replicate_and_clean_up(system, mock_store)
    assert not versioning.kept(OBJECTS)


@pytest.mark.release
@pytest.mark.seconds(15)
def test_minio_agrees_with_the_mock(system, mock_store):
    server = S3Server(system, "minio", free_port())
    server.configure(
        "versioning", b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    )
    replicate_and_clean_up(system, server)
    assert not server.versions(OBJECTS)
    assert RULE in check(system, f"endpoint={server.url}", url=URL)
    assert server.versions("main/checks/command")
    server.configure("lifecycle", lifecycle("<Filter><Prefix>main/</Prefix></Filter>").body)
    assert RULE not in check(system, f"endpoint={server.url}", url=URL)


@pytest.mark.seconds(6)
def test_versions_that_replication_may_not_remove_are_reported(system, mock_store, versioning):
    versioning.permits_erasing = False
    cluster = relaying_cluster(system, mock_store)
    with cluster.writer("events"):
        told(cluster, CODE, "allow s3:DeleteObjectVersion")
        assert any(None in versions.values() for versions in list(versioning.versions.values()))
        versioning.permits_erasing = True
        gone(cluster, CODE)


@pytest.mark.seconds(6)
def test_a_relay_without_traffic_sees_a_new_rule(system, mock_store, versioning):
    versioning.permits_erasing = False
    cluster = relaying_cluster(system, mock_store)
    with cluster.writer("events"):
        told(cluster, CODE, RULE)
    wait_for("the removal", lambda: not mock_store.keys(OBJECTS))
    versioning.rules = lifecycle()
    gone(cluster, CODE)


@pytest.mark.seconds(5)
def test_tiered_storage_leaves_versions_alone_and_asks_for_a_rule(system, mock_store, versioning):
    settings = bucket_settings(mock_store, is_tiered=True) | {"remote.log.manager.task.interval.ms": 200}
    cluster = RackCluster(system, settings)
    assert URL in str(told(cluster, CODE, RULE))
    cluster.dmq("cluster", "health")
    assert versioning.kept("main/checks/node-1")
    # No broker uploads anything from here on.
    versioning.rules = lifecycle()
    gone(cluster, CODE)


def test_only_a_rule_for_all_versions_of_the_url_counts(system, versioning):
    for rules, words in [
        (lifecycle("<Filter></Filter>"), None),
        (lifecycle("<Filter><Prefix>main/</Prefix></Filter>"), None),
        (lifecycle("<Prefix>ma</Prefix>"), None),
        (lifecycle("<Prefix>other/</Prefix>"), RULE),
        (lifecycle("<Filter><Prefix>main/segments/</Prefix></Filter>"), RULE),
        (lifecycle("<Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter>"), RULE),
        (lifecycle(status="Disabled"), RULE),
        (lifecycle(expiry="<NewerNoncurrentVersions>2</NewerNoncurrentVersions>"), RULE),
        (Response(200, b"no XML"), RULE),
        (error(403, "AccessDenied"), "allow s3:GetLifecycleConfiguration"),
        (error(500, "InternalError"), RULE),
    ]:
        versioning.rules = rules
        output = check(system, url=URL)
        assert words in output if words else "versioning" not in output, rules


def test_a_bucket_without_versioning_is_asked_for_its_rules_only_by_the_check(system, mock_store):
    assert system.run(system.dmq, "backup", f"s3://{BUCKET}/daily", "-b", system.broker().address).status == 0
    assert any(request.method == "DELETE" for request in mock_store.requests)
    assert not any("lifecycle" in request.query for request in mock_store.requests)
    assert "versioning" not in check(system)


def test_a_check_names_rules_that_delete_or_archive_current_objects(system, mock_store):
    def rule(conditions, action, status="Enabled"):
        text = f"<Rule><Status>{status}</Status>{conditions}{action}</Rule>"
        return Response(200, f"<LifecycleConfiguration>{text}</LifecycleConfiguration>".encode())

    def move(name):
        return f"<Transition><Days>30</Days><StorageClass>{name}</StorageClass></Transition>"

    expiry, deletes = "<Expiration><Days>30</Days></Expiration>", "deletes current objects"
    tag, size = "<Tag><Key>a</Key><Value>b</Value></Tag>", "<ObjectSizeLessThan>9999</ObjectSizeLessThan>"
    marker = "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"
    for rules, words in [
        (rule("<Filter></Filter>", expiry), deletes),
        (rule("<Prefix>main/segments/</Prefix>", expiry), deletes),
        (rule(f"<Filter><And><Prefix>ma</Prefix>{size}</And></Filter>", expiry), deletes),
        (rule(f"<Filter><And><Prefix>other/</Prefix>{size}</And></Filter>", expiry), None),
        (rule(f"<Filter>{tag}</Filter>", expiry), None),
        (rule("", expiry, "Disabled"), None),
        (rule("", marker), None),
        (lifecycle(), None),
        (rule("", move("DEEP_ARCHIVE")), "cannot read them"),
        (rule("", move("GLACIER_IR")), None),
        (error(403, "AccessDenied"), "allow s3:GetLifecycleConfiguration"),
        (error(500, "InternalError"), "has not answered"),
    ]:
        mock_store.intercept = lambda asked, rules=rules: "lifecycle" in asked.query and rules
        _, *warnings = check(system, url=URL).splitlines()
        assert [words in line for line in warnings] == ([True] if words else []), rules


def test_a_backup_says_that_pruned_records_stay(system, versioning):
    address = system.broker().address

    def dmq(*words):
        finished = system.run(system.dmq, *words, "-b", address)
        assert finished.status == 0, finished.output
        return finished.output

    backup = ["backup", f"s3://{BUCKET}/daily", "--prune", "0"]
    for topic in ["gone", "stays"]:
        dmq("topic", "create", topic)
    assert system.run("kcat", "-P", "-b", address, "-t", "gone", __file__).status == 0
    assert RULE not in dmq(*backup)
    dmq("topic", "delete", "gone")
    assert RULE in dmq(*backup)
    assert versioning.kept("daily/records/gone/")
