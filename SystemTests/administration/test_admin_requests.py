"""Error codes and fields of responses on which Kafka's clients and tools rely."""

from datetime import timedelta
from uuid import uuid4

import pytest
from confluent_kafka import Producer
from kafka.record.memory_records import MemoryRecordsBuilder
from kio.schema.errors import ErrorCode

from clusters import FIXED_LEADERS, Cluster, http
from harness import AUTHORIZER, Broker
from scripts.ports import free_port
from scripts.waiting import wait_for
from single_requests import ask

TOPIC, BROKER, LOGGER, CLIENT_METRICS, GROUP = 2, 4, 8, 16, 32
SET, DELETE = 0, 1
# The sources of values.
FROM_FILE, FROM_DEFAULT, FROM_SUBSCRIPTION, FROM_GROUP = 4, 5, 7, 8
TIMEOUT = timedelta(seconds=60)


@pytest.fixture
def address(system):
    return system.broker().address


def with_separate_controller(system, of_controller, of_brokers):
    """Node 1 is the controller, and nodes 2 and 3 are brokers."""
    cluster = Cluster(system, FIXED_LEADERS, voters=1, starts=False)
    cluster.launch(1, {"process.roles": "controller", **of_controller})
    cluster.settings |= {"process.roles": "broker", **of_brokers}
    cluster.start(2, 3)
    return cluster


def partitions(address, topic):
    """Creates the topic automatically."""
    return wait_for(topic, lambda: ask(address, "metadata", 7, topics=[{"name": topic}]).topics[0].partitions)


def describe(address, kind, name, keys=None):
    resource = {"resource_type": kind, "resource_name": name, "configuration_keys": keys}
    result = ask(address, "describe_configs", 4, resources=[resource], include_synonyms=True).results[0]
    assert result.error_code == ErrorCode.none
    return {entry.name: entry for entry in result.configs}


def alter(address, kind, name, values, **options):
    configs = [
        {"name": key, "value": value, "config_operation": SET if value else DELETE}
        for key, value in values.items()
    ]
    resources = [{"resource_type": kind, "resource_name": name, "configs": configs}]
    options = {"validate_only": False, **options}
    response = ask(address, "incremental_alter_configs", 1, resources=resources, **options)
    return response.responses[0].error_code


def list_offsets(address, version, **fields):
    topics = [{"name": "events", "partitions": [{"partition_index": 0, **fields}]}]
    response = ask(address, "list_offsets", version, replica_id=-1, isolation_level=0, topics=topics)
    return response.topics[0].partitions[0].error_code


def produce(address, topic, times):
    batch = MemoryRecordsBuilder(magic=2, compression_type=1, batch_size=1 << 16)
    for time in times:
        batch.append(time, None, b"x" * 100)
    batch.close()
    data = [{"name": topic, "partition_data": [{"index": 0, "records": bytes(batch.buffer())}]}]
    response = ask(address, "produce", 9, acks=1, timeout=TIMEOUT, topic_data=data)
    return response.responses[0].partition_responses[0]


@pytest.mark.parametrize(
    ("of_brokers", "shape"), [({"num.partitions": 5}, (5, 1)), ({"default.replication.factor": 2}, (3, 2))]
)
def test_an_automatic_topic_prefers_the_defaults_of_the_broker(system, of_brokers, shape):
    of_controller = {"num.partitions": 3, "default.replication.factor": 1}
    found = partitions(with_separate_controller(system, of_controller, of_brokers).addresses[2], "events")
    assert (len(found), len(found[0].replica_nodes)) == shape


def test_a_controller_has_dynamic_settings_of_its_own(system):
    address = with_separate_controller(system, {}, {}).addresses[1]
    assert alter(address, BROKER, "1", {"max.connections": "777"}) == ErrorCode.none
    wait_for("the value", lambda: describe(address, BROKER, "1")["max.connections"].value == "777")


