"""Settings from environment variables, in the shapes of compose files for Kafka's images."""

import json
import re

import pytest

from harness import AUTHORIZER, Broker
from scripts.ports import free_port

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"


def command(system, variables, *arguments):
    pairs = [f"{name}={value}" for name, value in variables.items()]
    return ["env", f"--chdir={system.folder}", *pairs, system.dmq, *arguments]


def start(system, variables, *options):
    process, log = system.start("broker", *command(system, variables, "server", *options))
    return Broker(process, log), log


def check(system, variables, *options):
    return system.run(*command(system, variables, "server", "--check", *options))


def taken(system, variables, *options):
    checked = check(system, variables, *options)
    assert checked.status == 0
    return dict(re.findall(r"^environment: ([^=]+)=(.*) from ", checked.output, re.MULTILINE))


def metadata(system, address, *options):
    listed = system.run("kcat", "-q", "-b", address, "-L", "-J", "-m", 60, *options)
    return json.loads(listed.output)


def partition_count(system, address):
    assert system.run(system.dmq, "topic", "create", "events", "-b", address).status == 0
    return len(metadata(system, address, "-t", "events")["topics"][0]["partitions"])


@pytest.mark.parametrize(
    "prefix, id_name",
    [("KAFKA_", "CLUSTER_ID"), ("KAFKA_CFG_", "KAFKA_KRAFT_CLUSTER_ID"), ("DMQ_", "DMQ_CLUSTER_ID")],
)
def test_a_node_serves_the_listeners_of_its_variables_and_logs_no_secret(system, prefix, id_name):
    inside, outside, quorum = (f"127.0.0.1:{free_port()}" for _ in range(3))
    settings = {
        "NODE_ID": 4,
        "PROCESS_ROLES": "controller, broker",
        "LISTENERS": f"INSIDE://{inside},OUTSIDE://{outside},CONTROLLER://{quorum}",
        "ADVERTISED_LISTENERS": f"INSIDE://{inside},OUTSIDE://{outside.replace('127.0.0.1', 'localhost')}",
        "LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,INSIDE:PLAINTEXT,OUTSIDE:SASL_PLAINTEXT",
        "CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "CONTROLLER_QUORUM_VOTERS": f"4@{quorum}",
        "SASL_ENABLED_MECHANISMS": "PLAIN",
        # Only Kafka's images join lines at a backslash.
        "LISTENER_NAME_OUTSIDE_PLAIN_SASL_JAAS_CONFIG": (
            PLAIN + (" \n" if prefix == "DMQ_" else " \\\n") + '  user_alice="wönder";\n'
        ).replace("ö", "ö" if prefix == "DMQ_" else "\\u00f6"),
        "NUM_PARTITIONS": 7,
        "NUM_IO_THREADS": 8,
        "LOG_DIRS": system.new_path("data"),
        "SSL_KEYSTORE_PASWORD": "wönder",
    }
    variables = {prefix + name: value for name, value in settings.items()} | {id_name: "bXktY2x1c3Rlcg"}
    url = system.new_path("url")
    broker, log = start(system, variables | {"DMQ_URL_FILE": url})
    assert partition_count(system, inside) == 7
    login = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.username=alice"]
    brokers = metadata(system, outside, *(f"-X{each}" for each in [*login, "sasl.password=wönder"]))[
        "brokers"
    ]
    assert brokers == [{"id": 4, "name": outside.replace("127.0.0.1", "localhost")}]
    assert url.read_text() == f"http://{inside}\n"
    assert broker.stop() == 0
    text = log.read_text()
    assert "cluster bXktY2x1c3Rlcg" in text
    assert f"variable={prefix}NUM_PARTITIONS key=num.partitions value=7" in text
    assert f"{prefix}NUM_IO_THREADS is ignored" in text
    assert "did you mean ssl.keystore.password?" in text
    assert "nder" not in text.replace("under", "")


