"""Where a node in the image keeps its data, and what it makes of mounted files and of settings that it cannot
apply. Private mounts stand in for the image.
"""

import re

import pytest

from clusters import http
from harness import AUTHORIZER, RELEASED, Broker

IMAGE_COMMAND = ["--default-data-dir", "/var/lib/dmq"]
KAFKA = "/var/lib/kafka/data"
MOUNTED = "/mnt/shared/config/server.properties"
CLOSED = "authorizer.class.name=" + AUTHORIZER["authorizer.class.name"]


class Node:
    def __init__(self, system):
        self.system, self.lib = system, system.new_path("lib")
        for name in ("dmq", "kafka/data", "mnt/shared/config"):
            (self.lib / name).mkdir(parents=True)
        self.volumes = ["/var/lib/dmq"]
        self.other_mounts = []
        self.variables = ["DMQ_IN_IMAGE=true", "KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0"]
        self.listen = ["--listen", "127.0.0.1:0"]

    def command(self, options):
        steps = ['mount --bind "$0" /var/lib', *(f"mount --bind {path} {path}" for path in self.volumes)]
        steps += [f"mount {words}" for words in self.other_mounts]
        if (self.lib / MOUNTED[1:]).exists():
            steps.append("mount --bind /var/lib/mnt /mnt")
        # A Kafka on this machine may have its data in /tmp.
        steps.append("for d in /tmp/k*-logs /bitnami; do [ ! -d $d ] || mount --bind /proc/sys $d; done")
        script = " && ".join([*steps, "cd /var/lib/dmq", 'exec env "$@"'])
        server = [self.system.dmq, "server", *self.listen, *options]
        return [
            "unshare",
            "--map-root-user",
            "--mount",
            "sh",
            "-c",
            script,
            self.lib,
            *self.variables,
            *server,
        ]

    def run(self, *options):
        """Starts and stops the node. Returns its log directory and its log."""
        process, log = self.system.start("broker", *self.command(options))
        assert Broker(process, log).stop() == 0
        return re.search(r"^  data in (.*)", log.read_text(), re.MULTILINE)[1], log.read_text()

    def health(self):
        """Starts and stops the node. Returns the output of a health check that fails, also through REST."""
        broker = Broker(*self.system.start("broker", *self.command(IMAGE_COMMAND)))
        checked = self.system.run(self.system.dmq, "cluster", "health", "-b", broker.address)
        status, overview = http(broker.address, "/api/v1/overview")
        assert status == 403 or "ignores settings" in str(overview)
        assert broker.stop() == 0 and checked.status == 1
        return checked.output

    def mount(self, *lines):
        (self.lib / MOUNTED[1:]).write_text("\n".join(lines))

    def refusal(self, *options):
        files = sorted(self.lib.rglob("*"))
        refused = self.system.run(*self.command(options), seconds=30)
        assert refused.status == 2 and sorted(self.lib.rglob("*")) == files
        return refused.output


@pytest.fixture
def node(system):
    if system.run("unshare", "--map-root-user", "--mount", "mount", "--bind", "/tmp", "/var/lib").status:
        pytest.skip("this machine permits no private mounts")
    return Node(system)


@pytest.mark.parametrize("point", [KAFKA, "/var/lib/kafka"])
def test_a_new_node_uses_the_volume_of_kafka(node, point):
    node.volumes.append(point)
    for options in (IMAGE_COMMAND, []):
        path, log = node.run(*options)
        assert path == KAFKA and "is not used" not in log


@pytest.mark.parametrize("source", ["tmpfs", f"volumes/{'0a' * 32}/_data", "kubernetes.io~empty-dir/logs"])
def test_a_lasting_volume_wins_over_a_temporary_one(node, source):
    if node.system.run("stat", "--file-system", "--format=%T", node.lib).output.strip() == "tmpfs":
        pytest.skip("the test's folder is temporary itself")
    (node.lib / source).mkdir(parents=True)
    node.other_mounts = [
        ("-t tmpfs none" if source == "tmpfs" else f"--bind /var/lib/{source}") + f" {KAFKA}"
    ]
    assert node.run(*IMAGE_COMMAND)[0] == "/var/lib/dmq"
    node.other_mounts.append("-t tmpfs none /var/lib/dmq")
    assert node.run(*IMAGE_COMMAND)[0] == KAFKA


def test_a_node_with_data_keeps_it_and_reports_a_later_volume(node):
    node.run(*IMAGE_COMMAND)
    node.volumes.append(KAFKA)
    path, log = node.run(*IMAGE_COMMAND)
    assert path == "/var/lib/dmq" and f"the volume for {KAFKA} is not used" in log
    assert f"the volume for {KAFKA} is not used" in node.health()


