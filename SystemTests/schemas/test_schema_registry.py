"""The schema registry and validation, with confluent-kafka's registry client and serializers."""

import json
import signal
import ssl
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from opentelemetry.proto.trace.v1.trace_pb2 import Span

from clusters import Cluster
from harness import SECURED_NODES, make_certificates, stores, suspend
from rest_client import Rest, basic
from scripts.topic_creation import create_topics
from scripts.waiting import PATIENCE_SECONDS, wait_for

VALIDATED = {"confluent.value.schema.validation": "true"}
PAYLOADS = VALIDATED | {"dmq.schema.validation.checks": "payload"}


def avro(kind="long", name="Order", **more):
    return Schema(
        json.dumps({"type": "record", "name": name, "fields": [{"name": "n", "type": kind}], **more})
    )


def framed(schema_id, payload=b"\x02"):
    return b"\0" + schema_id.to_bytes(4, "big") + payload


def registry(cluster, node=1):
    """A new client, which has nothing in its cache."""
    return SchemaRegistryClient({"url": f"http://{cluster.addresses[node]}", "timeout": 60})


def create(cluster, topic, settings, partitions=1):
    body = {"topicName": topic, "numPartitions": partitions, "config": settings}
    assert cluster.http(1, "/api/v1/metadata/topics", body)[0] == 201


def send(producer, topic, value, **more):
    """Returns the error code, if there is one."""
    errors = []
    producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error), **more)
    producer.flush(PATIENCE_SECONDS)
    return errors[0] and errors[0].code()


def commit(producer, topic, values):
    for value in values:
        producer.produce(topic, value)
    producer.commit_transaction(PATIENCE_SECONDS)


def read(settings, topic, count):
    with Consumer(settings | {"group.id": "readers", "enable.auto.commit": False}) as consumer:
        consumer.assign([TopicPartition(topic, 0, 0)])
        return consumer.consume(count, PATIENCE_SECONDS)


def refusal(call, *arguments):
    with pytest.raises(SchemaRegistryError) as caught:
        call(*arguments)
    return caught.value


def metrics(cluster):
    with urllib.request.urlopen(f"http://{cluster.addresses[1]}/metrics") as response:
        return response.read().decode().splitlines()


class SecuredCluster(Cluster):
    def __init__(self, system):
        self.certificates = system.new_path("certificates")
        make_certificates(system, self.certificates)
        self.authority = str(self.certificates / "ca.pem")
        settings = (
            SECURED_NODES | stores(self.certificates) | {"listener.security.protocol.map": "CLIENTS:SASL_SSL"}
        )
        super().__init__(system, settings | {"dmq.lanes": 2}, listener="CLIENTS")

    def http(self, node, path, body=None):
        url, data = f"https://{self.addresses[node]}{path}", body and json.dumps(body).encode()
        request = urllib.request.Request(url, data, basic("admin"))
        try:
            with urllib.request.urlopen(
                request, context=ssl.create_default_context(cafile=self.authority)
            ) as answer:
                return answer.status, json.load(answer)
        except OSError:
            return None, {}

    def registry(self, node, login="bob:secret"):
        url = f"https://{self.addresses[node]}"
        return SchemaRegistryClient(
            {"url": url, "ssl.ca.location": self.authority, "basic.auth.user.info": login}
        )

    def allow(self, operation, prefix, kind="Topic"):
        entry = {
            "principal": "User:bob",
            "operation": operation,
            "resourceType": kind,
            "resourceName": prefix,
        }
        assert self.http(1, "/api/v1/acls", entry | {"patternType": "Prefixed"})[0] == 201

    @property
    def client_settings(self):
        login = {"sasl.mechanism": "PLAIN", "sasl.username": "bob", "sasl.password": "secret"}
        return (
            super().client_settings
            | login
            | {"security.protocol": "SASL_SSL", "ssl.ca.location": self.authority}
        )