def test_the_root_logger_is_the_log_level_of_one_node(system):
    cluster = with_separate_controller(system, {}, {})
    address = cluster.addresses[2]

    def levels():
        return [describe(cluster.addresses[node], LOGGER, str(node))["root"].value for node in (1, 2, 3)]

    assert alter(address, LOGGER, "2", {"root": "WARN"}, validate_only=True) == ErrorCode.none
    assert alter(address, LOGGER, "3", {"root": "WARN"}) == ErrorCode.invalid_request
    assert alter(address, LOGGER, "2", {"root": None}) == ErrorCode.invalid_request
    assert alter(address, LOGGER, "2", {"root": "LOUD"}) == ErrorCode.invalid_config
    assert alter(address, LOGGER, "2", {"root": "WARN", "other": "WARN"}) == ErrorCode.invalid_config
    assert levels() == ["INFO"] * 3
    assert alter(address, LOGGER, "2", {"root": "TRACE"}) == ErrorCode.none
    assert levels() == ["INFO", "DEBUG", "INFO"]


def test_settings_of_groups_and_subscriptions_have_synonyms(system):
    key, reset = "consumer.session.timeout.ms", "share.auto.offset.reset"
    address = system.broker({f"group.{key}": "50000"}).address

    def synonyms(kind, key):
        entry = describe(address, kind, "any")[key]
        found = [(one.name, one.value, one.source) for one in entry.synonyms]
        assert found and found[0][1:] == (entry.value, entry.config_source)
        return found

    inherited = [(f"group.{key}", "50000", FROM_FILE), (f"group.{key}", "45000", FROM_DEFAULT)]
    assert synonyms(GROUP, key) == inherited
    alter(address, GROUP, "any", {key: "55000"})
    assert synonyms(GROUP, key) == [(key, "55000", FROM_GROUP), *inherited]
    assert synonyms(GROUP, reset) == [(reset, "latest", FROM_DEFAULT)]
    alter(address, CLIENT_METRICS, "any", {"metrics": "*"})
    assert synonyms(CLIENT_METRICS, "metrics") == [("metrics", "*", FROM_SUBSCRIPTION)]


def test_kafka_configs_lists_a_group_that_has_only_settings(system, address):
    alter(address, GROUP, "workers", {"share.auto.offset.reset": "earliest"})
    tool = system.folder / "kafka-configs"
    tool.symlink_to(system.dmq)
    listed = system.run(tool, "--bootstrap-server", address, "--describe", "--entity-type", "groups")
    assert listed.status == 0 and "group workers" in listed.output


def test_bad_settings_of_brokers_and_a_topic_without_a_name_are_invalid_requests(address):
    codes = [
        alter(address, BROKER, "", {"log.roll.ms": "soon"}),
        alter(address, BROKER, "1", {"node.id": "2"}),
        alter(address, TOPIC, "", {"retention.ms": "1"}),
    ]
    assert codes == [ErrorCode.invalid_request] * 3


def test_a_bad_credential_is_reported_before_its_repetition(address):
    deletions = [{"name": "", "mechanism": 1}, {"name": "bob", "mechanism": 9}] * 2
    results = ask(address, "alter_user_scram_credentials", 0, deletions=deletions, upsertions=[]).results
    codes = [result.error_code for result in results]
    assert codes == [ErrorCode.unacceptable_credential, ErrorCode.unsupported_sasl_mechanism]


def test_a_described_quorum_has_empty_messages(address):
    topics = [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]
    response = ask(address, "describe_quorum", 2, topics=topics)
    assert (response.error_message, response.topics[0].partitions[0].error_message) == ("", "")


def test_only_an_unknown_special_time_is_unsupported(address):
    partitions(address, "events")
    assert list_offsets(address, 7, timestamp=-5) == ErrorCode.none
    assert list_offsets(address, 9, timestamp=-7) == ErrorCode.unsupported_version


def test_a_follower_checks_the_leader_epoch(system):
    cluster = with_separate_controller(system, {}, {})
    partition = partitions(cluster.addresses[2], "events")[0]
    [node] = {2, 3} - {partition.leader_id}
    follower = cluster.addresses[node]

    def codes(epoch):
        asked = {"partition": 0, "current_leader_epoch": epoch, "leader_epoch": 0}
        topics = [{"topic": "events", "partitions": [asked]}]
        ends = ask(follower, "offset_for_leader_epoch", 4, topics=topics)
        listed = list_offsets(follower, 7, timestamp=-1, current_leader_epoch=epoch)
        return {ends.topics[0].partitions[0].error_code, listed}

    wait_for("the replica", (cluster.data(node) / "events-0").exists)
    assert codes(partition.leader_epoch) == {ErrorCode.not_leader_or_follower}
    assert codes(partition.leader_epoch + 1) == {ErrorCode.unknown_leader_epoch}


