"""Where a node in the image keeps its data. Private mounts stand in for the image."""

import re

import pytest

from harness import Broker

IMAGE_COMMAND = ["--default-data-dir", "/var/lib/dmq"]
KAFKA = "/var/lib/kafka/data"


class Node:
    def __init__(self, system):
        self.system, self.lib = system, system.new_path("lib")
        for name in ("dmq", "kafka/data"):
            (self.lib / name).mkdir(parents=True)
        self.volumes = ["/var/lib/dmq"]
        self.variables = ["DMQ_IN_IMAGE=true"]

    def command(self, options):
        steps = ['mount --bind "$0" /var/lib', *(f"mount --bind {path} {path}" for path in self.volumes)]
        # A Kafka on this machine may have its data in /tmp.
        steps.append("for d in /tmp/k*-logs /bitnami; do [ ! -d $d ] || mount --bind /proc/sys $d; done")
        script = " && ".join([*steps, "cd /var/lib/dmq", 'exec env "$@"'])
        server = [self.system.dmq, "server", "--listen", "127.0.0.1:0", *options]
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


def test_a_node_with_data_keeps_it_and_reports_a_later_volume(node):
    node.run(*IMAGE_COMMAND)
    node.volumes.append(KAFKA)
    path, log = node.run(*IMAGE_COMMAND)
    assert path == "/var/lib/dmq" and f"the volume for {KAFKA} is not used" in log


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
