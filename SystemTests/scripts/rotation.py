"""Replaces the certificates of a broker under load: rotation.py --program DMQ --directory D [--rounds N].

A producer writes all the time, and new clients connect. Each round issues new certificates for the broker and its
clients and waits until the broker shows the new one. A broken file in between changes nothing. In the end every
record is acknowledged, none has failed, and each is there once.
"""

import argparse
import ssl

from confluent_kafka import admin

import access
import kill
from brokers import ScriptCluster
from waiting import wait_for


def shown(broker):
    """The certificate that a new connection gets."""
    return ssl.get_server_certificate(("127.0.0.1", broker.port))


def check_new_client(broker):
    client = admin.AdminClient(access.librdkafka(broker.bootstrap))
    assert "numbers" in client.list_topics(timeout=kill.PATIENCE_SECONDS).topics


def run(options):
    certificates = f"{options.directory}-certificates"
    # Clients without a certificate are let in, so that `shown` is one.
    settings = access.make_certificates(options.program, certificates)
    settings = ["ssl.client.auth=requested" if "client.auth" in setting else setting for setting in settings]
    broker = ScriptCluster(options.program, options.directory, settings, tls=access.http()[1]).brokers[0]
    client = admin.AdminClient(access.librdkafka(broker.bootstrap))
    client.create_topics([admin.NewTopic("numbers", kill.PARTITIONS)])["numbers"].result(kill.PATIENCE_SECONDS)
    load = kill.Load(broker.bootstrap, "numbers", b"idempotent", True, burst=kill.PARTITIONS)
    load.start()
    for number in range(options.rounds):
        before, count = shown(broker), len(load.acknowledged)
        access.make_certificates(options.program, certificates)
        wait_for("the new certificate", lambda: shown(broker) != before)
        check_new_client(broker)
        wait_for("records on the old connection", lambda: len(load.acknowledged) > count)
        print(f"round {number + 1}: {len(load.acknowledged)} records")
    current = shown(broker)
    with open(f"{certificates}/node.pem", "w", encoding="ascii") as file:
        file.write("no certificate")
    count = len(load.acknowledged)
    wait_for("more records", lambda: len(load.acknowledged) > count + 2000)
    assert shown(broker) == current
    load.ending.set()
    load.join(kill.PATIENCE_SECONDS)
    assert not load.failed, load.failed[:3]
    assert len(load.acknowledged) == load.sent
    kill.check(load, kill.read_all(broker.bootstrap, "numbers"), exactly_once=True)
    assert broker.stop() == 0


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True)
    parser.add_argument("--rounds", type=int, default=3)
    run(parser.parse_args())