def test_the_records_with_bad_timestamps_are_named(system):
    address = system.broker({"log.message.timestamp.after.max.ms": "1000"}).address
    partitions(address, "events")
    response = produce(address, "events", [1, 1 << 50, 2, 1 << 51])
    assert response.error_code == ErrorCode.invalid_timestamp
    assert [error.batch_index for error in response.record_errors] == [1, 3]


def test_empty_topic_names_and_loggers_need_permissions(system):
    address = system.broker(AUTHORIZER).address
    assert alter(address, LOGGER, "1", {"root": "WARN"}) == ErrorCode.cluster_authorization_failed
    topics = [{"topic": "", "partitions": [{"partition": 0, "fetch_offset": 0, "partition_max_bytes": 1}]}]
    fetched = ask(address, "fetch", 4, max_wait=TIMEOUT, min_bytes=0, topics=topics)
    codes = [fetched.responses[0].partitions[0].error_code, produce(address, "", [1]).error_code]
    assert codes == [ErrorCode.topic_authorization_failed] * 2


def move(address, topic, numbers, path):
    directory = {"path": str(path), "topics": [{"name": topic, "partitions": numbers}]}
    response = ask(address, "alter_replica_log_dirs", 2, dirs=[directory])
    return {partition.error_code for partition in response.results[0].partitions}


@pytest.fixture
def two_disks(system):
    """The address of a broker, and its second log directory."""
    first, second = system.new_path("data"), system.new_path("data")
    options = ["--listen", "127.0.0.1:0", "--set", f"log.dirs={first},{second}", "--set", "num.partitions=4"]
    # Each lane moves one replica at a time.
    options += ["--set", "dmq.lanes=1"]
    return Broker(*system.start("broker", system.dmq, "server", *options)).address, second


def test_a_new_replica_is_created_in_the_requested_directory(two_disks):
    address, path = two_disks
    assert move(address, "events", [0, 1, 2, 3], path) == {ErrorCode.unknown_topic_or_partition}
    partitions(address, "events")
    wait_for("the replicas", lambda: len(list(path.glob("events-?"))) == 4)


def test_a_move_needs_room_for_the_whole_name_of_the_partition(two_disks):
    address, path = two_disks
    for length, code in [(213, ErrorCode.none), (214, ErrorCode.invalid_topic_exception)]:
        partitions(address, "x" * length)
        assert produce(address, "x" * length, [1]).error_code == ErrorCode.none
        assert move(address, "x" * length, [0], path) == {code}


def test_moves_that_wait_for_their_turn_have_future_replicas(two_disks):
    address, path = two_disks
    partitions(address, "events")
    producer = Producer({"bootstrap.servers": address})
    for number in range(40):
        producer.produce("events", bytes(500_000), partition=number % 4)
    assert producer.flush(60) == 0
    throttle = {"replica.alter.log.dirs.io.max.bytes.per.second": "1000"}
    assert alter(address, BROKER, "1", throttle) == ErrorCode.none
    assert move(address, "events", [0, 1, 2, 3], path) == {ErrorCode.none}

    results = ask(address, "describe_log_dirs", 4, topics=None).results
    (target,) = (result for result in results if result.log_dir == str(path))
    listed = [partition for topic in target.topics for partition in topic.partitions]
    assert sorted(partition.partition_index for partition in listed) == [0, 1, 2, 3]
    assert sum(partition.is_future_key for partition in listed) == 2


def test_only_log_directories_can_be_cordoned(two_disks):
    address, path = two_disks
    for value in (str(path), "*", None):
        assert alter(address, BROKER, "1", {"cordoned.log.dirs": value}) == ErrorCode.none
    assert alter(address, BROKER, "1", {"cordoned.log.dirs": f"{path},{path}x"}) == ErrorCode.invalid_request


