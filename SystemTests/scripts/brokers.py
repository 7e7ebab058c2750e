"""Several brokers of one cluster, each a process of its own that can be killed and started again."""

import os
import signal
import time

from confluent_kafka import KafkaException, admin

import access
from kill import PATIENCE_SECONDS, Broker


# Each partition is on one broker, also those of coordinators: what they ask each other is what is looked at.
ONE_REPLICA = [
    "default.replication.factor=1", "offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1"]


def wait_for(what, condition, seconds=PATIENCE_SECONDS):
    """Returns what `condition` returns, once that is true."""
    deadline = time.monotonic() + seconds
    while True:
        found = condition()
        if found:
            return found
        assert time.monotonic() < deadline, f"waited in vain for {what}"
        time.sleep(0.01)


class Cluster:
    """With one broker it is that broker; with more, all of them are controllers too.

    With `links` the brokers and their clients reach each other through them."""

    def __init__(self, program, directory, settings, count=1, links=None, replication=ONE_REPLICA):
        os.makedirs(directory, exist_ok=True)
        self.brokers = [
            Broker(program, directory if count == 1 else os.path.join(directory, f"{number + 1}"), settings)
            for number in range(count)]
        self.links = links
        if links:
            for number, broker in enumerate(self.brokers):
                port = links.add(number + 1, broker.port)
                broker.bootstrap = f"127.0.0.1:{port}"
                broker.command += ["--set", f"advertised.listeners=PLAINTEXT://{broker.bootstrap}"]
        if count > 1:
            voters = ",".join(f"{number + 1}@{broker.bootstrap}" for number, broker in enumerate(self.brokers))
            for number, broker in enumerate(self.brokers):
                own = [f"node.id={number + 1}", f"controller.quorum.voters={voters}"]
                for setting in own + replication:
                    broker.command += ["--set", setting]
        self.bootstrap = ",".join(broker.bootstrap for broker in self.brokers)

    def log_beside(self, directory):
        """Has each broker write its messages to a file of its own."""
        for number, broker in enumerate(self.brokers):
            broker.log = open(f"{directory}.broker-{number + 1}.log", "ab")

    def start(self):
        for broker in self.brokers:
            broker.start()

    def wait_for_brokers(self):
        """Brokers listen before they have registered. A topic created by then is refused, or gets too few replicas."""
        client = admin.AdminClient({**access.librdkafka(self.bootstrap), "log_level": 0})

        def are_online():
            try:
                return len(client.list_topics(timeout=10).brokers) == len(self.brokers)
            except KafkaException:
                return False

        wait_for("all brokers", are_online)

    def kill(self, generator):
        """Kills one of them.

        Returns it, to be started again."""
        broker = generator.choice(self.brokers)
        broker.kill()
        return broker

    def cut(self, generator, seconds):
        """Separates one of them from the others, and half of the time from the clients too.

        Returns what was done."""
        numbers = range(1, len(self.brokers) + 1)
        chosen = generator.choice(numbers)
        others = [number for number in numbers if number != chosen]
        if generator.random() < 0.5:
            others.append(None)
        way = generator.choice(["to", "from", "between"])
        directions = {(chosen, other) for other in others if way != "to"}
        directions |= {(other, chosen) for other in others if way != "from"}
        closes = generator.random() < 0.5
        self.links.cut(directions, closes)
        time.sleep(seconds)
        self.links.heal()
        return "closed" if closes else "silent"

    def pause(self, generator, seconds):
        """Has one of them stand still: its connections stay, and nothing comes over them."""
        process = generator.choice(self.brokers).process
        process.send_signal(signal.SIGSTOP)
        time.sleep(seconds)
        process.send_signal(signal.SIGCONT)

    def stop(self):
        """Returns the largest exit status."""
        for broker in self.brokers:
            broker.process.terminate()
        return max(abs(broker.process.wait(PATIENCE_SECONDS)) for broker in self.brokers)