def test_names_follow_the_rules_of_the_images(system):
    assert taken(
        system,
        {
            "KAFKA_LISTENER_NAME_MY__HOST_SCRAM___SHA___256_SASL_JAAS_CONFIG": "secret",
            "KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH": "required",
            "KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM": "",
            "KAFKA_SSL_KEYSTORE_FILENAME": "node.p12",
            "KAFKA_TLS_CLIENT_AUTH": "requested",
            "KAFKA_AUTHORIZER_CLASS_NAME": "kafka.security.authorizer.AclAuthorizer",
            "KAFKA_BROKER_RACK": "",
            "KAFKA_DMQ_LOG_LEVEL": "warn",
            "DMQ_LANES": "2",
            "DMQ_LOG_RETENTION_MS": "1h",
        },
    ) == {
        "listener.name.my_host.scram-sha-256.sasl.jaas.config": "[hidden]",
        "listener.name.sasl_ssl.ssl.client.auth": "required",
        "ssl.endpoint.identification.algorithm": "",
        "ssl.keystore.location": "/etc/kafka/secrets/node.p12",
        "ssl.client.auth": "requested",
        **AUTHORIZER,
        "dmq.log.level": "warn",
        "dmq.lanes": "2",
        "log.retention.ms": "3600000",
    }
    checked = check(system, {"DMQ_OTLP_ENDPOINT": "http://user:secret@localhost:4318"})
    assert "dmq.otlp.endpoint=[hidden]" in checked.output and "secret" not in checked.output


def test_listeners_follow_the_advertised_ones_unless_they_are_set(system):
    variables = {"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://[::1]:29092"}
    assert taken(system, variables)["listeners"] == "PLAINTEXT://:29092"
    assert "listeners" not in taken(system, variables, "--listen", "127.0.0.1:0")


def test_files_and_options_win_also_through_synonyms(system):
    file = system.new_path("server.properties")
    file.write_text("num.partitions=3\nlog.retention.hours=5\nlog.dir=from-file\n")
    variables = {
        "KAFKA_NUM_PARTITIONS": "not even a number",
        "KAFKA_LOG_RETENTION_MS": 1,
        "DMQ_LOG_DIRS": "from-variable",
        "DMQ_BROKER_RACK": "a",
        "KAFKA_BROKER_ID": 1,
        "KAFKA_CFG_NODE_ID": 2,
        "KAFKA_CFG_MESSAGE_MAX_BYTES": 1000,
        "DMQ_MESSAGE_MAX_BYTES": 2000,
    }
    options = ["--config", file, "--set", "broker.rack=b", "--listen", "127.0.0.1:0"]
    assert taken(system, variables, *options) == {"node.id": "2", "message.max.bytes": "2000"}
    assert taken(system, variables, *options, "--ignore-environment") == {}
    broker, log = start(system, variables, *options, "--default-data-dir", "from-default")
    assert partition_count(system, broker.address) == 3
    assert (
        "KAFKA_LOG_RETENTION_MS is ignored: the file or an option sets log.retention.hours" in log.read_text()
    )
    assert [path.name for path in system.folder.glob("from-*")] == ["from-file"]


def test_variables_of_kubernetes_the_jvm_and_clients_are_not_mentioned(system):
    variables = {
        "KAFKA_HEAP_OPTS": "-Xmx1G",
        "KAFKA_JMX_PORT": 9999,
        "KAFKA_LOG4J_ROOT_LOGLEVEL": "WARN",
        "KAFKA_HOME": "/opt/kafka",
        "DMQ_BOOTSTRAP": "127.0.0.1:1",
        "DMQ_CONFIG": "absent.properties",
    }
    for service in ("KAFKA", "DMQ", "DMQ_BOOTSTRAP", "KAFKA_ADVERTISED"):
        variables |= {
            f"{service}_PORT": "tcp://127.0.0.1:9092",
            f"{service}_PORT_9092_TCP": "tcp://127.0.0.1:9092",
            f"{service}_PORT_9092_TCP_PORT": 9092,
            f"{service}_SERVICE_HOST": "127.0.0.1",
            f"{service}_SERVICE_PORT_CLIENTS": 9092,
        }
    assert (
        check(system, variables | {"KAFKA_TOPIC_OF_MY_APPLICATION": "a"}).output == check(system, {}).output
    )
    output = check(system, variables | {"KAFKA_NUM_PARTITIONS": 2}).output
    assert not [name for name in variables if f" {name} " in output]


def test_a_setting_applies_after_any_number_of_unknown_variables(system):
    variables = {f"KAFKA_APPLICATION_{number}": "a" for number in range(60)}
    assert taken(system, variables | {"KAFKA_SUPER_USERS": "User:a"}) == {"super.users": "User:a"}


