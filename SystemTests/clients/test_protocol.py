"""The table of APIs in the manual, and requests that none of our clients sends.

The bytes follow the message definitions of Kafka 4.4, independently of dmq's schemas.
"""

import re
from struct import iter_unpack, pack, unpack

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient

from harness import BROKER_SECONDS, ROOT
from scripts.frames import request, text_field
from scripts.waiting import wait_for

# In flexible versions: no tagged fields, a null, and the lengths of lists.
END, NULL, EMPTY, ONE = b"\0", b"\0", b"\1", b"\2"
# COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR, CONCURRENT_TRANSACTIONS.
RETRIABLE = {14, 15, 16, 51}
SMALL = {"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"}


def text(value):
    return bytes([len(value) + 1]) + value.encode()


def short(data, position):
    return unpack(">h", data[position:][:2])[0]


def ask(broker, key, version, body, code_position=0):
    """Sends a flexible request. Returns the error code and the body after the throttle time."""

    def attempt():
        answer = request(broker.address, key, version, END + body + END)[5:]
        code = short(answer, code_position)
        return code not in RETRIABLE and (code, answer)

    return wait_for("a response without a retriable error", attempt)


def with_coordinators(system):
    broker = system.broker(SMALL)
    for kind in (b"\0", b"\1"):
        assert ask(broker, 10, 3, text("any") + kind)[0] == 0
    return broker


def produce(broker):
    producer = Producer({"bootstrap.servers": broker.address})
    producer.produce("events", "value", partition=0)
    assert producer.flush(BROKER_SECONDS) == 0


def begin_producer(broker, name):
    """Returns the bytes of the producer's ID and epoch."""
    code, answer = ask(broker, 22, 2, text(name) + pack(">i", 600_000))
    assert code == 0
    return answer[2:12]


def join(broker, member, instance=NULL):
    """Joins the group g with the consumer protocol."""
    identity = text("g") + text(member) + pack(">i", 0) + instance + NULL
    subscription = ONE + text("events") + NULL + NULL + EMPTY
    assert ask(broker, 68, 1, identity + pack(">i", 60_000) + subscription)[0] == 0


def test_the_manual_lists_the_versions_that_are_served(system):
    # Only a broker with a collector lists the APIs for metrics of clients.
    collector = system.broker()
    broker = system.broker({"dmq.otlp.endpoint": f"http://{collector.address}"})
    listed = iter_unpack(">hhh", request(broker.address, 18, 0, b"")[6:])
    served = {key: f"{first}-{last}" if first < last else f"{first}" for key, first, last in listed}
    page = (ROOT / "docs/reference/compatibility.md").read_text()
    rows = {int(key): row for key, *row in re.findall(r"^\| (\d+) \| (\w+) \| (\S+) \|", page, re.M)}
    assert list(rows) == list(range(len(rows)))
    # dmq's own APIs begin at 200.
    assert {key: row[1] for key, row in rows.items() if row[1] != "no"} == {
        key: versions for key, versions in served.items() if key < 200
    }
    for schema in (ROOT / "Sources/Network/KafkaProtocol/Schemas").glob("*.schema"):
        for name, key in re.findall(r"^api (\w+) (\d+)", schema.read_text(), re.M):
            assert int(key) >= 200 or rows[int(key)][0] == name


def test_the_manual_lists_the_versions_of_the_tested_clients():
    page = (ROOT / "docs/reference/compatibility.md").read_text()
    pinned = dict(re.findall(r"(\S+)==(\S+)", (ROOT / "tools/python-environment").read_text()))
    pinned.update(re.findall(r"(kafka-clients)-([\d.]+)", (ROOT / "tools/testing/java-client").read_text()))
    for name in ("kafka-clients", "confluent-kafka", "kafka-python", "aiokafka", "kio"):
        assert f"| {name} {pinned[name]}" in page


def test_api_versions_5_sends_a_client_that_expects_another_node_back_to_bootstrap(system):
    broker = system.broker()
    admin = AdminClient({"bootstrap.servers": broker.address})
    own = text(admin.list_topics(timeout=BROKER_SECONDS).cluster_id)
    cases = [(NULL, -1, 0), (own, 1, 0), (own, 2, 129), (text("other"), 1, 129), (own, -1, 42), (NULL, 1, 42)]
    for cluster, node, expected in cases:
        body = END + text("test") + text("1") + cluster + pack(">i", node) + END
        assert short(request(broker.address, 18, 5, body), 0) == expected


def test_list_offsets_11_finds_no_pending_upload(system):
    broker = system.broker()
    produce(broker)
    topic = ONE + text("events") + ONE
    body = pack(">ib", -1, 0) + topic + pack(">iiq", 0, -1, -6) + END + END + pack(">i", 1000)
    assert ask(broker, 2, 11, body)[1] == topic + pack(">ihqqi", 0, 0, -1, -1, -1) + END * 3


