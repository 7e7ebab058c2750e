"""Opens the data, backups and exported files that releases have stored.

Released has a folder for each release, named after its commit.
"""

import os
import shutil

import pytest

import stored_bucket_backup
import stored_dead_letters
import stored_definitions
import stored_deleted
import stored_features
import stored_folder_backup
import stored_journal_volume
import stored_log_library
import stored_results
import stored_schemas
import stored_set_aside
import stored_streams
from harness import RELEASED
from scripts.archives import pack, unpack
from scripts.ports import taking_turns

RELEASES = sorted(folder.name for folder in RELEASED.iterdir())
FIRST_RELEASE = "ff5658d"
# The first release had no replication and no backups.
LATER_RELEASES = [release for release in RELEASES if release != FIRST_RELEASE]
ENDS = ["clean", "killed"]
# Each of these modules has `record` and `compare` for one kind of stored data.
KINDS = [
    stored_bucket_backup,
    stored_dead_letters,
    stored_definitions,
    stored_deleted,
    stored_folder_backup,
    stored_journal_volume,
    stored_log_library,
    stored_results,
    stored_schemas,
    stored_set_aside,
    stored_streams,
]
# The stored records and offsets are older than the default retention times.
SETTINGS = {"log.retention.ms": "-1", "offsets.retention.minutes": "100000000"}


def releases_with(archive):
    return [release for release in RELEASES if (RELEASED / release / archive).exists()]


def new_folder(system, name):
    folder = system.new_path(name)
    folder.mkdir()
    return folder


def open_data(system, release, end):
    """Starts a broker on a copy of stored data."""
    folder = new_folder(system, end)
    unpack(release / f"{end}.tar.zst", folder)
    return system.broker(SETTINGS, folder / "data")


def expect_complete(system, release, end):
    broker = open_data(system, release, end)
    system.script("stored_data.py", "compare", broker.address, release / "expected.json")
    system.expect_no_damage(broker.address)
    assert broker.stop() == 0


def run_cluster(system, command, release):
    system.script("stored_cluster.py", command, system.dmq, new_folder(system, "cluster"), release)


@pytest.mark.parametrize("end", ENDS)
@pytest.mark.parametrize("release", RELEASES)
@pytest.mark.seconds(10)
def test_data_of_a_release_opens_completely(system, release, end):
    expect_complete(system, RELEASED / release, end)


@pytest.mark.parametrize("release", LATER_RELEASES)
@pytest.mark.seconds(15)
def test_the_killed_cluster_of_a_release_opens_and_its_backup_is_restored_and_continued(system, release):
    run_cluster(system, "compare", RELEASED / release)


@pytest.mark.parametrize("release", releases_with(stored_features.ARCHIVE))
@pytest.mark.seconds(10)
def test_journals_queue_bucket_and_mirror_of_a_release_open_completely(system, release):
    with taking_turns(stored_features.SOURCE_PORT):
        stored_features.compare(system, RELEASED / release)


@pytest.mark.parametrize("release", releases_with(stored_schemas.ARCHIVE))
def test_schemas_their_backup_and_the_profile_of_a_release_open_completely(system, release):
    stored_schemas.compare(system, RELEASED / release)


@pytest.mark.parametrize("release", releases_with(stored_set_aside.ARCHIVE))
def test_records_that_a_release_has_set_aside_are_listed_and_restored(system, release):
    stored_set_aside.compare(system, RELEASED / release)


@pytest.mark.parametrize("release", releases_with(stored_streams.ARCHIVE))
def test_the_streams_group_of_a_release_continues_with_its_members_tasks_and_offsets(system, release):
    stored_streams.compare(system, RELEASED / release)


@pytest.mark.parametrize("release", releases_with(stored_deleted.ARCHIVE))
def test_a_topic_that_a_release_has_deleted_comes_back_whole_in_its_grace_period(system, release):
    stored_deleted.compare(system, RELEASED / release)


