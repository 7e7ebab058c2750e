"""A broker that learns of a change later than the others."""

import contextlib

from clusters import Cluster
from kafka_listener import KafkaListener
from rest_client import Rest
from scripts.ports import free_port
from scripts.waiting import eventually


def test_a_new_topic_can_be_used_at_once(system):
    with contextlib.closing(KafkaListener("4.4", "controller", free_port())) as proxy:
        proxy.switch(is_kafka=False)
        quorum = {"controller.quorum.voters": f"1@{proxy.address}", "controller.listener.names": "CONTROLLER"}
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


def test_an_internal_topic_grows_at_once_if_its_creator_knew_too_few_brokers(system):
    cluster = Cluster(system)
    cluster.dmq("topic", "create", "__consumer_offsets", "--partitions", 1, "--replicas", 1)
    eventually(lambda: [len(one["isr"]) for one in cluster.partitions("__consumer_offsets")] == [3])