@pytest.mark.parametrize("first, second", [(IMAGE_COMMAND, []), ([], IMAGE_COMMAND)])
def test_another_command_finds_the_data_in_the_image_and_is_refused_elsewhere(node, first, second):
    path = node.run(*first)[0]
    assert node.run(*second)[0] == path
    node.variables = []
    assert f"a log directory in {path}; choose one with --data-dir" in node.refusal(*second)
    next(node.lib.rglob("meta.properties")).unlink()
    assert f"a log directory in {path};" in node.refusal(*second)


def test_of_two_directories_with_data_only_that_of_the_command_is_chosen(node):
    node.run(*IMAGE_COMMAND)
    assert "/var/lib/dmq has the data of a node too" in node.run("--data-dir", KAFKA)[1]
    assert f"/var/lib/dmq and in {KAFKA}" in node.refusal()
    assert node.run(*IMAGE_COMMAND)[0] == "/var/lib/dmq"
    assert f"{KAFKA} has the data of a node too" in node.health()


def test_a_variable_for_kafka_does_not_hide_the_data_in_a_volume(node):
    node.volumes.append(KAFKA)
    node.run(*IMAGE_COMMAND)
    node.variables.append("KAFKA_LOG_DIRS=/var/lib/other")
    assert f"while {KAFKA} has" in node.refusal(*IMAGE_COMMAND)


def test_outside_the_image_the_directory_of_kafka_is_left_alone(node):
    node.volumes.append(KAFKA)
    node.run(*IMAGE_COMMAND)
    node.variables = []
    assert node.run(*IMAGE_COMMAND)[0] == "/var/lib/dmq"


def test_a_new_node_starts_beside_the_files_of_a_script_but_not_beside_a_partition(node):
    (node.lib / "dmq/zookeeper.properties").touch()
    (node.lib / "dmq/orders-0").mkdir()
    (node.lib / "dmq/certs").mkdir()
    refused = node.system.run(*node.command(IMAGE_COMMAND), seconds=30)
    assert refused.status == 1 and "holds other files" in refused.output
    (node.lib / "dmq/orders-0").rmdir()
    assert node.run(*IMAGE_COMMAND)[0] == "/var/lib/dmq/dmq-data"


def test_a_default_directory_of_the_user_wins_over_a_volume(node):
    node.volumes.append(KAFKA)
    assert node.run("--default-data-dir", "/var/lib/own")[0] == "/var/lib/own"


def test_only_an_empty_mount_point_gives_way_to_a_log_directory(node):
    file = node.lib / "kafka/data/file"
    file.touch()
    assert node.system.run(*node.command(["--data-dir", "/var/lib/kafka"]), seconds=30).status == 1
    file.unlink()
    assert node.run("--data-dir", "/var/lib/kafka")[0] == "/var/lib/kafka"


def test_a_volume_for_the_metadata_log_is_no_second_node(node):
    node.volumes.append(KAFKA)
    node.variables.append("KAFKA_METADATA_LOG_DIR=/var/lib/dmq")
    for _ in range(2):
        path, log = node.run(*IMAGE_COMMAND)
        assert path == KAFKA and "metadata log in /var/lib/dmq" in log


@pytest.mark.parametrize("name", ["KAFKA_LOG_DIRS", "KAFKA_METADATA_LOG_DIR"])
def test_a_new_node_with_a_volume_keeps_no_data_outside_it(node, name):
    node.volumes.append(KAFKA)
    node.variables.append(f"{name}=/dmq-outside")
    checked = node.system.run(*node.command([*IMAGE_COMMAND, "--check"]))
    assert "error: /dmq-outside is in no volume" in checked.output


@pytest.mark.parametrize("has_data_of_kafka", [False, True])
def test_a_new_node_applies_a_mounted_file_at_every_start(node, has_data_of_kafka):
    if has_data_of_kafka:
        node.run("--data-dir", KAFKA)
        for file in node.lib.rglob(".dmq_*"):
            file.unlink()
        (node.lib / "kafka/data/.lock").write_text("")
    node.mount(CLOSED)
    for _ in range(2):
        assert "dmq acl add USER describe cluster" in node.health()
    node.mount(CLOSED, "log.dirs=/var/lib/other")
    assert f"{MOUNTED} names /var/lib/other, which has no data" in node.refusal(*IMAGE_COMMAND)


def test_variables_count_as_later_lines_of_a_mounted_file(node):
    node.mount("node.id=5", "log.dirs=/var/lib/own", "log.retention.hours=1")
    node.variables += ["KAFKA_NODE_ID=6", "KAFKA_LOG_DIR=/var/lib/other", "KAFKA_LOG_RETENTION_MS=-1"]
    path, log = node.run("--config", "/dev/null")
    assert path == "/var/lib/own" and "dmq node 6," in log and "key=log.retention.ms value=-1" in log