def test_serializers_of_three_formats_work_on_three_secured_nodes(system):
    cluster = SecuredCluster(system)
    # The serializer registers the files that a message imports, with their paths as subjects.
    for entry in [
        ("Read", "shop"),
        ("Write", "shop"),
        ("Write", "opentelemetry/"),
        ("Read", "readers", "Group"),
    ]:
        cluster.allow(*entry)
    secret = cluster.registry(1, "admin:secret").register_schema("secret-value", avro(name="Secret"))
    order = json.dumps({"title": "Order", "type": "object", "properties": {"n": {"type": "integer"}}})
    span = Span(name="é", end_time_unix_nano=2**63, attributes=[{"key": "k"}])
    formats = [
        (
            {"n": -(2**62)},
            lambda client, settings: AvroSerializer(client, avro(), conf=settings),
            AvroDeserializer,
        ),
        (
            {"n": 7},
            lambda client, settings: JSONSerializer(order, client, conf=settings),
            lambda client: JSONDeserializer(None, schema_registry_client=client),
        ),
        (
            span,
            lambda client, settings: ProtobufSerializer(Span, client, settings),
            lambda client: ProtobufDeserializer(Span, schema_registry_client=client),
        ),
    ]
    uses = [{}, {"auto.register.schemas": False, "schema.id.serializer": header_schema_id_serializer}]
    uses.append({"auto.register.schemas": False, "use.latest.version": True})
    producer = Producer(cluster.client_settings)
    for number, (value, serializer, deserializer) in enumerate(formats):
        topic = f"shop{number}"
        create(cluster, topic, PAYLOADS)
        for turn, settings in enumerate(uses):
            context = SerializationContext(topic, MessageField.VALUE, [])
            client = cluster.registry(1 + (number + turn) % 3)
            data = serializer(client, settings)(value, context)
            assert deserializer(client)(data, context) == value
            assert send(producer, topic, data, headers=context.headers) is None
        assert send(producer, topic, data[:-1]) == KafkaError.INVALID_RECORD
        for node, record in zip(cluster.nodes, read(cluster.client_settings, topic, 3), strict=True):
            context = SerializationContext(topic, MessageField.VALUE, record.headers())
            assert deserializer(cluster.registry(node))(record.value(), context) == value

    bob = cluster.registry(2)
    assert "secret-value" not in bob.get_subjects()
    assert refusal(bob.get_schema, secret).error_code == 40301
    assert "Delete on the topic 'shop0'" in refusal(bob.delete_subject, "shop0-value").error_message
    assert refusal(cluster.registry(2, "bob:wrong").get_subjects).error_code == 401
    audit = [
        line for node in cluster.nodes for line in cluster.log(node).splitlines() if "component=audit" in line
    ]
    assert ["User:bob" in line for line in audit if "POST /subjects/shop1-value/versions" in line] == [True]
    assert any("denied" in line and "shop0" in line and "schemaRegistry" in line for line in audit)


def test_ids_are_unique_and_readable_everywhere_while_nodes_fail(system):
    cluster = Cluster(system)
    assert registry(cluster).get_subjects() == []
    assert refusal(registry(cluster).register_schema, "s", Schema("{")).error_code == 42201
    assert "_schemas" not in cluster.dmq("topic", "list")
    clients = {node: registry(cluster, node) for node in cluster.nodes}

    def register(number):
        nodes = cluster.nodes
        schema_id = clients[nodes[number % len(nodes)]].register_schema("s", avro(doc=f"{number}"))
        for node in nodes:
            assert (
                json.loads(cluster.http(node, f"/schemas/ids/{schema_id}")[1]["schema"])["doc"] == f"{number}"
            )
        return schema_id

    with ThreadPoolExecutor(12) as pool:
        ids = list(pool.map(register, range(36)))
        partition = cluster.partitions("_schemas")[0]
        assert len(partition["replicas"]) == 3
        cluster.stop(partition["leader"], kills=True)
        ids += pool.map(register, range(36, 48))
    assert len(set(ids)) == 48

    # The last node has no quorum, and still answers what cannot have changed.
    cluster.stop(cluster.nodes[0], kills=True)
    alone = registry(cluster, cluster.nodes[0])
    assert json.loads(alone.get_schema(ids[-1]).schema_str)["doc"] == "47"
    assert alone.register_schema("s", avro(doc="0")) == ids[0]


def test_the_key_with_the_highest_id_cannot_be_deleted(system):
    cluster = Cluster(system, voters=1)
    registry(cluster).register_schema("orders-value", avro())
    rest, key = Rest(cluster.addresses[1]), "coordination/keys/dmq.schemas.highest-id"
    assert "cannot be deleted" in str(rest.call("DELETE", key, status=400))
    assert rest.get(key)["value"] == "1"


