"""Kafka's clients against one broker."""

import pytest

from harness import AUTHORIZER

# Short intervals, so that retention and compaction run during the tests.
SETTINGS = {
    "log.retention.check.interval.ms": "500",
    "log.cleaner.backoff.ms": "200",
    "log.flush.offset.checkpoint.interval.ms": "500",
    "log.segment.delete.delay.ms": "1000",
}
CHECKS = [
    "acknowledgements", "admin-by-aiokafka", "admin-by-confluent", "admin-by-kafka-python",
    "auto-creation", "codec-gzip", "codec-lz4", "codec-none", "codec-snappy", "codec-zstd", "compaction",
    "idempotent-producers", "large-record-above-the-limit", "large-records", "metadata",
    "offsets-by-time", "refusals", "resuming", "retention",
]  # fmt: skip


def test_all_checks_of_the_script_are_run(system):
    assert system.script("checks.py", "--list").split() == CHECKS


@pytest.mark.parametrize("check", CHECKS)
def test_real_clients_work_with_the_broker(system, check):
    broker = system.broker(SETTINGS)
    system.script("checks.py", check, "--bootstrap", broker.address)
    assert broker.stop() == 0


@pytest.mark.parametrize("client", ["confluent", "kafka-python"])
def test_access_control_entries_are_created_take_effect_and_are_deleted(system, client):
    broker = system.broker({**AUTHORIZER, "allow.everyone.if.no.acl.found": "true"})
    system.script("acls.py", client, "--bootstrap", broker.address)
    assert broker.stop() == 0
