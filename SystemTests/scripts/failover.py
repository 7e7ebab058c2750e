"""Three brokers with three replicas of everything, under all that can happen to them at once:
failover.py --program DMQ --directory D [--seconds N] [--seed S] [--tls].

Brokers are killed and started again, stand still, and are cut off from the others and from clients, in one direction or
both. Meanwhile an idempotent producer of librdkafka writes numbered records (kill.py), workers of librdkafka turn
inputs into outputs in transactions (transactions.py), and kafka-python and librdkafka share a group (groups.py). In the
end the checkers of these scripts go over what was acknowledged and what is there.
"""

import argparse
import atexit
import os
import random
import signal
import subprocess
import sys
import time

from confluent_kafka import admin

import access
import groups
import kill
import transactions
from brokers import ScriptCluster
from links import Links
from topic_creation import create_topics

NUMBERS = "kills"
SETTINGS = groups.SETTINGS + transactions.SETTINGS[1:]


def disturb(cluster, generator, counts):
    chance = generator.random()
    if chance < 0.4:
        broker = cluster.kill_one(generator)
        time.sleep(generator.uniform(0, 4))
        broker.start()
        counts["killed"] += 1
    elif chance < 0.45:
        cluster.kill_all()
        for broker in cluster.brokers:
            broker.start()
        counts["killed, all three at once"] += 1
    elif chance < 0.7 or not cluster.links:
        cluster.pause_one(generator, generator.uniform(0.2, 8))
        counts["paused"] += 1
    else:
        counts["connections " + cluster.cut_one(generator, generator.uniform(0.2, 8))] += 1


def report(options, cluster):
    """What the cluster says of itself: on what is missing when a check fails."""
    for words in (["cluster", "health"], ["topic", "describe", "--offsets", NUMBERS, groups.TOPIC, transactions.OUTPUT]):
        environment = dict(os.environ, DMQ_BOOTSTRAP=cluster.bootstrap)
        subprocess.run([options.program, *words], env=environment, check=False)


def run(options):
    generator = random.Random(options.seed)
    settings, links = SETTINGS, None
    if options.tls:
        settings = SETTINGS + access.make_certificates(options.program, f"{options.directory}-certificates")
    else:
        links = Links()
    cluster = ScriptCluster(
        options.program, options.directory, settings + ["num.partitions=3"], 3, links=links, tls=access.http()[1])
    client = admin.AdminClient(access.librdkafka(cluster.bootstrap))
    create_topics(client, admin.NewTopic(NUMBERS, kill.PARTITIONS))
    load = kill.Load(cluster.bootstrap, NUMBERS, b"idempotent", True, burst=kill.PARTITIONS)
    load.start()
    atexit.register(report, options, cluster)
    group = groups.Session(options, cluster.bootstrap, ["kafka-python", "confluent"])
    session = transactions.Session(options, cluster.bootstrap)
    counts = dict.fromkeys(
        ["killed", "killed, all three at once", "paused", "connections closed", "connections silent"], 0)
    deadline = time.monotonic() + options.seconds
    try:
        while time.monotonic() < deadline:
            # Half of the time there is no fault, so that replicas can catch up.
            time.sleep(generator.uniform(0.5, 6))
            disturb(cluster, generator, counts)
            session.look()
            if generator.random() < 0.3:
                session.kill(generator)
            if generator.random() < 0.3:
                group.change(generator)
        load.ending.set()
        load.join(kill.PATIENCE_SECONDS)
        assert not load.is_alive(), "the producer does not end"
        ends = group.finish()
        session.finish()
    finally:
        session.stop()
    print("brokers:", counts)
    found = kill.read_all(cluster.bootstrap, NUMBERS)
    count, _ = kill.check(load, found, exactly_once=True)
    print(f"{len(load.acknowledged)} numbered records acknowledged, {count} found")
    groups.judge(group, ends)
    problems = session.judge()
    if not problems:
        atexit.unregister(report)
    status = cluster.stop_all()
    assert not problems, f"{len(problems)} problems"
    assert status == 0, f"a broker ended with status {status}"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True)
    parser.add_argument("--seconds", type=float, default=60)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument(
        "--tls", action="store_true",
        help="all connections use TLS and certificates of both sides; then none is cut, as links.py reads requests")
    parser.set_defaults(libraries="confluent", strategy="eager", protocol="classic", cuts=True, debug=False)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    run(parser.parse_args())


if __name__ == "__main__":
    main()
