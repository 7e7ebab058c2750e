"""Groups of consumers of several libraries, whose members come, go and die: groups.py --program DMQ --directory D
[--seconds N] [--seed S] [--strategy eager|cooperative] [--protocol classic|consumer|mixed] [--brokers N]
[--kill-broker].

A producer with acks=all writes to several partitions all the time. Members are processes of their own: confluent-kafka,
kafka-python and aiokafka in one group; some leave in order, some are killed, others come. Each says what it was given
before it commits it. At the end every record must have been delivered, and committed offsets must never have gone
back. With --protocol consumer the members are of the protocol of KIP-848, with mixed some are, so that the group
changes its protocol as they come and go.
"""

import argparse
import asyncio
import atexit
import contextlib
import http.client
import json
import os
import random
import signal
import subprocess
import sys
import threading
import time
import urllib.request

import confluent_kafka
from confluent_kafka import admin

import access
from brokers import ONE_REPLICA, ScriptCluster
from kill import NO_RECOVERY, delivered_offset
from topic_creation import create_topics
from waiting import TimedOut, wait_for

TOPIC, GROUP, PARTITIONS = "numbers", "readers", 6
SESSION_MS, HEARTBEAT_MS = 6000, 500
STATIC_SESSION_MS = 45000
SETTINGS = ["group.initial.rebalance.delay.ms=200"] + [
    f"group.consumer.{bound}{name}" for bound in ("min.", "")
    for name in (f"session.timeout.ms={SESSION_MS}", f"heartbeat.interval.ms={HEARTBEAT_MS}")]


# Members: each writes "partition offset" for every record, "+ partitions" and "- partitions" for what it is assigned.


def say(*words):
    sys.stdout.write(" ".join(str(word) for word in words) + "\n")


def flush():
    sys.stdout.flush()


class Stopping:
    def __init__(self):
        self.is_set = False
        signal.signal(signal.SIGTERM, self.stop)

    def stop(self, *_):
        self.is_set = True


def confluent_settings(options):
    settings = {
        **access.librdkafka(options.bootstrap), "group.id": GROUP, "auto.offset.reset": "earliest",
        "enable.auto.commit": False, "socket.timeout.ms": 5000, **NO_RECOVERY}
    if options.instance:
        settings["group.instance.id"] = options.instance
    if options.member == "confluent-consumer":
        # The broker sets the times.
        return settings | {"group.protocol": "consumer"}
    strategy = "cooperative-sticky" if options.strategy == "cooperative" else "range,roundrobin"
    return settings | {
        "session.timeout.ms": options.session_ms, "heartbeat.interval.ms": HEARTBEAT_MS,
        "partition.assignment.strategy": strategy}


def confluent_member(options, stopping):
    # A static member of the consumer protocol that was killed is told to wait until its session is over, which ends
    # the client.
    while not stopping.is_set and not confluent_consumer(options, stopping):
        time.sleep(0.5)


def confluent_consumer(options, stopping):
    consumer = confluent_kafka.Consumer(confluent_settings(options))
    # Uncommitted offsets: retried until they are committed or another member has the partition. No other commit
    # would follow when the last records were read just before the broker was killed.
    ends = {}

    def tell(sign):
        def told(_, partitions):
            say(sign, *sorted(p.partition for p in partitions))
            flush()
            for partition in partitions:
                ends.pop(partition.partition, None)
        return told

    consumer.subscribe([TOPIC], on_assign=tell("+"), on_revoke=tell("-"), on_lost=tell("-"))
    while not stopping.is_set:
        taken = consumer.consume(200, 0.2)
        if any(m.error() is not None and m.error().fatal() for m in taken):
            consumer.close()
            return False
        messages = [m for m in taken if m.error() is None]
        for message in messages:
            say(message.partition(), message.offset())
            ends[message.partition()] = message.offset() + 1
        flush()
        if not ends:
            continue
        try:
            consumer.commit(
                offsets=[confluent_kafka.TopicPartition(TOPIC, p, o) for p, o in ends.items()],
                asynchronous=False)
            ends.clear()
        except confluent_kafka.KafkaException as error:
            if error.args[0].fatal():
                consumer.close()
                return False
    consumer.close()
    return True