def test_topic_of_another_registry_is_read_only_until_it_is_handed_over(system):
    cluster = Cluster(system, {"log.retention.check.interval.ms": 100}, voters=1)
    producer = Producer(cluster.client_settings)
    key = json.dumps({"keytype": "SCHEMA", "subject": "s", "version": 1, "magic": 1})
    value = json.dumps(
        {"subject": "s", "version": 1, "id": 41, "schema": avro().schema_str, "deleted": False}
    )
    for topic in ["_schemas", "expiring"]:
        create(cluster, topic, {"retention.ms": "1"})
        assert send(producer, topic, value, key=key) is None
    # The command fails with a message if retention overtakes it.
    wait_for("retention", lambda: not cluster.dmq("consume", "expiring", "--exit", status=None))
    assert send(producer, "_schemas", "noise") is None
    assert registry(cluster).register_schema("s", avro()) == 41
    assert "dmq schema take-over" in refusal(registry(cluster).register_schema, "t", avro()).error_message
    assert registry(cluster).get_global_mode() == "READONLY"
    assert "dmq_schema_skipped_records 1" in metrics(cluster)

    cluster.dmq("topic", "alter", "_schemas", "--config", "dmq.schema.registry.writer=broker")
    assert registry(cluster).register_schema("t", avro("int")) == 42
    admin, replacement = (
        AdminClient(cluster.client_settings),
        ConfigResource("topic", "_schemas", {"segment.ms": "9"}),
    )
    with pytest.deprecated_call():
        admin.alter_configs([replacement])[replacement].result()
    cluster.crash()
    assert send(producer, "_schemas", value, key=key) == KafkaError.POLICY_VIOLATION
    assert "writer=external" in cluster.dmq("topic", "delete", "_schemas", status=1)

    # Even without its topic the cluster remembers which IDs it has given out.
    cluster.dmq("topic", "alter", "_schemas", "--config", "dmq.schema.registry.writer=external")
    cluster.dmq("topic", "delete", "_schemas")
    assert registry(cluster).register_schema("u", avro("string")) == 43
    assert registry(cluster).get_subjects() == ["u"]


def test_validation_follows_the_settings_of_each_topic(system):
    cluster = Cluster(system, voters=1)
    client, invalid = registry(cluster), KafkaError.INVALID_RECORD
    strategy = "confluent.value.subject.name.strategy"
    topics = {
        "ids": VALIDATED,
        "keys": {"confluent.key.schema.validation": "true"},
        "payloads": PAYLOADS,
        "counted": PAYLOADS | {"dmq.schema.validation.action": "count"},
        "named": VALIDATED | {strategy: "io.confluent.kafka.serializers.subject.RecordNameStrategy"},
        "both": VALIDATED | {strategy: "TopicRecordNameStrategy"},
    }
    for topic, settings in topics.items():
        create(cluster, topic, settings)
    producer = Producer(cluster.client_settings | {"compression.type": "zstd", "linger.ms": 0})
    # Without `_schemas`, an ID belongs to a registry elsewhere.
    assert [send(producer, "ids", value) for value in (framed(1), "text")] == [None, invalid]
    for subject in ["ids-value", "keys-key", "payloads-value", "counted-value", "Order", "both-Order"]:
        assert client.register_schema(subject, avro()) == 1
    other = client.register_schema("other", avro(name="Other"))
    values = [framed(1), None, framed(1, b"x" * 500), framed(other, b"x" * 500), framed(99), b"text", b""]
    for topic, count in [("ids", 3), ("named", 3), ("both", 3), ("payloads", 2), ("counted", 7), ("keys", 7)]:
        assert [send(producer, topic, value) for value in values] == [None] * count + [invalid] * (
            7 - count
        ), topic
    assert [send(producer, "keys", "v", key=key) for key in values] == [None] * 3 + [invalid] * 4
    assert 'dmq_schema_violations_total{topic="counted"} 5' in metrics(cluster)
    # Readers prefer the header, so a good prefix does not make up for it.
    assert send(producer, "ids", framed(1), headers={"__value_schema_id": b"\1" + bytes(16)}) == invalid
    assert "schema 2 is no version of the subject" in cluster.log(1)

    client.delete_subject("ids-value")
    wait_for("the deletion's effect", lambda: send(producer, "ids", framed(1)) == invalid)
    cluster.dmq("topic", "alter", "ids", "--config", "confluent.value.schema.validation=false")
    assert send(producer, "ids", "text") is None