@pytest.mark.parametrize(
    "name, value",
    [("KAFKA_NUM_PARTITIONS", "many"), ("KAFKA_CFG_PRINCIPAL_BUILDER_CLASS", "org.example.Builder")],
)
def test_a_value_that_cannot_apply_stops_the_start_and_names_its_variable(system, name, value):
    variables = {"DMQ_BROKER_RACK": "two\nlines", name: value}
    refused = system.run(*command(system, variables, "server", "--listen", "127.0.0.1:0"), seconds=60)
    assert refused.status == 2 and refused.output.startswith(f"dmq: {name}: ")
    assert check(system, variables).status == 1
    assert system.run(*command(system, variables, "server", "--print-config")).status == 0


@pytest.mark.parametrize("options", [[], ["--default-data-dir", "volume"]])
def test_variables_neither_move_the_data_of_a_node_nor_change_its_cluster(system, options):
    options = [*options, "--listen", "127.0.0.1:0"]
    broker, _ = start(system, {"CLUSTER_ID": "first"}, *options)
    assert broker.stop() == 0
    refused = system.run(*command(system, {"KAFKA_LOG_DIRS": "elsewhere"}, "server", *options), seconds=60)
    assert refused.status == 2 and "KAFKA_LOG_DIRS names elsewhere, which has no data" in refused.output
    broker, log = start(system, {"CLUSTER_ID": "second"}, *options)
    assert "cluster first" in log.read_text() and "ignored=second" in log.read_text()
    start(system, {"DMQ_LOG_DIRS": "elsewhere"}, *options)
    assert (system.folder / "elsewhere/meta.properties").exists()


def test_format_takes_variables_and_passwords_from_files(system):
    variables = {"DMQ_LISTENERS": "SASL_PLAINTEXT://127.0.0.1:0", "DMQ_NODE_ID": 5, "CLUSTER_ID": "formatted"}
    (system.folder / "password").write_text("a,b\n")
    user = "SCRAM-SHA-256=[name=alice,passwordfile=password]"
    formatted = system.run(*command(system, variables, "cluster", "format", "--add-scram", user))
    assert formatted.output.startswith("cluster formatted, node 5\n")
    broker, _ = start(system, variables)
    login = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-256", "sasl.username=alice"]
    assert metadata(system, broker.address, *(f"-X{each}" for each in [*login, "sasl.password=a,b"]))[
        "brokers"
    ]


def logs_in(system, address, mechanism, user, password):
    login = [f"sasl.mechanism={mechanism}", f"sasl.username={user}", f"sasl.password={password}"]
    options = [word for each in ["security.protocol=SASL_PLAINTEXT", *login] for word in ("-X", each)]
    return system.run(system.dmq, "topic", "list", "-b", address, *options).status == 0


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_the_image_takes_users_from_a_jaas_file(system, encoding):
    text = f"""// For brokers.
        KafkaServer {{
            org.apache.kafka.common.security.scram.ScramLoginModule required;
            {PLAIN} user_alice="wö\\"nder"; {PLAIN} user_alice="later" user_carol="c";
        }};

        two.KafkaServer {{ {PLAIN} user_bob="builder"; }};
        Client {{ {PLAIN} user_eve="e"; }};
    """
    file = system.new_path("jaas.conf")
    file.write_text(text, encoding, newline="\r\n")
    variables = {
        "DMQ_IN_IMAGE": "true",
        "DMQ_LOG_DIRS": system.new_path("data"),
        "KAFKA_OPTS": f"-Xmx1G -Djava.security.auth.login.config={file}",
        "KAFKA_LISTENERS": "ONE://127.0.0.1:0,TWO://127.0.0.1:0,OWN://127.0.0.1:0",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "ONE:SASL_PLAINTEXT,TWO:SASL_PLAINTEXT,OWN:SASL_PLAINTEXT",
        "KAFKA_LISTENER_NAME_OWN_PLAIN_SASL_JAAS_CONFIG": f'{PLAIN} user_dave="d";',
        "KAFKA_SASL_ENABLED_MECHANISMS": "PLAIN",
    }
    broker, log = start(system, variables)
    users = {"alice": 'wö"nder', "bob": "builder", "carol": "c", "dave": "d", "eve": "e"}
    admitted = [
        [user for user in users if logs_in(system, address, "PLAIN", user, users[user])]
        for address in broker.addresses
    ]
    assert admitted == [["alice", "carol"], ["bob"], ["dave"]]
    assert "builder" not in log.read_text()
    file.write_text(text.replace('"builder"', '"builder'), encoding, newline="\r\n")
    refused = system.run(*command(system, variables, "server"), seconds=60)
    assert refused.status == 2 and "line 7: a value has no closing quote" in refused.output


