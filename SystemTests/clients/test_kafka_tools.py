"""Kafka's command-line tools as scripts call them: their output, its stream, and their exit status."""

import re
import shlex
import signal
import subprocess
from functools import partial

import pytest

from clusters import FIXED_LEADERS, SMALL_NODES, Cluster
from harness import SECURED, make_certificates, stores
from relays import Relay
from scripts.ports import free_port
from scripts.waiting import PATIENCE_SECONDS, eventually


class Tools:
    """Runs `dmq kafka-NAME` against one cluster. `errors` has the standard error of the last call."""

    def __init__(self, system, address, *options):
        self.system = system
        self.address = address
        self.options = options
        self.errors = ""

    def command(self, line):
        words = shlex.split(f"kafka-{line}")
        return [self.system.dmq, *words, "--bootstrap-server", self.address, *self.options]

    def __call__(self, line, text="", status=0):
        done = subprocess.run(
            self.command(line),
            input=text.encode(),
            capture_output=True,
            timeout=PATIENCE_SECONDS,
            check=False,
        )
        self.errors = done.stderr.decode()
        assert done.returncode == status, done
        return done.stdout.decode()

    def rows(self, line):
        """The cells of a table that follows an empty line, without its titles."""
        return [row.split() for row in self(line).splitlines()[2:]]

    def start(self, line):
        return self.system.start("tool", *self.command(line))


@pytest.fixture
def kafka(system):
    return Tools(system, system.broker(SMALL_NODES).address)


@pytest.fixture
def absent(system):
    """Tools for an address at which no broker runs yet."""
    return Tools(system, f"127.0.0.1:{free_port()}")


@pytest.mark.parametrize("name", ["kafka-topics", "kafka-topics.sh"])
def test_a_link_selects_the_tool_which_ignores_the_variables_of_dmq(
    system, kafka, tmp_path, monkeypatch, name
):
    monkeypatch.setenv("DMQ_CONFIG", str(tmp_path / "missing"))
    monkeypatch.setenv("DMQ_BOOTSTRAP", kafka.address)
    link = tmp_path / name
    link.symlink_to(system.dmq)
    created = system.run(link, f"--boot=PLAINTEXT://{kafka.address}", "-create", "-topic", "a", "stray")
    assert (created.status, created.output) == (0, "Created topic a.\n")
    assert system.run(link, "--list").status == 1


@pytest.mark.parametrize(
    "line, advice",
    [
        ("topics --list --zookeeper 127.0.0.1:2181", "use --bootstrap-server"),
        ("topics --de", "--describe"),
        ("topics --list --create", "exactly one"),
        ("topics --create --topic a --partitions 99999999999", "whole number"),
        ("topics --alter --topic a --config a=b", "kafka-configs"),
        ("topics --help", "--if-not-exists"),
        ("console-consumer --topic a --formatter my.Formatter", "dmq consume --format"),
        ("consumer-groups --reset-offsets --export", "--group"),
        ("acls --add --group g --operation Write --allow-principal User:a", "Read"),
        ("cluster unregister --id 1", "dmq broker unregister"),
        ("delete-records.sh", "dmq topic trim"),
    ],
)
def test_a_refusal_says_what_to_write_instead(absent, line, advice):
    assert absent(line, status=1) == ""
    assert advice in absent.errors


def test_topics_are_created_described_enlarged_and_deleted(kafka):
    assert kafka("topics --list") == "\n"
    kafka("topics --create --topic a --config cleanup.policy=compact,delete")
    assert kafka("topics --create --topic a.b").startswith("WARNING: ")
    assert kafka("topics --create --topic a --if-not-exists") == ""
    assert kafka("topics --create --topic a", status=1).endswith(" : Topic 'a' already exists.\n")
    assert "TopicExistsException" in kafka.errors
    assert kafka("topics --alter --topic a --partitions 2") == ""
    title, _, last = kafka("topics --describe --topic a").splitlines()
    assert re.match(r"Topic: a\tTopicId: \S{22}\tPartitionCount: 2\tReplicationFactor: 1\tConfigs: ", title)
    assert "cleanup.policy=compact,delete" in title
    assert last == "\tTopic: a\tPartition: 1\tLeader: 1\tReplicas: 1\tIsr: 1\tElr: \tLastKnownElr: "
    assert kafka("topics --list --topic 'a.*'") == "a\na.b\n"
    assert kafka("topics --delete --topic a") == kafka("topics --delete --topic a --if-exists") == ""
    assert "does not exist" in kafka("topics --describe --topic a", status=1)
    assert kafka("topics --list") == "a.b\n"


