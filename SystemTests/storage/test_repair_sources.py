"""Repairs from a mirror's source and from open files, and copies that cannot be asked."""

import shutil

import pytest

from damaged_logs import VALUES, flip_within
from mirror_sites import Site, mirrored
from scripts.waiting import eventually


def damage(site, folder, pattern):
    site.broker.stop()
    flip_within(site.data / folder, pattern)
    site.start()


def damaged_mirror(system):
    east, west = mirrored(system)
    east.write(VALUES[:9], producer=east.producer({"batch.num.messages": 1}))
    eventually(lambda: west.field("endOffset") == [9])
    damage(west, "t-0", VALUES[3])
    eventually(lambda: west.field("state") == ["copying"])
    return east, west


@pytest.mark.seconds(3)
def test_a_mirror_is_repaired_from_its_source(system):
    east, west = damaged_mirror(system)
    west.dmq("cluster scrub")
    west.dmq("mirror promote m")
    assert west.read() == east.read()


@pytest.mark.seconds(6)
def test_a_mirror_with_damage_is_not_promoted_until_that_is_given_up(system):
    east, west = damaged_mirror(system)
    damage(east, "t-0", VALUES[3])
    west.dmq("cluster scrub", status=1)
    assert "t-0: the copy has damaged records" in west.dmq("mirror promote m --wait 2s", status=1)
    refusal = west.dmq("cluster scrub --give-up t:0 --execute", status=1)
    assert "the mirror's source cannot be asked" in refusal and "--force" in refusal
    assert "offset 3 given up" in west.dmq("cluster scrub --give-up t:0 --execute --force")
    eventually(lambda: west.status()["state"] == "promoted")


@pytest.mark.seconds(3)
def test_schemas_are_given_up_only_by_force(system):
    site = Site(system)
    site.create("_schemas")
    site.write(VALUES[:1], "_schemas")
    damage(site, "_schemas-0", VALUES[0])
    site.dmq("cluster scrub", status=1)
    assert "--force" in site.dmq("cluster scrub --give-up _schemas:0 --execute", status=1)
    assert "given up" in site.dmq("cluster scrub --give-up _schemas:0 --execute --force")


@pytest.mark.seconds(3)
def test_a_single_node_restores_a_removed_folder_from_its_open_files(system):
    site = Site(system)
    site.create(config={"segment.bytes": "16384"})
    producer = site.producer({"batch.num.messages": 1})
    site.write(VALUES[:3], producer=producer)
    shutil.rmtree(site.data / "t-0")
    assert site.write(VALUES[3:9], producer=producer) == list(range(3, 9))
    site.dmq("cluster scrub")
    site.broker.stop()
    site.start()
    assert site.text().encode() == b"".join(VALUES[:9])
