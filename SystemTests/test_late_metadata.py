"""A broker that learns of a new topic later than the one that has created it."""

import contextlib

from kafka_listener import KafkaListener
from rest_client import Rest, eventually
from scripts.ports import free_port


def test_a_new_topic_can_be_used_at_once(system):
    with contextlib.closing(KafkaListener("4.4", "controller", free_port())) as proxy:
        proxy.switch(is_kafka=False)
        quorum = {"controller.quorum.voters": f"1@{proxy.address}", "controller.listener.names": "CONTROLLER"}
        quorum |= {"controller.quorum.request.timeout.ms": 5000, "controller.quorum.fetch.timeout.ms": 5000}
        both = f"PLAINTEXT://127.0.0.1:{free_port()},CONTROLLER://"
        listeners = {
            "listeners": f"{both}127.0.0.1:{proxy.target}",
            "advertised.listeners": both + proxy.address,
        }
        first = Rest(system.broker(quorum | listeners | {"node.id": 1}).address)
        late = system.broker(quorum | {"node.id": 2, "process.roles": "broker"})

        def dmq(line):
            return system.run(system.dmq, *line.split(), "-b", late.address)

        eventually(lambda: dmq("broker list").output.count("online") == 2)
        proxy.delay_seconds = 0.1
        first.send("POST", "metadata/topics", {"topicName": "t", "numPartitions": 2, "replicationFactor": 1})
        for partition in (0, 1):
            assert first.send("POST", f"storage/topics/t/partitions/{partition}", {"value": "x"}).status < 300
        assert dmq("topic create u").status == 0
        assert dmq("topic describe u").status == 0
