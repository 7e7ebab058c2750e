"""A mirror allows no more than its source, and deletes nothing for a damaged, empty or old source."""

import shutil
import struct

import pytest
from confluent_kafka.admin import NewPartitions

from cheating_proxy import FETCH, RequestProxy, api_key, client_id
from harness import AUTHORIZER
from mirror_sites import Site
from relays import OldBroker
from scripts.frames import request, text_field
from scripts.ports import free_port
from scripts.waiting import eventually

QUICK = {"dmq.mirror.metadata.interval.ms": 50}
GUARDED = {**QUICK, **AUTHORIZER, "super.users": "User:ANONYMOUS"}


def allows(site, question):
    return site.dmq(f"acl check {question}", status=None).startswith("allowed")


def acls(site, verb, *entries):
    for entry in entries:
        site.dmq(f"acl {verb} {entry}")


def await_comparison(source, target):
    """Returns when a mirror has compared the ACLs again."""
    user = source.system.new_path("witness").name
    acls(source, "add", f"{user} read group:witness")
    eventually(lambda: allows(target, f"{user} read group:witness"))


def pair(system, options, more=None):
    east, west = Site(system, GUARDED), Site(system, GUARDED | (more or {}))
    east.create()
    west.dmq(f"mirror create m --source {east.address} {options}")
    eventually(lambda: west.field("endOffset") == [0])
    return east, west


def test_permissions_come_with_the_denials_that_limit_them(system):
    east, west = pair(system, "--topic t* --exclude-topic tx --exclude-group pay*")
    denied = ["topic:hr-*", "topic:tx", "topic:__transaction_state", "group:payroll"]
    acls(
        east, "add", "ann read topic:*", "ann read group:*", "bob create topic:team-*", "bob read topic:other"
    )
    acls(east, "add", *(f"ann read {resource} --deny" for resource in denied))
    await_comparison(east, west)
    assert [name for name in denied if allows(west, f"ann read {name.replace('*', 'a')}")] == []
    assert allows(west, "bob create topic:team-a")
    assert not allows(west, "bob read topic:other")
    acls(east, "remove", "ann read topic:tx --deny")
    eventually(lambda: allows(west, "ann read topic:tx"))
    west.create("own")
    eventually(lambda: not allows(west, "ann read topic:own"))
    assert allows(west, "ann read topic:t")


def test_a_target_without_an_authorizer_takes_no_topics_that_have_acls(system):
    east, west = pair(system, "--topic t*", {"authorizer.class.name": ""})
    acls(east, "add", "ann read topic:t*")
    east.create("two")
    eventually(lambda: "enforces none" in str(west.status()["problems"]))
    assert "two" not in west.admin.list_topics().topics
    assert "enforces none" in west.dmq(f"mirror create n --source {east.address} --topic u", 1)
    west.dmq("mirror alter m --acls false")
    eventually(lambda: west.field("endOffset", "two") == [0])


def test_a_target_that_is_more_open_than_the_acls_gets_a_warning(system):
    _, west = pair(system, "--topic t", {"allow.everyone.if.no.acl.found": "true"})
    assert "allow.everyone.if.no.acl.found" in west.dmq("mirror promote m")
    assert "less protected" in str(system.logs())


def test_applications_that_have_moved_keep_their_acls(system):
    east, west = pair(system, "--topic *")
    east.dmq("topic create shop-a shop-b web-a")
    web = ["app all topic:web-*", "app all topic:web-keys --deny"]
    acls(east, "add", "app all topic:shop-*", "app read group:g", "gone read topic:shop-*", *web)
    eventually(lambda: len(west.status()["topics"]) == 4)
    await_comparison(east, west)
    west.dmq("mirror alter m --exclude-group g")
    west.dmq("mirror promote m --topic shop-a --topic web-a")
    west.create("shop-new")
    acls(east, "add", "app write topic:shop-a --deny", "app read group:g --deny")
    acls(east, "remove", "gone read topic:shop-*", *web)
    await_comparison(east, west)
    kept = ["read group:g", "write topic:shop-a", "write topic:shop-new", "write topic:web-a"]
    assert [right for right in kept if not allows(west, f"app {right}")] == []
    assert not allows(west, "app read topic:web-keys")
    assert "gone" not in west.dmq("acl list")