def test_a_separate_controller_keeps_the_brokers_factor_of_an_internal_topic(system):
    cluster = with_separate_controller(system, {}, {"offsets.topic.replication.factor": 1})

    def factors(topic):
        return {len(partition.replica_nodes) for partition in partitions(cluster.addresses[2], topic)}

    for topic in ("__consumer_offsets", "__transaction_state"):
        factors(topic)
    cluster.start(4)
    wait_for("the growth of the other topic", lambda: factors("__transaction_state") == {3})
    assert factors("__consumer_offsets") == {1}


def test_kafkas_clients_see_a_throttle_only_while_it_is_set(system, address):
    key = "leader.replication.throttled.rate"
    for value in ("1000", None):
        assert alter(address, BROKER, "1", {key: value}) == ErrorCode.none
        assert (key in describe(address, BROKER, "1")) == bool(value)
    assert key in describe(address, BROKER, "1", [key])
    assert key in system.run(system.dmq, "config", "list", "--broker", 1, "-b", address).output


def test_version_0_of_metadata_omits_offline_replicas(system):
    cluster = with_separate_controller(system, {}, {"default.replication.factor": 2})
    address = cluster.addresses[2]
    partitions(address, "events")
    cluster.stop(3)
    wait_for("the fence", lambda: partitions(address, "events")[0].offline_replicas)
    partition = ask(address, "metadata", 0, topics=[{"name": "events"}]).topics[0].partitions[0]
    assert (partition.error_code, partition.replica_nodes) == (ErrorCode.replica_not_available, (2,))


def test_a_cordon_does_not_wait_for_the_next_heartbeat(system):
    rare = {"broker.heartbeat.interval.ms": 900_000, "broker.session.timeout.ms": 3_600_000}
    cluster = with_separate_controller(system, rare, rare)
    address = cluster.addresses[2]
    system.run(system.dmq, "cluster", "features", "--set", "metadata.version=30", "-b", address)
    topic = {"name": "events", "num_partitions": 1, "replication_factor": 2, "assignments": [], "configs": []}

    def refuses():
        response = ask(address, "create_topics", 5, topics=[topic], validate_only=True)
        return response.topics[0].error_code == ErrorCode.invalid_replication_factor

    assert alter(address, BROKER, "2", {"cordoned.log.dirs": str(cluster.data(2))}) == ErrorCode.none
    wait_for("the cordon", refuses)
    assert alter(address, BROKER, "2", {"cordoned.log.dirs": None}) == ErrorCode.none
    wait_for("its end", lambda: not refuses())


def test_disabled_deletion_is_reported_for_unknown_topics_too(system):
    address = system.broker({"delete.topic.enable": "false"}).address
    response = ask(address, "delete_topics", 5, topic_names=["absent"], timeout=TIMEOUT)
    assert response.responses[0].error_code == ErrorCode.topic_deletion_disabled


def test_a_broker_that_uses_zookeeper_cannot_register(address):
    cluster = ask(address, "metadata", 7, topics=[]).cluster_id
    broker = {"broker_id": 9, "incarnation_id": uuid4(), "listeners": [], "features": [], "rack": None}
    broker |= {"cluster_id": cluster, "is_migrating_zk_broker": True}
    response = ask(address, "broker_registration", 1, **broker)
    assert response.error_code == ErrorCode.broker_id_not_registered


def test_a_map_may_end_with_a_comma(system):
    protocols, limits = "listener.security.protocol.map", "max.connections.per.ip.overrides"
    address = system.broker({protocols: "PLAINTEXT:PLAINTEXT,"}).address
    assert alter(address, BROKER, "1", {limits: "127.0.0.2:5,"}) == ErrorCode.none
    settings = describe(address, BROKER, "1")
    assert (settings[protocols].value, settings[limits].value) == ("PLAINTEXT:PLAINTEXT", "127.0.0.2:5")


def test_rest_registers_a_broker_in_a_cluster_with_eligible_leaders(address):
    broker = {"brokerId": 9, "host": "127.0.0.1", "port": free_port()}
    status, answer = http(address, "/api/v1/metadata/brokers", broker)
    assert status == 201, answer