def test_list_transactions_2_matches_whole_ids(system):
    broker = with_coordinators(system)
    for name in ("pay-1", "pay-12"):
        begin_producer(broker, name)

    def listed(pattern):
        code, answer = ask(broker, 66, 2, EMPTY + EMPTY + pack(">q", -1) + pattern)
        return code or sorted(re.findall(rb"pay-\d+", answer))

    assert listed(NULL) == listed(text("")) == [b"pay-1", b"pay-12"]
    assert listed(text(r"pay-\d")) == [b"pay-1"]
    assert listed(text("(pay")) == 128


def test_txn_offset_commit_6_has_topic_ids_and_its_own_errors(system):
    broker = with_coordinators(system)
    produce(broker)
    metadata = ask(broker, 3, 12, ONE + bytes(16) + text("events") + END + b"\0\0")[1]
    topic_id = metadata.partition(text("events"))[2][:16]
    producer = begin_producer(broker, "t")

    def commit(version, topic, member="", epoch=-1):
        sender = text("t") + text("g") + producer + pack(">i", epoch) + text(member) + NULL
        offsets = ONE + topic + ONE + pack(">iqi", 0, 77, -1) + NULL + END + END
        code, answer = ask(broker, 28, version, sender + offsets, code_position=-5)
        assert answer == ONE + topic + ONE + pack(">ih", 0, code) + END * 3
        return code

    # UNKNOWN_TOPIC_ID; GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH, which were ILLEGAL_GENERATION before.
    assert commit(6, b"x" * 16) == 100
    assert (commit(6, topic_id, "m", 99), commit(5, text("events"), "m", 99)) == (69, 22)
    join(broker, "m")
    assert (commit(6, topic_id, "m", 99), commit(5, text("events"), "m", 99)) == (113, 22)
    assert commit(6, topic_id) == 0
    assert ask(broker, 26, 5, text("t") + producer + b"\1")[0] == 0
    committed = text("events") + ONE + pack(">iq", 0, 77)
    wait_for("the committed offset", lambda: committed in ask(broker, 9, 6, text("g") + NULL)[1])


def test_members_of_the_consumer_protocol_are_removed_and_delete_groups_3_has_messages(system):
    broker = with_coordinators(system)
    members = [("dynamic", NULL), ("static", text("first"))]
    for member, instance in members:
        join(broker, member, instance)

    def remove(member, instance):
        return ask(broker, 13, 4, text("g") + ONE + text(member) + instance + END, code_position=-4)[0]

    code, answer = ask(broker, 42, 3, ONE + text("g"), code_position=3)
    assert code == 68 and b"group" in answer and answer[5:] == text(answer[6:-2].decode()) + END + END
    # FENCED_INSTANCE_ID, UNKNOWN_MEMBER_ID.
    assert (remove("dynamic", text("first")), remove("nobody", NULL)) == (82, 25)
    assert [remove(*each) for each in members] == [0, 0]
    assert ask(broker, 42, 3, ONE + text("g"))[1] == ONE + text("g") + pack(">h", 0) + NULL + END + END


def test_a_controller_stays_registered_until_it_is_unregistered(system):
    data = system.new_path("data")
    broker = system.broker(data=data)
    listeners = ONE + text("CONTROLLER") + text("127.0.0.1") + pack(">Hh", 9093, 0) + END
    features = ONE + text("metadata.version") + pack(">hh", 7, 33) + END
    for number, expected in [(7, 0), (-1, 119)]:
        assert (
            ask(broker, 70, 0, pack(">i", number) + b"i" * 16 + b"\0" + listeners + features)[0] == expected
        )
    assert broker.stop() == 0
    broker = system.broker(data=data)
    code, answer = ask(broker, 94, 0, pack(">i", 7))
    assert code == 35 and b"needs metadata.version" in answer
    upgrade = pack(">i", 60_000) + ONE + text("metadata.version") + pack(">hb", 33, 1) + END + b"\0"
    assert ask(broker, 57, 2, upgrade)[0] == 0
    assert [ask(broker, 94, 0, pack(">i", 7))[0] for _ in range(2)] == [0, 136]


def test_empty_checkpoints_cause_no_warning_and_lose_no_leader_epoch(system):
    data = system.new_path("data")
    broker = system.broker(data=data)
    produce(broker)
    assert broker.stop() == 0
    for name in ("cleaner", "log-start", "recovery-point", "replication"):
        (data / f"{name}-offset-checkpoint").write_text("")
    (data / "events-0/leader-epoch-checkpoint").write_text("")
    broker = system.broker(data=data)
    earliest = pack(">ibi", -1, 0, 1) + text_field("events") + pack(">iiiq", 1, 0, -1, -2)
    assert request(broker.address, 2, 5, earliest).endswith(pack(">hqqi", 0, -1, 0, 0))
    assert "unreadable" not in "".join(system.logs().values())