def test_a_mounted_file_that_cannot_apply_stops_a_new_node(node):
    node.mount(CLOSED, "node.id=one")
    assert f"{MOUNTED}: line 2" in node.refusal()
    (node.lib / "own").write_text("num.partitions=2")
    assert f"authorizer.class.name has no effect: {MOUNTED}" in node.refusal("--config", "/var/lib/own")
    (node.lib / MOUNTED[1:]).unlink()
    (node.lib / MOUNTED[1:]).mkdir()
    assert MOUNTED in node.refusal()


@pytest.mark.parametrize("release", ["ff5658d", "eb2ece4"])
def test_a_node_of_an_earlier_release_reports_a_mounted_file_at_every_start(node, release):
    node.system.script("stored_data.py", "unpack", RELEASED / release / "clean.tar.zst", node.lib / "kafka")
    node.mount(CLOSED, "node.id=5", "log.dirs=/var/lib/other")
    for _ in range(2):
        assert f"server --config {MOUNTED}" in node.health()


SASL = "KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0"
JAAS = "-Djava.security.auth.login.config=/var/lib/jaas"
# The words of a report, and the variables that cause it. SafeguardTests.swift has the keys of files.
UNMET = {
    "did you mean authorizer.class.name": ["KAFKA_AUTHORISER_CLASS_NAME=hush"],
    "KAFKA_TLS_OTHER_CLIENT_AUTH has no effect": ["KAFKA_TLS_OTHER_CLIENT_AUTH=required"],
    "KAFKA_TLS_CLIENT_AUTH_FILE is ignored": ["KAFKA_TLS_CLIENT_AUTH_FILE=hush"],
    "KAFKA_CFG_LISTENERS_FILE is ignored": ["KAFKA_CFG_LISTENERS_FILE=hush"],
    "KAFKA_SSL_KEY_CREDENTIALS is ignored": ["KAFKA_SSL_KEY_CREDENTIALS=hush"],
    "KAFKA_MOUNTED_CONF_DIR has no effect": ["KAFKA_MOUNTED_CONF_DIR=/hush"],
    "no listener uses SASL": ["KAFKA_CLIENT_USERS=alice", "KAFKA_CLIENT_PASSWORDS=hush"],
    "one password for each user": [SASL, "KAFKA_CLIENT_USERS=alice,bob", "KAFKA_CLIENT_PASSWORDS=hush"],
    "ALLOW_PLAINTEXT_LISTENER is off": ["ALLOW_PLAINTEXT_LISTENER=no"],
    "jaas.absent is not read": [SASL, f"KAFKA_OPTS={JAAS}.absent"],
    "a.LdapModule in /var/lib/jaas has no effect": [SASL, f"KAFKA_OPTS={JAAS}"],
    "EXTRA_ARGS is not read": [SASL, f"EXTRA_ARGS={JAAS}"],
    "dmq runs no Java; remove it": [SASL, f"KAFKA_OPTS={JAAS}", "DMQ_IN_IMAGE=false"],
    "revoked certificates": ["KAFKA_OPTS=-Xmx1G -Dcom.sun.net.ssl.checkRevocation=true"],
    "OAUTH_VALID_ISSUER_URI has no effect": ["OAUTH_VALID_ISSUER_URI=hush"],
    "oauth.custom.claim.check of listener PLAINTEXT": [
        "KAFKA_LISTENER_NAME_PLAINTEXT_OAUTHBEARER_SASL_JAAS_CONFIG=M required oauth.custom.claim.check=hush;"
    ],
    "write the value of ssl.key.password out": ["KAFKA_SSL_KEY_PASSWORD=${env:hush}"],
}


@pytest.mark.parametrize("words", UNMET)
def test_a_safeguard_without_effect_stops_a_new_node_and_fails_the_health_of_another(node, words):
    (node.lib / "jaas").write_text('KafkaServer { a.LdapModule required password="hush"; };')
    node.mount("config.providers=env")
    usual, node.listen = node.variables, []
    node.variables = usual + UNMET[words]
    refusal = node.refusal(*IMAGE_COMMAND)
    node.variables = usual
    node.run(*IMAGE_COMMAND)
    node.variables = usual + UNMET[words]
    for output in (refusal, node.health()):
        assert words in output and "hush" not in output


def test_a_named_directory_may_have_the_file_of_a_script_but_none_of_a_node(system):
    data = system.new_path("data")
    data.mkdir()
    (data / "id-of-cluster").write_text("kept")
    for name in ("dmq-journal-0", "meta.properties.bak", "replication-offset-checkpoint", f"{0:020}.log"):
        (data / name).touch()
        refused = system.run(system.dmq, "server", "--data-dir", data, "--listen", "127.0.0.1:0", seconds=30)
        assert refused.status == 1 and name in refused.output
        (data / name).unlink()
    assert system.broker(data=data).stop() == 0
    assert (data / "id-of-cluster").read_text() == "kept"