def test_acls_travel_along_a_chain_of_mirrors_but_never_back(system):
    east, west = pair(system, "--topic t")
    north = Site(system, GUARDED)
    north.dmq(f"mirror create m --source {west.address} --topic t")
    entries = ["ann read group:g", "bob read group:g --deny"]
    acls(east, "add", *entries)
    eventually(lambda: "bob" in north.dmq("acl list"))
    assert allows(north, entries[0])
    west.dmq("mirror pause m")
    acls(east, "remove", *entries)
    east.dmq(f"mirror create back --source {west.address} --topic w")
    await_comparison(west, east)
    assert "group:g" not in east.dmq("acl list")
    east.dmq(f"mirror create ring --source {north.address} --topic n")
    await_comparison(north, east)
    assert not allows(east, entries[0])
    west.dmq("mirror resume m")
    eventually(lambda: not any(allows(site, entries[0]) for site in (east, west, north)))


def test_older_metadata_of_the_source_are_followed_only_after_resume(system):
    east, west = pair(system, "--topic t")
    acls(east, "add", "revoked read topic:t")
    east.broker.stop()
    earlier = shutil.copytree(east.data, system.new_path("data"))
    east.start()
    east.dmq("topic create other --partitions 20")
    east.dmq("config set --topic t retention.ms=123456789000")
    acls(east, "remove", "revoked read topic:t")
    await_comparison(east, west)
    eventually(lambda: "123456789000" in west.get("/api/v1/metadata/topics/t"))
    before = west.dmq("acl list")
    west.dmq("config set --broker all dmq.mirror.request.timeout.ms=1000")
    east.broker.kill()
    east.data = earlier
    east.start()
    eventually(lambda: "older metadata" in str(west.status()["problems"]) or west.dmq("acl list") != before)
    east.dmq("topic create other --partitions 40")
    west.broker.stop()
    west.start()
    assert west.dmq("acl list") == before
    eventually(lambda: "older metadata" in west.dmq("cluster health", status=None))
    assert "123456789000" in west.get("/api/v1/metadata/topics/t")
    west.dmq("mirror resume m")
    eventually(lambda: allows(west, "revoked read topic:t"))


def expect_kept_acl(east, west, reason):
    acls(east, "remove", "ann read group:g")
    eventually(lambda: reason in str(west.status()["problems"]) or not allows(west, "ann read group:g"))
    assert allows(west, "ann read group:g")


def test_a_source_that_has_lost_its_topics_revokes_nothing(system):
    east, west = pair(system, "--topic t")
    acls(east, "add", "ann read group:g")
    east.admin.delete_topics(["t"])["t"].result()
    await_comparison(east, west)
    expect_kept_acl(east, west, "none of the copied topics")


def test_a_stopped_copy_keeps_its_retention(system):
    east, west = pair(system, "--topic t")
    east.broker.stop()
    earlier = shutil.copytree(east.data, system.new_path("data"))
    east.start()
    east.write("a")
    eventually(lambda: west.field("endOffset") == [1])
    east.broker.kill()
    east.data = earlier
    east.start()
    east.write("X")
    eventually(lambda: "has stopped" in west.dmq("mirror promote m --dry-run", status=None))
    east.dmq("config set --topic t retention.ms=123456789")
    east.admin.create_partitions([NewPartitions("t", 2)])["t"].result()
    eventually(lambda: len(west.field("state")) == 2)
    assert "123456789" not in west.get("/api/v1/metadata/topics/t")