def kafka_python_member(options, stopping):
    import kafka
    from kafka.coordinator.assignors.range import RangePartitionAssignor
    from kafka.errors import KafkaError
    strategy = [RangePartitionAssignor]
    if options.strategy == "cooperative":
        from kafka.coordinator.assignors.cooperative_sticky import CooperativeStickyAssignor
        strategy = [CooperativeStickyAssignor]
    consumer = kafka.KafkaConsumer(
        TOPIC, **access.kafka_python(options.bootstrap), group_id=GROUP, auto_offset_reset="earliest",
        enable_auto_commit=False, session_timeout_ms=SESSION_MS, heartbeat_interval_ms=HEARTBEAT_MS,
        partition_assignment_strategy=strategy)
    is_behind = False
    while not stopping.is_set:
        try:
            batches = consumer.poll(timeout_ms=200, max_records=200)
            for partition, records in batches.items():
                for record in records:
                    say(partition.partition, record.offset)
            flush()
            is_behind = is_behind or bool(batches)
            if is_behind:
                consumer.commit()
                is_behind = False
        except KafkaError:
            pass
    consumer.close(autocommit=False)


def aiokafka_member(options, stopping):
    import aiokafka
    from aiokafka.coordinator.assignors.range import RangePartitionAssignor
    from aiokafka.errors import KafkaError

    ends = {}

    class Listener(aiokafka.ConsumerRebalanceListener):
        def on_partitions_revoked(self, revoked):
            ends.clear()

        def on_partitions_assigned(self, assigned):
            pass

    async def run():
        consumer = aiokafka.AIOKafkaConsumer(
            bootstrap_servers=options.bootstrap, group_id=GROUP, auto_offset_reset="earliest",
            enable_auto_commit=False, session_timeout_ms=SESSION_MS, heartbeat_interval_ms=HEARTBEAT_MS,
            partition_assignment_strategy=[RangePartitionAssignor])
        consumer.subscribe([TOPIC], listener=Listener())
        await consumer.start()
        while not stopping.is_set:
            try:
                batches = await consumer.getmany(timeout_ms=200, max_records=200)
                for partition, records in batches.items():
                    for record in records:
                        say(partition.partition, record.offset)
                    ends[partition] = records[-1].offset + 1
                flush()
                if ends:
                    await consumer.commit(ends)
                    ends.clear()
            except (KafkaError, ValueError):
                pass
        await consumer.stop()

    asyncio.run(run())


MEMBERS = {
    "confluent": confluent_member, "confluent-consumer": confluent_member,
    "kafka-python": kafka_python_member, "aiokafka": aiokafka_member}


