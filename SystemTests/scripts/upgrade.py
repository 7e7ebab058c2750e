"""A rolling upgrade of three nodes under load, back, and again: upgrade.py --earlier DMQ --program DMQ --directory D
[--seconds N].

Both programs run with the same settings and data. One node after the other is stopped, and started with the other
program once `dmq cluster health` finds no problem. Meanwhile an idempotent producer writes numbered records, workers
turn inputs into outputs in transactions, and members of a group share a topic (kill.py, transactions.py, groups.py).
Each state of the cluster also creates a topic and writes to it. In the end no acknowledged record may be missing or
there twice.

After `dmq cluster features --set metadata.version` a node of the earlier release must not join, if that does not support
the version.
"""

import argparse
import json
import os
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
from scripts.streams_members import StreamsMember, counting
from topic_creation import create_topics
from waiting import wait_for

NUMBERS = "kills"
SETTINGS = groups.SETTINGS + transactions.SETTINGS[1:]
NODES = 3


class Upgrade:
    def __init__(self, options, cluster):
        self.options, self.cluster = options, cluster
        self.topics = []

    def dmq(self, *words, **options):
        environment = dict(os.environ, DMQ_BOOTSTRAP=self.cluster.bootstrap)
        return subprocess.run(
            [self.options.program, *words], env=environment, capture_output=True, text=True,
            timeout=kill.PATIENCE_SECONDS, check=False, **options)

    def wait_until_healthy(self):
        said = []

        def is_healthy():
            done = self.dmq("cluster", "health")
            said[:] = [done.stdout + done.stderr]
            return done.returncode == 0

        try:
            wait_for("dmq cluster health", is_healthy, pause=0.2)
        except AssertionError:
            print(said[0])
            raise

    def use_topic(self, name):
        """The cluster creates a topic with its default number of replicas, and stores a record in it."""
        self.topics.append(name)
        done = self.dmq("topic", "create", name)
        assert done.returncode == 0, f"{name} cannot be created: {done.stdout}{done.stderr}"
        done = self.dmq("produce", name, input=f"{name}\n")
        assert done.returncode == 0, f"nothing can be written to {name}: {done.stdout}{done.stderr}"

    def check_topics(self):
        for name in self.topics:
            done = self.dmq("consume", name, "--exit")
            assert done.stdout == f"{name}\n", f"{name}: {done.stdout}{done.stderr}"

    def roll(self, program, name):
        """Starts each node with a program."""
        for number, broker in enumerate(self.cluster.brokers, start=1):
            begin = time.monotonic()
            status = broker.stop()
            assert status == 0, f"node {number} stopped with status {status}"
            broker.program = [program]
            broker.start()
            self.wait_until_healthy()
            print(f"{name}: node {number} after {time.monotonic() - begin:.1f} s", flush=True)
            self.use_topic(f"{name}-{number}")
            time.sleep(self.options.seconds)

    def use_streams_groups(self):
        member = StreamsMember(self.cluster.brokers[0].bootstrap, counting(NUMBERS))
        wait_for("the coordinator", lambda: member.beat().code == 0)
        wait_for("tasks", member.run)
        member.leave()

    def finalize(self):
        """Uses the newest metadata version. Then the earlier release may not write to the data any more."""
        newest = self.newest_version()
        done = self.dmq("cluster", "features", "--set", f"metadata.version={newest}")
        assert done.returncode == 0, done.stdout + done.stderr
        self.use_topic("finalized")
        if self.earlier_newest >= newest:
            return
        broker = self.cluster.brokers[0]
        assert broker.stop() == 0
        broker.program, logged = [self.options.earlier], len(self.cluster.log(1))
        refusal = "this broker cannot register"
        self.cluster.launch(1)
        wait_for("the refusal", lambda: broker.process.poll() is not None or refusal in self.cluster.log(1)[logged:])
        broker.stop()
        assert refusal in self.cluster.log(1)[logged:], f"the earlier release has ended without the message that {refusal}"
        broker.program = [self.options.program]
        print(f"the earlier release cannot join with metadata.version {newest}")
        broker.start()
        self.wait_until_healthy()

    def newest_version(self):
        """The newest metadata version that all nodes support."""
        lines = self.dmq("cluster", "features", "--json").stdout.splitlines()
        return next(one["newest"] for one in map(json.loads, lines) if one["name"] == "metadata.version")


def run(options):
    cluster = ScriptCluster(options.earlier, options.directory, SETTINGS + ["num.partitions=3"], NODES)
    upgrade = Upgrade(options, cluster)
    upgrade.wait_until_healthy()
    client = admin.AdminClient(access.librdkafka(cluster.bootstrap))
    create_topics(client, admin.NewTopic(NUMBERS, kill.PARTITIONS))
    upgrade.earlier_newest = upgrade.newest_version()
    load = kill.Load(cluster.bootstrap, NUMBERS, b"idempotent", True)
    load.start()
    group = groups.Session(options, cluster.bootstrap, ["kafka-python", "confluent"])
    session = transactions.Session(options, cluster.bootstrap)
    try:
        upgrade.use_topic("before")
        upgrade.roll(options.program, "upgrade")
        upgrade.roll(options.earlier, "rollback")
        upgrade.roll(options.program, "upgrade-again")
        upgrade.finalize()
        upgrade.use_streams_groups()
        load.ending.set()
        load.join(kill.PATIENCE_SECONDS)
        assert not load.is_alive(), "the producer does not end"
        ends = group.finish()
        session.finish()
    finally:
        session.stop()
    upgrade.check_topics()
    found = kill.read_all(cluster.bootstrap, NUMBERS)
    count, _ = kill.check(load, found, exactly_once=True)
    print(f"{len(load.acknowledged)} numbered records acknowledged, {count} found")
    groups.judge(group, ends)
    problems = session.judge()
    scrub = upgrade.dmq("cluster", "scrub", "--json")
    assert scrub.returncode == 0, scrub
    assert not any(node["foundCount"] for node in json.loads(scrub.stdout)["nodes"]), scrub.stdout
    status = cluster.stop_all()
    assert not problems, f"{len(problems)} problems"
    assert status == 0, f"a broker ended with status {status}"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--earlier", required=True, help="the program of the earlier release")
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True)
    parser.add_argument("--seconds", type=float, default=5, help="how long the load goes on after each node")
    parser.set_defaults(libraries="confluent", strategy="eager", protocol="classic", cuts=False, debug=False)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    run(parser.parse_args())


if __name__ == "__main__":
    main()