@pytest.fixture
def altered(system):
    """The source, the target, and the server between them. The mirror has no topic yet."""
    with OldBroker() as server:
        east, west = Site(system, GUARDED, server.listener), Site(system, GUARDED)
        west.dmq(f"mirror create m --source {server.address} --topic t")
        yield east, west, server


def test_an_empty_list_of_acls_from_kafka_revokes_nothing(altered):
    east, west, _ = altered
    acls(east, "add", "ann read group:g")
    eventually(lambda: allows(west, "ann read group:g"))
    expect_kept_acl(east, west, "no ACLs at all")


def test_settings_that_the_source_withholds_do_not_become_defaults(altered):
    east, west, server = altered
    server.replacements = [
        (text_field("123456789"), b"\xff\xff"),
        (text_field("987654321"), text_field("-2")),
    ]
    east.create("t", {"retention.ms": 123456789, "retention.bytes": 987654321})
    eventually(lambda: west.field("endOffset") == [0] or "retention" in str(west.status()["problems"]))
    await_comparison(east, west)
    await_comparison(east, west)
    for name in ("retention.ms", "retention.bytes"):
        assert west.dmq(f"config get --topic t {name}").strip() == "-1"


def test_the_copy_ends_before_a_damaged_batch_until_that_is_repaired(altered):
    east, west, server = altered
    west.dmq("mirror pause m")
    east.create()
    east.write(["first", "second", "third"], producer=east.producer({"batch.num.messages": 1}))
    server.replacements = [(b"second", b"sec0nd")]
    west.dmq("mirror resume m")
    eventually(lambda: "damaged batch at offset 1" in west.dmq("cluster health", status=None))
    eventually(lambda: west.text() == "first")
    server.replacements = []
    eventually(lambda: west.text() == "firstsecondthird")


def test_offsets_do_not_expire_while_their_topic_is_mirrored(system):
    _, west = pair(system, "--topic t", {"offsets.retention.check.interval.ms": 50})
    west.create("witness")
    west.commit(0)
    # Version 2 of OffsetCommit has a retention time of its own, here 1 ms.
    body = text_field("g") + struct.pack(">ihqi", -1, 0, 1, 2)
    body += b"".join(text_field(topic) + struct.pack(">iiqh", 1, 0, 7, 0) for topic in ("t", "witness"))
    request(west.address, 8, 2, body)
    eventually(lambda: "witness" not in west.dmq("group describe g", status=None))
    assert west.committed() == 7
    west.dmq("mirror failover m")
    eventually(lambda: west.committed() < 0)


def test_a_reversal_goes_on_when_retention_deletes_what_it_is_about_to_compare(system):
    port = free_port()

    def expire_first(request, ask):
        if (api_key(request), client_id(request)) == (FETCH, b"dmq"):
            east.dmq("config set --topic t retention.ms=1 --yes")
            eventually(lambda: not east.read())
            # Otherwise the last record of the test could expire before it is read.
            east.dmq("config set --topic t retention.ms=-1")
        return ask(request)

    with RequestProxy(port, expire_first) as proxy:
        east = Site(system, {"log.retention.check.interval.ms": 50}, ("PLAINTEXT", port, proxy.port))
        west = Site(system)
        east.create()
        east.write("abc")
        west.dmq(f"mirror create m --source 127.0.0.1:{proxy.port} --topic t")
        eventually(lambda: west.field("endOffset") == [3])
        west.dmq("mirror failover m")
        west.dmq("mirror reverse m")
        west.write("d")
        eventually(lambda: east.text().endswith("d"))


def test_a_reversal_does_not_overwrite_records_that_were_saved_earlier(system):
    east, west = pair(system, "--topic t")
    west.dmq("mirror failover m")
    east.write("X")
    folder = system.folder / "dmq-cut-records/m-1/t-0"
    folder.mkdir(parents=True)
    (folder / f"{0:020}.log").write_text("earlier")
    west.dmq("mirror reverse m")
    assert [file.read_text() for file in folder.glob("before-*/*.log")] == ["earlier"]