def test_init_containers_wait_for_the_broker_and_health_checks_do_not(system, absent):
    waiting = [
        absent.start("topics --list"),
        absent.start("console-consumer --topic a --from-beginning --max-messages 1"),
        system.start("cub", system.dmq, "cub", "kafka-ready", "-b", absent.address, 1, 60),
    ]
    assert absent("broker-api-versions", status=1) == ""
    assert absent("console-consumer --topic a --timeout-ms 100") == ""
    assert [process.poll() for process, _ in waiting] == [None] * 3
    system.broker({**SMALL_NODES, "listeners": f"PLAINTEXT://{absent.address}"})
    absent("console-producer --topic a", "one\n")
    assert [process.wait(PATIENCE_SECONDS) for process, _ in waiting] == [0] * 3
    assert absent("broker-api-versions").startswith(
        f"{absent.address} (id: 1 rack: null) -> (\n\tProduce(0): "
    )
    assert re.fullmatch(r"Cluster ID: \S{22}\n", absent("cluster cluster-id"))
    assert absent("cluster list-endpoints").splitlines() == [
        "ID         HOST      PORT       RACK       STATE      ENDPOINT_TYPE  ",
        f"1          127.0.0.1 {absent.address.split(':')[1]:10} null       unfenced   broker         ",
    ]
    too_few = system.run(system.dmq, "ub", "kafka-ready", 2, 1, "-b", absent.address)
    assert too_few.status == 1


def test_a_controller_listener_answers_health_checks(system):
    address = f"127.0.0.1:{free_port()}"
    system.broker(
        {
            "listeners": f"PLAINTEXT://127.0.0.1:0,CONTROLLER://{address}",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": f"1@{address}",
            "node.id": "1",
        }
    )
    for words in ["kafka-cluster cluster-id", "kafka-metadata-quorum describe --status"]:
        assert system.run(system.dmq, *words.split(), "--bootstrap-controller", address).status == 0
    listed = system.run(system.dmq, "kafka-cluster", "list-endpoints", "-C", address).output
    assert listed.split()[4:] == ["ENDPOINT_TYPE", "1", *address.split(":"), "null", "controller"]


def test_lines_become_records_with_keys_and_headers(kafka):
    produce = "console-producer --topic a --property parse.key=true --property key.separator=:"
    kafka(f"{produce} --compression-codec", "a:1\r\nb:2:3\rc:")
    kafka(f"{produce} --property parse.headers=true --property null.marker=N", "x:1,y:N\tN:N\n")
    kafka(produce, "d:4\nno key\ne:5\n", status=1)
    assert "line number 2" in kafka.errors
    assert kafka("get-offsets --topic a") == "a:0:5\n"
    consume = "console-consumer --property print.key=true"
    assert kafka(f"{consume} --whitelist 'a|b' --from-beginning --max-messages 3") == "a\t1\nb\t2:3\nc\t\n"
    assert kafka.errors == "Processed a total of 3 messages\n"
    rest = kafka(
        f"{consume} --topic a --partition 0 --offset 3 --max-messages 2 --property print.headers=true"
    )
    assert rest == "x:1,y:null\tnull\tnull\nNO_HEADERS\td\t4\n"


def test_records_without_acknowledgement_are_sent_before_the_producer_ends(kafka):
    kafka("topics --create --topic a")
    for _ in range(20):
        kafka("console-producer --topic a --request-required-acks 0", "one\n")
    eventually(lambda: kafka("get-offsets --topic a") == "a:0:20\n")


def test_a_refused_record_changes_the_status_only_with_sync(kafka):
    kafka("topics --create --topic a --config cleanup.policy=compact")
    kafka("console-producer --topic a", "no key\n")
    assert "Error when sending message to topic a" in kafka.errors
    kafka("console-producer --topic a --sync", "no key\n", status=1)


@pytest.mark.parametrize("stop, protocol", [(signal.SIGINT, "classic"), (signal.SIGTERM, "consumer")])
def test_a_consumer_waits_for_its_topic_and_commits_when_it_is_stopped(kafka, stop, protocol):
    properties = (
        f"--consumer-property allow.auto.create.topics=false --consumer-property group.protocol={protocol}"
    )
    process, log = kafka.start(f"console-consumer --topic a --group g --from-beginning {properties}")
    eventually(lambda: "does not exist yet" in log.read_text())
    kafka("console-producer --topic a", "first\n")
    eventually(lambda: "first" in log.read_text())
    assert kafka.rows("consumer-groups --describe --group g --members --verbose")[0][-2:] == ["1", "a(0)"]
    assert "Error: " in kafka("consumer-groups --reset-offsets --group g --topic a --to-earliest --execute")
    process.send_signal(stop)
    assert process.wait(PATIENCE_SECONDS) == 128 + stop
    assert kafka.rows("consumer-groups --describe --group g") == [
        ["g", "a", "0", "1", "1", "0", "-", "-", "-"]
    ]
    assert "has no active members" in kafka.errors