def test_plain_is_not_offered_where_the_jaas_file_has_no_users_for_it(system):
    file = system.new_path("jaas.conf")
    file.write_text(f"""
        KafkaServer {{ org.apache.kafka.common.security.scram.ScramLoginModule required; }};
        two.KafkaServer {{ {PLAIN} user_bob="builder"; }};
    """)
    variables = {
        "DMQ_IN_IMAGE": "true",
        "DMQ_LOG_DIRS": system.new_path("data"),
        "KAFKA_OPTS": f"-Djava.security.auth.login.config={file}",
        "KAFKA_LISTENERS": "ONE://127.0.0.1:0,TWO://127.0.0.1:0",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "ONE:SASL_PLAINTEXT,TWO:SASL_PLAINTEXT",
        "KAFKA_SASL_ENABLED_MECHANISMS": "SCRAM-SHA-512,PLAIN",
    }
    assert "no users" in check(system, variables | {"KAFKA_SASL_ENABLED_MECHANISMS": "PLAIN"}).output
    broker, log = start(system, variables)
    assert [logs_in(system, each, "PLAIN", "bob", "builder") for each in broker.addresses] == [False, True]
    assert "listener ONE does not offer PLAIN" in log.read_text()


@pytest.mark.parametrize("mechanism", ["PLAIN", "SCRAM-SHA-512"])
def test_three_nodes_of_the_image_have_the_users_of_bitnamis_variables(system, mechanism):
    clients, quorum = ([f"127.0.0.1:{free_port()}" for _ in range(3)] for _ in range(2))
    common = {
        "DMQ_IN_IMAGE": "true",
        "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
        "KAFKA_CFG_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS": ",".join(f"{n}@{address}" for n, address in enumerate(quorum)),
        "KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL": mechanism,
        "KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL": mechanism,
        "KAFKA_CONTROLLER_PASSWORD": "sesame 1",
        "KAFKA_INTER_BROKER_PASSWORD": "sesame,2",
        "KAFKA_CLIENT_USERS": "alice@example.org,bob",
        "KAFKA_CLIENT_PASSWORDS": 'sesame3,sesame"4',
    }
    started = []
    for number in range(3):
        own = {
            "DMQ_LOG_DIRS": system.new_path("data"),
            "KAFKA_CFG_NODE_ID": number,
            "KAFKA_CFG_LISTENERS": f"CLIENT://{clients[number]},CONTROLLER://{quorum[number]}",
        }
        started.append(system.start("broker", *command(system, common | own, "server")))
    for process, log in started:
        Broker(process, log)
        assert "sesame" not in log.read_text()
    for address, offered in zip(clients, ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"], strict=True):
        assert logs_in(system, address, offered, "bob", 'sesame"4')
        assert not logs_in(system, address, offered, "user", "bitnami")


@pytest.mark.parametrize("variables", [{"KAFKA_ZOOKEEPER_CONNECT": "127.0.0.1:1"}, {}])
def test_a_lone_broker_with_zookeeper_names_the_setting_that_joins_brokers(system, variables):
    broker, log = start(system, variables, "--listen", "127.0.0.1:0")
    health = system.run(system.dmq, "cluster", "health", "-b", broker.address)
    overview = system.run("curl", "--silent", "--fail", f"http://{broker.address}/api/v1/overview")
    assert health.status == overview.status == 0
    for text in (log.read_text(), health.output, overview.output):
        assert ("controller.quorum.voters=" in text) == bool(variables)


def test_the_banner_has_the_url_of_the_console_unless_it_is_off(system):
    broker, log = start(system, {}, "--listen", "127.0.0.1:0")
    (url,) = re.findall(r"console at (\S+)", log.read_text())
    assert "<html" in system.run("curl", "--silent", "--location", "-H", "Accept: text/html", url).output
    assert broker.stop() == 0
    _, log = start(system, {"DMQ_HTTP_CONSOLE_ENABLED": "false"}, "--listen", "127.0.0.1:0")
    assert "console at" not in log.read_text()
