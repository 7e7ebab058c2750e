"""One disk loses synced records: of a follower, after a crash of all, and of a leader.

outage.py --program DMQ --directory D
"""

import argparse
import os
import signal
from pathlib import Path

from confluent_kafka import ElectionType, admin

from brokers import Cluster, wait_for
from kill import PATIENCE_SECONDS
from replicas import TOPIC, Reader, online_count, produce, status

VALUES = [b"%d" % number for number in range(2000)]


def partition(cluster):
    return status(cluster.brokers[0])["partitions"][0]


def crash(cluster):
    """Kills all brokers, so that 1 and 2 were the last in sync."""
    first, second, third = cluster.brokers
    wait_for("all replicas", lambda: len(partition(cluster)["isr"]) == 3)
    third.kill()
    wait_for("two replicas", lambda: len(partition(cluster)["isr"]) == 2)
    produce(cluster, VALUES)
    first.process.send_signal(signal.SIGSTOP)
    second.kill()
    first.kill()


def start_without_second(cluster, timeout_seconds):
    first, _, third = cluster.brokers
    first.command[-1] = f"dmq.replica.comparison.timeout.ms={timeout_seconds * 1000}"
    first.start()
    third.start()
    wait_for("broker 2 to be fenced", lambda: online_count(first) == 2 and 2 not in partition(cluster)["isr"])


def check_records(cluster, values):
    reader = Reader(cluster, "any")
    assert reader.take(len(values)) == values
    reader.consumer.close()


def check_repair(cluster, directory):
    """A follower that finds a damaged batch at its start has the leader's bytes when it is in sync again."""
    third = cluster.brokers[2]
    wait_for("all replicas", lambda: len(partition(cluster)["isr"]) == 3)
    assert third.stop() == 0
    wait_for("two replicas", lambda: len(partition(cluster)["isr"]) == 2)
    log = Path(directory, "3", f"{TOPIC}-0", f"{0:020}.log")
    whole = log.read_bytes()
    log.write_bytes(whole[:-1] + bytes([whole[-1] ^ 1]))
    # Recovery reads a segment without an index again.
    log.with_suffix(".index").unlink()
    third.start()
    wait_for("all replicas", lambda: len(partition(cluster)["isr"]) == 3)
    assert log.read_bytes().startswith(whole), "the follower is in sync with a damaged log"


def check_damaged_offset(cluster, directory, client, values):
    """A leader does not send a batch whose base offset is damaged, and repairs it."""
    first = cluster.brokers[0]
    wait_for("all replicas", lambda: len(partition(cluster)["isr"]) == 3)
    assert first.stop() == 0
    log = Path(directory, "1", f"{TOPIC}-0", f"{0:020}.log")
    whole = log.read_bytes()
    damaged = bytearray(whole)
    second_batch = 12 + int.from_bytes(whole[8:12], "big")
    damaged[second_batch + 5] ^= 1
    log.write_bytes(damaged)
    first.start()
    wait_for("all replicas", lambda: online_count(first) == 3 and len(partition(cluster)["isr"]) == 3)
    client.elect_leaders(ElectionType.PREFERRED).result()
    wait_for("broker 1 to lead", lambda: all(status(one)["partitions"][0]["leader"] == 1 for one in cluster.brokers))

    check_records(cluster, values)
    wait_for("the repair", lambda: log.read_bytes().startswith(whole))


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True)
    options = parser.parse_args()
    cluster = Cluster(
        options.program, options.directory, ["offsets.topic.num.partitions=1"], 3, replication=[])
    cluster.brokers[0].command += ["--set", "dmq.replica.comparison.timeout.ms=0"]
    cluster.start()
    wait_for("three brokers", lambda: all(online_count(broker) == 3 for broker in cluster.brokers))
    client = admin.AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    client.create_topics([admin.NewTopic(TOPIC, 1, replica_assignment=[[1, 2, 3]])])[TOPIC].result()
    produce(cluster, [b"first"])
    check_repair(cluster, options.directory)

    crash(cluster)
    os.truncate(f"{options.directory}/1/{TOPIC}-0/{0:020}.log", 1000)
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
    check_damaged_offset(cluster, options.directory, client, [b"first"] + 3 * VALUES)


if __name__ == "__main__":
    main()