def test_a_group_continues_after_the_printed_records_until_it_is_reset(kafka):
    kafka("console-producer --topic a", "0\n1\n2\n3\n")
    consume = "console-consumer --topic a --group g --from-beginning --max-messages"
    assert kafka(f"{consume} 2") == "0\n1\n"
    reset = "consumer-groups --reset-offsets --group g --all-topics"
    targets = {
        "to-offset 99": "4",
        "to-current": "2",
        "by-duration PT1H": "0",
        "to-datetime 2020-01-01T00:00:00.000": "0",
    }
    for target, offset in targets.items():
        assert kafka.rows(f"{reset} --{target}") == [["g", "a", "0", offset]]
    assert kafka(f"{consume} 1") == "2\n"
    kafka(f"{reset} --shift-by -2 --execute")
    assert kafka(f"{consume} 1") == "1\n"
    assert kafka("consumer-groups --list") == "g\n"
    assert "was successful" in kafka("consumer-groups --delete --group g")
    assert kafka("consumer-groups --describe --group g") == "\nError: Consumer group 'g' does not exist.\n"


def test_settings_and_quotas_are_changed_and_described(kafka):
    kafka("topics --create --topic a")
    alter = "configs --alter --entity-type topics --entity-name a"
    assert (
        kafka(f"{alter} --add-config cleanup.policy=[compact,delete],retention.ms=9")
        == "Completed updating config for topic a.\n"
    )
    kafka(f"{alter} --delete-config retention.ms")
    kafka(f"{alter} --delete-config retention.ms", status=1)
    title, entry = kafka("configs --describe --topic a").splitlines()
    assert title == "Dynamic configs for topic a are:"
    assert entry.startswith("  cleanup.policy=compact,delete sensitive=false synonyms={DYNAMIC_TOPIC_CONFIG:")
    for entity, setting in {
        "broker-defaults": "log.retention.ms=99999",
        "group g": "consumer.session.timeout.ms=50000",
    }.items():
        kafka(f"configs --alter --{entity} --add-config {setting}")
        assert setting in kafka(f"configs --describe --{entity}")
    kafka("configs --alter --user u --client-defaults --add-config producer_byte_rate=10485760")
    assert kafka("configs --describe --entity-type users") == ""
    assert kafka("configs --describe --entity-type users --entity-type clients") == (
        "Quota configs for user-principal 'u', the default client-id are producer_byte_rate=1.048576E7\n"
    )


def test_a_new_user_gets_and_loses_access_over_tls(system):
    folder = system.new_path("certificates")
    make_certificates(system, folder)
    protocols = {"listener.security.protocol.map": "CLIENTS:SASL_SSL,OTHER:PLAINTEXT"}
    broker = system.broker({**SMALL_NODES, **SECURED, **protocols, **stores(folder)})

    def login(user, password, mechanism, module):
        file = system.new_path("client.properties")
        file.write_text(
            f"security.protocol=SASL_SSL\nssl.truststore.location={folder}/ca.pem\nssl.truststore.type=PEM\n"
            f"sasl.mechanism={mechanism}\nsasl.jaas.config=org.apache.kafka.common.security.{module} \\\n"
            f'  required username="{user}" password="{password}";\n',
            encoding="utf-8-sig",
            newline="\r\n",
        )
        return Tools(system, broker.address, "--command-config", file)

    admin = login("admin", "secret", "PLAIN", "plain.PlainLoginModule")
    ann = login("ann", "a=b,c", "SCRAM-SHA-512", "scram.ScramLoginModule")
    ann("topics --list", status=1)
    assert "SaslAuthenticationException" in ann.errors
    admin("configs --alter --user ann --add-config SCRAM-SHA-512=[iterations=8192,password=a=b,c]")
    assert admin("configs --describe --user ann").endswith("'ann' are SCRAM-SHA-512=iterations=8192\n")
    assert "Produce(0)" in ann("broker-api-versions")
    assert (
        system.run(system.dmq, "cub", "kafka-ready", "-b", broker.address, "-c", ann.options[1], 1, 30).status
        == 0
    )
    assert "ClusterAuthorizationException" in ann("acls --list", status=1)
    admin("acls --add --allow-principal User:ann --producer --consumer --topic a --group g")
    assert admin("acls --list --group g") == (
        "Current ACLs for resource `ResourcePattern(resourceType=GROUP, name=g, patternType=LITERAL)`: \n"
        " \t(principal=User:ann, host=*, operation=READ, permissionType=ALLOW) \n\n"
    )
    assert "(y/n)" in admin("acls --remove --topic a", "n\n")
    ann("console-producer --topic a --sync", "one\n")
    admin("acls --remove --force --allow-principal User:ann --producer --topic a --group g")
    ann("console-producer --topic a --sync", "two\n", status=1)
    consume = "console-consumer --topic a --group g --from-beginning --max-messages 1"
    assert ann(consume) == "one\n"
    admin("acls --remove --topic a", "y\n")
    assert ann(consume) == ""
    assert "TopicAuthorizationException" in ann.errors