class Member:
    """A process, and what it has said."""

    def __init__(self, library, options, bootstrap, instance="", session_ms=SESSION_MS):
        self.library = library
        self.instance = instance
        self.seen = []
        self.changes = []
        self.process = subprocess.Popen(
            [sys.executable, "-B", os.path.abspath(__file__), "--member", library, "--bootstrap", bootstrap,
             "--strategy", options.strategy, "--instance", instance, "--session-ms", str(session_ms)],
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()
        atexit.register(self.process.kill)

    def read(self):
        for line in self.process.stdout:
            words = line.split()
            if not line.endswith("\n"):
                return
            if words[0] in "+-":
                self.changes.append(line.strip())
            else:
                self.seen.append((int(words[0]), int(words[1])))

    def end(self, number):
        self.process.send_signal(number)
        try:
            self.process.wait(30)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
        self.reader.join()


class Load(threading.Thread):
    """Writes to all partitions; knows how many records each has in the end."""

    def __init__(self, bootstrap):
        super().__init__(daemon=True)
        self.producer = confluent_kafka.Producer({
            **access.librdkafka(bootstrap), "acks": "all", "enable.idempotence": True, "linger.ms": 5,
            "delivery.timeout.ms": 300000, **NO_RECOVERY})
        self.is_stopping = False
        self.acknowledged = [set() for _ in range(PARTITIONS)]

    def told(self, error, message):
        if error is None:
            self.acknowledged[message.partition()].add(delivered_offset(message, int(message.value()) // PARTITIONS))

    def run(self):
        number = 0
        while not self.is_stopping:
            for _ in range(20):
                self.producer.produce(TOPIC, f"{number}".encode(), partition=number % PARTITIONS, callback=self.told)
                number += 1
            self.producer.poll(0)
            time.sleep(0.02)
        self.producer.flush(60)


class Watch(threading.Thread):
    """Looks at the committed offsets all the time, over REST: clients of Python and C can hang or crash where the
    coordinator goes away while they ask for offsets."""

    def __init__(self, bootstrap):
        super().__init__(daemon=True)
        self.addresses = bootstrap.split(",")
        self.is_stopping = False
        self.committed = [-1] * PARTITIONS
        self.went_back = []

    def look(self):
        address = random.choice(self.addresses)
        try:
            scheme, context = access.http()
            path = f"{scheme}://{address}/api/v1/groups/{GROUP}"
            with urllib.request.urlopen(path, timeout=5, context=context) as answer:
                offsets = json.load(answer)["offsets"]
        except (OSError, http.client.HTTPException):
            return
        for found in offsets:
            partition, before = found["partition"], self.committed[found["partition"]]
            if found["offset"] < before:
                self.went_back.append((partition, before, found["offset"]))
            self.committed[partition] = found["offset"]

    def run(self):
        while not self.is_stopping:
            self.look()
            time.sleep(0.1)


def make_topic(bootstrap):
    client = admin.AdminClient(access.librdkafka(bootstrap))
    create_topics(client, admin.NewTopic(TOPIC, PARTITIONS))


class Session:
    """A topic, its producer, and a group whose members come and go, from its beginning to the verdict."""

    def __init__(self, options, bootstrap, libraries):
        self.options, self.bootstrap, self.libraries = options, bootstrap, libraries
        make_topic(bootstrap)
        self.load, self.watch = Load(bootstrap), Watch(bootstrap)
        self.load.start()
        self.watch.start()
        self.members, self.gone = [], []
        self.counts = {"come": 0, "leave": 0, "killed": 0, "restarted": 0}
        for library in libraries:
            self.come(library)
        self.come(libraries[0], "static")

    def come(self, library, instance=""):
        self.members.append(Member(library, self.options, self.bootstrap, instance))

    def go(self, member, number):
        self.members.remove(member)
        member.end(number)
        self.gone.append(member)

    def change(self, generator):
        """A member comes, leaves or is killed. The static one returns."""
        chance = generator.random()
        member = generator.choice(self.members)
        if chance < 0.45 and len(self.members) < 7 or len(self.members) < 2:
            self.come(generator.choice(self.libraries))
            self.counts["come"] += 1
        elif chance < 0.7:
            self.go(member, signal.SIGTERM)
            self.counts["leave"] += 1
        else:
            self.go(member, signal.SIGKILL)
            self.counts["killed"] += 1
        if member.instance and member not in self.members:
            self.come(self.libraries[0], member.instance)
            self.counts["restarted"] += 1

    def finish(self):
        """Waits until everything is committed, and ends all members."""
        self.load.is_stopping = True
        self.load.join()
        while len(self.members) < 3:
            self.come(self.libraries[0])
        ends = [max(one, default=-1) + 1 for one in self.load.acknowledged]
        # The verdict says what is missing.
        with contextlib.suppress(TimedOut):
            wait_for("the last commits", lambda: self.watch.committed == ends)
        self.watch.is_stopping = True
        self.watch.join()
        for member in list(self.members):
            self.go(member, signal.SIGTERM)
        return ends


def torture(options):
    generator = random.Random(options.seed)
    libraries = ["confluent", "kafka-python", "aiokafka"]
    if options.strategy == "cooperative":
        libraries = ["confluent", "kafka-python"]
    if options.protocol == "consumer":
        libraries = ["confluent-consumer"]
    elif options.protocol == "mixed":
        libraries.insert(0, "confluent-consumer")
    cluster = ScriptCluster(options.program, options.directory, SETTINGS + ONE_REPLICA, options.brokers)
    session = Session(options, cluster.bootstrap, libraries)
    session.counts["broker"] = 0
    deadline = time.monotonic() + options.seconds
    while time.monotonic() < deadline:
        time.sleep(generator.uniform(0.2, 3))
        if options.kill_broker and generator.random() < 0.15:
            cluster.kill_one(generator).start()
            session.counts["broker"] += 1
        else:
            session.change(generator)
    ends = session.finish()
    status = cluster.stop_all()
    judge(session, ends)
    assert status == 0, f"the broker ended with status {status}"


def judge(session, ends):
    load, watch, options = session.load, session.watch, session.options
    given = [set() for _ in range(PARTITIONS)]
    total = 0
    by_library = dict.fromkeys(MEMBERS, 0)
    for member in session.gone:
        for partition, offset in member.seen:
            given[partition].add(offset)
            total += 1
            by_library[member.library] += 1
    missing = [sorted(load.acknowledged[p] - given[p])[:5] for p in range(PARTITIONS)]
    records = sum(len(one) for one in load.acknowledged)
    print(
        f"{options.protocol}, {options.strategy}: {records} records, {total} given, {by_library}, {session.counts}, "
        f"committed {watch.committed}")
    assert not any(missing), f"never delivered: {missing}"
    # A coordinator that is cut off from the others may answer with what it knew before.
    assert options.cuts or not watch.went_back, f"committed offsets went back: {watch.went_back[:5]}"
    assert watch.committed == ends, f"committed {watch.committed} of {ends}"


def static_members(options):
    """A static member that is killed and comes back is assigned the same, and the others hear nothing of it."""
    broker = ScriptCluster(options.program, options.directory, ["group.initial.rebalance.delay.ms=1000"])
    make_topic(broker.bootstrap)
    first = Member("confluent", options, broker.bootstrap, "one", STATIC_SESSION_MS)
    second = Member("confluent", options, broker.bootstrap, "two", STATIC_SESSION_MS)

    def assigned(member):
        return len(member.changes[-1].split()) == 1 + PARTITIONS // 2 if member.changes else False

    wait_for("the assignment", lambda: assigned(first) and assigned(second))
    before, share = list(second.changes), first.changes[-1]
    for _ in range(3):
        first.end(signal.SIGKILL)
        first = Member("confluent", options, broker.bootstrap, "one", STATIC_SESSION_MS)
        # A broker that waits for the end of the old session is too late.
        wait_for("the assignment after the restart", lambda: first.changes, STATIC_SESSION_MS / 1000 * 2 / 3)
        assert first.changes == [share], f"{first.changes} instead of {share}"
    time.sleep(1)
    assert second.changes == before, f"the other heard of it: {second.changes}"
    first.end(signal.SIGTERM)
    second.end(signal.SIGTERM)
    assert broker.stop_all() == 0
    print("static members: 3 restarts, no rebalance")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--program")
    parser.add_argument("--directory")
    parser.add_argument("--seconds", type=float, default=20)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--strategy", choices=["eager", "cooperative"], default="eager")
    parser.add_argument("--protocol", choices=["classic", "consumer", "mixed"], default="classic")
    parser.add_argument("--brokers", type=int, default=1)
    parser.add_argument("--kill-broker", action="store_true")
    parser.add_argument("--static", action="store_true", help="only restarts of static members")
    parser.add_argument("--member", choices=MEMBERS)
    parser.add_argument("--bootstrap")
    parser.add_argument("--instance", default="")
    parser.add_argument("--session-ms", type=int, default=SESSION_MS)
    parser.set_defaults(cuts=False)
    options = parser.parse_args()
    # The parent process may have blocked signals, and SIGTERM tells a member to leave.
    signal.pthread_sigmask(signal.SIG_SETMASK, [])
    if options.member:
        return MEMBERS[options.member](options, Stopping())
    if options.static:
        return static_members(options)
    torture(options)


if __name__ == "__main__":
    main()
