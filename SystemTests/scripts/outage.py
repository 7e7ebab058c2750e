"""One disk loses synced records: of a follower, after a crash of all, and of a leader.

outage.py --program DMQ --directory D
"""

import argparse
import os

from confluent_kafka import ElectionType, admin

from brokers import KEEP_LEADERS, ScriptCluster
from replicas import TOPIC, Reader, produce, status
from topic_creation import create_topics
from waiting import PATIENCE_SECONDS, wait_for

VALUES = [b"%d" % number for number in range(2000)]
SEGMENT = f"{TOPIC}-0/{0:020}.log"


def partition(cluster):
    return status(cluster.brokers[0])["partitions"][0]


def crash(cluster):
    """Kills all brokers, so that 1 and 2 were the last in sync."""
    first, second, third = cluster.brokers
    wait_for("all replicas", lambda: len(partition(cluster)["isr"]) == 3)
    third.kill()
    wait_for("two replicas", lambda: len(partition(cluster)["isr"]) == 2)
    produce(cluster, VALUES)
    first.suspend()
    second.kill()
    first.kill()


def start_without_second(cluster, timeout_seconds):
    first, _, third = cluster.brokers
    first.settings["dmq.replica.comparison.timeout.ms"] = timeout_seconds * 1000
    first.start()
    third.start()
    wait_for("broker 2 to be fenced", lambda: cluster.online_count(1) == 2 and 2 not in partition(cluster)["isr"])


def check_records(cluster, values):
    reader = Reader(cluster, "any")
    assert reader.take(len(values)) == values
    reader.consumer.close()


def check_repair(cluster):
    """A follower that finds a damaged batch at its start has the leader's bytes when it is in sync again."""
    third = cluster.brokers[2]
    wait_for("all replicas", lambda: len(partition(cluster)["isr"]) == 3)
    assert third.stop() == 0
    wait_for("two replicas", lambda: len(partition(cluster)["isr"]) == 2)
    log = third.data / SEGMENT
    whole = log.read_bytes()
    log.write_bytes(whole[:-1] + bytes([whole[-1] ^ 1]))
    # Recovery reads a segment without an index again.
    log.with_suffix(".index").unlink()
    third.start()
    wait_for("all replicas", lambda: len(partition(cluster)["isr"]) == 3)
    assert log.read_bytes().startswith(whole), "the follower is in sync with a damaged log"


def check_damaged_offset(cluster, client, values):
    """A leader does not send a batch whose base offset is damaged, and repairs it."""
    first = cluster.brokers[0]
    wait_for("all replicas", lambda: len(partition(cluster)["isr"]) == 3)
    assert first.stop() == 0
    log = first.data / SEGMENT
    whole = log.read_bytes()
    damaged = bytearray(whole)
    second_batch = 12 + int.from_bytes(whole[8:12], "big")
    damaged[second_batch + 5] ^= 1
    log.write_bytes(damaged)
    first.start()
    wait_for("all replicas", lambda: cluster.online_count(1) == 3 and len(partition(cluster)["isr"]) == 3)
    client.elect_leaders(ElectionType.PREFERRED).result()
    wait_for("broker 1 to lead", lambda: all(status(one)["partitions"][0]["leader"] == 1 for one in cluster.brokers))

    check_records(cluster, values)
    wait_for("the repair", lambda: log.read_bytes().startswith(whole))


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True)
    options = parser.parse_args()
    settings = ["offsets.topic.num.partitions=1", *KEEP_LEADERS]
    cluster = ScriptCluster(options.program, options.directory, settings, 3, starts=False)
    cluster.brokers[0].settings["dmq.replica.comparison.timeout.ms"] = 0
    cluster.start_all()
    client = admin.AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    create_topics(client, admin.NewTopic(TOPIC, 1, replica_assignment=[[1, 2, 3]]))
    cluster.catch_up()
    produce(cluster, [b"first"])
    check_repair(cluster)

    crash(cluster)
    os.truncate(cluster.data(1) / SEGMENT, 1000)
    start_without_second(cluster, 2 * PATIENCE_SECONDS)
    assert partition(cluster)["isr"] == [], "the damaged replica leads"
    cluster.brokers[1].start()
    check_records(cluster, [b"first"] + VALUES)

    # A replica that does not return is waited for no longer than the setting says.
    crash(cluster)
    start_without_second(cluster, 1)
    check_records(cluster, [b"first"] + 2 * VALUES)

    cluster.brokers[1].start()
    # Recovery reads the last batches of a log, which are not to be the damaged ones.
    produce(cluster, VALUES)
    check_damaged_offset(cluster, client, [b"first"] + 3 * VALUES)


if __name__ == "__main__":
    main()