def test_three_nodes_and_a_stopped_one_are_reported(system):
    cluster = Cluster(system, FIXED_LEADERS)
    kafka = Tools(system, cluster.bootstrap)
    assert system.run(system.dmq, "cub", "kafka-ready", "-b", cluster.bootstrap, 3, 60).status == 0
    kafka("topics --create --topic a --replica-assignment 1:2:3 --config min.insync.replicas=2")
    kafka("topics --create --topic b --replica-assignment 3")
    # Each tool asks any of the nodes, and a creation waits for a late one only briefly.
    cluster.catch_up()
    assert kafka("broker-api-versions").count(" -> (") == 3
    assert kafka("metadata-quorum describe --status").count('"id"') == 3
    assert kafka("metadata-quorum describe --replication").count("Follower") == 2
    assert kafka("topics --describe --under-replicated-partitions") == ""
    cluster.stop(3)
    for option in ["under-replicated", "at-min-isr"]:
        line = f"topics --describe --topic a --{option}-partitions"
        assert "Isr: 1,2\t" in eventually(partial(kafka, line))
    assert "Topic: b\tPartition: 0\tLeader: none" in eventually(
        lambda: kafka("topics --describe --unavailable-partitions")
    )
    kafka("console-producer --topic a --sync", "one\n")
    assert kafka("console-consumer --topic a --partition 0 --from-beginning --max-messages 1") == "one\n"


@pytest.mark.parametrize("place", [0, 1])
def test_a_group_does_not_commit_past_a_damaged_batch(system, place):
    values = ["first", "second", "third"]
    with Relay() as relay:
        listeners = {
            "listeners": f"PLAINTEXT://127.0.0.1:{relay.broker_port}",
            "advertised.listeners": f"PLAINTEXT://{relay.address}",
        }
        system.broker(SMALL_NODES | listeners)
        kafka = Tools(system, relay.address)
        for value in values:
            kafka("console-producer --topic a", value)
        word = values[place].encode()
        relay.respond = lambda request, pass_on: pass_on(request).replace(word, word.upper())
        read = "console-consumer --topic a --group g --from-beginning --timeout-ms 20000"
        assert kafka(read).split() == values[:place]
        del relay.respond
        assert kafka(f"{read} --max-messages {3 - place}").split() == values[place:]


def test_a_name_whose_first_address_refuses_causes_no_complaint(system):
    port = system.broker().address.split(":")[1]
    hosts = system.new_path("hosts")
    hosts.write_text("::1 localhost\n127.0.0.1 localhost\n")
    mount = 'mount --bind "$0" /etc/hosts && exec "$@"'
    private = ["unshare", "--map-root-user", "--mount", "sh", "-c", mount, hosts, system.dmq]
    if system.run(*private[:-1], "true").status:
        pytest.skip("this machine permits no private mounts")
    for command in ("topic list -b", "kafka-topics --list --bootstrap-server"):
        listed = system.run(*private, *command.split(), f"localhost:{port}")
        assert listed.status == 0 and "refused" not in listed.output


def test_cub_waits_for_the_answer_of_a_web_service(system):
    host, port = system.broker().address.split(":")
    assert system.run(system.dmq, "cub", "sr-ready", host, port, 60).status == 0
    other = system.run(system.dmq, "cub", "ksql-server-ready", host, port, 0)
    assert other.status == 1 and "/info" in other.output
    assert system.run(system.dmq, "ub", "sr-ready", host, free_port(), 0).status == 1
    assert system.run(system.dmq, "cub", "sr-ready", host).status == 2
    assert system.run(system.dmq, "cub", "zk-ready", f"{host}:{port}", 60).status == 0
