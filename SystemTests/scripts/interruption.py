"""How long producers wait when the leader of their partition ends:
interruption.py --program DMQ --directory D [--rounds N] [--signal KILL|TERM] [--retry-backoff MS].

Three brokers with three replicas each. A librdkafka producer with acks=all and, but for --retry-backoff, its defaults
sends a record to one partition every millisecond. In each round the leader of the partition gets the signal and is
started again later; it may be the active controller too. Prints the longest time between two acknowledgements of each
round. After SIGTERM no broker may have refused a record: a broker that stops hands them over to the next leader.
"""

import argparse
import bisect
import statistics
import threading
import time

import confluent_kafka
from confluent_kafka import admin

from brokers import ScriptCluster
from topic_creation import create_topics
from waiting import PATIENCE_SECONDS, wait_for

TOPIC = "steady"
# So many records are acknowledged before the signal, and after the end of the leader.
RECORDS = 500


class Producer(threading.Thread):
    def __init__(self, bootstrap, backoff):
        super().__init__(daemon=True)
        self.times, self.failed, self.is_stopping = [], 0, False
        settings = {"bootstrap.servers": bootstrap, "acks": "all", "linger.ms": 0, "log_level": 0}
        if backoff is not None:
            settings |= {"retry.backoff.ms": backoff}
        self.producer = confluent_kafka.Producer(settings)

    def told(self, error, _):
        if error is None:
            self.times.append(time.monotonic())
        else:
            self.failed += 1

    def run(self):
        while not self.is_stopping:
            self.producer.produce(TOPIC, b"x" * 1024, partition=0, callback=self.told)
            self.producer.poll(0.001)
        self.producer.flush(PATIENCE_SECONDS)

    def longest_gap(self, since):
        times = self.times[bisect.bisect(self.times, since) - 1:]
        return max(later - earlier for earlier, later in zip(times, times[1:]))


def partition(broker):
    """Its current state; empty while the broker starts or there is no controller."""
    status, answer = broker.cluster.http(broker.number, f"/api/v1/metadata/topics/{TOPIC}?consistency=linearizable")
    return answer["partitions"][0] if status == 200 else {}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True)
    parser.add_argument("--rounds", type=int, default=20)
    parser.add_argument("--signal", choices=["KILL", "TERM"], default="KILL")
    parser.add_argument("--retry-backoff", type=int, help="retry.backoff.ms, instead of librdkafka's 100")
    parser.add_argument("--set", action="append", default=[], metavar="NAME=VALUE", help="for all nodes")
    options = parser.parse_args()
    cluster = ScriptCluster(options.program, options.directory, options.set, 3)
    client = admin.AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    create_topics(client, admin.NewTopic(TOPIC, 1))
    gaps = []
    for _ in range(options.rounds):
        for broker in cluster.brokers:
            wait_for("all replicas to be in sync", lambda: len(partition(broker).get("isr", [])) == 3)
        # A new one each time: librdkafka connects to a broker that was away only after up to ten seconds.
        producer = Producer(cluster.bootstrap, options.retry_backoff)
        producer.start()
        wait_for("the first acknowledgements", lambda: len(producer.times) > RECORDS)
        broker = cluster.brokers[wait_for("the leader", lambda: partition(cluster.brokers[0]))["leader"] - 1]
        began = time.monotonic()
        cluster.stop(broker.number, kills=options.signal == "KILL")
        count = len(producer.times)
        wait_for("the producer to continue", lambda: len(producer.times) > count + RECORDS)
        gaps.append(1000 * producer.longest_gap(began))
        producer.is_stopping = True
        producer.join()
        assert producer.failed == 0, f"{producer.failed} records failed"
        broker.start()
    print(
        f"SIG{options.signal}, {options.rounds} rounds: median {statistics.median(gaps):.0f} ms, longest "
        f"{max(gaps):.0f} ms; all: {' '.join(f'{gap:.0f}' for gap in gaps)}")
    cluster.stop_all()
    refused = [line for line in cluster.all_logs().splitlines() if 'event="append refused"' in line]
    assert options.signal != "TERM" or not refused, "\n".join(refused)


if __name__ == "__main__":
    main()