@pytest.mark.parametrize("release", releases_with(stored_dead_letters.ARCHIVE))
def test_the_open_dead_letters_of_a_release_are_listed_and_sent_back(system, release):
    stored_dead_letters.compare(system, RELEASED / release)


@pytest.mark.parametrize("release", releases_with(stored_bucket_backup.ARCHIVE))
def test_the_backup_of_a_release_in_a_bucket_is_restored_and_continued(system, release):
    stored_bucket_backup.compare(system, RELEASED / release)


@pytest.mark.parametrize("release", releases_with(stored_folder_backup.ARCHIVE))
def test_the_pruned_backup_of_a_release_in_a_folder_is_restored_and_continued(system, release):
    stored_folder_backup.compare(system, RELEASED / release)


@pytest.mark.parametrize("release", releases_with(stored_journal_volume.ARCHIVE))
def test_the_journal_of_a_release_is_replayed_from_its_own_volume(system, release):
    stored_journal_volume.compare(system, RELEASED / release)


@pytest.mark.parametrize("release", releases_with(stored_log_library.ARCHIVE))
def test_the_log_library_reads_and_continues_the_folders_of_a_release(system, release):
    stored_log_library.compare(system, RELEASED / release)


@pytest.mark.parametrize("release", releases_with(stored_definitions.FILE))
def test_the_exported_definitions_of_a_release_make_an_equal_cluster(system, release):
    stored_definitions.compare(system, RELEASED / release)


@pytest.mark.parametrize("release", releases_with(stored_results.FILE))
def test_a_report_shows_the_figures_in_the_result_file_of_a_release(system, release):
    stored_results.compare(system, RELEASED / release)


@pytest.mark.release
@pytest.mark.seconds(10)
def test_lost_records_and_changed_offsets_are_reported(system):
    release = RELEASED / FIRST_RELEASE
    text = (release / "expected.json").read_text()
    changes = {'"plain-none-0": 10': '"plain-none-0": 11', "[[0, 1700000000000, ": "[[0, 1700000000001, "}
    for old, new in changes.items():
        assert old in text
        text = text.replace(old, new, 1)
    altered = system.new_path("expected.json")
    altered.write_text(text)

    broker = open_data(system, release, "clean")
    data = system.try_script("stored_data.py", "compare", broker.address, altered)
    assert data.status != 0
    assert "/plain-none-0: 10 instead of 11" in data.output
    assert "/plain-gzip-0: 1 of 20 missing" in data.output
    assert broker.stop() == 0


def record_data(system, release):
    # Compaction and the checkpoint of log start offsets must happen before the kill.
    early = {
        "log.cleaner.backoff.ms": "200",
        "log.flush.start.offset.checkpoint.interval.ms": "100",
        "group.initial.rebalance.delay.ms": "0",
    }
    data = system.folder / "data"
    writer = system.broker({**SETTINGS, **early}, data)
    system.script("stored_data.py", "write", writer.address)
    writer.kill()
    pack(data, release / "killed.tar.zst")
    reader = system.broker(SETTINGS, data)
    system.script("stored_data.py", "read", reader.address, release / "expected.json")
    assert reader.stop() == 0
    pack(data, release / "clean.tar.zst")


@pytest.mark.release
@pytest.mark.seconds(150)
def test_this_build_can_be_recorded_as_a_release_and_opens_its_own_data(system):
    """DMQ_RECORD_RELEASE=NAME keeps the recorded files as Released/NAME."""
    release = new_folder(system, "release")
    record_data(system, release)
    run_cluster(system, "record", release)
    for end in ENDS:
        expect_complete(system, release, end)
    run_cluster(system, "compare", release)
    with taking_turns(stored_features.SOURCE_PORT):
        stored_features.record(system, release)
        stored_features.compare(system, release)
    for stored in KINDS:
        stored.record(system, release)
        stored.compare(system, release)
    if name := os.environ.get("DMQ_RECORD_RELEASE"):
        shutil.copytree(release, RELEASED / name)
