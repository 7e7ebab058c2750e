"""`dmq backup` and `dmq restore` with two brokers and records of librdkafka."""

import pytest

from harness import AUTHORIZER

# Functions of backup_changes.py.
CHANGES = [
    "compaction", "slow_compacted_copy", "trimming", "truncation", "recreation", "deleted_selection",
    "private_files", "read_only_folder", "changed_during_restore", "refused_restore",
    "compacted_truncation", "other_minimum",
]  # fmt: skip


@pytest.mark.seconds(40)
def test_an_interrupted_backup_and_restoration_end_with_the_same_records_and_positions(system):
    settings = {**AUTHORIZER, "quota.window.num": "2", "super.users": "User:ANONYMOUS"}
    # Compaction must happen before the backup.
    source = system.broker({**settings, "log.cleaner.backoff.ms": "200"})
    target = system.broker(settings)
    system.script("backup.py", system.dmq, source.address, target.address, system.new_path("backup"))
    assert source.stop() == 0
    assert target.stop() == 0


@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.seconds(5)
def test_a_restored_topic_is_that_of_the_last_backup_and_losses_are_reported(system, change):
    system.script("backup_changes.py", change, system.dmq, system.new_path("site"))
