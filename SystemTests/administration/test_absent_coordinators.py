"""Commands that need all groups, while some have no coordinator."""

import pytest

from mirror_sites import QUICK, Site
from rest_client import Rest
from scripts.waiting import eventually

# Their names hash to different partitions.
GROUPS = ("a", "b")
SPLIT = {
    "offsets.topic.num.partitions": 2,
    "offsets.topic.replication.factor": 1,
    "default.replication.factor": 1,
    "dmq.balancer.enable": "false",
}


@pytest.fixture
def east(system):
    """Broker 1 has the records. Each of two brokers has the only replica of one group's offsets."""
    site = Site(system, SPLIT)
    site.create()
    site.write("ab")
    joining = {"node.id": 2, "process.roles": "broker", "controller.quorum.bootstrap.servers": site.address}
    site.second = system.broker(QUICK | SPLIT | joining)
    eventually(lambda: site.get("/api/v1/metadata/brokers").count("ONLINE") == 2)
    for group in GROUPS:
        site.commit(1, group)
    return site


def stop_second_broker(site):
    assert site.second.stop() == 0
    eventually(lambda: "offline" in site.dmq("broker list"))


def test_a_backup_keeps_the_offsets_that_it_cannot_read_again(system, east):
    east.dmq("backup saved")
    stop_second_broker(east)
    assert "not listed" in east.dmq("backup saved", status=1)
    west = Site(system)
    west.dmq("restore saved --incomplete")
    assert [west.committed(group) for group in GROUPS] == [1, 1]


def test_a_reversal_cuts_nothing_while_it_cannot_set_all_groups_back(system, east):
    west = Site(system)
    west.dmq(f"mirror create m --source {east.address} --topic t")
    west.dmq("mirror promote m")
    east.write("X")
    stop_second_broker(east)
    assert "not listed" in west.dmq("mirror reverse m", status=1)
    assert east.dmq("consume t --exit").split() == ["a", "b", "X"]


def test_rest_sets_the_offsets_of_the_first_group_of_a_cluster(system):
    site = Site(system)
    site.create()
    rest, start = Rest(site.address), {"to": "EARLIEST", "topic": "t"}
    eventually(lambda: rest.send("POST", "groups/g/offsets/preview", start).status == 200)
    change = {"topic": "t", "partition": 0, "from": None, "to": 0}
    assert rest.send("POST", "groups/g/offsets", {"changes": [change]}).status == 200
    assert site.committed() == 0
