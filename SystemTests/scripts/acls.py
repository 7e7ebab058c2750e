"""Access control lists with real clients: acls.py confluent|kafka-python --bootstrap HOST:PORT.

The broker lets everyone do everything with resources that have no entry, so clients without authentication can create
the entries that shut them out.
"""

import argparse
import uuid

import confluent_kafka
import kafka
import kafka.errors
from confluent_kafka import admin as confluent
from kafka import admin

PATIENCE_SECONDS = 60
EVERYONE = "User:ANONYMOUS"


def by_confluent(bootstrap):
    client = confluent.AdminClient({"bootstrap.servers": bootstrap})
    topic = "by-confluent"
    client.create_topics([confluent.NewTopic(topic, 1, 1)])[topic].result(PATIENCE_SECONDS)

    def produce():
        errors = []
        producer = confluent_kafka.Producer({"bootstrap.servers": bootstrap, "message.timeout.ms": 15_000})
        producer.produce(topic, b"value", on_delivery=lambda error, _: errors.append(error and error.code()))
        assert producer.flush(PATIENCE_SECONDS) == 0
        return errors[0]

    def binding(name, pattern, permission, operation=confluent.AclOperation.WRITE):
        return confluent.AclBinding(
            confluent.ResourceType.TOPIC, name, pattern, EVERYONE, "*", operation, permission)

    literal, prefixed = confluent.ResourcePatternType.LITERAL, confluent.ResourcePatternType.PREFIXED
    allow, deny = confluent.AclPermissionType.ALLOW, confluent.AclPermissionType.DENY
    assert produce() is None
    entries = [binding("by-", prefixed, allow, confluent.AclOperation.ALL), binding(topic, literal, deny)]
    for created in client.create_acls(entries).values():
        created.result(PATIENCE_SECONDS)
    assert produce() == confluent_kafka.KafkaError.TOPIC_AUTHORIZATION_FAILED
    matching = confluent.AclBindingFilter(
        confluent.ResourceType.TOPIC, topic, confluent.ResourcePatternType.MATCH, None, None,
        confluent.AclOperation.ANY, confluent.AclPermissionType.ANY)
    assert set(client.describe_acls(matching).result(PATIENCE_SECONDS)) == set(entries)
    exact = confluent.AclBindingFilter(
        confluent.ResourceType.TOPIC, topic, literal, None, None, confluent.AclOperation.ANY, deny)
    deleted = client.delete_acls([exact])[exact].result(PATIENCE_SECONDS)
    assert deleted == entries[1:], deleted
    assert produce() is None


def by_kafka_python(bootstrap):
    client = admin.KafkaAdminClient(bootstrap_servers=bootstrap)
    topic = "by-kafka-python"
    client.create_topics([admin.NewTopic(topic, 1, 1)])

    def consume():
        consumer = kafka.KafkaConsumer(
            topic, bootstrap_servers=bootstrap, group_id=f"readers-{uuid.uuid4()}", auto_offset_reset="earliest",
            consumer_timeout_ms=15_000)
        try:
            return next(iter(consumer)).value
        finally:
            consumer.close()

    producer = kafka.KafkaProducer(bootstrap_servers=bootstrap)
    producer.send(topic, b"value").get(PATIENCE_SECONDS)
    assert consume() == b"value"
    pattern = admin.ResourcePattern(admin.ResourceType.TOPIC, topic, admin.ACLResourcePatternType.LITERAL)
    entry = admin.ACL(EVERYONE, "*", admin.ACLOperation.READ, admin.ACLPermissionType.DENY, pattern)
    describing = admin.ACL(EVERYONE, "*", admin.ACLOperation.DESCRIBE, admin.ACLPermissionType.ALLOW, pattern)
    created = client.create_acls([entry, describing])
    assert not created["failed"], created
    try:
        consume()
        raise AssertionError("the topic was read in spite of the entry")
    except kafka.errors.TopicAuthorizationFailedError:
        pass
    every = admin.ACLFilter(None, None, admin.ACLOperation.ANY, admin.ACLPermissionType.ANY, pattern)
    found, error = client.describe_acls(every)
    assert error is kafka.errors.NoError and set(found) == {entry, describing}, (found, error)
    client.delete_acls([every])
    assert client.describe_acls(every)[0] == []
    assert consume() == b"value"


CLIENTS = {"confluent": by_confluent, "kafka-python": by_kafka_python}

if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("client", choices=CLIENTS)
    parser.add_argument("--bootstrap", default="127.0.0.1:9092")
    options = parser.parse_args()
    CLIENTS[options.client](options.bootstrap)