def test_validation_accepts_new_schemas_at_once_and_keeps_the_order(system):
    cluster = Cluster(system, {"dmq.lanes": 2})
    create(cluster, "orders", VALIDATED, partitions=6)
    # Without idempotence only the broker keeps a batch with a known ID behind one that waits.
    producer = Producer(cluster.client_settings | {"batch.num.messages": 1, "linger.ms": 0})
    clients = [registry(cluster, node) for node in cluster.nodes]
    first = clients[0].register_schema("orders-value", avro())
    assert [send(producer, "orders", framed(first), partition=index) for index in range(6)] == [None] * 6
    sent, errors = [framed(first)], []
    for number in range(20):
        newest = clients[number % 3].register_schema("orders-value", avro(doc=f"{number}"))
        sent += [framed(schema_id, bytes([number])) for schema_id in (newest, first)]
        for index in range(6):
            for value in sent[-2:]:
                producer.produce(
                    "orders", value, partition=index, on_delivery=lambda error, _: errors.append(error)
                )
    producer.flush(PATIENCE_SECONDS)
    assert errors == [None] * 240
    assert [record.value() for record in read(cluster.client_settings, "orders", len(sent))] == sent


def test_no_batch_overtakes_one_that_was_refused_while_the_registry_was_away(system):
    cluster = Cluster(system)
    admin = AdminClient(cluster.client_settings)
    topics = [
        NewTopic("_schemas", 1, replica_assignment=[[2]], config={"dmq.schema.registry.writer": "broker"}),
        NewTopic("orders", 1, replica_assignment=[[1]], config=VALIDATED),
    ]
    create_topics(admin, *topics)
    known = registry(cluster).register_schema("orders-value", avro())
    producer = Producer(cluster.client_settings | {"enable.idempotence": True, "batch.num.messages": 1})
    # The producer needs its ID, and must stay unknown to the partition.
    assert send(producer, "other", "v") is None
    assert send(Producer(cluster.client_settings), "orders", framed(known)) is None
    producer.list_topics("orders")
    newest = registry(cluster, 2).register_schema("orders-value", avro(doc="new"))
    suspend(cluster.running[2])
    for schema_id in (newest, known):
        producer.produce("orders", framed(schema_id))
    wait_for("the refusal", lambda: "registry is not available" in cluster.log(1) or not producer.flush(0))
    cluster.running[2].send_signal(signal.SIGCONT)
    assert send(producer, "orders", framed(known)) is None
    stored = [record.value() for record in read(cluster.client_settings, "orders", 3)]
    assert stored == [framed(known), framed(newest), framed(known)]


def test_transaction_with_a_refused_record_can_be_aborted(system):
    cluster = Cluster(system, voters=1)
    create(cluster, "orders", VALIDATED)
    good = registry(cluster).register_schema("orders-value", avro())
    settings = cluster.client_settings | {"transactional.id": "t"}
    producer = Producer(settings)
    producer.init_transactions(PATIENCE_SECONDS)
    producer.begin_transaction()
    assert [send(producer, "orders", framed(one)) for one in (good, 99)] == [None, KafkaError.INVALID_RECORD]
    with pytest.raises(KafkaException):
        producer.commit_transaction(PATIENCE_SECONDS)
    producer.abort_transaction(PATIENCE_SECONDS)
    producer = Producer(settings)
    producer.init_transactions(PATIENCE_SECONDS)
    producer.begin_transaction()
    producer.produce("orders", framed(good, b"last"))
    producer.commit_transaction(PATIENCE_SECONDS)
    assert read(cluster.client_settings, "orders", 1)[0].value() == framed(good, b"last")


def test_commit_fails_promptly_if_a_batch_in_flight_is_refused(system):
    cluster = Cluster(system, voters=1)
    create(cluster, "orders", VALIDATED)
    good = registry(cluster).register_schema("orders-value", avro())
    for number, ids in enumerate([(good, 99, good), (99, good)]):
        settings = {"transactional.id": f"t{number}", "batch.num.messages": 1}
        producer = Producer(cluster.client_settings | settings)
        producer.init_transactions(PATIENCE_SECONDS)
        producer.begin_transaction()
        with pytest.raises(KafkaException) as caught:
            commit(producer, "orders", map(framed, ids))
        assert caught.value.args[0].code() != KafkaError._TIMED_OUT


def test_probes_and_empty_logins_of_other_clients_are_answered(system):
    broker = system.broker()
    headers = basic("", "") | {"Accept": "application/vnd.schemaregistry.v1+json"}
    for path, expected in [("", {}), ("subjects", []), ("mode/:.:", {"mode": "READWRITE"})]:
        with urllib.request.urlopen(
            urllib.request.Request(f"http://{broker.address}/{path}", None, headers)
        ) as answer:
            assert json.load(answer) == expected
