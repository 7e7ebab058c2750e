"""Values in the metadata log that Kafka or a later release has written."""

from mirror_sites import Site, restart_with
from runbook_entries import Address, following
from scripts.waiting import eventually


def test_no_stored_value_falls_back_to_a_default_that_deletes(system):
    site = Site(system, {"log.retention.check.interval.ms": 50, "log.retention.ms": 1})
    site.dmq("config set --broker all log.retention.ms=777777777")
    topics = {
        "twice": {"cleanup.policy": "compact, delete", "retention.ms": 666666666},
        "unknown": {"retention.ms": 888888888},
        "negative": {"retention.bytes": 999999999},
        "inherited": {},
    }
    for topic, settings in topics.items():
        site.create(topic, settings)
        site.write("a", topic, key="k")
    site.dmq("config set --group q share.auto.offset.reset=by_duration:P1DT0.5S")
    restart_with(
        site,
        {
            "compact, delete": "compact,compact",
            "666666666": "000000001",
            "777777777": "ten years",
            "888888888": "two years",
            "999999999": "-00000002",
            "0.5S": "0,5S",
        },
    )
    site.create("witness", {"retention.ms": 1})
    site.write("a", "witness")
    eventually(lambda: not site.read("witness"))
    assert [site.text(topic=topic) for topic in topics] == ["a"] * 4
    assert site.dmq("consume twice --share q --exit").split() == ["a"]
    finding = "cannot be read: log.retention.ms of broker (default), retention.ms of topic unknown"
    assert finding in site.dmq("cluster health", status=1)
    assert finding in site.get("/api/v1/overview")
    with following("settings-unreadable", Address(system, site.address), VALUE="1d") as step:
        for topic in ("twice", "negative", "unknown"):
            step("--topic", TOPIC=topic, NAME="retention.ms")
        step("--broker", NAME="log.retention.ms")
        assert "cannot be read" not in site.dmq("cluster health", status=None)


def test_a_mirror_in_an_unknown_phase_is_paused(system):
    east, west = Site(system), Site(system)
    west.dmq(f"mirror create m --source {east.address} --topic t")
    west.dmq("mirror pause m")
    restart_with(west, {"paused": "frozen"})
    assert west.status()["state"] == "paused"
